# SPDX-License-Identifier: Apache-2.0
"""A group member with librdkafka. README.md describes the arguments and the output."""
import functools
import os
import signal
import sys
import threading

from confluent_kafka import Consumer, KafkaException, TopicPartition


class RedeliveryFilter:
    """librdkafka pauses all partitions for a rebalance callback, and resumes at the application's
    position. poll() advances that only after it has dequeued a record, so a pause in between
    delivers the record twice. Only that repeat is dropped: of the last record before a callback,
    as the next record of a partition that the member has kept."""

    def __init__(self) -> None:
        self.last: dict[tuple[str, int], int] = {}  # at most one entry
        self.may_repeat: dict[tuple[str, int], int] = {}

    def note_callback(self, moved: list[TopicPartition]) -> None:
        self.may_repeat |= self.last
        self.last = {}
        for each in moved:
            self.may_repeat.pop((each.topic, each.partition), None)

    def admit(self, topic: str, partition: int, offset: int) -> bool:
        self.last = {(topic, partition): offset}
        return self.may_repeat.pop((topic, partition), None) != offset


def main() -> None:
    brokers, group, name, subscription, protocol, assignor, instance = sys.argv[1:]
    config = {"bootstrap.servers": brokers, "group.id": group, "client.id": name,
              "group.protocol": protocol, "auto.offset.reset": "earliest",
              "enable.auto.commit": str(name == "auto").lower()}
    if protocol == "consumer":
        config["group.remote.assignor"] = assignor
    else:
        config["heartbeat.interval.ms"] = "200"
        config["partition.assignment.strategy"] = (
            "range" if assignor == "range" else "cooperative-sticky")
    if instance:
        config["group.instance.id"] = instance

    def emit(*words: object) -> None:
        os.write(1, " ".join(map(str, (name, *words))).encode() + b"\n")

    def report(event: str, _: Consumer, partitions: list[TopicPartition]) -> None:
        redeliveries.note_callback(partitions)
        for partition in partitions:
            emit(event, partition.topic, partition.partition)

    redeliveries = RedeliveryFilter()
    stopped = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopped.set())
    consumer = Consumer(config)
    consumer.subscribe(subscription.split(","), on_assign=functools.partial(report, "assigned"),
                       on_revoke=functools.partial(report, "revoked"),
                       on_lost=functools.partial(report, "lost"))
    while not stopped.is_set():
        record = consumer.poll(0.1)
        if record is None:
            continue
        if error := record.error():
            if error.fatal():
                raise KafkaException(error)
            print(error, file=sys.stderr)
            continue
        if redeliveries.admit(record.topic(), record.partition(), record.offset()):
            emit("record", record.topic(), record.partition(), record.offset())
        try:
            consumer.commit(record, asynchronous=False)
        except KafkaException as failure:
            print(failure, file=sys.stderr)
    consumer.close()


if __name__ == "__main__":
    main()
