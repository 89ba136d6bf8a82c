# SPDX-License-Identifier: Apache-2.0
"""What librdkafka's users do and others do not: habits_confluent.py BROKERS

Prints a line for each: a name, and what came of it.
"""
import sys

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, NewTopic

HANG_S = 600  # a request that is retried until then hangs the test


def commit_with_metadata(brokers: dict[str, str]) -> str:
    """The binding sends a NUL behind the text."""
    consumer = Consumer({**brokers, "group.id": "notes"})
    place = TopicPartition("t", 0, 3, metadata="seen by ann")
    consumer.commit(offsets=[place], asynchronous=False)
    found = consumer.committed([TopicPartition("t", 0)], timeout=HANG_S)[0]
    consumer.close()
    return f"{found.offset} {found.metadata}"


def transactions(brokers: dict[str, str]) -> str:
    Producer({**brokers, "transactional.id": "x"}).init_transactions(HANG_S)
    return "begun"


def consumer_protocol(brokers: dict[str, str]) -> str:
    """Reads and commits one record. Returns its value, the group's type and the commit."""
    producer = Producer(brokers)
    producer.produce("t", b"first")
    producer.flush(HANG_S)
    consumer = Consumer({**brokers, "group.id": "newer", "group.protocol": "consumer",
                         "auto.offset.reset": "earliest", "enable.auto.commit": "false"})
    consumer.subscribe(["t"])
    record = consumer.poll(HANG_S)
    if record is None:
        return "no record"
    if record.error():
        raise KafkaException(record.error())
    consumer.commit(record, asynchronous=False)
    committed = consumer.committed([TopicPartition("t", record.partition())], timeout=HANG_S)[0]
    admin = AdminClient(brokers)
    group = admin.describe_consumer_groups(["newer"])["newer"].result(HANG_S)
    consumer.close()
    return f"{record.value().decode()} {group.type.name} {committed.offset}"


def passwords(brokers: dict[str, str]) -> str:
    """An open port says that it knows none, instead of hanging up again and again."""
    errors: list[KafkaError] = []
    client = AdminClient({**brokers, "error_cb": errors.append,
                          "security.protocol": "sasl_plaintext", "sasl.mechanism": "PLAIN",
                          "sasl.username": "a", "sasl.password": "b"})
    while not errors:
        client.poll(0.1)
    raise KafkaException(errors[0])


def internal_topics(brokers: dict[str, str]) -> str:
    """Consoles ask for them by name, and do not want to make them."""
    client = AdminClient(brokers)
    for name in ("__consumer_offsets", "__transaction_state"):
        client.list_topics(name, timeout=HANG_S)
    topics = client.list_topics(timeout=HANG_S).topics
    return str([name for name in topics if name.startswith("__c")])


def tutorial_settings(brokers: dict[str, str]) -> str:
    config = {"segment.ms": "100", "max.message.bytes": "0", "index.interval.bytes": "0",
              "cleanup.policy": "compact, delete", "retention.ms": " 1000 "}
    client = AdminClient(brokers)
    client.create_topics([NewTopic("tutorial", 1, 1, config=config)])["tutorial"].result(HANG_S)
    return "made"


def main() -> None:
    brokers = {"bootstrap.servers": sys.argv[1], "log_level": "0"}
    for habit in (commit_with_metadata, internal_topics, tutorial_settings, transactions,
                  consumer_protocol, passwords):
        try:
            said = habit(brokers)
        except KafkaException as error:
            said = error.args[0].name()
        print(f"{habit.__name__}: {said}", flush=True)


if __name__ == "__main__":
    main()
