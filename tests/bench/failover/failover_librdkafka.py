# SPDX-License-Identifier: Apache-2.0
"""The librdkafka client. failover_load.py describes its arguments, input and output."""
import sys
import threading

import confluent_kafka as kafka

ROLE, TOPIC = sys.argv[1:3]
SETTINGS = dict(zip(sys.argv[3::2], sys.argv[4::2], strict=True))


def report_delivery(error: kafka.KafkaError | None, record: kafka.Message) -> None:
    print(record.value().decode(), error or "", flush=True)


def produce() -> None:
    def serve_callbacks() -> None:
        while True:
            producer.poll(1)

    producer = kafka.Producer(SETTINGS)
    threading.Thread(target=serve_callbacks, daemon=True).start()
    for number, partition in map(str.split, sys.stdin):
        producer.produce(TOPIC, number, partition=int(partition), on_delivery=report_delivery)


def try_commit(consumer: kafka.Consumer) -> bool:
    try:
        consumer.poll(0.01)
        return bool(consumer.assignment()) and not consumer.commit(
            offsets=[kafka.TopicPartition(TOPIC, 0, 0)], asynchronous=False)[0].error
    except kafka.KafkaException as error:
        print(error, file=sys.stderr)
        return False


def commit() -> None:
    consumer = kafka.Consumer(SETTINGS)
    consumer.subscribe([TOPIC])
    for number, _ in map(str.split, sys.stdin):
        while not try_commit(consumer):
            pass
        print(number, flush=True)


def read() -> None:
    """Prints all values of the topic."""
    consumer = kafka.Consumer({**SETTINGS, "group.id": "reader", "enable.auto.commit": False,
                               "enable.partition.eof": True})
    unfinished = set(consumer.list_topics(TOPIC).topics[TOPIC].partitions)
    consumer.assign([kafka.TopicPartition(TOPIC, n, kafka.OFFSET_BEGINNING) for n in unfinished])
    while unfinished:
        record = consumer.poll()
        if not record.error():
            print(record.value().decode())
        elif record.error().code() == kafka.KafkaError._PARTITION_EOF:
            unfinished.discard(record.partition())
    consumer.close()


{"produce": produce, "commit": commit, "read": read}[ROLE]()
