# SPDX-License-Identifier: Apache-2.0
"""One run of the comparison: where brokers live, whose turn it is, and what was measured.

Each measurement is a row of results: suite, load, broker, round, and its figures. Brokers take
turns within a round, the other way round in the next, so that whatever else the machine does
hits all of them.
"""
import itertools
import json
import os
import pathlib
import platform
import shutil
import statistics
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from brokers import PERCENTILES, Broker, Figures, Leat, OtherLeat, derive, percentile, say
from leat_build import ROOT, built
from needs import available, versions

SLICE_MS = 2000
LATENCY_MS = 8800  # a minute in all rounds together
ROUNDS = 7  # of every published figure
ROUND_S = 300  # of a sustained load
WARM_UP_S, WARM_PERCENT = 240, 10  # at most; the JIT compiler's share of a warm broker's CPU time
DISCARD_S = 5  # a disk may be busy with freed blocks for a while
FREE_BYTES_MIN = 3 * 10**9
BARE = "bare server"
COMPLETE = "complete"  # the load of a suite's last row
PRODUCT = ("broker", "client", "proto", "storage", "tools/leat", ":!*.md")


class Session:
    def __init__(self, home: pathlib.Path, first_port: int, results: pathlib.Path,
                 round_count: int, round_s: int = ROUND_S) -> None:
        self.all_homes, self.home, self.results = home, home, results
        self.first_port = first_port
        self.suite = ""
        self.round = 0
        self.round_count = round_count
        self.round_s = round_s
        self.brokers: list[Broker] = []

    def open_results(self, resumes: bool, repeats: Sequence[str] = ()) -> set[str]:
        """Gives the suites that the resumed run has completed and that are not repeated."""
        rows = [{"machine": machine(self.home), "versions": versions(),
                 "rounds": self.round_count, "round_s": self.round_s}]
        complete: set[str] = set()
        if resumes:
            last = Results(self.results)
            if difference := last.difference_to(rows[0]):
                raise SystemExit(f"the last run cannot be resumed: {difference}")
            complete = last.complete_suites() - set(repeats)
            rows = [last.about, *(row for row in last.rows if row["suite"] in complete)]
        self.results.parent.mkdir(parents=True, exist_ok=True)
        if self.results.exists():
            self.results.replace(self.results.with_suffix(".previous"))
        for row in rows:
            self.write(row)
        return complete

    def write(self, row: dict[str, Any]) -> None:
        with open(self.results, "a") as file:
            file.write(json.dumps(row) + "\n")

    def begin(self, suite: str) -> None:
        self.suite, self.round = suite, 0
        self.home = self.all_homes / suite
        self.home.mkdir()
        self.ports = itertools.cycle(range(self.first_port, self.first_port + 100))

    def start(self, *kinds: type[Broker],
              home: Callable[[type[Broker]], pathlib.Path] | None = None) -> list[Broker]:
        """Those of them that can be had, accepting. `home` gives each its directory."""
        also = (OtherLeat,) if OtherLeat.leatd and Leat in kinds else ()
        for kind in available((*kinds, *also)):
            broker = kind(home(kind) if home else self.home, self.ports)
            self.brokers.append(broker)
            broker.prepare()
            broker.start()
        return self.brokers

    def end(self) -> None:
        for broker in self.brokers:
            broker.kill()
        self.brokers = []

    def note_complete(self) -> None:
        self.note(COMPLETE, "", {"date": time.strftime("%Y-%m-%d")})

    def remove_data(self) -> None:
        shutil.rmtree(self.home)
        subprocess.run(["sync", "-f", str(self.all_homes)], check=True)
        time.sleep(DISCARD_S)

    def rounds(self, most: int | None = None) -> Iterator[int]:
        for number in range(min(self.round_count, most or self.round_count)):
            self.round = number
            yield number

    def turns(self, brokers: Sequence[Broker]) -> Iterator[Broker]:
        """Each of them, once what the others have written lies on the disk."""
        for broker in reversed(brokers) if self.round % 2 else brokers:
            self.settle()
            yield broker

    def settle(self) -> None:
        subprocess.run(["sync", "-f", str(self.home)], check=True)
        if shutil.disk_usage(self.home).free < FREE_BYTES_MIN:
            raise SystemExit(f"{self.home} is nearly full")

    def note(self, load: str, broker: str, figures: Figures) -> None:
        if isinstance(figures.get("failed"), str) or figures.get("refused"):
            say(f"{broker}: {load}, round {self.round}: {figures}"[:500])
        self.write({"suite": self.suite, "load": load, "broker": broker, "round": self.round,
                    **figures})

    def measure(self, load: str, broker: str, run: Callable[[], Figures]) -> None:
        """Notes what `run` gives; after a failure, what it gives the second time."""
        figures = run()
        self.note(load, broker, run() if isinstance(figures.get("failed"), str) else figures)

    def describe_disk(self, name: str, directory: pathlib.Path) -> None:
        """Each figure from 3 s, which is longer than the bursts that a volume allows."""
        file, each = directory / "probed-by-fio", ("--size=256M", "--sync=dsync", "--runtime=3")
        self.fio_figures(file, "--rw=write", "--bs=1M", "--size=256M", "--time_based=0",
                         "--runtime=0", "--iodepth=4")
        self.note(name, "fio", {
            "sync_us": self.fio_figures(file, *each, "--rw=write", "--bs=4k", "--rate_iops=500"
                                        ).get("p50_us"),
            "operations": self.fio_figures(file, *each, "--rw=randwrite", "--bs=4k", "--iodepth=32"
                                           ).get("operations"),
            "mb_per_second": self.fio_figures(file, *each, "--rw=write", "--bs=1M", "--iodepth=4"
                                              ).get("mb_per_second")})
        file.unlink(missing_ok=True)

    def bare_server(self, ms: int, rate: int, directory: pathlib.Path | None = None) -> Figures:
        """Latencies of a server that only writes durably and answers."""
        ran = subprocess.run([built("tests/bench/load/bare_server"), str(directory or self.home),
                              str(ms), str(rate)], capture_output=True, text=True)
        return {"failed": ran.stderr} if ran.returncode else derive(json.loads(ran.stdout))

    def fio(self, load: str, file: pathlib.Path, *options: str) -> None:
        if figures := self.fio_figures(file, *options):
            self.note(load, "fio", {"mb_per_second": figures["mb_per_second"]})

    def fio_figures(self, file: pathlib.Path, *options: str) -> Figures:
        """Empty where fio is not installed."""
        command = ["fio", "--name=x", f"--filename={file}", "--direct=1", "--ioengine=io_uring",
                   "--time_based", f"--runtime={SLICE_MS}ms", "--output-format=json", *options]
        self.settle()
        try:
            ran = subprocess.run(command, capture_output=True, text=True, timeout=120)
            job = json.loads(ran.stdout[ran.stdout.index("{"):])["jobs"][0]
        except (OSError, ValueError) as error:
            say(f"fio: {error}")
            return {}
        done = max(job["read"], job["write"], key=lambda way: float(way["io_bytes"]))
        return {"mb_per_second": done["bw_bytes"] / 1e6, "operations": done["iops"],
                "p50_us": done["clat_ns"]["percentile"]["50.000000"] / 1e3}


def has_changed_since(commit: str) -> bool:
    return subprocess.run(["git", "-C", ROOT, "diff", "--quiet", commit, "--", *PRODUCT],
                          capture_output=True).returncode != 0


def machine(home: pathlib.Path) -> dict[str, Any]:
    model = [line.split(":")[1].strip() for line in pathlib.Path("/proc/cpuinfo").read_text()
             .splitlines() if line.startswith("model name")]
    memory = int(pathlib.Path("/proc/meminfo").read_text().split()[1])
    system = subprocess.run(["stat", "-f", "-c", "%T", str(home)], capture_output=True, text=True)
    commit = subprocess.run(["git", "-C", ROOT, "rev-parse", "--short", "HEAD"],
                            capture_output=True, text=True).stdout.strip()
    writeback = pathlib.Path("/proc/sys/vm/dirty_expire_centisecs")
    return {"processors": os.cpu_count(), "model": model[0] if model else platform.machine(),
            "memory_gb": round(memory / 1e6), "kernel": platform.release(),
            "file_system": system.stdout.strip().replace("ext2/ext3", "ext4"),
            "writeback_s": int(writeback.read_text()) // 100,
            "commit": commit + "-dirty" * has_changed_since(commit)}


def process_cpu_s(pid: int) -> float:
    return time.clock_gettime((~pid << 3) | 2)  # what clock_getcpuclockid(3) makes of a process


class Cost:
    """Processor time of brokers while a client runs that does not measure it."""

    def __init__(self, *brokers: Broker) -> None:
        self.brokers = brokers
        self.compiler_began = self.compiler_s()
        self.began = self.now()

    def now(self) -> float:
        return sum(process_cpu_s(broker.pid) for broker in self.brokers)

    def compiler_s(self) -> float:
        return sum(broker.compiler_s() for broker in self.brokers)

    def add_to(self, figures: Figures) -> Figures:
        return derive({**figures, "broker_cpu_s": self.now() - self.began,
                       "compiler_s": self.compiler_s() - self.compiler_began})


def warm_up(brokers: Sequence[Broker], loads: Callable[[], object]) -> None:
    """Repeats the loads until a JIT compiler has little left to do."""
    deadline = time.monotonic() + WARM_UP_S
    while time.monotonic() < deadline:
        cost = Cost(*brokers)
        loads()
        used = cost.add_to({})
        if 100 * used["compiler_s"] < WARM_PERCENT * used["broker_cpu_s"]:
            return
    say(f"{brokers[0].label} is still compiling after {WARM_UP_S} s")


class Results:
    """Rows of one run, looked at by load, broker and figure."""

    def __init__(self, path: pathlib.Path) -> None:
        rows = [json.loads(line) for line in path.read_text().splitlines()]
        self.about, self.rows = rows[0], rows[1:]

    def complete_suites(self) -> set[str]:
        return {row["suite"] for row in self.rows if row["load"] == COMPLETE}

    def dates(self) -> list[str]:
        return sorted({row["date"] for row in self.rows if row["load"] == COMPLETE})

    def difference_to(self, about: dict[str, Any]) -> str:
        """Why figures of a run with this first row do not belong to these; or ""."""
        commit = self.about["machine"]["commit"]
        now = {**about, "machine": {**about["machine"], "commit": commit}}
        for name, value in now.items():
            if self.about.get(name) != value:
                return f"it had {name} {self.about.get(name)}"
        return f"Leat differs from {commit}" if has_changed_since(commit) else ""

    def rounds(self, load: str | None = None) -> int:
        """Of the suite that has this load, or the most of any."""
        suites = {row["suite"] for row in self.rows if load in (None, row["load"])}
        numbers = (row["round"] for row in self.rows if row["suite"] in suites)
        return int(max(numbers, default=0)) + 1

    def brokers(self, load: str) -> list[str]:
        return list(dict.fromkeys(row["broker"] for row in self.rows if row["load"] == load))

    def values(self, load: str, broker: str, figure: str) -> dict[int, Any]:
        return {row["round"]: row[figure] for row in self.rows
                if row["load"] == load and row["broker"] == broker and row.get(figure) is not None}

    def median(self, load: str, broker: str, figure: str) -> float | None:
        """None unless every round has given one. A percentile is that of all rounds' samples
        together, because a median of rounds would discard stalls."""
        name, _, suffix = figure.removesuffix("_us").partition("_")
        histograms = list(self.values(load, broker, f"{name}_histogram").values())
        if suffix in PERCENTILES and len(histograms) >= self.rounds(load):
            return percentile(histograms, PERCENTILES[suffix])
        return self.median_of(load, list(self.values(load, broker, figure).values()))

    def median_of(self, load: str, values: list[float]) -> float | None:
        return statistics.median(values) if len(values) >= self.rounds(load) else None

    def spread(self, load: str, broker: str, figure: str) -> float:
        values = self.values(load, broker, figure).values()
        return float(max(values) - min(values))

    def ratio(self, ours: tuple[str, str, str], theirs: tuple[str, str, str]) -> float | None:
        """The median of the ratios in each round that has both; of percentiles, their ratio."""
        if ours[2].removesuffix("_us").partition("_")[2] in PERCENTILES:
            top, bottom = self.median(*ours), self.median(*theirs)
            return top / bottom if top is not None and bottom else None
        a, b = self.values(*ours), self.values(*theirs)
        return self.median_of(ours[0], [a[n] / b[n] for n in a if b.get(n)])
