# SPDX-License-Identifier: Apache-2.0
"""librdkafka as a program of README.md: confluent.py FUNCTION BROKERS TOPIC ARGUMENT..."""
import concurrent.futures
import os
import sys

from confluent_kafka import Consumer, Producer, TopicPartition

SETTINGS, TOPIC = {"bootstrap.servers": sys.argv[2]}, sys.argv[3]


def delivered(error, _):
    assert error is None, error


def assigned_consumer(partitions):
    consumer = Consumer({**SETTINGS, "group.id": TOPIC})
    consumer.assign([TopicPartition(TOPIC, p, 0) for p in range(partitions)])
    return consumer


def next_record(consumer):
    record = consumer.poll()
    assert record.error() is None, record.error()
    return record


def backlog(name, count, size):
    producer, value = Producer(SETTINGS), bytes(size)
    producer.produce(TOPIC, value, f"{name}-0", on_delivery=delivered)
    producer.flush()
    input("connected\n")
    for n in range(1, count + 1):
        producer.produce(TOPIC, value, f"{name}-{n}", on_delivery=delivered)
    input("queued\n")
    producer.flush()


def fill(partitions, count, size):
    producer = Producer({**SETTINGS, "message.max.bytes": max(1_000_000, size + 1000)})
    value = os.urandom(size)
    for n in range(count):
        producer.produce(TOPIC, value, partition=n % partitions, on_delivery=delivered)
    producer.flush()


def read(consumers, partitions):
    """Each consumer reads the only record of every partition. Prints the bytes of all."""
    def read_all(_):
        consumer = assigned_consumer(partitions)
        records = (next_record(consumer) for _ in range(partitions))
        sizes = {record.partition(): len(record) for record in records}
        consumer.close()
        return sum(sizes.values())

    with concurrent.futures.ThreadPoolExecutor(consumers) as pool:
        print(sum(pool.map(read_all, range(consumers))))


def live():
    """Produces each line of input, and prints it when a consumer has received it."""
    producer, consumer = Producer(SETTINGS), assigned_consumer(1)
    for line in sys.stdin:
        producer.produce(TOPIC, line, on_delivery=delivered)
        producer.flush()
        print(next_record(consumer).value().decode(), end="", flush=True)
    consumer.close()


def new():
    """A new transactional id, producer, group and committed offset."""
    producer = Producer({**SETTINGS, "transactional.id": TOPIC, "transaction.timeout.ms": 1000})
    producer.init_transactions()
    producer = Producer({**SETTINGS, "enable.idempotence": True})
    producer.produce(TOPIC, "new", on_delivery=delivered)
    producer.flush()
    consumer = assigned_consumer(1)
    committed, = consumer.commit(next_record(consumer), asynchronous=False)
    assert committed.error is None, committed
    consumer.close()


globals()[sys.argv[1]](*(int(word) if word.isdigit() else word for word in sys.argv[4:]))
