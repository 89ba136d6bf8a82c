# SPDX-License-Identifier: Apache-2.0
"""aiokafka, as a program would use it. README.md says what each command does."""
import asyncio
import signal
import sys
import time

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.admin import AIOKafkaAdminClient, NewPartitions, NewTopic
from aiokafka.admin.config_resource import ConfigResource, ConfigResourceType


async def produce(brokers, topic, codec):
    async with AIOKafkaProducer(bootstrap_servers=brokers, enable_idempotence=True, linger_ms=5,
                                compression_type=None if codec == "none" else codec) as producer:
        sent = []
        while line := await asyncio.to_thread(sys.stdin.buffer.readline):
            key, value = line.split()
            sent.append((value, await producer.send(topic, key=key, value=value)))
        for value, future in sent:
            stored = await future
            print(stored.partition, stored.offset, value.decode())


async def consume(brokers, topic, group):
    stop = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stop.set)
    async with AIOKafkaConsumer(topic, bootstrap_servers=brokers, group_id=group,
                                auto_offset_reset="earliest",
                                enable_auto_commit=False) as consumer:
        while not stop.is_set():
            batches = await consumer.getmany(timeout_ms=200)
            for records in batches.values():
                for r in records:
                    print(r.partition, r.offset, r.key.decode(), r.value.decode(), flush=True)
            if batches:
                await consumer.commit()


async def seek(brokers, topic, where):
    partition = TopicPartition(topic, 0)
    async with AIOKafkaConsumer(bootstrap_servers=brokers) as consumer:
        consumer.assign([partition])
        if where.startswith("@"):
            found = await consumer.offsets_for_times({partition: int(where[1:])})
            consumer.seek(partition, found[partition].offset)
        else:
            consumer.seek(partition, int(where))
        first = await consumer.getone()
        print(first.offset, first.value.decode())


async def soon(word, wanted, ask):
    """Brokers hear of a change one after the other, and any of them may be asked."""
    deadline = time.monotonic() + 50
    while True:
        try:
            said = await ask()
        except Exception as error:
            said = error
        if said == wanted or time.monotonic() > deadline:
            return print(word, said)
        await asyncio.sleep(0.01)


async def admin(brokers, topic, group):
    client = AIOKafkaAdminClient(bootstrap_servers=brokers)
    await client.start()

    async def partitions():
        return len((await client.describe_topics([topic]))[0]["partitions"])

    async def retention():
        resource = ConfigResource(ConfigResourceType.TOPIC, topic)
        answer = (await client.describe_configs([resource]))[0].resources[0]
        return next(row[1] for row in answer[4] if row[0] == "retention.ms")

    async def listed():
        return topic in await client.list_topics()

    await client.create_topics([NewTopic(topic, 2, 1, topic_configs={"retention.ms": "3600000"})])
    await soon("partitions", 2, partitions)
    await soon("retention", "3600000", retention)
    await client.alter_configs([ConfigResource(ConfigResourceType.TOPIC, topic,
                                               {"retention.ms": "7200000"})])
    await soon("retention", "7200000", retention)
    await client.create_partitions({topic: NewPartitions(4)})
    await soon("partitions", 4, partitions)

    print("listed", group in dict(await client.list_consumer_groups()))
    offsets = await client.list_consumer_group_offsets(group)
    print("committed", sum(o.offset for o in offsets.values()))
    await client.delete_topics([topic])
    await soon("topic", False, listed)
    await client.close()


if __name__ == "__main__":
    command = {"produce": produce, "consume": consume, "seek": seek, "admin": admin}[sys.argv[1]]
    asyncio.run(command(*sys.argv[2:]))
