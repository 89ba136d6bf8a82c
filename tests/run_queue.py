# SPDX-License-Identifier: Apache-2.0
"""Builds what some tests need, runs the tests of all trees as one queue, and reports."""
import collections
import concurrent.futures
import os
import pathlib
import resource
import tempfile
import threading
import time

from run_process import CORES, execute, log_tail, report
from run_results import Counts, count_cases
from run_trees import LOGS, Test, build_tree, install_packages, log_path, tree_folder

STARTED = time.monotonic()
# The suites with real brokers. They wait much of the time, and they have deadlines.
BROKER_SUITES = {"quick", "system", "plain", "threads", "cluster", "clients", "rare", "long",
                 "extra"}
# These have no deadlines, and use the CPU time that the others leave.
BACKGROUND_SUITES = {"sim", "lint"}
LOW_PRIORITY = 5
ENV = {
    "MALLOC_PERTURB_": "165",
    "TSAN_OPTIONS": "halt_on_error=1",
    "UBSAN_OPTIONS": "halt_on_error=1:print_stacktrace=1",
}
# A timeout only ends a hang, so it leaves room for a loaded machine.
TIMEOUT_FACTOR_BROKERS, TIMEOUT_FACTOR, TIMEOUT_DEFAULT_S = 3, 10, 4 * 3600


def install_needed_packages(tests: list[Test]) -> None:
    suites = {suite for test in tests if not test.suites & {"quick", "unit"}
              for suite in test.suites}
    if suites & BROKER_SUITES:
        install_packages("clients")
    if suites & {"lint", "lint_all"}:
        install_packages("lint")


class Run:
    def __init__(self, tests: list[Test], trees: list[str], is_strict: bool) -> None:
        self.tests, self.trees, self.is_strict = tests, trees, is_strict
        self.builds: dict[str, concurrent.futures.Future[None]] = {}
        self.counts: dict[Test, Counts] = {}
        self.cpu_seconds: dict[Test, float] = {}
        self.lock = threading.Lock()

    def run_test(self, test: Test, niceness: int) -> None:
        log = log_path(test.name)
        factor = TIMEOUT_FACTOR_BROKERS if test.suites & BROKER_SUITES else TIMEOUT_FACTOR
        # An interrupted test does not remove its brokers' data.
        with tempfile.TemporaryDirectory(prefix="leat-", ignore_cleanup_errors=True) as scratch:
            os.chmod(scratch, 0o711)  # some tests start servers as other users
            done = execute(test.command, log, folder=tree_folder(test.tree),
                           env=ENV | test.env | {"TMPDIR": scratch}, niceness=niceness,
                           timeout_s=test.timeout_s * factor or TIMEOUT_DEFAULT_S)
        counts = count_cases(
            done.status, log.read_text(errors="replace"), is_strict=self.is_strict,
            needs_summary=any(pathlib.Path(word).name.startswith("test_")
                              for word in test.command[:2]))
        verdict = "FAILED" if counts.failures else "ok" if counts.passed else "skipped"
        with self.lock:
            self.counts[test], self.cpu_seconds[test] = counts, done.cpu_seconds
            report(f"{len(self.counts):4}/{len(self.tests)} {verdict:7} {done.seconds:6.1f} s  "
                   + test.name + (log_tail(log) if counts.failures else ""))

    def drain_queues(self, *queues: collections.deque[Test]) -> None:
        for queue in queues:
            while True:
                with self.lock:
                    if not queue:
                        break
                    test = queue.popleft()
                self.builds[test.tree].result()
                self.run_test(test, LOW_PRIORITY if test.suites & BACKGROUND_SUITES else 0)

    def run_queues(self, width: int) -> None:
        """Within a tree, long tests start first, so that the short unit tests fill the end."""
        ordered = sorted(self.tests, key=lambda t: (not t.suites & BROKER_SUITES,
                                                    self.trees.index(t.tree), -t.priority))
        background = collections.deque(t for t in ordered if t.suites & BACKGROUND_SUITES)
        others = collections.deque(t for t in ordered if not t.suites & BACKGROUND_SUITES)
        with concurrent.futures.ThreadPoolExecutor(width + CORES) as pool:
            workers = [pool.submit(self.drain_queues, others, background) for _ in range(width)]
            workers += [pool.submit(self.drain_queues, background)
                        for _ in range((CORES + 1) // 2)]
            for worker in workers:
                worker.result()

    def run_all(self, width: int) -> None:
        """The trees are built in turn, beside the installations and the tests of earlier trees.
        Raises StepFailed."""
        with concurrent.futures.ThreadPoolExecutor(1) as builder:
            for tree in self.trees:
                self.builds[tree] = builder.submit(
                    build_tree, tree, [test for test in self.tests if test.tree == tree])
            install_needed_packages(self.tests)
            self.run_queues(width)
            for build in self.builds.values():
                build.result()

    def summarize(self) -> Counts:
        costs = sorted((f"{seconds:7.1f} {test.name}\n" for test, seconds
                        in self.cpu_seconds.items()), reverse=True)
        (LOGS / "cpu.txt").write_text("".join(costs))
        report("\nCPU seconds of the most expensive tests (all: build/log/cpu.txt):\n"
               + "".join(costs[:10]))
        total = Counts()
        for test in self.tests:
            counts = self.counts.get(test, Counts(failures=["no result"]))
            total.passed += counts.passed
            total.failures += [f"{test.name}: {reason}" for reason in counts.failures]
            total.skips += [f"{test.name}: {reason}" for reason in counts.skips]
        return total


def report_total(total: Counts) -> int:
    """Prints the closing lines; returns the exit status."""
    for label, lines in ("skipped", total.skips), ("failed", total.failures):
        for line in dict.fromkeys(lines):
            report(f"{label}: {line}")
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    report(f"{time.monotonic() - STARTED:.0f} s, CPU {usage.ru_utime + usage.ru_stime:.0f} s")
    report(f"{total.passed} passed, {len(total.failures)} failed"
           + (f", {len(total.skips)} skipped" if total.skips else ""))
    return 0 if total.passed and not total.failures else 1
