#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""List the lines of `storage` and `broker/core` that no test runs.

Without arguments: build build/coverage, run the unit tests of storage and broker and the runs
in simulations.txt, and print the uncovered lines and the coverage of each folder. The exit
status is 1 if a test fails or does not run, a required file or folder has no data, a required
folder has an uncovered line that exempt.txt does not list, or an entry there is stale.

With --test, --sim or --no-run only those are built and run, and uncovered lines do not fail:

    tests/coverage/uncovered.py --test tests/unit/storage/store/log/test_log.c \\
        --show storage/store/log/log.c"""
import argparse
import concurrent.futures
import json
import os
import pathlib
import re
import subprocess
import sys
import time
from typing import NamedTuple

import exemptions
import gcov_data
from gcov_data import Line

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
BUILD = ROOT / "build/coverage"
SIMULATOR = "tests/sim/leat-sim"
DISASTERS = ["tests/sim/leat-disasters", "1..100"]
UNIT_TESTS = ("tests/unit/storage/", "tests/unit/broker/")
TIMEOUT_S = 3600
# The summary of a unit test or a simulation that ran at least one case, and to the end.
SUMMARY = re.compile(r"^(100%: Checks: [1-9]|[1-9]\d* seeds, 0 |seed \d+: ok,)", re.MULTILINE)


class Command(NamedTuple):
    arguments: list[str]  # the program is relative to BUILD
    environment: dict[str, str]


def build_step(*command: str) -> None:
    done = subprocess.run(command, cwd=ROOT, env={**os.environ, "CC": str(HERE / "cc")},
                          check=False, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        sys.exit(f"{done.stdout[-8000:]}\ncoverage: {command[0]} failed")


def configure() -> list[tuple[str, Command]]:
    """Returns the unit tests with the paths of their sources."""
    if not (BUILD / "build.ninja").exists():
        build_step("meson", "setup", str(BUILD), "-Dwerror=true", "-Dtests=enabled")
    build_step("ninja", "-C", str(BUILD), "build.ninja")
    return [(test["name"],
             Command([os.path.relpath(test["cmd"][0], BUILD), *test["cmd"][1:]], test["env"]))
            for test in json.loads((BUILD / "meson-info/intro-tests.json").read_text())
            if "leat:unit" in test["suite"] and test["name"].startswith("tests/unit/")]


def select_commands(options: argparse.Namespace, *, whole: bool) -> list[Command]:
    units = configure()
    tests, simulations = options.test, options.sim
    if whole:
        tests = UNIT_TESTS
        simulations = [line for line in (HERE / "simulations.txt").read_text().splitlines()
                       if line and not line.startswith("#")]
    for prefix in tests:
        if not any(name.startswith(prefix) for name, _ in units):
            sys.exit(f"coverage: no unit test's path starts with {prefix}")
    return [*(Command([SIMULATOR, "--keep-going", "--jobs", "1", *line.split()], {})
              for line in simulations),
            *([Command(DISASTERS, {})] if whole else []),
            *(command for name, command in units if name.startswith(tuple(tests)))]


def run_test(command: Command) -> bool:
    started = time.monotonic()
    done = subprocess.run(["timeout", "--foreground", str(TIMEOUT_S), *command.arguments],
                          cwd=BUILD, env={**os.environ, **command.environment},
                          check=False, text=True, errors="replace", stdin=subprocess.DEVNULL,
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    passed = done.returncode == 0 and SUMMARY.search(done.stdout) is not None
    result = "ok" if passed else "FAILED"
    print(f"{result:7}{time.monotonic() - started:4.0f} s ", *command.arguments, file=sys.stderr)
    if not passed:
        reason = f"exit status {done.returncode}" if done.returncode else "it reported no test"
        print(done.stdout[-2000:], reason, sep="\n", file=sys.stderr)
    return passed


def unmeasured_paths(lines: list[Line]) -> list[str]:
    """The required sources that gcov does not report, and required folders without a source."""
    measured = {line.file for line in lines}
    paths = []
    for folder in exemptions.REQUIRED:
        files = sorted(str(path.relative_to(ROOT)) for path in (ROOT / folder).rglob("*.c"))
        paths += [file for file in files if file not in measured] if files else [folder]
    return paths


def print_lines(lines: list[Line]) -> None:
    for line in lines:
        print(f"{line.file}:{line.number}: {line.function}: {line.text}")


def print_folders(lines: list[Line]) -> None:
    """The failing branch of a CHECK is never taken, so its line's branches are not counted."""
    folders: dict[str, list[Line]] = {}
    for line in lines:
        folders.setdefault(os.path.dirname(line.file), []).append(line)
    folders["required folders"] = [
        line for line in lines if line.file.startswith(exemptions.REQUIRED)]
    print(f"\n{'folder':26}{'lines':>7}{'not run':>9}{'run':>9}{'branches':>10}{'taken':>9}")
    for folder, own in folders.items():
        missed = sum(line.count == 0 for line in own)
        branches = [count for line in own if not line.text.startswith("CHECK(")
                    for count in line.branches.values()]
        taken = sum(count > 0 for count in branches)
        if branches:
            print(f"{folder:26}{len(own):7}{missed:9}{1 - missed / len(own):9.1%}"
                  f"{len(branches):10}{taken / len(branches):9.1%}")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--test", nargs="+", default=[], metavar="PATH",
                        help="run the unit tests whose paths start like this")
    parser.add_argument("--sim", action="append", default=[], metavar="ARGUMENTS",
                        help="run the simulator, as in --sim='--seeds 1..5'")
    parser.add_argument("--no-run", action="store_true", help="report the last run again")
    parser.add_argument("--add", action="store_true",
                        help="keep the earlier counters of the files that have not changed")
    parser.add_argument("--show", nargs="+", default=[""], metavar="PATH",
                        help="report only the files whose paths start like this")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="processes at a time")
    return parser.parse_args()


def main() -> int:
    options = parse_options()
    whole = not (options.test or options.sim or options.no_run)
    if whole and options.add:
        sys.exit("coverage: --add needs --test or --sim; a whole run uses no earlier counters")
    try:
        entries = exemptions.parse((HERE / "exempt.txt").read_text())
    except ValueError as error:
        sys.exit(f"tests/coverage/exempt.txt: {error}")

    failed_tests = 0
    if not options.no_run:
        commands = select_commands(options, whole=whole)
        build_step("ninja", "-C", str(BUILD), "--quiet", f"-j{options.jobs}",
                   *sorted({command.arguments[0] for command in commands}))
        gcov_data.reset_counters(BUILD, only_outdated=options.add)
        with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
            failed_tests = sum(not passed for passed in pool.map(run_test, commands))

    lines = gcov_data.read_lines(ROOT, BUILD)
    if not lines:
        sys.exit(f"coverage: {BUILD} has no instrumented code")
    uncovered, stale = exemptions.apply(lines, entries)
    required = [line for line in uncovered if line.file.startswith(exemptions.REQUIRED)]
    shown = tuple(options.show)
    # Required lines come last: tests/run shows the end of a failed step's output.
    print_lines([line for line in uncovered
                 if line.file.startswith(shown) and line not in required])
    print_lines([line for line in required if line.file.startswith(shown)])
    print_folders([line for line in lines if line.file.startswith(shown)])
    if not whole:
        return int(failed_tests > 0)
    unmeasured = unmeasured_paths(lines)
    for path in unmeasured:
        print(f"no coverage data: {path}")
    for entry in stale:
        print(f"stale in exempt.txt: {entry.file} {entry.function}: {entry.text}")
    print(f"\n{len(required)} required lines not run, {len(entries) - len(stale)} exempt, "
          f"{len(stale)} stale entries, {len(unmeasured)} paths without data, "
          f"{failed_tests} failed tests")
    return int(bool(required or stale or unmeasured or failed_tests))


if __name__ == "__main__":
    sys.exit(main())
