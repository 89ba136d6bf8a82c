# SPDX-License-Identifier: Apache-2.0
"""What is measured. Each suite is a function that starts its brokers and goes through rounds."""
import collections
import contextlib
import functools
import itertools
import json
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator

import brokers
import clients
import production
import replicated
import sustained
import volume
from brokers import Broker, Figures, Kafka, Leat, SyncingKafka, TunedKafka
from needs import available
from scripts import SCRIPTS
from session import BARE, LATENCY_MS, SLICE_MS, Session, warm_up

# How each protocol's own clients send much: Kafka's in large batches, the others in pipelines.
BULK = {"kafka": {"connections": 2, "in_flight": 5}, "nats": {"connections": 4, "in_flight": 4},
        "redis": {"connections": 16, "in_flight": 1}}
BULK_BYTES = 60 * 1024  # of records in one of Kafka's requests
BULK_MS = 700  # nothing is deleted, so the disk bounds it; `reads` writes 2 GB
PIPELINED = {"nats": 256, "redis": 128}  # records at least


def bulk(broker: Broker, size: int) -> dict[str, int]:
    records = max(PIPELINED.get(broker.protocol, 0), BULK_BYTES // size)
    return {**BULK[broker.protocol], "records": records, "size": size}


def warm_loads(broker: Broker, numbers: Iterator[int]) -> None:
    topic = f"warm{next(numbers)}"
    broker.create(topic)
    broker.load("tail", topic=topic, ms=2000, size=100, rate=production.RATE, in_flight=5)
    broker.load("produce", topic=topic, total=200_000, **bulk(broker, 100))
    broker.load("produce", topic=topic, ms=1000, connections=16)


def warm(session: Session) -> None:
    for broker in session.brokers:
        if broker.protocol == "kafka":
            warm_up([broker], functools.partial(warm_loads, broker, itertools.count()))


def append_durably(session: Session, load: str, directory: pathlib.Path, ms: int) -> None:
    """fio, with as many bytes at a time as the bulk producers have in flight."""
    file = directory / "written-by-fio"
    size = BULK["kafka"]["connections"] * BULK["kafka"]["in_flight"] * BULK_BYTES
    session.fio(load, file, "--rw=write", f"--bs={size}", "--size=2G", "--sync=dsync",
                "--iodepth=1", "--fallocate=native", "--time_based=0", f"--runtime={ms}ms")
    file.unlink(missing_ok=True)


def produce(session: Session) -> None:
    """acknowledgements and bulk, durable and not"""
    session.start(*brokers.ALL)
    warm(session)
    partitioned = [broker for broker in session.brokers if broker.protocol == "kafka"]
    for broker in session.brokers:
        broker.create("load")
    for broker in partitioned:
        broker.create("sixteen", 16)
    for _ in session.rounds():
        session.describe_disk("disk", session.home)
        for connections in (1, 128):
            for broker in session.turns(session.brokers):
                session.note(f"produce {connections}", broker.label, broker.load(
                    "produce", topic="load", ms=SLICE_MS, connections=connections))
        for broker in session.turns(partitioned):
            session.note("produce 128 to 16", broker.label, broker.load(
                "produce", topic="sixteen", partitions=16, own=1, ms=SLICE_MS, connections=128))
        for size in (100, 1024):
            for broker in session.turns(session.brokers):
                row = broker.load("produce", topic="load", ms=BULK_MS, **bulk(broker, size))
                session.note(f"produce bulk {size}", broker.label,
                             {**row, "memory_mb": broker.memory_mb()})
        append_durably(session, "produce bulk 1024", session.home, BULK_MS)


# Records per second, 0 for as many as possible, and consumers.
TAILS = ((10000, 1), (100000, 1), (0, 10))
MISSES_MAX = 2  # rounds in which a broker does not sustain a rate, before it is left out

READERS = 10
MEGABYTES_AGAIN = (8, 64)  # Leat has the first in its own memory, the second in the page cache


def write_again(broker: Broker, topic: str, megabytes: int) -> None:
    broker.create(topic)
    broker.load("produce", topic=topic, total=megabytes * 1000, **bulk(broker, 1024))


def read_again(session: Session, number: int) -> None:
    """No producer and no disk: what does reading itself cost?"""
    newest, older = MEGABYTES_AGAIN
    for broker in session.turns([b for b in session.brokers if type(b) in (Leat, TunedKafka)]):
        for megabytes in (older, newest):
            topic = f"again{megabytes}n{number if megabytes == newest else 0}"
            if megabytes == newest or number == 0:
                write_again(broker, topic, megabytes)
                broker.load("read", topic=topic, total=megabytes * 1000)
            session.note(f"again {megabytes}", broker.label, broker.load(
                "again", topic=topic, total=megabytes * 1000, consumers=READERS, ms=SLICE_MS))


def as_lateness(figures: Figures) -> Figures:
    return {name.replace("ack", "late"): value for name, value in figures.items()}


def end_to_end(session: Session) -> None:
    """latency from producer to consumer, one to ten consumers"""
    session.start(*brokers.ALL)
    warm(session)
    misses: collections.Counter[tuple[str, str]] = collections.Counter()
    for number in session.rounds():
        for rate, consumers in TAILS:
            load = f"tail {rate or 'all'} to {consumers}"
            ms = LATENCY_MS if 0 < rate <= production.RATE else SLICE_MS if rate else BULK_MS
            for broker in session.turns(session.brokers):
                if misses[broker.label, load] >= MISSES_MAX:
                    continue
                topic = f"tail{rate}x{consumers}n{number}"
                broker.create(topic)
                row = broker.load("tail", topic=topic, ms=ms, size=1024, rate=rate,
                                  consumers=consumers, records=BULK_BYTES // 1024,
                                  in_flight=broker.in_flight if rate else 5)
                if "received_bytes" in row:  # a burst at the end is no rate
                    took = max(row["receiving_s"], row["seconds"])
                    row["out_mb_per_second"] = row["received_bytes"] / took / 1e6
                session.note(load, broker.label, row)
                if row.get("per_second", 0) < 0.9 * rate:
                    misses[broker.label, load] += 1
            if rate:
                session.settle()
                session.note(load, BARE, as_lateness(session.bare_server(ms, rate)))
        read_again(session, number)


VOLUME_MS, VOLUME_RECORDS, QUOTA_IN_FLIGHT = 5000, 500_000, 60


def on_volume(session: Session, broker: Broker, disk: volume.Volume, load: str, what: str,
              **numbers: object) -> None:
    """The bytes written include those that the page cache still has at the end."""
    topic = f"{load.replace(' ', '-')}-{session.round}"
    broker.create(topic)
    volume.run("sync", "-f", disk.path)
    before = disk.written()[1]
    row = broker.load(what, topic=topic, **numbers)
    volume.run("sync", "-f", disk.path)
    if "bytes" in row:
        row["amplification"] = (disk.written()[1] - before) / row["bytes"]
    session.note(f"volume {load}", broker.label, row)


@contextlib.contextmanager
def on_own_volumes(session: Session, limits: volume.Limits, *kinds: type[Broker]
                   ) -> Iterator[dict[str, volume.Volume]]:
    """Starts the brokers. Gives their volumes by label, and one for the bare server."""
    with contextlib.ExitStack() as stack:
        disks: dict[str, volume.Volume] = {}

        def mount(name: str) -> pathlib.Path:
            path = session.home / str(len(disks))
            disks[name] = stack.enter_context(volume.mounted(path, limits))
            return path

        mount(BARE)
        try:
            session.start(*kinds, home=lambda kind: mount(kind.label))
            warm(session)
            yield disks
        finally:
            session.end()


def tails_on_volumes(session: Session, disks: dict[str, volume.Volume], load: str,
                     in_flight: int) -> None:
    for broker in session.turns(session.brokers):
        on_volume(session, broker, disks[broker.label], load, "tail", ms=LATENCY_MS, size=1024,
                  rate=production.RATE, in_flight=in_flight)
    session.note(f"volume {load}", BARE, as_lateness(
        session.bare_server(LATENCY_MS, production.RATE, disks[BARE].path)))


def cloud_volume(session: Session) -> None:
    """one broker on a cloud volume"""
    with on_own_volumes(session, volume.CLOUD, Leat, TunedKafka, SyncingKafka) as disks:
        for _ in session.rounds():
            session.describe_disk("volume", disks[BARE].path)
            tails_on_volumes(session, disks, "tail", Leat.in_flight)
            for broker in session.turns(session.brokers):
                disk = disks[broker.label]
                on_volume(session, broker, disk, "single", "produce", ms=SLICE_MS)
                on_volume(session, broker, disk, "bulk", "produce",
                          total=VOLUME_RECORDS // (10 if type(broker) is SyncingKafka else 1),
                          **bulk(broker, 1024))
            append_durably(session, "volume bulk", disks[BARE].path, VOLUME_MS)


def quota_volume(session: Session) -> None:
    """one broker on a quick volume that stalls when its operations are used up"""
    with on_own_volumes(session, volume.QUOTA, Leat) as disks:
        for _ in session.rounds():
            tails_on_volumes(session, disks, "quota", QUOTA_IN_FLIGHT)


READ_RECORDS = 2_000_000


def files(directory: pathlib.Path) -> Iterator[pathlib.Path]:
    return (path for path in directory.rglob("*") if path.is_file())


def forget(directory: pathlib.Path) -> None:
    """These files leave the page cache."""
    for path in files(directory):
        fd = os.open(path, os.O_RDONLY)
        os.fdatasync(fd)
        os.posix_fadvise(fd, 0, 0, os.POSIX_FADV_DONTNEED)
        os.close(fd)


def reads(session: Session) -> None:
    """catching up on 2 GB; restart after kill -9"""
    session.start(Leat, TunedKafka)
    warm(session)
    for number in session.rounds():
        for broker in session.turns(session.brokers):
            broker.create(f"big{number}")
            session.note("write 2 GB", broker.label, broker.load(
                "produce", topic=f"big{number}", total=READ_RECORDS, **bulk(broker, 1024)))
    for broker in session.brokers:  # once, for Java's compiler
        broker.load("read", topic="big0", total=READ_RECORDS)
    for _ in session.rounds():
        for megabytes in (1, 8):
            for broker in session.turns(session.brokers):
                forget(broker.directory)
                for how in ("cold", "warm"):
                    session.note(f"read {how} {megabytes}", broker.label, broker.load(
                        "read", topic="big0", total=READ_RECORDS, fetch_bytes=megabytes << 20))
        largest = max(files(session.brokers[0].directory), key=lambda path: path.stat().st_size)
        session.fio("disk reads", largest, "--readonly", "--rw=read", "--bs=1M", "--iodepth=4")
    for broker in session.brokers:
        if isinstance(broker, Kafka):  # Leat's default, for a restart waits until the session ends
            with open(broker.directory / "server.properties", "a") as file:
                file.write("broker.session.timeout.ms=2000\nbroker.heartbeat.interval.ms=500\n")
    for _ in session.rounds():
        for broker in session.turns(session.brokers):
            restart(session, broker)


def restart(session: Session, broker: Broker) -> None:
    """After kill -9, with nothing in the page cache: when is it of use again?"""
    broker.kill()
    session.settle()
    forget(broker.directory)
    began = time.monotonic()
    broker.start()
    times = {"start_ms": broker.start_ms}
    for what, figure in (("produce", "produce_ms"), ("read", "read_ms")):
        while time.monotonic() < began + brokers.START_S:
            ran = subprocess.run(broker.load_command(what, topic="big0", total=1),
                                 capture_output=True, text=True)
            if ran.returncode == 0 and json.loads(ran.stdout).get("refused", 0) == 0:
                times[figure] = (time.monotonic() - began) * 1000
                break
            time.sleep(0.005)
    session.note("restart", broker.label, times)


MANY = (1, 100, 1000, 10000)
FEW = (1, 100, 1000)  # Kafka needs minutes to make more


def flood(broker: Broker, topic: str) -> Figures:
    """librdkafka as fast as it can, each record to a random partition."""
    return broker.with_peak_memory(lambda: clients.librdkafka(
        broker, "produce", topic, 500000, 1024, 0, "linger.ms=5", "acks=all",
        "sticky.partitioning.linger.ms=0", "queue.buffering.backpressure.threshold=10000"))


def partitions(session: Session) -> None:
    """1 to 10,000 partitions, idle connections, peak memory"""
    session.start(Leat, TunedKafka)
    leats: list[Broker] = [broker for broker in session.brokers if isinstance(broker, Leat)]
    # A heap of Java's does not tell what one connection needs.
    for _ in session.rounds():
        session.note("idle connections", Leat.label, idle(session.brokers[0], 8000))
        session.brokers[0].kill()  # or the next round would find its memory free
        session.brokers[0].start()
    for broker in leats:
        broker.create("only", 100)
    for _ in session.rounds():
        for broker in session.turns(leats):
            session.note("one topic", broker.label, flood(broker, "only"))
    warm(session)
    each = {broker: MANY if isinstance(broker, Leat) else FEW for broker in session.brokers}
    for broker, counts in each.items():
        for count in counts:
            broker.create(f"wide{count}", count)
    for _ in session.rounds():
        for count in MANY:
            for broker in session.turns([b for b, counts in each.items() if count in counts]):
                session.note(f"partitions {count}", broker.label, flood(broker, f"wide{count}"))
        for count in (1, MANY[-1]):
            for broker in session.turns(leats):
                session.note(f"libleat {count}", broker.label,
                             clients.libleat(broker, f"wide{count}", 300000))


def idle(broker: Broker, connections: int) -> brokers.Figures:
    before = broker.memory_mb()
    with subprocess.Popen(broker.load_command("idle", connections=connections, ms=60000),
                          stdout=subprocess.PIPE) as crowd:
        assert crowd.stdout
        there = crowd.stdout.readline()  # once all are open
        time.sleep(0.5)
        figures = {"kib_each": (broker.memory_mb() - before) * 1024 / connections} if there else {}
        crowd.kill()
    return figures


BESIDE_MS, SINGLE_RATE = SLICE_MS, 500
# Partitions and records per second of the background load, and whether Kafka sustains it.
BACKGROUNDS = ((1, 100_000, True), (1000, 10_000, True), (1000, 100_000, False))


def beside_bulk(broker: Broker, count: int, rate: int, measure: Callable[[], Figures]) -> Figures:
    """What `measure` gives while four producers write to `count` partitions, and their rate."""
    with subprocess.Popen(broker.load_command(
            "produce", topic=f"wide{count}", partitions=count, spread=min(count, 100),
            records=max(1, 100 // count), size=1024, connections=4, in_flight=5,
            rate=rate, ms=BESIDE_MS + 1000), stdout=subprocess.PIPE, text=True) as crowd:
        time.sleep(0.2)
        row = measure()
        wide = json.loads(crowd.communicate()[0] or "{}")
    return {**row, "wide_refused": wide.get("refused"),
            "wide_per_second": wide.get("records", 0) / wide.get("seconds", 1)}


def single_beside_bulk(broker: Broker, count: int, rate: int, numbers: Iterator[int]) -> Figures:
    topic = f"single{next(numbers)}"
    broker.create(topic)
    return beside_bulk(broker, count, rate, lambda: broker.load(
        "tail", topic=topic, ms=BESIDE_MS, rate=SINGLE_RATE, in_flight=broker.in_flight))


def neighbours(session: Session) -> None:
    """what one producer sees while others fill many partitions"""
    session.start(Leat, TunedKafka)
    numbers = itertools.count()
    for broker in session.brokers:
        for count in 1, 1000:
            broker.create(f"wide{count}", count)
        warm_up([broker], functools.partial(single_beside_bulk, broker, 1000, 10_000, numbers))
    for _ in session.rounds():
        for count, rate, has_kafka in BACKGROUNDS:
            load = f"beside {count} at {rate}"
            for broker in session.turns([b for b in session.brokers
                                         if has_kafka or isinstance(b, Leat)]):
                session.note(load, broker.label, single_beside_bulk(broker, count, rate, numbers))
            session.settle()
            session.note(load, BARE, beside_bulk(
                session.brokers[0], count, rate,
                lambda: session.bare_server(BESIDE_MS, SINGLE_RATE)))


def replicas(session: Session) -> None:
    """three brokers that replicate everything, and one that is alone"""
    alone, three = replicated.start(session, 1), replicated.start(session, 3)
    try:
        for _ in session.rounds():
            for load, size, in_flight in (("one", 100, 1), ("bulk 100", 100, 0),
                                          ("bulk 1024", 1024, 0)):
                for group in (three, alone) if session.round % 2 else (alone, three):
                    session.settle()
                    session.note(f"replicas {load}", group.label, group.produce(size, in_flight))
    finally:
        alone.end()
        three.end()


CLIENT_RECORDS = 3_000_000


def kafka_clients(session: Session) -> None:
    """librdkafka and Java's client, as people use them"""
    session.start(Leat, TunedKafka)
    warm(session)
    for broker in session.brokers:
        broker.create("load", 6)
        clients.LOADS["librdkafka produces"](broker, CLIENT_RECORDS)
    # Consumers first, while the topic has no more than they count: they would fetch ahead.
    for load, run in sorted(clients.LOADS.items(), key=lambda item: "produces" in item[0]):
        for broker in session.brokers:
            run(broker, CLIENT_RECORDS)
        for _ in session.rounds():
            for broker in session.turns(session.brokers):
                session.note(load, broker.label, {**run(broker, CLIENT_RECORDS),
                                                  "memory_mb": broker.memory_mb()})


def startup(session: Session) -> None:
    """from an empty directory to an open port"""
    kinds = available((Leat, Kafka, brokers.Nats, brokers.Redis))
    for number in session.rounds():
        for kind in kinds:
            broker = kind(session.home / str(number), session.ports)
            session.brokers.append(broker)
            broker.prepare()
            broker.start()
            session.note("start", broker.label, {"start_ms": broker.start_ms,
                                                 "memory_mb": broker.memory_mb()})
            session.end()


SUITES: dict[str, Callable[[Session], None]] = {
    "sustained": sustained.on_disk,
    "sustained_volume": sustained.on_volumes,
    "volume": cloud_volume,
    "quota": quota_volume,
    "produce": produce,
    "end_to_end": end_to_end,
    "reads": reads,
    "partitions": partitions,
    "neighbours": neighbours,
    "replicas": replicas,
    "production": production.plaintext,
    "secured": production.secured,
    "clients": kafka_clients,
    "startup": startup,
    **{name: script.run for name, script in SCRIPTS.items()},
}
