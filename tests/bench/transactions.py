#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Transactions on three brokers with three replicas: Leat beside Kafka, and beside another build.

transactions  one record in each, with Java and librdkafka; Java's throughput with and without them
plain         producers without transactions, to compare with --other
"""
import importlib
import subprocess
import sys
import time
from collections.abc import Callable

from groups import HERE, figures, in_turn, run_parts

# isort: split
import needs
from brokers import Broker, Kafka, OtherLeat, java
from production import LARGE_REQUEST, RECORD_BYTES, Cluster
from session import Session

TOPIC, LOAD_S = "load", 2
WITHOUT, ONE_RECORD = -1, 0  # in place of a transaction's milliseconds


def start_cluster(session: Session, kind: type[Broker]) -> Cluster:
    cluster = Cluster(session, kind, None)
    cluster.create(TOPIC)
    cluster.wait_for_leaders(TOPIC)
    return cluster


def librdkafka_transaction_ms(cluster: Cluster) -> float:
    producer = importlib.import_module("confluent_kafka").Producer(
        {"bootstrap.servers": cluster.addresses, "transactional.id": "librdkafka"})
    producer.init_transactions(60)
    ends: list[float] = []
    while not ends or ends[-1] - ends[0] < LOAD_S:
        producer.begin_transaction()
        producer.produce(TOPIC, bytes(RECORD_BYTES))
        producer.commit_transaction(60)
        ends.append(time.monotonic())
    return 1000 * (ends[-1] - ends[0]) / (len(ends) - 1)


def measure_transactions(session: Session, kinds: list[type[Broker]]) -> None:
    library = needs.current_librdkafka()
    assert library, "confluent-kafka could not be installed"
    sys.path.insert(0, str(library.parents[1]))
    clusters = [start_cluster(session, kind) for kind in kinds if kind is not OtherLeat]
    with subprocess.Popen(java(HERE / "kafka/TransactionLoad.java"), text=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE) as client:

        def java_rate(cluster: Cluster, transaction_ms: int) -> float:
            assert client.stdout
            session.settle()
            print(cluster.addresses, TOPIC, transaction_ms, LOAD_S, file=client.stdin, flush=True)
            return next(float(line.split()[1]) for line in client.stdout if line.startswith("rate"))

        for cluster in clusters:
            cluster.warm_up(lambda c: [java_rate(c, ms) for ms in (ONE_RECORD, ONE_RECORD, 100)])
        for index in in_turn(session, len(clusters)):
            cluster = clusters[index]
            order = (WITHOUT, 100) if session.round % 2 else (100, WITHOUT)
            rate = {ms: java_rate(cluster, ms) for ms in (ONE_RECORD, *order)}
            session.settle()
            for name, value in {
                "a transaction of one record, Java, ms": 1000 / rate[ONE_RECORD],
                "a transaction of one record, librdkafka, ms": librdkafka_transaction_ms(cluster),
                "records per second without transactions": rate[WITHOUT],
                "records per second with transactions of 100 ms": rate[100],
                "ratio of the two": rate[100] / rate[WITHOUT],
            }.items():
                figures[name][cluster.label].append(value)


def measure_plain(session: Session, kinds: list[type[Broker]]) -> None:
    clusters = [start_cluster(session, kind) for kind in kinds if kind is not Kafka]
    for index in in_turn(session, len(clusters)):
        for per_request, records in ((1, 30_000), (LARGE_REQUEST, 300_000)):
            session.settle()
            row = clusters[index].bulk(TOPIC, records, per_request)
            figures[f"records per second, {per_request} in a request"][
                clusters[index].label].append(row["records"] / row["seconds"])


PARTS: dict[str, Callable[[Session, list[type[Broker]]], None]] = {
    "transactions": measure_transactions, "plain": measure_plain}

if __name__ == "__main__":
    run_parts(PARTS, __doc__)
