# SPDX-License-Identifier: Apache-2.0
"""Transactions with aiokafka. README.md describes the commands."""
import asyncio
import os
import sys
import traceback

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer, TopicPartition
from aiokafka.errors import KafkaError

COMMON = {"bootstrap_servers": sys.argv[2], "metadata_max_age_ms": 1000}


async def new_producer() -> AIOKafkaProducer:
    producer = AIOKafkaProducer(**COMMON, transactional_id="copy")
    await producer.start()
    return producer


async def new_consumer(topic: str, producer: AIOKafkaProducer) -> AIOKafkaConsumer:
    consumer = AIOKafkaConsumer(**COMMON, group_id="copy", enable_auto_commit=False,
                                auto_offset_reset="earliest", isolation_level="read_committed")
    await consumer.start()
    consumer.assign([TopicPartition(topic, n) for n in await producer.partitions_for(topic)])
    return consumer


async def begin_with(producer: AIOKafkaProducer, value: bytes) -> None:
    await producer.begin_transaction()
    await producer.send_and_wait("output", value)


async def copy() -> None:
    producer = await new_producer()
    consumer = await new_consumer("input", producer)
    while True:
        fetched = await consumer.getmany(timeout_ms=1000)
        if not fetched:
            continue
        await begin_with(producer, b"aborted")
        await producer.abort_transaction()
        async with producer.transaction():
            await asyncio.gather(*[await producer.send("output", r.value, r.key)
                                   for records in fetched.values() for r in records])
            await producer.send_offsets_to_transaction(
                {at: records[-1].offset + 1 for at, records in fetched.items()}, "copy")


async def fence() -> None:
    old = await new_producer()
    await begin_with(old, b"first")
    await old.commit_transaction()
    await begin_with(old, b"aborted")
    await old.abort_transaction()
    await begin_with(old, b"fenced")
    new = await new_producer()
    try:
        await old.commit_transaction()
    except KafkaError as error:
        print(type(error).__name__)
    await begin_with(new, b"last")
    await new.commit_transaction()
    async for record in await new_consumer("output", new):
        print(record.value.decode(), flush=True)
        if record.value == b"last":
            return


async def main() -> None:
    """Exits without closing the clients, which would wait for brokers that are down."""
    try:
        await {"copy": copy, "fence": fence}[sys.argv[1]]()
    except KafkaError:
        traceback.print_exc()
        os._exit(1)
    os._exit(0)


asyncio.run(main())
