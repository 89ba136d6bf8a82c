#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What clients with default settings get under quotas: quotas.py [--without-kafka] [--rounds N]

Prints a table. Each row has a client id, a quota and a topic of its own.
All rows run at the same time, against Leat and against Apache Kafka, which is fetched from Maven
Central. Needs the Python package confluent-kafka; a round takes about a minute and a half.
Programs come from the newest build, or from that of LEAT_TEST_BUILD.
"""
import argparse
import concurrent.futures
import contextlib
import functools
import itertools
import os
import pathlib
import re
import socket
import struct
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

BENCH = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(BENCH / "compare"), str(BENCH.parent / "system")]
import confluent_kafka
from brokers import Broker, Kafka, Leat, clean_environment, say
from confluent_kafka.admin import AdminClient, NewTopic
from leat_build import program
from needs import fetch_kafka

RATE, SECONDS, BURST_S = 100_000, 40, 10  # bytes per second
RECORD, PARTITIONS = 1000, 16
STOCK, FLOOD, BACKLOG = 60_000, 20_000, 1000  # records: to read, and for each producer
MUTATION_RATE, TOPIC_PARTITIONS = 1, 5
CONNECTION_RATE, ATTEMPTS_PER_S = 5, 20
CALLER = "127.0.0.2"  # the source address whose connections are limited
API_VERSIONS, ALTER_CLIENT_QUOTAS = 18, 49

Load = Callable[["Run", str], str]


def kafka_text(text: str) -> bytes:
    return struct.pack(">h", len(text)) + text.encode()


def kafka_ask(connection: socket.socket, key: int, body: bytes) -> bytes:
    """A request of version 0; the body of its response."""
    connection.sendall(struct.pack(">ihhih", 10 + len(body), key, 0, 1, -1) + body)
    with connection.makefile("rb") as stream:
        length = stream.read(4)
        if len(length) < 4:
            raise ConnectionError("the broker closed the connection")
        return stream.read(struct.unpack(">i", length)[0])[4:]


class Run:
    """One broker, and the clients of all rows."""

    def __init__(self, broker: Broker) -> None:
        self.broker = broker
        self.address = f"127.0.0.1:{broker.port}"
        self.admin = AdminClient(self.settings("setup"))

    def settings(self, client_id: str) -> dict[str, Any]:
        return {"bootstrap.servers": self.address, "client.id": client_id, "log_level": 0}

    def create(self, topic: str) -> None:
        self.admin.create_topics([NewTopic(topic, PARTITIONS)])[topic].result(60)

    def set_quota(self, kind: str, name: str, key: str, value: float) -> None:
        body = (struct.pack(">ii", 1, 1) + kafka_text(kind) + kafka_text(name)
                + struct.pack(">i", 1) + kafka_text(key) + struct.pack(">d??", value, False, False))
        with socket.create_connection(("127.0.0.1", self.broker.port), 30) as connection:
            answer = kafka_ask(connection, ALTER_CLIENT_QUOTAS, body)
        if answer[8:10] != b"\0\0":
            sys.exit(f"{self.broker.label} refuses the quota {key}: {answer!r}")

    def stored(self, topic: str) -> int:
        """Records in the topic."""
        ends = {confluent_kafka.TopicPartition(topic, n): confluent_kafka.admin.OffsetSpec.latest()
                for n in range(PARTITIONS)}
        return sum(end.result(60).offset for end in self.admin.list_offsets(ends).values())

    def producer(self, client_id: str, topic: str, records: int, failed: list[Any]) -> Any:
        producer = confluent_kafka.Producer({
            **self.settings(client_id), "delivery.report.only.error": True,
            "on_delivery": lambda error, _: failed.append(error)})
        value = os.urandom(RECORD)
        for _ in range(records):
            producer.produce(topic, value)
        return producer

    @contextlib.contextmanager
    def leat(self, client_id: str, words: list[str], count: int,
             records: int = 0) -> Iterator[list[subprocess.Popen[bytes]]]:
        """`count` processes, each with `records` lines as its input and a file as its output."""
        source = self.broker.directory / f"{client_id}.in"
        source.write_bytes((b"x" * RECORD + b"\n") * records)
        command = [program("leat"), *words, "-b", self.address, "-X", f"client.id={client_id}"]
        environment = clean_environment(XDG_CONFIG_HOME=str(self.broker.directory))
        processes = []
        try:
            for n in range(count):
                with source.open("rb") as lines, open(f"{source}.{n}", "wb") as output:
                    processes.append(subprocess.Popen(command, stdin=lines, stdout=output,
                                                      stderr=subprocess.DEVNULL, env=environment))
            yield processes
        finally:
            for process in processes:
                process.kill()
                process.wait()


def megabytes(records: float) -> str:
    return f"{records * RECORD / 1e6:.1f} MB"


def librdkafka_consumes(count: int, run: Run, name: str) -> str:
    consumers = [confluent_kafka.Consumer({**run.settings(name), "group.id": f"{name}-{n}"})
                 for n in range(count)]
    for consumer in consumers:
        consumer.assign([confluent_kafka.TopicPartition("stock", n, 0) for n in range(PARTITIONS)])
    records, end = 0, time.monotonic() + SECONDS
    while time.monotonic() < end:
        time.sleep(0.1)
        records += sum(not message.error() for consumer in consumers
                       for message in consumer.consume(STOCK, 0))
    for consumer in consumers:
        consumer.close()
    return megabytes(records)


def libleat_consumes(count: int, run: Run, name: str) -> str:
    with run.leat(name, ["consume", "stock"], count):
        time.sleep(SECONDS)
    outputs = run.broker.directory.glob(f"{name}.in.*")
    return megabytes(sum(output.stat().st_size for output in outputs) / (RECORD + 1))


def librdkafka_produces(count: int, run: Run, name: str) -> str:
    end = time.monotonic() + SECONDS
    producers = [run.producer(name, name, FLOOD, []) for _ in range(count)]
    time.sleep(max(0.0, end - time.monotonic()))
    stored = run.stored(name)
    for producer in producers:
        producer.purge()
        producer.flush(0)
    return megabytes(stored)


def libleat_produces(count: int, run: Run, name: str) -> str:
    with run.leat(name, ["produce", name], count, FLOOD):
        time.sleep(SECONDS)
        return megabytes(run.stored(name))


def librdkafka_delivers(count: int, run: Run, name: str) -> str:
    began = time.monotonic()
    failed: list[Any] = []
    producers = [run.producer(name, name, BACKLOG, failed) for _ in range(count)]
    for producer in producers:
        producer.flush()
    return (f"{time.monotonic() - began:.0f} s, {len(failed)} failed, "
            f"{megabytes(run.stored(name))} stored")


def libleat_delivers(count: int, run: Run, name: str) -> str:
    began = time.monotonic()
    with run.leat(name, ["produce", name], count, BACKLOG) as processes:
        failed = sum(process.wait() != 0 for process in processes)
    return (f"{time.monotonic() - began:.0f} s, {failed} failed, "
            f"{megabytes(run.stored(name))} stored")


def creates_topics(count: int, run: Run, name: str) -> str:
    """Each client creates one topic after the other, over a new connection each time."""
    end = time.monotonic() + SECONDS
    numbers = itertools.count()

    def create() -> None:
        while (left := end - time.monotonic()) > 0:
            topic, admin = f"{name}-made-{next(numbers)}", AdminClient(run.settings(name))
            with contextlib.suppress(confluent_kafka.KafkaException, TimeoutError):
                admin.create_topics([NewTopic(topic, TOPIC_PARTITIONS)])[topic].result(left)
            time.sleep(1)

    threads = [threading.Thread(target=create) for _ in range(count)]
    for thread in threads:
        thread.start()
    time.sleep(SECONDS)
    made = sum(topic.startswith(f"{name}-made-") for topic in run.admin.list_topics().topics)
    for thread in threads:
        thread.join()
    return f"{made * TOPIC_PARTITIONS} partitions"


def connects(run: Run, name: str) -> str:
    began = time.monotonic()
    served = [0] * (SECONDS // 10)

    def attempt() -> None:
        with contextlib.suppress(OSError, IndexError), socket.create_connection(
                ("127.0.0.1", run.broker.port), 3, (CALLER, 0)) as connection:
            kafka_ask(connection, API_VERSIONS, b"")
            served[int(time.monotonic() - began) // 10] += 1

    with concurrent.futures.ThreadPoolExecutor(4 * ATTEMPTS_PER_S, name) as pool:
        while time.monotonic() - began < SECONDS:
            pool.submit(attempt)
            time.sleep(1 / ATTEMPTS_PER_S)
    return ", ".join(map(str, served))


def rows() -> list[tuple[str, str, Load]]:
    """What runs, what the quota allows, and the load."""
    allowed = megabytes(RATE * (SECONDS + BURST_S) / RECORD)
    found: list[tuple[str, str, Load]] = []
    for role, library, load in [("consumer", "librdkafka", librdkafka_consumes),
                                ("consumer", "libleat", libleat_consumes),
                                ("producer", "librdkafka", librdkafka_produces),
                                ("producer", "libleat", libleat_produces)]:
        found += [(f"1 {role}, {library}", allowed, functools.partial(load, 1)),
                  (f"8 {role}s, {library}", allowed, functools.partial(load, 8))]
    for library, load in ("librdkafka", librdkafka_delivers), ("libleat", libleat_delivers):
        found.append((f"8 producers deliver {megabytes(BACKLOG)} each, {library}",
                      f"{8 * BACKLOG * RECORD // RATE - BURST_S} s", functools.partial(load, 8)))
    per_10_s = [CONNECTION_RATE * (10 + BURST_S)] + [CONNECTION_RATE * 10] * (SECONDS // 10 - 1)
    return [*found,
            (f"2 clients create topics of {TOPIC_PARTITIONS} partitions, librdkafka",
             f"{MUTATION_RATE * (SECONDS + BURST_S)} partitions",
             functools.partial(creates_topics, 2)),
            (f"{ATTEMPTS_PER_S} connections a second: served in each 10 s",
             ", ".join(map(str, per_10_s)), connects)]


def measure(broker: Broker) -> dict[str, str]:
    say(f"measuring {broker.label} ...")
    run = Run(broker)
    loads = {f"row{n}": (label, load) for n, (label, _, load) in enumerate(rows())
             if isinstance(broker, Leat) or "libleat" not in label}
    run.create("stock")
    failed: list[Any] = []
    if run.producer("setup", "stock", STOCK, failed).flush(120) or failed:
        sys.exit(f"{broker.label} did not store the records for the consumers")
    for name in loads:
        run.create(name)
        run.set_quota("client-id", name, "producer_byte_rate", RATE)
        run.set_quota("client-id", name, "consumer_byte_rate", RATE)
        run.set_quota("client-id", name, "controller_mutation_rate", MUTATION_RATE)
    run.set_quota("ip", CALLER, "connection_creation_rate", CONNECTION_RATE)
    time.sleep(2)  # no request tells when a broker has applied a quota
    with concurrent.futures.ThreadPoolExecutor(len(loads)) as pool:
        results = {label: pool.submit(load, run, name) for name, (label, load) in loads.items()}
    return {label: result.result() for label, result in results.items()}


def free_ports() -> Iterator[int]:
    while True:
        with socket.create_server(("127.0.0.1", 0)) as probe:
            port = probe.getsockname()[1]
        yield port


def one_round(kind: type[Broker]) -> dict[str, str]:
    with tempfile.TemporaryDirectory(prefix="leat-quotas-") as home:
        broker = kind(pathlib.Path(home), free_ports())
        broker.prepare()
        try:
            return measure(broker.start())
        finally:
            broker.kill()


def median_cell(cells: list[str]) -> str:
    """The cells differ only in their numbers: the median of each."""
    parts = zip(*(re.split(r"(\d+(?:\.\d+)?)", cell) for cell in cells), strict=True)
    return "".join(sorted(part, key=float)[len(part) // 2] if n % 2 else part[0]
                   for n, part in enumerate(parts))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--without-kafka", action="store_true")
    parser.add_argument("--rounds", type=int, default=7)
    options = parser.parse_args()
    kinds: list[type[Broker]] = [Leat]
    if not options.without_kafka:
        fetch_kafka()
        kinds.append(Kafka)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        rounds = [list(pool.map(one_round, kinds)) for _ in range(options.rounds)]
    columns = [{label: median_cell([one[label] for one in column]) for label in column[0]}
               for column in zip(*rounds, strict=True)]
    print(f"librdkafka {confluent_kafka.libversion()[0]}\n")
    print(f"| | the quota allows | {' | '.join(kind.label for kind in kinds)} |")
    print("|---" * (len(kinds) + 2) + "|")
    for label, allowed, _ in rows():
        print(f"| {label} | {allowed} | {' | '.join(c.get(label, '') for c in columns)} |")


if __name__ == "__main__":
    main()
