# SPDX-License-Identifier: Apache-2.0
"""Records: written, read, found, deleted."""
import gzip
import pathlib
import struct
import sys
import zlib
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "odd"))
from batch import HEAD, crc32c, record  # noqa: E402

from scene import HOUR, NOW, Scene, Topic, scene  # noqa: E402
from wire import Message  # noqa: E402



def batch(count: int = 3, *, records: bytes | None = None, attributes: int = 0, said: int = -99,
          last: int = -99, times: tuple[int, int] = (NOW, NOW), producer: int = -1, epoch: int = -1,
          sequence: int = -1, magic: int = 2, crc: int = 0, key: str | None = "k",
          base: int = 0) -> str:
    """A batch as text of single bytes; what it says of itself may be untrue."""
    if records is None:
        records = b"".join(record(n, key, f"v{n}") for n in range(count))
        if attributes & 7 == 1:
            records = gzip.compress(records)
    body = HEAD.pack(attributes, count - 1 if last == -99 else last, *times, producer, epoch,
                     sequence, count if said == -99 else said) + records
    head = struct.pack(">qiibI", base, len(body) + 9, 0, magic, crc32c(body) ^ crc)
    return (head + body).decode("utf-8", "surrogateescape")


def old(magic: int) -> str:
    """A message as it was before Kafka 0.11."""
    body = struct.pack(">bb", magic, 0) + (struct.pack(">q", NOW) if magic else b"")
    body += struct.pack(">i", 1) + b"k" + struct.pack(">i", 1) + b"v"
    message = struct.pack(">I", zlib.crc32(body)) + body
    return (struct.pack(">qi", 0, len(message)) + message).decode("utf-8", "surrogateescape")


def produce(topic: Topic, records: str | None, partition: int = 0, **more: Any) -> Message:
    return {"acks": -1, "timeout_ms": 5000, "topics": [{
        "name": topic, "topic_id": topic.id,
        "partitions": [{"partition": partition, "records": records}]}], **more}


def written(s: Scene, **configs: str) -> Topic:
    topic = s.topic(1, **configs)
    for n in range(2):
        said = s.do("Produce", version=9, **produce(topic, batch(times=(NOW + n, NOW + n))))
        assert said["topics"][0]["partitions"][0]["error"] == 0, said
    return topic


@scene("Produce", "to a topic")
def write(s: Scene) -> None:
    topic = s.topic()
    s.odd(produce(topic, batch()), skip=("timeout_ms", "acks"))
    for acks in (-2, 1, 2, 32767):
        s.ask(f"acks = {acks}", produce(topic, batch(), acks=acks))
    s.ask("null records", produce(topic, None))
    s.ask("empty records", produce(topic, ""))
    s.ask("half a head", produce(topic, batch()[:30]))
    s.ask("a head alone", produce(topic, batch()[:61]))
    s.ask("half a batch", produce(topic, batch()[:-1]))
    s.ask("a byte too many", produce(topic, batch() + "x"))
    s.ask("two batches", produce(topic, batch() + batch()))
    s.ask("nonsense", produce(topic, "x" * 100))
    s.ask("magic 0", produce(topic, old(0)))
    s.ask("magic 1", produce(topic, old(1)))
    s.ask("magic 3", produce(topic, batch(magic=3)))


@scene("Produce", "a batch")
def write_odd(s: Scene) -> None:
    one = record(0, "k", "v")
    for what, records in {
            "with a wrong checksum": batch(crc=1),
            "without records": batch(0),
            "of fewer records than it says": batch(said=4),
            "of more records than it says": batch(said=2),
            "of -1 records": batch(said=-1),
            "with a wrong last offset": batch(last=7),
            "from offset 5": batch(base=5),
            "of records that are none": batch(1, records=b"\x06abc"),
            "with a record that is cut short": batch(1, records=one[:-1]),
            "with two records of one offset": batch(2, records=one + one),
            "with a byte behind its records": batch(1, records=one + b"\0"),
            "packed": batch(attributes=1),
            "packed with nonsense": batch(attributes=1, records=b"nonsense"),
            "packed, of fewer records than it says": batch(attributes=1, said=4),
            "packed, of more records than it says": batch(attributes=1, said=2),
            "packed with a codec that is none": batch(attributes=5),
            "of a transaction": batch(attributes=16),
            "of a transaction, numbered": batch(attributes=16, producer=1, epoch=0, sequence=0),
            "of control records": batch(attributes=32),
            "with the broker's time": batch(attributes=8),
            "from long ago": batch(times=(1, 1)),
            "from times below 0": batch(times=(-1, -1)),
            "from times far below 0": batch(times=(-5, -5)),
            "from tomorrow": batch(times=(NOW + 48 * HOUR, NOW + 48 * HOUR)),
            "with a last time that is none of its records'": batch(times=(NOW, NOW + 5)),
            "without keys": batch(key=None)}.items():
        plain: dict[str, str] = {}
        for kind, settings in {"": plain, ", compacted": {"cleanup_policy": "compact"}}.items():
            s.ask(what + kind, produce(s.topic(1, **settings), records))
    small = s.topic(max_message_bytes="1024")
    s.ask("above max.message.bytes", produce(small, batch(200)))
    s.ask("with the log's time", produce(s.topic(message_timestamp_type="LogAppendTime"), batch()))


@scene("Produce", "a numbered batch")
def write_numbered(s: Scene) -> None:
    topic = s.topic()
    who = s.do("InitProducerId", version=4, transactional_id=None,
               transaction_timeout_ms=1)["producer_id"]
    for what, epoch, sequence in (
            ("first", 0, 0), ("first again", 0, 0), ("second", 0, 3), ("a gap", 0, 9),
            ("first again, late", 0, 0), ("new epoch in the middle", 1, 6),
            ("new epoch", 1, 0), ("old epoch", 0, 6), ("no sequence", 1, -1), ("no epoch", -1, 3)):
        s.ask(what, produce(topic, batch(producer=who, epoch=epoch, sequence=sequence)))
    s.ask("unknown producer in the middle",
          produce(topic, batch(producer=2**40, epoch=0, sequence=5)))
    s.ask("two at once", produce(topic, batch(producer=who, epoch=1, sequence=3) +
                                 batch(producer=who, epoch=1, sequence=6)))


def fetch(topic: Topic, offset: int = 0, partition: int = 0, **more: Any) -> Message:
    return {"max_wait_ms": 0, "min_bytes": 0, "topics": [{
        "name": topic, "topic_id": topic.id, "partitions": [{
            "partition": partition, "current_leader_epoch": topic.epoch, "fetch_offset": offset,
            "max_bytes": 1 << 20}]}], **more}


@scene("Fetch", "of two batches")
def read(s: Scene) -> None:
    topic = written(s)
    s.odd(fetch(topic), skip=("max_wait_ms", "min_bytes", "forgotten_topics"))
    for offset in (1, 2, 3, 5, 6, 7):
        s.ask(f"from offset {offset}", fetch(topic, offset))
    for partition in (-1, 1):
        s.ask(f"partition {partition}", fetch(topic, 0, partition))
    for bound in (-1, 0, 1, 100, 130):
        message = fetch(topic)
        message["topics"][0]["partitions"][0]["max_bytes"] = bound
        s.ask(f"max_bytes of the partition = {bound}", message)
        s.ask(f"max_bytes of all = {bound}", fetch(topic, max_bytes=bound))
    if s.version >= 7:
        for session, epoch in ((0, 0), (0, -1), (0, 1), (5, 1), (5, 0), (5, -1)):
            s.ask(f"session {session}, epoch {epoch}",
                  fetch(topic, session_id=session, session_epoch=epoch))


@scene("ListOffsets", "of two batches")
def find(s: Scene) -> None:
    topic = written(s)

    def at(when: int, partition: int = 0) -> Message:
        return {"topics": [{"name": topic, "partitions": [
            {"partition": partition, "timestamp": when}]}]}
    s.odd(at(-1), skip=("timeout_ms",))
    for when in range(-8, 2):
        s.ask(f"time {when}", at(when))
    for more in (-1, 0, 1, 2):
        s.ask(f"{more} ms after the first batch", at(NOW + more))
    for partition in (-1, 1):
        s.ask(f"partition {partition}", at(-1, partition))
    empty = s.topic()
    for when in (-3, -2, -1, 0):
        s.ask(f"time {when} of an empty log", {"topics": [
            {"name": empty, "partitions": [{"partition": 0, "timestamp": when}]}]})


@scene("DeleteRecords", "of two batches")
def delete(s: Scene) -> None:
    def before(offset: int, topic: str = "", partition: int = 0) -> Message:
        return {"topics": [{"name": topic or written(s), "partitions": [
            {"partition": partition, "offset": offset}]}], "timeout_ms": 5000}
    s.odd(lambda: before(2), skip=("timeout_ms",))
    topic = written(s)
    for offset in (0, 4, 2, 6, 7, -1):
        s.ask(f"before {offset}", before(offset, topic))
    for partition in (-1, 1):
        s.ask(f"partition {partition}", before(0, topic, partition))
    s.ask("of a compacted topic", before(2, written(s, cleanup_policy="compact")))


@scene("OffsetForLeaderEpoch", "of two batches")
def epochs(s: Scene) -> None:
    topic = written(s)
    s.odd({"topics": [{"name": topic, "partitions": [
        {"partition": 0, "leader_epoch": topic.epoch}]}]})
    s.ask("partition 1", {"topics": [{"name": topic, "partitions": [{"partition": 1}]}]})


@scene("InitProducerId", "of a producer")
def identify(s: Scene) -> None:
    s.odd({"transactional_id": None, "transaction_timeout_ms": 1000})
    if s.version >= 3:
        for who, epoch in ((5, 0), (5, -1), (-1, 5), (2**40, 3)):
            s.ask(f"producer {who}, epoch {epoch}", {
                "transaction_timeout_ms": 1000, "producer_id": who, "producer_epoch": epoch})


@scene("DescribeProducers", "of a topic")
def producers(s: Scene) -> None:
    topic = s.topic()
    who = s.do("InitProducerId", version=4, transactional_id=None,
               transaction_timeout_ms=1)["producer_id"]
    s.do("Produce", version=9, **produce(topic, batch(producer=who, epoch=0, sequence=0)))
    s.odd({"topics": [{"name": topic, "partitions": [0]}]})
    s.ask("partition 1", {"topics": [{"name": topic, "partitions": [1, -1]}]})
