# SPDX-License-Identifier: Apache-2.0
"""Which tests belong to which suite, tier and job. The meson.build files give each test its suites.
A test that no tier includes fails every run (`unassigned_tests`)."""
import dataclasses
import fnmatch

from run_process import CORES
from run_trees import Test


@dataclasses.dataclass(frozen=True)
class Selection:
    """The tests of a tree that have one of `suites`, and whose file's path ends like one of `only`
    and none of `without`. All three are lists of words."""
    tree: str
    suites: str
    only: str = "*"
    without: str = ""

    def includes(self, test: Test) -> bool:
        def matches(patterns: str) -> bool:
            return any(fnmatch.fnmatch("/" + test.file, "*/" + p) for p in patterns.split())

        return (test.tree == self.tree and not test.suites.isdisjoint(self.suites.split())
                and matches(self.only) and not matches(self.without))


# Too expensive for the first tier; `ci` has them.
SLOW = """tidy.py test_run.py test_store_crash.c test_journal_crash.c test_damaged_offsets.c
    test_raft.c node/test_health.c test_survival.c node/test_clock.c
    replication/test_snapshots.c replication/test_faults.c test_healing.c client/test_memory.c"""
# Too expensive for `ci`; `long` has them.
SLOW_UNIT = "test_compaction_sizes.c test_compaction_turns.c test_recovery.c"
SLOW_SYSTEM = """test_syscalls.py test_secure_rolling.py test_absent_replica.py
    test_backup_consistency.py test_mqtt_memory.py test_mqtt_slow_readers.py test_image.py
    console/test_records.py console/test_explore.py console/test_screens.py test_budget.py
    gateway/test_memory.py test_group_migration.py test_large_groups.py
    test_mqtt_slow_links.py"""
SLOW_CLIENTS = """*.go *.js Member.java Access.java python_kafka.py test_access_stays.py
    clients/test_login.py test_schemas.py test_habits.py console_tools.py"""
# The same under AddressSanitizer. `ci` runs some of them without it.
CI_WITHOUT_ASAN = "cli/test_cli.py test_completion.py security/test_secure.py test_kill.py"
SLOW_ASAN = f"security/test_tls.py cli/test_verify.py {CI_WITHOUT_ASAN}"
# Unit tests that `ci` runs under AddressSanitizer; `long` runs the others.
CI_ASAN_UNIT = "fuzz/*"

QUICK = [Selection("release", "check unit quick", without=f"{SLOW} {SLOW_UNIT}")]
CI = [
    Selection("release", "check unit", only=SLOW),
    Selection("release", "sim", without="unit/*"),
    Selection("release", "lint plain cluster", without=SLOW_SYSTEM),
    Selection("release", "system", only=CI_WITHOUT_ASAN),
    Selection("release", "clients", without=SLOW_CLIENTS),
    Selection("asan", "system", without=SLOW_ASAN),
    Selection("asan", "unit", only=CI_ASAN_UNIT),
]

SUITES = {
    "check": ("includes, symbols, layout, generated pages; and lint",
              Selection("release", "check lint_all")),
    "lint": ("clang-tidy, ruff, mypy, eslint and tsc on files newer than the first release",
             Selection("release", "lint_all")),
    "unit": ("unit tests and crash sweeps", Selection("release", "unit")),
    "system": ("tests with one real broker", Selection("release", "system plain")),
    "plain": ("those of them that measure memory, use full sizes or install",
              Selection("release", "plain")),
    "cluster": ("three real brokers under load: killed, paused, partitioned, wiped; the console",
                Selection("release", "cluster quick")),
    "clients": ("the common Kafka clients, from Debian, PyPI, npm, Go and Maven",
                Selection("release", "clients")),
    "rare": ("the other Kafka clients; Streams, Connect, Flink and Testcontainers",
             Selection("release", "rare")),
    "sim": ("clusters on virtual time: failovers, crash sweeps, a few seeds",
            Selection("release", "sim")),
    "asan": ("unit and system under AddressSanitizer and UBSan; odd requests",
             Selection("asan", "unit system")),
    "tsan": ("everything with threads under ThreadSanitizer", Selection("tsan", "threads")),
    "clang": ("compile the whole tree with clang", Selection("clang", "")),
    "fuzz": ("10 s of each fuzz target (LEAT_FUZZ_SECONDS changes that)",
             Selection("fuzz", "fuzz")),
    "coverage": ("the lines of storage and broker/core that no unit test or simulation runs",
                 Selection("release", "coverage")),
    "plants": ("planted bugs, each of which the simulator or a unit test must find",
               Selection("plants", "plants")),
}


@dataclasses.dataclass(frozen=True)
class Job:
    """A piece of `long`. With `parts`, it is that many jobs, which share the selected tests."""
    name: str
    selection: Selection
    parts: int = 1
    width: int = 2 * CORES  # tests at a time
    minutes: int = 10  # on two cores; used for the time budget until the job has been measured
    part: int = 0

    @property
    def is_extra(self) -> bool:
        """It repeats another job with more cases or seeds, and runs only when it is named."""
        return self.selection.suites == "extra"


def long_release(only: str) -> Selection:
    return Selection("release", "long search", only)


def long_asan(only: str) -> Selection:
    return Selection("asan", "long search", only)


def extra_release(only: str) -> Selection:
    return Selection("release", "extra", only)


# The lanes run side by side, each one job at a time.
LANES = {
    # One job that needs little CPU time.
    "hour": [Job("hour", long_release("test_hour.py"), minutes=61)],
    # Real brokers, which have deadlines.
    "brokers": [
        Job("history", long_release("test_history.py"), width=1),
        Job("system", Selection("release", "system")),
        Job("slow-system", Selection("release", "plain cluster", SLOW_SYSTEM)),
        Job("slow-clients", Selection("release", "clients", SLOW_CLIENTS)),
        Job("rare-clients", Selection("release", "rare", without="clients/test_*")),
        Job("slow-asan", Selection("asan", "system", SLOW_ASAN)),
        Job("tsan", SUITES["tsan"][1], width=CORES + 1),
        Job("upgrades", long_release("upgrade/*"), width=2),
        Job("libleat", long_release("system/client/*"), width=2),
        Job("fault-reports", long_release("test_fault_reports.py")),
        Job("access", long_release("clients/access/*")),
        Job("frameworks", Selection("release", "rare", "clients/test_*"), width=2),
        Job("migration", long_release("test_migration.py"), width=1, minutes=16),
        Job("helm", long_release("test_helm.py"), width=1),
        Job("real-size", long_release("test_real_size*"), parts=2, width=1),
        Job("asan-system", long_asan("system/* odd/*")),
        Job("release", long_release("test_release.py"), minutes=20),
        Job("debian-packages", long_release("test_debian.py")),
        Job("ordinary", long_release("test_ordinary.py"), width=1),
        Job("overload", long_release("test_overload.py"), width=1),
        Job("all-overload", extra_release("test_overload.py"), width=1, minutes=46),
    ],
    # Computation and builds, at a low priority.
    "compute": [
        Job("coverage", SUITES["coverage"][1], minutes=16),
        Job("plants", SUITES["plants"][1], parts=2, width=1),
        Job("slow-unit", Selection("release", "unit", SLOW_UNIT), width=CORES),
        Job("asan-unit", Selection("asan", "unit", without=CI_ASAN_UNIT), width=CORES),
        Job("asan-slow-unit", Selection("asan", "search", "unit/*", "test_store_crash.c"),
            width=CORES),
        Job("sim-gate", long_release("sim/gate"), parts=2, width=1),
        Job("sim-disasters", long_release("days.c outages.c failovers.c"), width=CORES),
        Job("lint", SUITES["lint"][1]),
        Job("clang", SUITES["clang"][1]),
        Job("fuzz", SUITES["fuzz"][1], width=CORES),
        Job("mutants", long_release("mutate.py"), parts=4, width=1),
        Job("store-sweeps", long_release("unit/*"), width=CORES),
        Job("asan-store-sweeps", long_asan("test_store_crash.c"), width=CORES),
        Job("asan-sim", long_asan("sim/*"), width=CORES),
        Job("sim-fresh", long_release("sim/fresh"), parts=4, width=1, minutes=15),
        Job("clean-debian", long_release("test_clean_debian.py"), parts=4),
        Job("compilers", long_release("test_compilers.py"), minutes=24),
        Job("all-compilers", extra_release("test_compilers.py"), parts=2, minutes=60),
        Job("more-fresh", extra_release("sim/fresh"), parts=6, width=1, minutes=15),
        Job("more-disasters", extra_release("days.c"), minutes=20),
        Job("more-store-sweeps", extra_release("unit/*")),
        Job("more-asan-store-sweeps", Selection("asan", "extra"), width=CORES),
    ],
}


def lane_jobs(lane: str) -> list[Job]:
    return [job if job.parts == 1 else dataclasses.replace(job, name=f"{job.name}-{n + 1}", part=n)
            for job in LANES[lane] for n in range(job.parts)]


JOBS = {job.name: job for lane in LANES for job in lane_jobs(lane)}

# The suites that matter in a tree. In the release tree, all do.
REQUIRED = [Selection("asan", "unit system long search extra"), SUITES["tsan"][1],
            SUITES["fuzz"][1], SUITES["plants"][1]]


def unassigned_tests(tests: list[Test]) -> list[Test]:
    assigned = [*QUICK, *CI, *(job.selection for job in JOBS.values())]
    return [test for test in tests
            if (test.tree == "release" or any(s.includes(test) for s in REQUIRED))
            and not any(s.includes(test) for s in assigned)]
