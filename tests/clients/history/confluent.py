# SPDX-License-Identifier: Apache-2.0
"""The history test's program for librdkafka. README.md describes its input and output."""
import functools
import os
import sys
import threading
from collections.abc import Callable

from confluent_kafka import Consumer, KafkaError, KafkaException, Message, Producer, TopicPartition

TOPIC = "history"
ROLE, BROKERS, NAME = sys.argv[1:]


def emit(line: str) -> None:
    os.write(1, f"{line}\n".encode())


def write_plain() -> None:
    def report_delivery(operation: str, error: KafkaError | None, record: Message) -> None:
        emit(f"unknown {operation} {error}" if error
             else f"acknowledged {operation} {record.offset()}")

    def poll_deliveries() -> None:
        while True:
            producer.poll(1)

    producer = Producer({"bootstrap.servers": BROKERS})
    threading.Thread(target=poll_deliveries, daemon=True).start()
    for _, operation, partition in map(str.split, sys.stdin):
        producer.produce(TOPIC, f"{operation}/0", partition=int(partition),
                         on_delivery=functools.partial(report_delivery, operation))


def call_with_retries(call: Callable[[], None]) -> None:
    while True:
        try:
            return call()
        except KafkaException as error:
            if not error.args[0].retriable():
                raise
            print(error, file=sys.stderr)


def send_and_await_end(producer: Producer, operation: str, partitions: list[str]) -> None:
    try:
        for index, partition in enumerate(partitions):
            producer.produce(TOPIC, f"{operation}/{index}", partition=int(partition))
        producer.flush()
    finally:
        emit("flushed")
        sys.stdin.readline()


def write_transactions() -> None:
    producer = Producer({"bootstrap.servers": BROKERS, "transactional.id": NAME})
    call_with_retries(producer.init_transactions)
    for kind, operation, *partitions in map(str.split, sys.stdin):
        producer.begin_transaction()
        try:
            send_and_await_end(producer, operation, partitions)
            call_with_retries(producer.commit_transaction if kind == "commit"
                              else producer.abort_transaction)
            emit(f"acknowledged {operation} -1")
        except KafkaException as error:
            call_with_retries(producer.abort_transaction)  # raises after a fatal error
            emit(f"failed {operation} {error}")


def read_records() -> None:
    def report_assignment(_: Consumer, assigned: list[TopicPartition]) -> None:
        for each in assigned:
            emit(f"assigned {each.partition}")

    consumer = Consumer({"bootstrap.servers": BROKERS, "group.id": NAME,
                         "auto.offset.reset": "earliest", "isolation.level": "read_committed"})
    consumer.subscribe([TOPIC], on_assign=report_assignment)
    while True:
        if (record := consumer.poll(1)) is not None:
            emit(f"error {record.error()}" if record.error()
                 else f"record {record.partition()} {record.offset()} {record.value().decode()}")


{"plain": write_plain, "transactional": write_transactions, "reader": read_records}[ROLE]()
