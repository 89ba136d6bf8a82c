# SPDX-License-Identifier: Apache-2.0
"""Results as tables: for a terminal, for docs/reference/benchmarks.md and for README.md."""
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from goals import verdicts
from leat_build import ROOT
from needs import CONFLUENT
from production import LARGE_REQUEST, SMALL_REQUEST, WARM_PERCENT, WARM_UPS_MAX
from session import BARE, Results
from suites import DEEP, MEGABYTES_AGAIN, TAILS


class Column(NamedTuple):
    title: str
    figure: str
    scale: float = 1
    more_is_better: bool | None = None  # None: nobody wins
    spread: bool = False


RATE = Column("records/s", "per_second", 1, True, True)
BYTES = Column("MB/s", "mb_per_second", 1, True, True)
P50 = Column("p50 ms", "ack_p50_us", 1e-3, False)
P99 = Column("p99 ms", "ack_p99_us", 1e-3, False)
COST = Column("broker CPU, µs/record", "cpu_us", 1, False)
MEMORY = Column("memory, MB", "memory_mb", 1, False)
COMPILER = Column("JIT, % of CPU", "compiler_percent")


class Section(NamedTuple):
    suite: str
    title: str
    text: str
    loads: dict[str, str]
    columns: tuple[Column, ...]


SECTIONS = [
    Section("produce", "Producing",
            "In the first three loads each producer waits for the acknowledgement of each record. "
            "Bulk loads use requests of 60 KiB for Leat and Kafka, and pipelines of 128 records "
            "for Redis and 256 for NATS. Leat and Kafka get two connections with five requests in "
            "flight on each; Kafka handles one request of a connection at a time.",
            {"produce 1": "1 producer, 100 B", "produce 16": "16 producers, 100 B",
             "produce 128": "128 producers, 100 B", "produce bulk 100": "bulk, 100 B",
             "produce bulk 1024": "bulk, 1 KiB",
             "produce deep": f"bulk, 1 KiB, {DEEP} requests in flight instead of 5"},
            (RATE, P50, P99, COST)),
    Section("end_to_end", "End-to-end latency",
            "Records of 1 KiB at a fixed rate. Latency counts from the scheduled send time. A "
            "row is empty if the broker fell behind the rate in two rounds. "
            "At the unlimited rate, throughput is bounded by the producer and the disk.",
            {f"tail {rate or 'all'} to {consumers}":
             f"{f'{rate:,}/s' if rate else 'unlimited'}, {consumers} "
             f"consumer{'s' if consumers > 1 else ''}"
             for rate, consumers in TAILS},
            (Column("received MB/s", "out_mb_per_second"),
             Column("p50 ms", "late_p50_us", 1e-3, False),
             Column("p99 ms", "late_p99_us", 1e-3, False),
             Column("p99.9 ms", "late_p999_us", 1e-3, False),
             Column("broker CPU, cores", "processors"))),
    Section("end_to_end", "Ten consumers, no producer",
            "Ten consumers repeatedly read the same records of 1 KiB from memory, in fetches of "
            "1 MiB.",
            {f"again {megabytes}": f"{megabytes} MB" for megabytes in MEGABYTES_AGAIN},
            (BYTES, COST)),
    Section("reads", "Catch-up reads",
            "2 GB of 1 KiB records are written without a pause and then read from the beginning "
            "twice: cold (not in the page cache) and warm (immediately afterwards).",
            {"write 2 GB": "writing", **{f"read {how} {size}": f"{how}, {size} MiB fetches"
                                         for size in (1, 8) for how in ("cold", "warm")}},
            (BYTES, COST)),
    Section("reads", "Restart after kill -9",
            "2 GB on disk for each round of writing, and an empty page cache. Times count from "
            "the start of the process.",
            {"restart": "restart"},
            (Column("port open, ms", "start_ms", 1, False),
             Column("first produce, ms", "produce_ms", 1, False),
             Column("first fetch, ms", "read_ms", 1, False))),
    Section("partitions", "Many partitions",
            "librdkafka writes each record of 1 KiB to a random partition. The first column is "
            "the number of partitions. Memory is the peak during the load. Except in the first "
            "row, the broker holds all these topics.",
            {"one topic": "100, the only topic",
             **{f"partitions {n}": f"{n:,}" for n in (1, 100, 1000, 10000)}},
            (RATE, COST, MEMORY)),
    Section("partitions", "Idle connections", "Memory per connection, with 8,000 idle connections.",
            {"idle connections": ""}, (Column("memory, KiB", "kib_each"),)),
    Section("neighbours", "Latency under background load",
            "One producer sends one record of 100 B at a time, while four others write to a topic "
            "at full speed. The first column is the number of partitions of that topic. The bare "
            "server runs beside Leat's background load.",
            {f"beside {n}": f"{n:,}" for n in (1, 1000, 10000)},
            (RATE, P50, P99, Column("max ms", "ack_max_us", 1e-3, False),
             Column("refused", "refused"),
             Column("background records/s", "wide_per_second"))),
    Section("replicas", "Three replicas",
            "Three brokers on one machine with a replication factor of 3, compared with a single "
            "broker. Measured with `leat bench`.",
            {"replicas one": "1 record at a time, 100 B", "replicas bulk 100": "bulk, 100 B",
             "replicas bulk 1024": "bulk, 1 KiB"},
            tuple(column._replace(more_is_better=None) for column in (RATE, P50, P99, COST))),
    Section("production", "Three replicas, beside Kafka",
            "Three brokers of each kind on one machine and one disk, `acks=all`, records of 1 KiB. "
            "Kafka does not sync. Bulk goes to three partitions, over one connection each with "
            "five requests in flight. Kafka handles one request of a connection at a time, so "
            "small requests cost it more. Latency is from producer to consumer, in one partition. "
            "CPU time and memory are those of all three brokers. Kafka is warmed up until its JIT "
            f"compiler takes less than {WARM_PERCENT} % of its CPU time, or {WARM_UPS_MAX} times; "
            "the last column tells what remains.",
            {"replicated bulk": f"2 GB, requests of {LARGE_REQUEST} KiB",
             "replicated small": f"0.5 GB, requests of {SMALL_REQUEST} KiB",
             "replicated tail": "10,000/s"},
            (RATE, P50, P99, COST, MEMORY, COMPILER)),
    Section("secured", "Three replicas with TLS and SCRAM",
            f"The same through Kafka's Java client and librdkafka {CONFLUENT.split('==')[1]}, with "
            "TLS also for replication. Latency is until the acknowledgement, and includes the "
            "clients' `linger.ms` of 5; at the unlimited rate it is time in the client's queue. "
            "So it is where a broker falls short of the 10,000 records/s. Java's tool gives whole "
            "milliseconds.",
            {f"secured {client} {load}": f"{client}, {title}" for client in ("librdkafka", "Java")
             for load, title in (("bulk", "unlimited"), ("paced", "10,000/s"))},
            (RATE, P50, P99, COST, MEMORY, COMPILER)),
    Section("clients", "Kafka client libraries",
            "Records of 100 B, `acks=all`, a topic of 6 partitions.",
            {"librdkafka produces": "librdkafka producer",
             "librdkafka produces singly": "librdkafka producer, one record at a time",
             "librdkafka consumes": "librdkafka consumer", "Java produces": "Java producer",
             "Java consumes": "Java consumer"},
            (RATE, COST, MEMORY)),
    Section("startup", "Startup", "Time until the port is open, and memory at that point.",
            {"start": "start"}, (Column("start, ms", "start_ms", 1, False), MEMORY)),
]

HEADLINES = {
    "1 producer, one record at a time": "produce 1",
    "128 producers, one record at a time each": "produce 128",
    "bulk produce, 100 B records": "produce bulk 100",
    "bulk produce, 1 KiB records": "produce bulk 1024",
    "read 2 GB from disk": "read cold 1",
    "read 2 GB from the page cache": "read warm 1",
    "librdkafka producer": "librdkafka produces",
    "Java producer": "Java produces",
    "Java consumer": "Java consumes",
    "three replicas, 1 KiB records": "replicated bulk",
    "three replicas, TLS and SCRAM, librdkafka": "secured librdkafka bulk",
}


def rounded(value: float) -> str:
    """To three significant digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:g}"


def winner(results: Results, load: str, column: Column) -> float | None:
    values = [value for broker in results.brokers(load) if broker != BARE
              if (value := results.median(load, broker, column.figure)) is not None]
    if column.more_is_better is None or len(set(values)) < 2:
        return None
    return max(values) if column.more_is_better else min(values)


def cell(results: Results, load: str, broker: str, column: Column) -> str:
    value = results.median(load, broker, column.figure)
    if value is None:
        return ""
    text = rounded(value * column.scale)
    if value == winner(results, load, column):
        text = f"**{text}**"
    values = results.values(load, broker, column.figure).values()
    if column.spread and len(values) > 1:
        text += f" ({rounded(min(values))}–{rounded(max(values))})"
    return text


def row(*cells: str) -> str:
    return f"| {' | '.join(cells)} |\n"


def table(head: list[str], rows: list[list[str]]) -> str:
    return row(*head) + row(*["---"] * len(head)) + "".join(row(*cells) for cells in rows)


def section(results: Results, which: Section) -> str:
    rows = []
    for load, title in which.loads.items():
        for broker in results.brokers(load):
            if any(row["suite"] == which.suite and row["load"] == load for row in results.rows):
                cells = [cell(results, load, broker, column) for column in which.columns]
                rows.append([title, broker, *cells])
                title = ""
    if not rows:
        return ""
    head = ["", "", *(column.title for column in which.columns)]
    return f"\n## {which.title}\n\n{which.text}\n\n{table(head, rows)}"


def turns(results: Results) -> str:
    return f"Medians of {results.rounds()} rounds." if results.rounds() > 1 else "One round."


def machine(results: Results) -> str:
    about, versions = results.about["machine"], results.about["versions"]
    limits = {figure: results.median("limits", "machine", figure) or 0
              for figure in ("write_p50_us", "trip_p50_us", "disk_bytes_per_s", "fan_bytes_per_s",
                             "held_up", "held_up_max_us")}
    held = f"{rounded(limits['held_up'] * 100)} % of the time, "
    peers = ", ".join(f"{name} {version}" for name, version in versions.items())
    text = (f"Measured on {about['date']} at {about['commit']}: {peers}; {about['processors']} "
            f"processors ({about['model']}), {about['memory_gb']} GB, {about['file_system']}, "
            f"Linux {'.'.join(about['kernel'].split('.')[:2])}.")
    text += " " + turns(results)
    if limits["write_p50_us"]:
        text += (f" Baselines from the same run: a durable write of 4 KiB "
                 f"{rounded(limits['write_p50_us'])} µs, a round trip over loopback "
                 f"{rounded(limits['trip_p50_us'])} µs, durable writes of 1 MiB "
                 f"{rounded(limits['disk_bytes_per_s'] / 1e6)} MB/s, one thread to ten readers "
                 f"{rounded(limits['fan_bytes_per_s'] / 1e6)} MB/s; busy threads are stalled for "
                 f"{held}{rounded(limits['held_up_max_us'] / 1e3)} ms at most.")
    return text + "\n"


def goals(results: Results) -> str:
    rows = [[v.name, rounded(v.measured), v.goal, "yes" if v.met else "no",
             "" if v.bare is None else rounded(v.bare)] for v in verdicts(results)]
    return table(["", "measured", "goal", "met", "without a broker"], rows) if rows else ""


def page(results: Results) -> str:
    aims = goals(results)
    return (machine(results) + "".join(section(results, which) for which in SECTIONS)
            + (f"\n## Goals\n\n{aims}" if aims else ""))


def headlines(results: Results) -> str:
    """A cell is the rate by the clock, and what a record costs the broker."""
    brokers = list(dict.fromkeys(broker for load in HEADLINES.values()
                                 for broker in results.brokers(load)))
    rows = []
    for title, load in HEADLINES.items():
        cells = []
        for broker in brokers:
            rate = cell(results, load, broker, RATE._replace(spread=False))
            cost = cell(results, load, broker, COST)
            cells.append(f"{rate} ({cost} µs)" if rate else "")
        if any(cells):
            rows.append([title, *cells])
    return table(["records/s (broker CPU time per record)", *brokers], rows) + (
        f"\n{turns(results)}\n")


def plain(text: str) -> Iterator[str]:
    """Tables with their columns in line, for a terminal."""
    rows: list[list[str]] = []
    for line in [*text.replace("**", "").splitlines(), ""]:
        if line.startswith("|"):
            rows.append([part.strip() for part in line.strip("|").split("|")])
            continue
        widths = [max(map(len, column)) for column in zip(*rows, strict=True)]
        for cells in rows:
            if set(cells) != {"---"}:
                yield "  ".join(map(str.ljust, cells, widths)).rstrip()
        rows = []
        yield line


def put(path: pathlib.Path, name: str, text: str) -> None:
    marks = rf"(<!-- table: {name} -->\n).*?(<!-- end -->)"
    written, found = re.subn(marks, lambda m: m[1] + text + m[2], path.read_text(), flags=re.S)
    if found != 1:
        raise SystemExit(f"{path} has no place for the table '{name}'")
    path.write_text(written)


def write(results: Results) -> None:
    put(ROOT / "docs/reference/benchmarks.md", "figures", page(results))
    put(ROOT / "README.md", "compare", headlines(results))
