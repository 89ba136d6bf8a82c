# SPDX-License-Identifier: Apache-2.0
"""What `tests/bench/run` does."""
import argparse
import pathlib
import signal
import sys
import tempfile
import time

import needs
import pages
from brokers import OtherLeat, say
from leat_build import ROOT
from scripts import SCRIPTS
from session import ROUND_S, ROUNDS, Results, Session, has_changed_since
from suites import SUITES

RESULTS = ROOT / "build/bench/results.jsonl"


def require_full_rounds(rounds: int, round_s: int) -> None:
    if rounds < ROUNDS or round_s < ROUND_S:
        sys.exit(f"a published figure needs {ROUNDS} rounds, and {ROUND_S} s if sustained")


def options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        prog="tests/bench/run", formatter_class=argparse.RawDescriptionHelpFormatter,
        description="Leat beside Kafka, NATS and Redis on this machine, and beside what its disk "
                    "and loopback can do.\nBrokers take turns; whatever else runs spoils the "
                    "figures.",
        epilog="suites:\n" + "\n".join(f"  {name:<18}{run.__doc__ or SCRIPTS[name].title}"
                                       for name, run in SUITES.items()))
    parser.add_argument("suites", nargs="*", metavar="SUITE", help="default: all of them")
    parser.add_argument("--rounds", type=int, default=ROUNDS,
                        help=f"how often each load is measured (default {ROUNDS})")
    parser.add_argument("--seconds", type=int, default=ROUND_S,
                        help=f"of a round of the sustained suites (default {ROUND_S})")
    parser.add_argument("--goals", action="store_true", help="print only which goals are met")
    parser.add_argument("--write", action="store_true",
                        help="write the tables of README.md and docs/reference/benchmarks.md")
    parser.add_argument("--again", action="store_true",
                        help="take the results of the last run, measure nothing")
    parser.add_argument("--resume", action="store_true",
                        help="complete the last run, or repeat the named suites of it")
    parser.add_argument("--other", metavar="LEATD", default="",
                        help="another build of the broker, which takes turns with this one")
    parser.add_argument("--port", type=int, default=21000,
                        help="the first of 100 ports on 127.0.0.1 (default 21000)")
    parser.add_argument("--dir", type=pathlib.Path, default=pathlib.Path("/var/tmp"),
                        help="for the brokers' data, on the disk to be measured: about 50 GB "
                             "where it writes 1.5 GB/s")
    chosen = parser.parse_args()
    unknown = set(chosen.suites) - set(SUITES)
    if unknown:
        parser.error(f"no such suite: {' '.join(sorted(unknown))}")
    if chosen.other and chosen.write:
        parser.error("the pages tell of one build: --other or --write")
    if (chosen.again or chosen.resume) and not RESULTS.exists():
        parser.error("there is no last run")
    if chosen.write:
        require_full_rounds(chosen.rounds, chosen.seconds)
        if has_changed_since("HEAD"):
            parser.error("the pages name a commit: commit the changes to Leat first")
    return chosen


def measure(chosen: argparse.Namespace, home: pathlib.Path) -> None:
    OtherLeat.leatd = chosen.other
    needs.install()
    needs.build()
    there = needs.versions()
    for name in ("Kafka", "NATS", "Redis"):
        if name not in there:
            say(f"{name} is left out: it is not there")
    session = Session(home, chosen.port, RESULTS, chosen.rounds, chosen.seconds)
    complete = session.open_results(chosen.resume, chosen.suites)
    for name in (name for name in chosen.suites or SUITES if name not in complete):
        began = time.monotonic()
        session.begin(name)
        try:
            SUITES[name](session)
            session.note_complete()
        except (SystemExit, Exception) as error:
            if isinstance(error, SystemExit) and isinstance(error.code, int):  # a signal
                raise
            say(f"{name} is incomplete: {error!r}")
        finally:
            session.end()
        session.remove_data()
        say(f"{name}: {time.monotonic() - began:.0f} s")


def tell(chosen: argparse.Namespace) -> None:
    results = Results(RESULTS)
    if chosen.write:
        require_full_rounds(results.about["rounds"], results.about["round_s"])
        if missing := set(SUITES) - results.complete_suites():
            sys.exit(f"not complete: {', '.join(sorted(missing))}; --resume measures them")
        pages.write(results)
    if chosen.goals or not chosen.write:
        text = pages.goals(results) if chosen.goals else pages.page(results)
        print("\n".join(pages.plain(text)), flush=True)


def main() -> int:
    chosen = options()
    signal.signal(signal.SIGTERM, lambda *_: sys.exit(143))  # so that no broker stays behind
    if chosen.again:
        tell(chosen)
        return 0
    chosen.dir.mkdir(parents=True, exist_ok=True)
    with tempfile.TemporaryDirectory(prefix="leat-bench-", dir=chosen.dir) as home:
        measure(chosen, pathlib.Path(home))
    tell(chosen)
    return 0
