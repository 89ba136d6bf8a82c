# SPDX-License-Identifier: Apache-2.0
"""Results as tables: for a terminal, for docs/reference/benchmarks.md and for README.md."""
import itertools
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

import sustained
import volume
from goals import verdicts
from leat_build import ROOT
from needs import CONFLUENT
from production import BULK_RECORDS, LARGE_REQUEST
from scripts import SCRIPTS
from session import BARE, Results
from suites import BACKGROUNDS, MEGABYTES_AGAIN, QUOTA_IN_FLIGHT, SINGLE_RATE, TAILS


class Column(NamedTuple):
    title: str
    figure: str
    scale: float = 1
    more_is_better: bool | None = None  # None: nobody wins
    spread: bool = False


RATE = Column("records/s", "per_second", 1, True, True)
BYTES = Column("MB/s", "mb_per_second", 1, True, True)
P50 = Column("p50 ms", "ack_p50_us", 1e-3, False)
P99 = Column("p99 ms", "ack_p99_us", 1e-3, False, True)
COST = Column("broker CPU, µs/record", "cpu_us", 1, False)
MEMORY = Column("memory, MB", "memory_mb", 1, False)
COMPILER = Column("JIT, % of CPU", "compiler_percent")
LATE = tuple(Column(f"{title} ms", f"late_{suffix}_us", 1e-3, False, suffix == "p99")
             for title, suffix in (("p50", "p50"), ("p99", "p99"), ("p99.9", "p999")))
SUSTAINED = {"highest": "highest rate", "half": "fixed rate"}
CORES = Column("brokers, cores", "processors"), Column("client, cores", "client_processors")
IN_SYNC = Column("replicas in sync", "in_sync")


class Section(NamedTuple):
    suite: str
    title: str
    text: str
    loads: dict[str, str]
    columns: tuple[Column, ...]


SECTIONS = [
    Section("sustained", "Sustained load",
            f"Three brokers, {sustained.PARTITIONS} partitions with three replicas, and Kafka's "
            "Java client: an idempotent producer with keys, lz4, `acks=all`, a `batch.size` of "
            "128 KiB and a `buffer.memory` of 128 MiB, and a consumer in a group. "
            "`min.insync.replicas` is 2. Kafka's brokers are also its controllers, and the "
            "cluster that is not measured runs idle. Records have 1 KiB before compression. "
            "Retention deletes them after "
            f"{sustained.RETENTION_S} s, so segments have only {sustained.SEGMENT_BYTES >> 20} "
            "MiB. Each of "
            f"{sustained.ROUNDS} rounds fills the topic for one minute, and then runs each load "
            "for two. The highest rate is what the consumer receives; the fixed rate is half of "
            "Kafka's highest in the first round. Latency is from producer to consumer, and "
            "includes the client's `linger.ms` of 5. CPU time and memory are those of all three "
            "brokers. The replicas in sync are the fewest of any partition after the load.\n\n"
            "At the fixed rate, brokers and client use about as much of the processors as at the "
            "highest, so a record costs more. The latencies therefore include waiting for a "
            "processor, and say little about separate machines. The client needs more CPU time "
            "with Leat than with Kafka.",
            {f"sustained disk {load}": title for load, title in SUSTAINED.items()},
            (RATE, *LATE, COST, *CORES, MEMORY, IN_SYNC, COMPILER)),
    Section("sustained_volume", "Sustained load on cloud volumes",
            "The same, with a volume for each broker. Leat writes small batches twice, to the "
            "journal and to the segment, so it needs about twice Kafka's bandwidth for a record.",
            {f"sustained volume {load}": title for load, title in SUSTAINED.items()},
            (RATE, *LATE, COST, *CORES,
             Column("written to each volume, MB/s", "disk_mb_per_second"), IN_SYNC, COMPILER)),
    Section("volume", "One broker on a cloud volume",
            "The bulk load fits in the page cache, so Kafka can take it faster than the volume. "
            "The syncing Kafka is sent only 50 MB. Bytes written include what is flushed "
            "afterwards.",
            {"volume single": "1 producer that waits for each record, 100 B",
             "volume tail": "10,000/s of 1 KiB to a consumer", "volume bulk": "0.5 GB in bulk"},
            (RATE, BYTES._replace(spread=False, more_is_better=None), *LATE[:2],
             Column("bytes written per byte", "amplification", 1, False), COST, COMPILER)),
    Section("quota", "A volume with a quota of operations",
            f"It allows {volume.QUOTA.operations // 10} operations in each 100 ms and answers them "
            f"at once. Further ones wait for the next 100 ms. The producer has up to "
            f"{QUOTA_IN_FLIGHT} requests in flight.",
            {"volume quota": "10,000/s of 1 KiB to a consumer"}, LATE),
    Section("produce", "Producing",
            "One partition, unless a row says otherwise; a syncing Kafka flushes a partition for "
            "one request at a time. In the first three loads each producer waits for the "
            "acknowledgement of each record. Bulk loads are bursts of 0.7 s, with requests of "
            "60 KiB. Redis gets them as pipelines of at least 128 records, and NATS of at least "
            "256, which are atomic batches where it syncs. Leat and Kafka get two connections with "
            "five requests in flight on each; Kafka handles one request of a connection at a time. "
            "A syncing Kafka is faster with larger requests, as in the next section.",
            {"produce 1": "1 producer, 100 B", "produce 128": "128 producers, 100 B",
             "produce 128 to 16": "the same to 16 partitions", "produce bulk 100": "bulk, 100 B",
             "produce bulk 1024": "bulk, 1 KiB"},
            (RATE, BYTES._replace(spread=False, more_is_better=None), COST, COMPILER)),
    Section("end_to_end", "End-to-end latency",
            "Records of 1 KiB at a fixed rate. A request carries all records that are due, up to "
            "900 kB. Five are in flight for Leat, Kafka and the syncing NATS, which syncs one "
            "batch at a time, and 60 for the others. NATS has push consumers without "
            "acknowledgements. Received bytes include each protocol's framing. A "
            "row is empty if the broker fell behind the rate in two rounds. "
            "At the unlimited rate, throughput is bounded by the producer and the disk.",
            {f"tail {rate or 'all'} to {consumers}":
             f"{f'{rate:,}/s' if rate else 'unlimited'}, {consumers} "
             f"consumer{'s' if consumers > 1 else ''}"
             for rate, consumers in TAILS},
            (Column("received MB/s", "out_mb_per_second"),
             *LATE,
             Column("broker CPU, cores", "processors"), COMPILER)),
    Section("end_to_end", "Ten consumers, no producer",
            "Ten consumers repeatedly read the same records of 1 KiB from memory, in fetches of "
            "1 MiB.",
            {f"again {megabytes}": f"{megabytes} MB" for megabytes in MEGABYTES_AGAIN},
            (BYTES, COST)),
    Section("reads", "Catch-up reads",
            "2 GB of 1 KiB records are written without a pause and then read from the beginning "
            "twice: cold (not in the page cache) and warm (immediately afterwards). The host of "
            "a virtual machine may cache the disk.",
            {"write 2 GB": "writing", **{f"read {how} {size}": f"{how}, {size} MiB fetches"
                                         for size in (1, 8) for how in ("cold", "warm")}},
            (BYTES, COST)),
    Section("reads", "Restart after kill -9",
            "The data of all rounds of the previous section is on disk, and the page cache is "
            "empty. Times count from "
            "the start of the process. Kafka's include `broker.session.timeout.ms`, which is "
            "lowered from 9 s to Leat's 2 s.",
            {"restart": "restart"},
            (Column("port open, ms", "start_ms", 1, False),
             Column("first produce, ms", "produce_ms", 1, False),
             Column("first fetch, ms", "read_ms", 1, False))),
    Section("partitions", "Many partitions",
            "librdkafka writes each record of 1 KiB to a random partition, with "
            "`queue.buffering.backpressure.threshold=10000`. The first column is "
            "the number of partitions. Memory is the peak during the load. Except in the first "
            "row, the broker holds all these topics. Kafka is left out at 10,000 partitions, which "
            "take it minutes to create.",
            {"one topic": "100, the only topic",
             **{f"partitions {n}": f"{n:,}" for n in (1, 100, 1000, 10000)}},
            (RATE, COST, MEMORY, COMPILER)),
    Section("partitions", "libleat",
            "Records of 1 KiB with distinct keys. The first column is the number of partitions.",
            {f"libleat {n}": f"{n:,}" for n in (1, 10000)},
            (RATE, Column("client CPU, µs/record", "client_cpu_us"))),
    Section("partitions", "Idle connections", "Memory per connection, with 8,000 idle connections.",
            {"idle connections": ""}, (Column("memory, KiB", "kib_each"),)),
    Section("neighbours", "Latency under background load",
            f"One producer sends {SINGLE_RATE} records of 100 B a second, while four others write "
            "records of 1 KiB to another topic. Latency is until the acknowledgement. The bare "
            "server runs beside Leat's background load. Kafka does not sustain the last load on "
            "this machine.",
            {f"beside {count} at {rate}": f"{rate:,}/s to {count:,} partition{'s' * (count > 1)}"
             for count, rate, _ in BACKGROUNDS},
            (P50, P99, Column("max ms", "ack_max_us", 1e-3, False),
             Column("background records/s", "wide_per_second"))),
    Section("replicas", "Three replicas",
            "Three brokers on one machine with a replication factor of 3, compared with a single "
            "broker. Measured with `leat bench`; its percentiles are medians of the rounds.",
            {"replicas one": "1 record at a time, 100 B", "replicas bulk 100": "bulk, 100 B",
             "replicas bulk 1024": "bulk, 1 KiB"},
            tuple(column._replace(more_is_better=None) for column in (RATE, P50, P99, COST))),
    Section("production", "Three replicas, beside Kafka",
            "Three brokers of each kind on one machine and one disk, `acks=all`, records of 1 KiB. "
            "Latency is from producer to consumer, in one partition. Bulk goes to three "
            f"partitions, over one connection each with five requests of {LARGE_REQUEST} KiB in "
            "flight. CPU time and memory are those of all three brokers.",
            {"replicated tail": "10,000/s",
             "replicated bulk": f"{BULK_RECORDS / 1e6:g} GB in bulk"},
            (RATE, P50, P99, COST, MEMORY, COMPILER)),
    Section("secured", "Three replicas with TLS and SCRAM",
            f"The same through librdkafka {CONFLUENT.split('==')[1]}, with TLS also for "
            "replication. Latency is until the acknowledgement, and includes the client's "
            "`linger.ms` of 5. At the unlimited rate it is time in the client's queue.",
            {"secured bulk": "producer, unlimited", "secured paced": "producer, 10,000/s",
             "secured consumer": "consumer"},
            (RATE, P50, P99, COST, MEMORY, COMPILER)),
    Section("clients", "Kafka client libraries",
            "Records of 100 B, `acks=all`, a topic of 6 partitions. The Java consumer's time "
            "includes its own warm-up.",
            {"librdkafka produces": "librdkafka producer",
             "librdkafka produces unbatched": "librdkafka producer, one record in each request",
             "librdkafka consumes": "librdkafka consumer", "Java produces": "Java producer",
             "Java consumes": "Java consumer"},
            (RATE, COST, MEMORY, COMPILER)),
    Section("startup", "Startup",
            "With no data: time until the port is open, and memory at that point.",
            {"start": "start"}, (Column("start, ms", "start_ms", 1, False), MEMORY)),
]

HEADLINES = {
    "sustained load at {rate} records/s: CPU time of three brokers, µs/record":
        ("sustained disk half", COST),
    "the same: p99 from producer to consumer, ms": ("sustained disk half", LATE[1]),
    "sustained load: highest rate, records/s": ("sustained disk highest", RATE),
    "on cloud volumes: highest rate, records/s": ("sustained volume highest", RATE),
    "on cloud volumes: p99 at {rate} records/s, ms": ("sustained volume half", LATE[1]),
    "one producer that waits for each record, on a cloud volume, records/s":
        ("volume single", RATE),
}
PRECISION = 0.02  # of histograms and fixed rates


def rounded(value: float) -> str:
    """To three significant digits."""
    value = float(f"{value:.3g}")
    return f"{value:,.0f}" if abs(value) >= 100 or value == int(value) else f"{value:g}"


def leaders(results: Results, load: str, column: Column) -> list[str]:
    """The best broker and the next ones, up to the first that it beats: in every round, and by more
    than the smaller of their spreads. Leat's spread does not count in its favour."""
    values = {broker: value for broker in results.brokers(load) if broker not in (BARE, "fio")
              if (value := results.median(load, broker, column.figure)) is not None}
    if column.more_is_better is None or len(values) < 2:
        return []
    sign = 1 if column.more_is_better else -1
    ranking = sorted(values, key=lambda broker: -sign * values[broker])
    best = ranking[0]

    def is_beaten(broker: str) -> bool:
        ours, theirs = (results.values(load, one, column.figure) for one in (best, broker))
        spread = 0 if broker == "Leat" else min(
            results.spread(load, one, column.figure) for one in (best, broker))
        return (all(sign * ours[n] > sign * theirs[n] for n in ours)
                and abs(values[best] - values[broker]) > max(spread, PRECISION * values[best]))

    return list(itertools.takewhile(lambda broker: not is_beaten(broker), ranking))


def cell(results: Results, load: str, broker: str, column: Column) -> str:
    value = results.median(load, broker, column.figure)
    if value is None:
        return ""
    text = rounded(value * column.scale)
    if broker in (best := leaders(results, load, column)):
        text = f"**{text}**" if len(best) == 1 else f"≈ {text}"
    values = results.values(load, broker, column.figure).values()
    if column.spread and len(values) > 1:
        text += f" ({rounded(min(values) * column.scale)}–{rounded(max(values) * column.scale)})"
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


def machine(results: Results) -> str:
    about, versions = results.about["machine"], results.about["versions"]
    peers = ", ".join(f"{name} {version}" for name, version in versions.items())
    columns = [Column("", figure, scale, spread=True)
               for figure, scale in (("sync_us", 1e-3), ("mb_per_second", 1), ("operations", 1))]
    disks = [[title, *(cell(results, load, "fio", column) for column in columns)]
        for load, title in (("disk", "the machine's disk"), ("volume", (
            f"the cloud volume, emulated with {volume.CLOUD.operations:,} operations and "
            f"{volume.CLOUD.bytes_per_second // 10**6} MB a second"))) if results.brokers(load)]
    return (f"Measured on {' and '.join(results.dates())} at {about['commit']}: {peers}; "
            f"{about['processors']} "
            f"processors ({about['model']}), {about['memory_gb']} GB, {about['file_system']}, "
            f"Linux {'.'.join(about['kernel'].split('.')[:2])}, which writes dirty pages back "
            f"after {about['writeback_s']} s here (30 s by default). "
            f"Rounds: {results.rounds()}.\n" + (
                "\n" + table(["by fio", "a durable write of 4 KiB, ms", "durable MB/s",
                              "durable writes a second, 32 in flight"], disks) if disks else ""))


def script_sections(results: Results) -> str:
    return "".join(f"\n## {script.title}\n\n{script.text}\n\n```text\n{output}```\n"
                   for script in SCRIPTS.values()
                   for output in results.values(script.file, "Leat", "output").values())


def goals(results: Results) -> str:
    rows = [[v.name, rounded(v.measured), v.goal, "yes" if v.met else "no"]
            for v in verdicts(results)]
    return table(["", "measured", "goal", "met"], rows) if rows else ""


def page(results: Results) -> str:
    return (machine(results) + "".join(section(results, which) for which in SECTIONS)
            + script_sections(results))


def headlines(results: Results) -> str:
    brokers = ["Leat", "Kafka, tuned"]
    rows = [[title.format(rate=rounded(results.median(load, "Leat", RATE.figure) or 0)),
             *(cell(results, load, broker, column._replace(spread=False)) for broker in brokers)]
            for title, (load, column) in HEADLINES.items()]
    return table(["", *brokers], rows)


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
