# SPDX-License-Identifier: Apache-2.0
"""What Leat aims for, as ratios within one run. `tests/bench/run --goals` prints them."""
from collections.abc import Iterator
from typing import NamedTuple

from session import BARE, Results

KAFKA = "Kafka, tuned"
Figure = tuple[str, str, str]  # load, broker and name


class Goal(NamedTuple):
    name: str
    least: bool  # else it is the most that is allowed
    value: float
    ours: Figure
    theirs: Figure | None  # the divisor


class Verdict(NamedTuple):
    name: str
    measured: float
    goal: str
    met: bool


def beside(load: str, figure: str, other: str = KAFKA) -> tuple[Figure, Figure]:
    return (load, "Leat", figure), (load, other, figure)


AT_LEAST, AT_MOST = True, False
GOALS = [
    *(Goal(f"sustained load, {disk}: {name} to Kafka's", least, value,
           *beside(f"sustained {disk} {load}", figure))
      for disk in ("disk", "volume") for name, least, value, load, figure in (
          ("highest rate", AT_LEAST, 1.2, "highest", "per_second"),
          ("p99", AT_MOST, 0.5, "half", "late_p99_us"),
          ("CPU time", AT_MOST, 0.3, "half", "cpu_us"))),
    Goal("or in place of that rate: bytes written to the volume's bandwidth", AT_LEAST, 0.9,
         ("sustained volume highest", "Leat", "disk_mb_per_second"),
         ("volume", "fio", "mb_per_second")),
    Goal("10,000 records/s: p99 to Kafka's", AT_MOST, 0.5,
         *beside("tail 10000 to 1", "late_p99_us")),
    Goal("the same with three replicas", AT_MOST, 0.5, *beside("replicated tail", "ack_p99_us")),
    Goal("the same on a cloud volume, to its sync time", AT_MOST, 2,
         ("volume tail", "Leat", "late_p99_us"), ("volume", "fio", "sync_us")),
    Goal("bulk to what fio appends durably", AT_LEAST, 0.9,
         *beside("produce bulk 1024", "mb_per_second", "fio")),
    Goal("the same on a cloud volume", AT_LEAST, 0.9,
         *beside("volume bulk", "mb_per_second", "fio")),
    Goal("bytes written per byte produced, in bulk on a cloud volume", AT_MOST, 1.3,
         ("volume bulk", "Leat", "amplification"), None),
    *(Goal(f"catching up, {how}, to Kafka", AT_LEAST, 1.1, *beside(f"read {how} 1", "per_second"))
      for how in ("cold", "warm")),
    Goal("one record beside 1,000 partitions: p50 to the bare server's", AT_MOST, 3,
         *beside("beside 1000 at 100000", "ack_p50_us", BARE)),
    Goal("libleat's CPU time, 10,000 partitions to one", AT_MOST, 4,
         ("libleat 10000", "Leat", "client_cpu_us"), ("libleat 1", "Leat", "client_cpu_us")),
    Goal("TLS consumers to Kafka's", AT_LEAST, 1.5, *beside("secured consumer", "per_second")),
]


def verdicts(results: Results) -> Iterator[Verdict]:
    """Of those that this run has figures for."""
    for goal in GOALS:
        measured = (results.ratio(goal.ours, goal.theirs) if goal.theirs
                    else results.median(*goal.ours))
        if measured is None:
            continue
        met = measured >= goal.value if goal.least else measured <= goal.value
        yield Verdict(goal.name, measured, f"{'≥' if goal.least else '≤'} {goal.value:g}", met)
