# SPDX-License-Identifier: Apache-2.0
"""Install what is missing, build Leat under build/, and run its tests.

  tests/run                 unit tests, simulator seeds and a real cluster
  tests/run ci              then: linters, sanitizers, clients, the browser
  tests/run long            all the rest, as jobs with stored results; continues where it stopped
      [JOB...]              run these, also if they have a result
      [--for 30m]           start only jobs that are expected to end in that time (s, m or h)
      [--status]            only list the jobs, each with the commit at which it last passed
  tests/run job JOB         one job on the working tree, without a stored result
  tests/run SUITE...        the suites below
  tests/run [BUILD] FILE... tests, or the tests of source files; BUILD is asan, tsan or fuzz

LEAT_SHARDS gives all brokers that many shards, except in long. tests/README.md has more."""
import argparse
import os
import pathlib
import re
import sys

import run_long
from run_process import CORES, ROOT, report, stop_on_signals
from run_queue import Run, report_total
from run_results import Counts
from run_tiers import CI, JOBS, LANES, QUICK, SUITES, Job, Selection, unassigned_tests
from run_trees import StepFailed, Test, configure_tree

IS_CI = os.environ.get("CI") == "true"

# These shorten a test or give it another program, so they apply only to single files.
TEST_VARIABLES = re.compile(r"(LEAT|CK|SWEEP)_.*|SEEDS?|[AL]SAN_OPTIONS")
KEPT_IN_JOBS = ("LEAT_TEST_FIRST_SEED", "LEAT_TEST_PORTS")
KEPT_IN_SUITES = (*KEPT_IN_JOBS, "LEAT_SHARDS", "LEAT_FUZZ_SECONDS")
ONLY_IN_JOBS = {"long", "search", "extra"}


class UsageError(Exception):
    pass


def run_tests(tests: list[Test], trees: list[str], is_strict: bool, width: int = 2 * CORES) -> int:
    run = Run(tests, trees, is_strict)
    run.run_all(width)
    total = run.summarize()
    total.passed += "clang" in trees  # its build is the test
    return report_total(total)


def select_tests(selections: list[Selection],
                 kept: tuple[str, ...] = KEPT_IN_SUITES) -> tuple[list[Test], list[str]]:
    for name in list(os.environ):
        if TEST_VARIABLES.fullmatch(name) and name not in kept:
            report(f"{name} is ignored; it applies when you name a test's file")
            del os.environ[name]
    trees = list(dict.fromkeys(selection.tree for selection in selections))
    known = [test for tree in trees for test in configure_tree(tree)]
    if unassigned := unassigned_tests(known):
        raise StepFailed(f"{unassigned[0].name} is in no tier; add it to tests/run_tiers.py")
    for selection in selections:
        if selection.suites and not any(map(selection.includes, known)):
            raise StepFailed(f"no test matches {selection}")
    return [test for test in known if any(s.includes(test) for s in selections)], trees


def run_files(tree: str, words: list[str]) -> int:
    for word in words:
        if not os.path.isfile(word):
            raise UsageError(f"'{word}' is no file. Give a tier (ci, long) alone, or only files, "
                             "or only suites: " + " ".join(SUITES))
    known = configure_tree(tree)
    tests: list[Test] = []
    for word in words:
        file = pathlib.Path(os.path.relpath(os.path.realpath(word), ROOT))
        found = [test for test in known
                 if test.file in (str(file), f"tests/unit/{file.parent}/test_{file.stem}.c")]
        if not found:
            raise UsageError(f"{file} is no test, and has no unit test")
        tests += [test for test in found if not test.suites & ONLY_IN_JOBS] or [
            test for test in found if "extra" not in test.suites]
    return run_tests(list(dict.fromkeys(tests)), [tree], IS_CI)


def named_jobs(names: list[str]) -> list[Job]:
    """A name without its number stands for all parts."""
    jobs = []
    for name in names:
        found = [JOBS[key] for key in JOBS if re.fullmatch(re.escape(name) + r"(-\d+)?", key)]
        if not found:
            raise UsageError(f"there is no job '{name}'; tests/run long --status lists them")
        jobs += found
    return list(dict.fromkeys(jobs))


def duration(text: str) -> float:
    if not re.fullmatch(r"\d+(\.\d+)?[smh]", text):
        raise argparse.ArgumentTypeError(f"'{text}' is no duration such as 30m or 2h")
    return float(text[:-1]) * {"s": 1, "m": 60, "h": 3600}[text[-1]]


def run_command(words: list[str], budget_s: float | None, only_status: bool) -> int:
    match words:
        case ["long", *names]:
            jobs = named_jobs(names) or [job for job in JOBS.values() if not job.is_extra]
            commit = run_long.head_commit()
            if not only_status:
                run_long.run_jobs(jobs, commit, float("inf") if budget_s is None else budget_s,
                                  repeats=bool(names))
            return run_long.report_status(jobs, commit)
        case _ if only_status or budget_s is not None:
            raise UsageError("--for and --status are options of long")
        case []:
            return run_tests(*select_tests(QUICK), IS_CI)
        case ["ci"]:
            return run_tests(*select_tests(CI), is_strict=True)
        case ["job", name] if name in JOBS:
            job = JOBS[name]
            tests, trees = select_tests([job.selection], KEPT_IN_JOBS)
            tests = tests[job.part::job.parts]
            files = {file for test in tests for file in test.source_files}
            (ROOT / run_long.tests_list(job)).write_text("\n".join(sorted(files)))
            return run_tests(tests, trees, is_strict=True, width=job.width)
        case ["job", *_]:
            raise UsageError("name one of these jobs: " + " ".join(JOBS))
        case _ if all(word in SUITES for word in words):
            return run_tests(*select_tests([SUITES[word][1] for word in words]), IS_CI)
        case ["asan" | "tsan" | "fuzz" as tree, *files]:
            return run_files(tree, files)
    return run_files("release", words)


def main() -> int:
    parser = argparse.ArgumentParser(
        prog="tests/run", usage=argparse.SUPPRESS, description=__doc__,
        formatter_class=argparse.RawDescriptionHelpFormatter,
        epilog="suites:\n" + "".join(f"  {name:10}{row[0]}\n" for name, row in SUITES.items())
        + "\njobs that run only by name:\n"
        + "".join(f"  {job.name}\n" for jobs in LANES.values() for job in jobs if job.is_extra))
    parser.add_argument("words", nargs="*", help=argparse.SUPPRESS)
    parser.add_argument("--for", dest="budget_s", type=duration, help=argparse.SUPPRESS)
    parser.add_argument("--status", action="store_true", help=argparse.SUPPRESS)
    args = parser.parse_intermixed_args()
    stop_on_signals()
    try:
        return run_command(args.words, args.budget_s, args.status)
    except UsageError as error:
        parser.error(str(error))
    except StepFailed as error:
        return report_total(Counts(failures=[str(error)]))
    except KeyboardInterrupt:
        print("tests/run: interrupted", file=sys.stderr)
        return 130


if __name__ == "__main__":
    sys.exit(main())
