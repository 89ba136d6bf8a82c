# SPDX-License-Identifier: Apache-2.0
"""kafka-python, as a program would use it. README.md says what each command does."""
import signal
import sys
import time

from kafka import KafkaAdminClient, KafkaConsumer, KafkaProducer, TopicPartition
from kafka.admin import ConfigResource, ConfigResourceType, NewPartitions, NewTopic


def produce(brokers, topic, codec):
    producer = KafkaProducer(bootstrap_servers=brokers, acks="all", linger_ms=5, retries=1000,
                             compression_type=None if codec == "none" else codec)
    sent = []
    for line in sys.stdin.buffer:
        key, value = line.split()
        sent.append((value, producer.send(topic, key=key, value=value)))
    for value, future in sent:
        stored = future.get(timeout=60)
        print(stored.partition, stored.offset, value.decode())


def consume(brokers, topic, group):
    consumer = KafkaConsumer(topic, bootstrap_servers=brokers, group_id=group,
                             auto_offset_reset="earliest", enable_auto_commit=False)
    going = True

    def stop(*_):
        nonlocal going
        going = False

    signal.signal(signal.SIGTERM, stop)
    while going:
        for records in consumer.poll(timeout_ms=200).values():
            for r in records:
                print(r.partition, r.offset, r.key.decode(), r.value.decode(), flush=True)
        consumer.commit()
    consumer.close()


def seek(brokers, topic, where):
    partition = TopicPartition(topic, 0)
    consumer = KafkaConsumer(bootstrap_servers=brokers)
    consumer.assign([partition])
    if where.startswith("@"):
        found = consumer.offsets_for_times({partition: int(where[1:])})
        consumer.seek(partition, found[partition].offset)
    else:
        consumer.seek(partition, int(where))
    first = next(consumer)
    print(first.offset, first.value.decode())
    consumer.close()


def soon(word, wanted, ask):
    """Brokers hear of a change one after the other, and any of them may be asked."""
    deadline = time.monotonic() + 50
    while True:
        try:
            said = ask()
        except Exception as error:
            said = error
        if said == wanted or time.monotonic() > deadline:
            return print(word, said)
        time.sleep(0.01)


def admin(brokers, topic, group):
    client = KafkaAdminClient(bootstrap_servers=brokers)
    resource = ConfigResource(ConfigResourceType.TOPIC, topic)

    def partitions():
        return len(client.describe_topics([topic])[0]["partitions"])

    def retention():
        answer = client.describe_configs([resource])[0].resources[0]
        return next(row[1] for row in answer[4] if row[0] == "retention.ms")

    client.create_topics([NewTopic(topic, 2, 1, topic_configs={"retention.ms": "3600000"})])
    soon("partitions", 2, partitions)
    soon("retention", "3600000", retention)
    resource.configs = {"retention.ms": "7200000"}
    client.alter_configs([resource])
    soon("retention", "7200000", retention)
    client.create_partitions({topic: NewPartitions(4)})
    soon("partitions", 4, partitions)

    print("listed", group in dict(client.list_consumer_groups()))
    print("state", client.describe_consumer_groups([group])[0].state)
    offsets = client.list_consumer_group_offsets(group)
    print("committed", sum(o.offset for o in offsets.values()))
    client.delete_consumer_groups([group])
    print("listed", group in dict(client.list_consumer_groups()))
    client.delete_topics([topic])
    soon("topic", False, lambda: topic in client.list_topics())
    client.close()


if __name__ == "__main__":
    {"produce": produce, "consume": consume, "seek": seek, "admin": admin}[sys.argv[1]](*sys.argv[2:])
