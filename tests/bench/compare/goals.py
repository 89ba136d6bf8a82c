# SPDX-License-Identifier: Apache-2.0
"""What Leat wants to reach, as ratios within one run, so that they hold on any machine."""
from collections.abc import Callable, Iterator
from typing import NamedTuple

from production import RATE
from session import BARE, Results
from suites import DEEP


class Goal(NamedTuple):
    name: str
    least: bool  # else it is the most that is allowed
    value: float
    measured: Callable[[Results], float | None]
    # The same figure of a program that does nothing but what no broker can avoid.
    bare: Callable[[Results], float | None] = lambda results: None


class Verdict(NamedTuple):
    name: str
    measured: float
    goal: str
    met: bool
    bare: float | None


def to_kafka(load: str, figure: str = "per_second") -> Callable[[Results], float | None]:
    return lambda r: r.ratio((load, "Leat", figure), (load, "Kafka", figure))


def paced_to_kafka(load: str, figure: str) -> Callable[[Results], float | None]:
    """Latencies compare only where both have sustained the rate."""
    def measured(r: Results) -> float | None:
        rates = [r.median(load, broker, "per_second") or 0 for broker in ("Leat", "Kafka")]
        return to_kafka(load, figure)(r) if min(rates) >= 0.9 * RATE else None
    return measured


def to_bare(load: str, figure: str) -> Callable[[Results], float | None]:
    return lambda r: r.ratio((load, "Leat", figure), (load, BARE, figure))


def single_to_bare(r: Results) -> float | None:
    acks, bare = r.values("produce 1", "Leat", "ack_p50_us"), r.limits("produce 1", "ack_p50_us")
    return middle([acks[n] / bare[n] for n in acks if bare.get(n)])


def replicated_disk(r: Results) -> float | None:
    """Each byte is written three times, to one disk."""
    ratio = r.ratio(("replicated disk", "fio", "mb_per_second"),
                    ("replicated bulk", "Kafka", "mb_per_second"))
    return None if ratio is None else ratio / 3


def to_disk(load: str, disk: str) -> Callable[[Results], float | None]:
    return lambda r: r.ratio((load, "Leat", "mb_per_second"), (disk, "fio", "mb_per_second"))


def to_one_broker(load: str, figure: str = "per_second") -> Callable[[Results], float | None]:
    return lambda r: r.ratio((load, "3 replicas", figure), (load, "1 broker", figure))


def tail_to_middle(load: str) -> Callable[[Results], float | None]:
    return lambda r: r.ratio((load, "Leat", "ack_p99_us"), (load, "Leat", "ack_p50_us"))


def disk_tail(load: str) -> Callable[[Results], float | None]:
    """Of durable writes of 4 KiB, one after the other: what producers wait for."""
    def measured(r: Results) -> float | None:
        usual = r.limits(load, "write_p50_us")
        return middle([p99 / usual[n] for n, p99 in r.limits(load, "write_p99_us").items()])
    return measured


def appends_to_disk(disk: str) -> Callable[[Results], float | None]:
    """A log writes onto fresh blocks, which the file system must take note of."""
    return lambda r: r.ratio((f"{disk}, fresh", "fio", "mb_per_second"),
                             (disk, "fio", "mb_per_second"))


def to_probe(r: Results, acks: dict[int, float]) -> float | None:
    """One durable write and one round trip are the least that an acknowledgement takes."""
    writes = r.limits("produce 1", "write_p50_us")
    trips = r.limits("produce 1", "trip_p50_us")
    return middle([acks[n] / (writes[n] + trips[n]) for n in acks if n in writes and acks[n]])


def to_writev(load: str) -> Callable[[Results], float | None]:
    """One thread that does nothing but give ten readers the same 256 KiB."""
    def measured(r: Results) -> float | None:
        out = r.values(load, "Leat", "mb_per_second")
        limit = r.limits(load, "fan_bytes_per_s")
        return middle([out[n] * 1e6 / limit[n] for n in out if n in limit])
    return measured


def keeping_up(r: Results) -> float | None:
    """The producer sets the pace, and with it the disk: do ten consumers get all of it?"""
    out = r.values("tail all to 10", "Leat", "out_mb_per_second")
    written = r.values("tail all to 10", "Leat", "mb_per_second")
    return middle([out[n] / written[n] / 10 for n in out if n in written])


def middle(values: list[float]) -> float | None:
    return sorted(values)[len(values) // 2] if values else None


AT_LEAST, AT_MOST = True, False
GOALS = [
    Goal("three replicas, 2 GB, to three Kafka brokers", AT_LEAST, 1.2, to_kafka("replicated bulk"),
         replicated_disk),
    Goal("three replicas, 10,000 records/s: p99 to Kafka's", AT_MOST, 0.5,
         paced_to_kafka("replicated tail", "ack_p99_us")),
    *(Goal(f"three replicas with TLS and SCRAM, {client}: {name} to Kafka's", least, value,
           (paced_to_kafka if load == "paced" else to_kafka)(f"secured {client} {load}", figure))
      for client in ("librdkafka", "Java") for name, least, value, load, figure in (
          ("throughput", AT_LEAST, 1, "bulk", "per_second"),
          ("CPU time", AT_MOST, 0.5, "bulk", "cpu_us"),
          ("p99 at 10,000 records/s", AT_MOST, 1, "paced", "ack_p99_us"))),
    Goal("one record beside bulk: p50 to the bare server's", AT_MOST, 1.5,
         to_bare("beside 1", "ack_p50_us")),
    Goal("the same beside bulk for 1,000 partitions", AT_MOST, 1.5,
         to_bare("beside 1000", "ack_p50_us")),
    Goal("the bulk rate for one partition meanwhile, to that without it", AT_LEAST, 0.85,
         lambda r: r.ratio(("beside 1", "Leat", "wide_per_second"),
                           ("bulk alone", "Leat", "wide_per_second"))),
    *(Goal(f"producer to consumer, {rate:,} records/s: p99 to {whose}", AT_MOST, value,
           ratio(f"tail {rate} to 1", "late_p99_us"))
      for rate in (10000, 100000)
      for whose, value, ratio in (("Kafka's", 0.5, to_kafka), ("the bare server's", 2, to_bare))),
    Goal("one record in flight: p50 to the bare server's", AT_MOST, 1.15, single_to_bare),
    *(Goal(f"bulk of {name} to what fio appends durably", AT_LEAST, 0.9,
           to_disk(f"produce bulk {size}", "disk writes, fresh"))
      for name, size in (("100 B", 100), ("1 KiB", 1024))),
    Goal(f"the same with {DEEP} requests in flight on each connection instead of 5", AT_LEAST, 0.9,
         to_disk("produce deep", "disk writes deep, fresh")),
    Goal("peak memory under one librdkafka producer at full speed, 100 partitions, MB",
         AT_MOST, 100, lambda r: r.median("one topic", "Leat", "memory_mb")),
    *(Goal(f"catching up on 2 GB, {how}, {size} MiB at a time, to Kafka", AT_LEAST, value,
           to_kafka(f"read {how} {size}"))
      for how, value in (("warm", 1.2), ("cold", 1.0)) for size in (1, 8)),
    *(Goal(f"the same, cold, {size} MiB at a time, to what fio reads", AT_LEAST, 0.8,
           to_disk(f"read cold {size}", "disk reads")) for size in (1, 8)),
    Goal("bulk of 100 B, durable, to Kafka with its defaults", AT_LEAST, 1.0,
         to_kafka("produce bulk 100")),
    Goal("bulk of 1 KiB, durable, to Kafka with its defaults", AT_LEAST, 1.0,
         to_kafka("produce bulk 1024")),
    Goal("2 GB of 1 KiB, durable, to Kafka with its defaults", AT_LEAST, 1.3,
         to_kafka("write 2 GB")),
    Goal("durable bytes per second to what fio writes durably", AT_LEAST, 0.7,
         to_disk("produce bulk 1024", "disk writes"), appends_to_disk("disk writes")),
    Goal(f"the same, {DEEP} requests under way on each connection instead of 5", AT_LEAST, 0.7,
         to_disk("produce deep", "disk writes deep"), appends_to_disk("disk writes deep")),
    Goal("one record in flight: p50 to a disk write and a round trip", AT_MOST, 1.3,
         lambda r: to_probe(r, r.values("produce 1", "Leat", "ack_p50_us")),
         lambda r: to_probe(r, r.limits("produce 1", "ack_p50_us"))),
    Goal("one record in flight: processors used", AT_MOST, 0.375,
         lambda r: r.median("produce 1", "Leat", "processors")),
    Goal("16 connections: p99 to p50", AT_MOST, 3, tail_to_middle("produce 16"),
         disk_tail("produce 16")),
    Goal("128 connections: p99 to p50", AT_MOST, 3, tail_to_middle("produce 128")),
    Goal("three replicas to one broker, 100 B", AT_LEAST, 0.5, to_one_broker("replicas bulk 100")),
    Goal("three replicas to one broker, 1 KiB", AT_LEAST, 0.5, to_one_broker("replicas bulk 1024")),
    Goal("three replicas to one broker, one record in flight: p50", AT_MOST, 2.5,
         to_one_broker("replicas one", "ack_p50_us")),
    Goal("10,000 partitions to one, through librdkafka", AT_LEAST, 0.9,
         lambda r: r.ratio(("partitions 10000", "Leat", "per_second"),
                           ("partitions 1", "Leat", "per_second"))),
    Goal("10,000 partitions to one: memory under the same load", AT_MOST, 1.5,
         lambda r: r.ratio(("partitions 10000", "Leat", "memory_mb"),
                           ("partitions 1", "Leat", "memory_mb"))),
    *(Goal(f"ten consumers read {megabytes} MB in memory: bytes to what writev gives ten readers",
           AT_LEAST, 0.6, to_writev(f"again {megabytes}")) for megabytes in (8, 64)),
    Goal("ten consumers of new records: bytes to ten times what is produced", AT_LEAST, 0.95,
         keeping_up),
]


def verdicts(results: Results) -> Iterator[Verdict]:
    """Of those that this run has figures for."""
    for goal in GOALS:
        measured = goal.measured(results)
        if measured is None:
            continue
        met = measured >= goal.value if goal.least else measured <= goal.value
        yield Verdict(goal.name, measured, f"{'≥' if goal.least else '≤'} {goal.value:g}", met,
                      goal.bare(results))
