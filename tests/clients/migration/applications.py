# SPDX-License-Identifier: Apache-2.0
"""The applications that move between clusters: applications.py PROPERTIES COMMAND [ARGUMENT...]

A record is printed as one line, the same by its producer once it is acknowledged and by each
consumer: [TOPIC, PARTITION, ID, KEY, CHECKSUM OF THE VALUE, TIMESTAMP, HEADERS].
"""
import itertools
import json
import pathlib
import random
import signal
import sys
import threading
import time
import zlib
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaError, KafkaException, Producer, TopicPartition, admin

CONFIG = dict(row.split("=", 1) for row in pathlib.Path(sys.argv[1]).read_text().splitlines())
TOPICS = ["orders", "prices", "payments"]
PARTITIONS = 3
TEN_DAYS_MS = 10 * 86_400_000
STOP = threading.Event()
IDS = itertools.count()

Headers = list[tuple[str, bytes | None]]


def line(topic: str, partition: int, key: bytes | None, value: bytes | None, timestamp: int,
         headers: Headers) -> str:
    return json.dumps([topic, partition, (headers[0][1] or b"").decode(), repr(key),
                       None if value is None else zlib.crc32(value), timestamp, repr(headers)])


def send(producer: Producer, run: str, topic: str, partition: int, key: bytes | None,
         value: bytes | None, acknowledged: Callable[[str], None] = print) -> None:
    """Every other order is older than the default retention."""
    number = next(IDS)
    timestamp = int(time.time() * 1000) - (TEN_DAYS_MS if topic == "orders" and number % 2 else 0)
    headers: Headers = [("id", f"{run}-{number}".encode()), ("twice", b"\0\xff"), ("twice", None)]
    text = line(topic, partition, key, value, timestamp, headers)

    def delivered(error: KafkaError | None, _: object) -> None:
        if not error:
            acknowledged(text)
        elif topic != "payments":  # there, the commit fails
            raise KafkaException(error)

    producer.produce(topic, value, key, partition, delivered, timestamp=timestamp, headers=headers)


def transact(producer: Producer, run: str, before_end: Callable[[], object] = list,
             commit: bool = True) -> None:
    lines: list[str] = []
    producer.begin_transaction()
    for n in range(2 * PARTITIONS):
        send(producer, run if commit else "aborted", "payments", n % PARTITIONS, b"k", b"payment",
             lines.append)
    producer.flush()
    before_end()
    while True:
        try:
            (producer.commit_transaction if commit else producer.abort_transaction)()
            break
        except KafkaException as error:
            if error.args[0].txn_requires_abort():
                commit = False
            elif not error.args[0].retriable():
                raise
    if commit:
        print("\n".join(lines), flush=True)


def transactional_producer() -> Producer:
    producer = Producer({**CONFIG, "transactional.id": "app-payments"})
    producer.init_transactions()
    return producer


def produce(run: str) -> None:
    """Until SIGTERM. Every third transaction is aborted, beginning with the first."""
    plain = Producer({**CONFIG, "enable.idempotence": True, "message.max.bytes": 3 << 20})
    transactional = transactional_producer()
    send(plain, run, "orders", 0, b"large", random.randbytes(2 << 20))
    for turn in itertools.count():
        for n in range(20):
            send(plain, run, "orders", n % PARTITIONS, random.choice((None, b"", b"\xfe%d" % n)),
                 random.choice((None, b"", random.randbytes(300))))
        for key in random.sample(range(300), 10):
            send(plain, run, "prices", key % PARTITIONS, b"%d" % key,
                 random.randbytes(50) if random.randrange(5) else None)
        plain.poll(0)
        transact(transactional, run, commit=turn % 3 > 0)
        if STOP.wait(0.03):
            break
    plain.flush()


def hold(run: str) -> None:
    """Keeps a transaction open until SIGTERM, and then commits it."""
    transact(transactional_producer(), run, STOP.wait)


def print_records(consumer: Consumer) -> int:
    """Returns how many partitions have ended."""
    ended = 0
    for r in consumer.consume(1000, 0.2):
        if r.error():
            ended += r.error().code() == KafkaError._PARTITION_EOF
        else:
            print(line(r.topic(), r.partition(), r.key(), r.value(), r.timestamp()[1], r.headers()))
    sys.stdout.flush()
    return ended


def all_partitions() -> list[TopicPartition]:
    return [TopicPartition(topic, n, 0) for topic in TOPICS for n in range(PARTITIONS)]


def consume(group: str) -> None:
    """Until SIGTERM."""
    consumer = Consumer({**CONFIG, "group.id": group, "auto.offset.reset": "earliest"})
    consumer.subscribe(TOPICS)
    while not STOP.is_set():
        print_records(consumer)
    consumer.close()


def dump() -> None:
    """All records. Nothing may write meanwhile."""
    consumer = Consumer({**CONFIG, "group.id": "app-dump", "enable.auto.commit": False,
                         "enable.partition.eof": True, "auto.offset.reset": "earliest"})
    consumer.assign(all_partitions())
    left = len(all_partitions())
    while left > 0:
        left -= print_records(consumer)


def rewind(group: str) -> None:
    consumer = Consumer({**CONFIG, "group.id": group})
    consumer.commit(offsets=all_partitions(), asynchronous=False)


def wait(futures: dict[Any, Any]) -> list[Any]:
    return [future.result() for future in futures.values()]


def create(topic: str, settings: str) -> None:
    client = admin.AdminClient(CONFIG)
    wait(client.create_topics([admin.NewTopic(topic, PARTITIONS, config=json.loads(settings))]))


def alter(topic: str, key: str, value: str) -> None:
    client = admin.AdminClient(CONFIG)
    entry = admin.ConfigEntry(key, value, incremental_operation=admin.AlterConfigOpType.SET)
    wait(client.incremental_alter_configs(
        [admin.ConfigResource("topic", topic, incremental_configs=[entry])]))


def settings() -> None:
    """{TOPIC: {"partitions": COUNT, its own settings}}"""
    client = admin.AdminClient(CONFIG)
    own = admin.ConfigSource.DYNAMIC_TOPIC_CONFIG.value
    result = {}
    for name, topic in client.list_topics(timeout=60).topics.items():
        described, = client.describe_configs([admin.ConfigResource("topic", name)]).values()
        if not described.exception():  # the broker that is asked may not know a new topic yet
            result[name] = {"partitions": len(topic.partitions), **{
                key: e.value for key, e in described.result().items() if e.source == own}}
    print(json.dumps(result))


if __name__ == "__main__":
    signal.signal(signal.SIGTERM, lambda *_: STOP.set())
    COMMANDS: list[Callable[..., None]] = [produce, hold, consume, dump, rewind, create, alter,
                                           settings]
    {command.__name__: command for command in COMMANDS}[sys.argv[2]](*sys.argv[3:])
