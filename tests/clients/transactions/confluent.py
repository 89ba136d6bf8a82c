# SPDX-License-Identifier: Apache-2.0
"""Transactions with confluent-kafka (librdkafka). README.md describes the commands."""
import sys

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

COMMON = {"bootstrap.servers": sys.argv[2], "reconnect.backoff.max.ms": 500,
          "topic.metadata.refresh.interval.ms": 1000}


def new_producer() -> Producer:
    producer = Producer({**COMMON, "transactional.id": "copy"})
    producer.init_transactions()
    return producer


def new_consumer() -> Consumer:
    return Consumer({**COMMON, "group.id": "copy", "enable.auto.commit": False,
                     "auto.offset.reset": "earliest", "session.timeout.ms": 3000,
                     "heartbeat.interval.ms": 300})


def begin_with(producer: Producer, value: str) -> None:
    producer.begin_transaction()
    producer.produce("output", value)
    producer.flush()


def copy() -> None:
    producer, consumer = new_producer(), new_consumer()
    consumer.subscribe(["input"], on_revoke=lambda *_: sys.exit("rebalance"))
    while True:
        records = [r for r in consumer.consume(500, 0.02) if not r.error()]
        if not records:
            continue
        begin_with(producer, "aborted")
        producer.abort_transaction()
        producer.begin_transaction()
        for r in records:
            producer.produce("output", r.value(), r.key())
        ends = {r.partition(): r.offset() + 1 for r in records}
        producer.send_offsets_to_transaction([TopicPartition("input", *e) for e in ends.items()],
                                             consumer.consumer_group_metadata())
        producer.commit_transaction()


def fence() -> None:
    old = new_producer()
    begin_with(old, "first")
    old.commit_transaction()
    begin_with(old, "aborted")
    old.abort_transaction()
    begin_with(old, "fenced")
    new = new_producer()
    try:
        old.commit_transaction()
    except KafkaException as error:
        print(error.args[0].name())
    begin_with(new, "last")
    new.commit_transaction()
    consumer, value = new_consumer(), ""
    consumer.assign([TopicPartition("output", 0, 0)])
    while value != "last":
        print(value := consumer.poll().value().decode())


{"copy": copy, "fence": fence}[sys.argv[1]]()
