# SPDX-License-Identifier: Apache-2.0
"""Results as tables: for a terminal, for README.md beside this file, and for that of the tree."""
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from brokers import BENCH
from goals import verdicts
from leat_build import ROOT
from session import Results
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
COST = Column("processor, µs a record", "cpu_us", 1, False)
MEMORY = Column("memory, MB", "memory_mb", 1, False)


class Section(NamedTuple):
    suite: str
    title: str
    text: str
    loads: dict[str, str]
    columns: tuple[Column, ...]


SECTIONS = [
    Section("produce", "Producing",
            "Producers that wait for each acknowledgement, then bulk: requests of 60 KiB for those "
            "who speak Kafka's protocol, pipelines of 128 records for Redis and 256 for NATS.",
            {"produce 1": "1 producer, 100 B", "produce 16": "16 producers, 100 B",
             "produce 128": "128 producers, 100 B", "produce bulk 100": "bulk, 100 B",
             "produce bulk 1024": "bulk, 1 KiB",
             "produce deep": f"the same, {DEEP} requests under way instead of 5"},
            (RATE, P50, P99, COST)),
    Section("end_to_end", "From producer to consumer",
            "Records of 1 KiB at a fixed rate; their time counts from when they were due. Who "
            "cannot follow a rate is asked once, and for no higher one. Where it is as many as "
            "possible, the producer sets the pace, and what it gets onto the disk.",
            {f"tail {rate or 'all'} to {consumers}":
             f"{f'{rate:,}/s' if rate else 'as many as possible'} to {consumers}"
             for rate, consumers in TAILS},
            (Column("received MB/s", "out_mb_per_second"),
             Column("p50 ms", "late_p50_us", 1e-3, False),
             Column("p99 ms", "late_p99_us", 1e-3, False),
             Column("p99.9 ms", "late_p999_us", 1e-3, False),
             Column("processors", "processors"))),
    Section("end_to_end", "Ten consumers, no producer",
            "They read the same records of 1 KiB again and again, 1 MiB at a time: all that comes "
            "from memory.",
            {f"again {megabytes}": f"{megabytes} MB" for megabytes in MEGABYTES_AGAIN},
            (BYTES, COST)),
    Section("reads", "Catching up",
            "Writing 2 GB of 1 KiB records on end, then reading them from the beginning: cold, "
            "with nothing of them in the page cache, and again at once.",
            {"write 2 GB": "writing", **{f"read {how} {size}": f"{how}, {size} MiB at a time"
                                         for size in (1, 8) for how in ("cold", "warm")}},
            (BYTES, COST)),
    Section("reads", "After kill -9",
            "4 GB on disk, nothing in the page cache: milliseconds from the start until the broker "
            "accepts, takes a record, gives one.",
            {"restart": "restart"},
            (Column("accepts", "start_ms", 1, False), Column("produces", "produce_ms", 1, False),
             Column("reads", "read_ms", 1, False))),
    Section("partitions", "Many partitions",
            "librdkafka spreads 1 KiB records over all of them.",
            {f"partitions {n}": f"{n:,}" for n in (1, 100, 1000, 10000)},
            (RATE, COST, MEMORY)),
    Section("partitions", "Idle connections", "8,000 that say nothing: what each needs.",
            {"idle connections": ""}, (Column("memory, KiB", "kib_each"),)),
    Section("neighbours", "Busy neighbours",
            "One producer with one record of 100 B at a time, while four others fill a topic of so "
            "many partitions as fast as they can.",
            {f"beside {n}": f"{n:,}" for n in (1, 1000, 10000)},
            (RATE, P50, P99, Column("longest ms", "ack_max_us", 1e-3, False),
             Column("refused", "refused"),
             Column("the others, records/s", "wide_per_second"))),
    Section("replicas", "Three replicas",
            "Three brokers on this machine hold three replicas of everything, beside one broker "
            "alone; by `leat bench`.",
            {"replicas one": "1 record at a time, 100 B", "replicas bulk 100": "bulk, 100 B",
             "replicas bulk 1024": "bulk, 1 KiB"},
            tuple(column._replace(more_is_better=None) for column in (RATE, P50, P99, COST))),
    Section("clients", "Kafka's own clients",
            "Records of 100 B, `acks=all`, a topic of 6 partitions.",
            {load: load for load in ("librdkafka produces", "librdkafka produces singly",
                                     "librdkafka consumes", "Java produces", "Java consumes")},
            (RATE, COST, MEMORY)),
    Section("produce", "Starting", "Milliseconds until it accepts, and memory then.",
            {"start": "start"}, (Column("start, ms", "start_ms", 1, False), MEMORY)),
]

HEADLINES = {
    "1 producer, one record at a time": "produce 1",
    "128 producers, one record at a time each": "produce 128",
    "bulk of 100 B": "produce bulk 100",
    "bulk of 1 KiB": "produce bulk 1024",
    "catching up on 2 GB from the disk": "read cold 1",
    "the same again, from memory": "read warm 1",
    "librdkafka produces": "librdkafka produces",
    "Java's client produces": "Java produces",
    "Java's client consumes": "Java consumes",
}


def rounded(value: float) -> str:
    """Three digits are what such a measurement knows."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:g}"


def winner(results: Results, load: str, column: Column) -> float | None:
    values = [value for broker in results.brokers(load)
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
    rounds = results.rounds()
    return (f"Medians of at least {rounds} rounds." if rounds > 1 else
            "Some loads had one turn only: their figures tell an order of magnitude.")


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
        text += (f" In the same run the machine itself: a durable write of 4 KiB "
                 f"{rounded(limits['write_p50_us'])} µs, a round trip over loopback "
                 f"{rounded(limits['trip_p50_us'])} µs, durable writes of 1 MiB "
                 f"{rounded(limits['disk_bytes_per_s'] / 1e6)} MB/s, one thread to ten readers "
                 f"{rounded(limits['fan_bytes_per_s'] / 1e6)} MB/s; busy threads are held up for "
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
    return table(["records/s (processor time of a record)", *brokers], rows) + (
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
    put(BENCH / "README.md", "figures", page(results))
    put(ROOT / "README.md", "compare", headlines(results))
