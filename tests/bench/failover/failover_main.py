# SPDX-License-Identifier: Apache-2.0
"""How long clients pause when one of three brokers fails: Leat beside Kafka. Needs root."""
import argparse
import contextlib
import json
import math
import os
import shutil
import signal
import statistics
import subprocess
import sys
import time

import needs
import pages
from brokers import say
from failover_cluster import SYSTEMS
from failover_events import EVENTS, LIMIT_S, NEW_LEADERS, NO_EVENT, Pauses
from failover_load import BACKOFFS, HERE, LIBRARIES, client_command
from leat_build import ROOT
from session import ROUNDS, has_changed_since, machine

HOME = ROOT / "build/bench/failover"


class Worker:
    """A process of failover_events.py. Its brokers, clients and networks end with it."""

    def __init__(self, event: str, system: str) -> None:
        self.home = HOME / f"{event}-{system}"
        self.rounds: list[Pauses] = []
        shutil.rmtree(self.home, ignore_errors=True)
        (self.home / "data").mkdir(parents=True)
        with open(self.home / "events.log", "w") as log:
            self.process = subprocess.Popen(
                ["unshare", "--net", "--pid", "--mount-proc", "--kill-child", sys.executable,
                 HERE / "failover_events.py", event, system, self.home],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                env={**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)})

    def receive(self) -> Pauses:
        assert self.process.stdout
        if not (line := self.process.stdout.readline()):
            sys.exit(f"{(self.home / 'events.log').read_text()}The logs are in {self.home}")
        return dict(json.loads(line))

    def begin_round(self) -> None:
        print(file=self.process.stdin, flush=True)
        self.receive()

    def finish_round(self) -> None:
        self.rounds.append(self.receive())
        say(f"{time.strftime('%T')} {self.home.name} {len(self.rounds)}: "
            + ", ".join(f"{name} {value:.2f}" for name, value in self.rounds[-1].items()))

    def verify_and_store(self) -> None:
        assert self.process.stdin
        self.process.stdin.close()
        result = {**self.receive(), "rounds": self.rounds, "date": time.strftime("%Y-%m-%d"),
                  "commit": machine(self.home)["commit"]}
        (self.home / "result.json").write_text(json.dumps(result))
        self.process.wait()
        shutil.rmtree(self.home / "data")


def measure(events: list[str], systems: list[str], rounds: int) -> None:
    """A cluster for each event and system. They take turns, and overlap only while they wait."""
    with contextlib.ExitStack() as stack:
        workers = []
        for event in events:
            for system in systems:
                workers.append(worker := Worker(event, system))
                stack.callback(worker.process.kill)
                worker.receive()
        for _ in range(rounds):
            for turn in [workers] if EVENTS[events[0]].mostly_waits else [[w] for w in workers]:
                for worker in turn:
                    worker.begin_round()
                for worker in turn:
                    worker.finish_round()
        for worker in workers:
            worker.verify_and_store()


def format_cell(rounds: list[Pauses], name: str) -> str:
    if name not in rounds[0]:
        return ""
    values = [one[name] for one in rounds]
    median, low, high = (f">{LIMIT_S}" if math.isinf(s) else f"{s:.{2 if s < 10 else 0}f}"
                         for s in (statistics.median(values), min(values), max(values)))
    return median if low == high else f"{median} ({low}–{high})"


def format_results(events: list[str], systems: list[str], rounds_min: int) -> str:
    paths = {(e, s): HOME / f"{e}-{s}/result.json" for e in events for s in systems}
    if missing := [path.parent.name for path in paths.values() if not path.exists()]:
        sys.exit(f"not measured: {', '.join(missing)}")
    results = {key: json.loads(path.read_text()) for key, path in paths.items()}
    count = min(len(result["rounds"]) for result in results.values())
    if count < rounds_min:
        sys.exit(f"a published figure needs {rounds_min} rounds")
    runs = sorted({f"on {result['date']} at {result['commit']}" for result in results.values()})
    records = sum(result["records"] for result in results.values())
    text = (f"Measured {' and '.join(runs)}. Rounds: {count}. All {records:,} acknowledged records "
            "were read back.\n")
    for backoff in BACKOFFS:
        rows, extra = [], [NEW_LEADERS, NO_EVENT] if backoff == "default" else []
        for role, suffix in (("produce", ""), ("commit", ": commits")):
            for (event, system), result in results.items():
                names = [f"{role}-{library}-{backoff}" for library in LIBRARIES]
                if names[0] in result["rounds"][0]:
                    rows.append([EVENTS[event].title + suffix, system,
                                 *(format_cell(result["rounds"], name) for name in names + extra)])
        text += "\n" + pages.table([f"{backoff} back-off, seconds", "", *LIBRARIES, *extra], rows)
    return text


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="tests/bench/failover/run", description=__doc__)
    parser.add_argument("--event", action="append", choices=EVENTS, help="default: all")
    parser.add_argument("--system", action="append", choices=SYSTEMS, help="default: both")
    parser.add_argument("--rounds", type=int, default=ROUNDS, help=f"default: {ROUNDS}")
    parser.add_argument("--again", action="store_true", help="use the stored results")
    parser.add_argument("--write", action="store_true", help="write the latest results of all "
                        "events and systems into docs/reference/benchmarks.md")
    chosen = parser.parse_args()
    if chosen.rounds < (least := ROUNDS if chosen.write else 1):
        parser.error(f"--rounds must be at least {least}")
    if chosen.write and has_changed_since("HEAD"):
        parser.error("the page names a commit: commit the changes to Leat first")
    return chosen


def main() -> None:
    chosen = parse_options()
    events = [event for event in EVENTS if event in (chosen.event or EVENTS)]
    systems = [system for system in SYSTEMS if system in (chosen.system or SYSTEMS)]
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that no worker stays behind
    if not chosen.again:
        needs.build()
        if "Kafka" in systems:
            needs.fetch_kafka()
        for library in ("Java", "librdkafka"):  # the workers have no network to install them
            client_command(library)
        waiting = [event for event in events if EVENTS[event].mostly_waits]
        for together in filter(None, [*([e] for e in events if e not in waiting), waiting]):
            measure(together, systems, chosen.rounds)
    print("\n".join(pages.plain(format_results(events, systems, 1))))
    if chosen.write:
        pages.put(ROOT / "docs/reference/benchmarks.md", "failover",
                  format_results(list(EVENTS), list(SYSTEMS), ROUNDS))
