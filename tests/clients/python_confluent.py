# SPDX-License-Identifier: Apache-2.0
"""confluent-kafka, as a program would use it. README.md says what each command does."""
import signal
import sys
import time

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.admin import AdminClient, ConfigResource, NewPartitions, NewTopic

try:
    from confluent_kafka import ConsumerGroupTopicPartitions
except ImportError:
    pass  # before 2.0


def produce(brokers, topic, codec):
    failed = []

    def delivered(error, message):
        if error:
            failed.append(error)
        else:
            print(message.partition(), message.offset(), message.value().decode())

    producer = Producer({"bootstrap.servers": brokers, "enable.idempotence": True,
                         "compression.type": codec})
    for line in sys.stdin.buffer:
        key, value = line.split()
        producer.produce(topic, key=key, value=value, on_delivery=delivered)
        producer.poll(0)
    producer.flush()
    if failed:
        sys.exit(str(failed[0]))


def consume(brokers, topic, group):
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": group,
                         "auto.offset.reset": "earliest", "enable.auto.commit": False})
    consumer.subscribe([topic])
    going = True

    def stop(*_):
        nonlocal going
        going = False

    signal.signal(signal.SIGTERM, stop)
    while going:
        records = [m for m in consumer.consume(500, timeout=0.2) if not m.error()]
        for m in records:
            print(m.partition(), m.offset(), m.key().decode(), m.value().decode(), flush=True)
        if records:
            consumer.commit(asynchronous=False)
    consumer.close()


def seek(brokers, topic, where):
    consumer = Consumer({"bootstrap.servers": brokers, "group.id": "nobody",
                         "enable.auto.commit": False})
    start = TopicPartition(topic, 0, int(where.lstrip("@")))
    if where.startswith("@"):
        start = consumer.offsets_for_times([start])[0]
    consumer.assign([start])
    first = None
    while first is None or first.error():
        first = consumer.poll(1)
    print(first.offset(), first.value().decode())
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
    client = AdminClient({"bootstrap.servers": brokers})

    def done(futures):
        return [future.result() for future in futures.values()]

    def partitions():
        return len(client.list_topics(topic).topics[topic].partitions)

    def retention():
        resource = ConfigResource(ConfigResource.Type.TOPIC, topic)
        return done(client.describe_configs([resource]))[0]["retention.ms"].value

    done(client.create_topics([NewTopic(topic, 2, 1, config={"retention.ms": "3600000"})]))
    soon("partitions", 2, partitions)
    soon("retention", "3600000", retention)
    done(client.alter_configs([ConfigResource(ConfigResource.Type.TOPIC, topic,
                                              set_config={"retention.ms": "7200000"})]))
    soon("retention", "7200000", retention)
    done(client.create_partitions([NewPartitions(topic, 4)]))
    soon("partitions", 4, partitions)

    found = client.list_groups(group)
    print("listed", len(found) == 1)
    print("state", found[0].state)
    if hasattr(client, "delete_consumer_groups"):  # since 2.0
        offsets = done(client.list_consumer_group_offsets([ConsumerGroupTopicPartitions(group)]))
        print("committed", sum(p.offset for p in offsets[0].topic_partitions))
        first = ConsumerGroupTopicPartitions(group, [TopicPartition("t", 0, 7)])
        print("reset", done(client.alter_consumer_group_offsets([first]))[0].topic_partitions[0].offset)
        done(client.delete_consumer_groups([group]))
        print("listed", len(client.list_groups(group)) == 1)
    done(client.delete_topics([topic]))
    soon("topic", False, lambda: topic in client.list_topics().topics)


if __name__ == "__main__":
    {"produce": produce, "consume": consume, "seek": seek, "admin": admin}[sys.argv[1]](*sys.argv[2:])
