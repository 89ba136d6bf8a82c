# SPDX-License-Identifier: Apache-2.0
"""Transactions in the native protocol, without libleat: a test decides what each batch holds.

    client = self.enterContext(Client(broker.address))     # or the addresses of a cluster
    producer = TransactionalProducer(client, "billing")
    producer.send("orders", "a value", ("a key", "a value"), ("a key", None))
    producer.commit()                                      # returns when the markers are written
    values = [record.value for record in client.read("orders")]

Requests are repeated while a broker is down or answers with a retriable error.
"""
import collections
import functools
import re
import struct
import time
import types

import leat_messages as messages
from leat_system import ERROR, ROOT, Peer, frame, until

APIS = {name: int(number) for name, number in re.findall(
    r"^API\((\w+), (\d+),", (ROOT / "proto/rpc/api.def").read_text(), re.M)}
STATUSES = {int(number): (name, kind) for name, number, kind in re.findall(
    r"^STATUS\((\w+), (-?\d+), (\w+),", (ROOT / "proto/base/status.def").read_text(), re.M)}
BATCH_START = struct.Struct(">qiibI")  # base offset, length, leader epoch, magic, checksum
BATCH_REST = struct.Struct(">hiqqqhii")
CODEC, TRANSACTIONAL, CONTROL = 0x07, 0x10, 0x20
PADDING = bytes(16384)  # for large values: its checksum costs as much as that of four bytes

Record = collections.namedtuple("Record", "offset key value")
Batch = collections.namedtuple("Batch", "offset end attributes producer_id records")


class Refused(Exception):
    """`name` is that of status.def."""

    def __init__(self, code, message=""):
        self.name, self.kind = STATUSES[code]
        super().__init__(f"{self.name} {message}")


def checked(result):
    if result.error:
        raise Refused(result.error, getattr(result, "error_message", ""))
    return result


# ---- batches ----

CRC_TABLE = [functools.reduce(lambda c, _: c >> 1 ^ 0x82F63B78 * (c & 1), range(8), n)
             for n in range(256)]


def crc_update(crc, data):
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ crc >> 8
    return crc


@functools.cache
def crc_after_padding(crc):
    """Zero bytes are a linear map of the state, so only single bits need to be computed."""
    rest = crc & (crc - 1)
    if rest == 0:
        return crc_update(crc, PADDING)
    return crc_after_padding(rest) ^ crc_after_padding(crc ^ rest)


def crc32c(data):
    first, *others = data.split(PADDING)
    crc = crc_update(0xFFFFFFFF, first)
    for piece in others:
        a, b, c, d = (crc_after_padding(crc & 0xFF << shift) for shift in (0, 8, 16, 24))
        crc = crc_update(a ^ b ^ c ^ d, piece)
    return crc ^ 0xFFFFFFFF


def varint(number):
    return messages.varint(number << 1 ^ number >> 63)


def read_varint(data, at):
    number, at = messages.read_varint(data, at)
    return number >> 1 ^ -(number & 1), at


def sized(data):
    data = data.encode() if isinstance(data, str) else data
    return varint(-1) if data is None else varint(len(data)) + data


def read_sized(data, at):
    size, at = read_varint(data, at)
    return (None, at) if size < 0 else (data[at:at + size], at + size)


def build_batch(records, producer_id=-1, epoch=-1, sequence=-1):
    """A record is a value or (key, value). With a producer id the batch is transactional."""
    now_ms = int(time.time() * 1000)
    pairs = [record if isinstance(record, tuple) else (None, record) for record in records]
    rest = BATCH_REST.pack(TRANSACTIONAL if producer_id >= 0 else 0, len(pairs) - 1, now_ms,
                           now_ms, producer_id, epoch, sequence, len(pairs))
    rest += b"".join(sized(b"\0\0" + varint(n) + sized(key) + sized(value) + b"\0")
                     for n, (key, value) in enumerate(pairs))
    return BATCH_START.pack(0, len(rest) + 9, 0, 2, crc32c(rest)) + rest


def parse_batches(data):
    start = 0
    while start < len(data):
        offset, length, *_ = BATCH_START.unpack_from(data, start)
        attributes, last, _, _, producer_id, _, _, count = BATCH_REST.unpack_from(
            data, start + BATCH_START.size)
        assert not attributes & CODEC, "compressed batches are not supported"
        end, records = start + BATCH_START.size + BATCH_REST.size, []
        for _ in range(count):
            size, at = read_varint(data, end)
            end = at + size
            delta, at = read_varint(data, read_varint(data, at + 1)[1])
            key, at = read_sized(data, at)
            records.append(Record(offset + delta, key, read_sized(data, at)[0]))
        yield Batch(offset, offset + last + 1, attributes, producer_id, records)
        start += 12 + length


# ---- requests ----

class Client:
    def __init__(self, *addresses):
        self.addresses = collections.deque(addresses)
        self.peers = {}

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.disconnect()

    def disconnect(self):
        while self.peers:
            self.peers.popitem()[1].close()

    def ask_once(self, api, address=None, payload=b"", **fields):
        """(response, payload). `api` is a name of api.def; nested messages are dictionaries."""
        address, name = address or self.addresses[0], api.title().replace("_", "")
        if address not in self.peers:
            self.peers[address] = Peer(types.SimpleNamespace(address=address), timeout=60)
        header = messages.encode(name + "Request", fields)
        self.peers[address].send(frame(APIS[api], header, payload, correlation=2))
        if (answer := self.peers[address].answer()) is None:
            raise ConnectionResetError(f"{address} closed the connection")
        if answer[2] & ERROR:
            checked(messages.decode("ErrorResponse", answer[3]))
        return messages.decode(name + "Response", answer[3]), answer[4]

    def retry(self, attempt, seconds=120):
        deadline = time.monotonic() + seconds
        while True:
            try:
                return attempt()
            except (OSError, Refused) as error:
                if getattr(error, "kind", "") in ("NEVER", "FATAL") or time.monotonic() > deadline:
                    raise
            self.disconnect()
            self.addresses.rotate()
            time.sleep(0.05)

    def ask(self, api, **fields):
        """The response of any broker."""
        return self.retry(lambda: self.ask_once(api, **fields)[0])

    def ask_leader(self, api, topic, row, **fields):
        """(result, payload) for the one partition that `row` describes."""
        def attempt():
            metadata, _ = self.ask_once("METADATA", topics=[topic])
            leader = checked(metadata.topics[0]).partitions[row["partition"]].leader
            addresses = {b.node_id: f"{b.host}:{b.port}" for b in metadata.brokers}
            response, payload = self.ask_once(
                api, addresses.get(leader), topics=[{"name": topic, "partitions": [row]}], **fields)
            return checked(response.topics[0].partitions[0]), payload
        return self.retry(attempt)

    def produce(self, topic, batch, partition=0, transactional_id=""):
        """Returns the batch's offset."""
        row = {"partition": partition, "batch_bytes": len(batch)}
        return self.ask_leader("PRODUCE", topic, row, payload=batch, acks=-1, timeout_ms=30000,
                               transactional_id=transactional_id)[0].base_offset

    def end_offset(self, topic, partition=0, read_committed=True):
        """The last stable offset, or else the high watermark."""
        return self.ask_leader("LIST_OFFSETS", topic, {"partition": partition, "timestamp_ms": -1},
                               read_committed=read_committed)[0].offset

    def batches(self, topic, partition=0, offset=0, read_committed=True):
        """Yields batches up to the present end, with markers; aborted ones only if uncommitted."""
        end, size = self.end_offset(topic, partition, read_committed), 1 << 20
        while offset < end:
            result, payload = self.ask_leader(
                "FETCH", topic, {"partition": partition, "offset": offset, "max_bytes": size},
                max_bytes=size, min_bytes=1, max_wait_ms=30000, read_committed=read_committed)
            assert payload, f"{topic}/{partition} has nothing from {offset} to {end}"
            listed = list(zip(result.aborted_offsets, result.aborted_producers, strict=True))
            aborted = set()
            for batch in parse_batches(payload):
                while listed and listed[0][0] < batch.end:
                    aborted.add(listed.pop(0)[1])
                if batch.attributes & CONTROL:
                    aborted.discard(batch.producer_id)
                if batch.producer_id not in aborted:
                    yield batch
                offset = batch.end

    def read(self, topic, partition=0, offset=0, read_committed=True):
        """Yields the records that a consumer gets."""
        for batch in self.batches(topic, partition, offset, read_committed):
            if not batch.attributes & CONTROL:
                yield from (record for record in batch.records if record.offset >= offset)


class TransactionalProducer:
    """Version 2 of the protocol: the first batch begins a transaction."""

    def __init__(self, client, transactional_id, timeout_ms=600000):
        self.client, self.transactional_id = client, transactional_id
        self.take_epoch(client.ask("TRANSACTION_INIT", transactional_id=transactional_id,
                                   timeout_ms=timeout_ms))

    def take_epoch(self, response):
        self.producer_id, self.epoch = response.producer_id, response.producer_epoch
        self.sequences = collections.Counter()

    def identity(self):
        return {"transactional_id": self.transactional_id, "producer_id": self.producer_id,
                "producer_epoch": self.epoch}

    def send(self, topic, *records, partition=0):
        """Writes one batch, and returns its offset."""
        batch = build_batch(records, self.producer_id, self.epoch, self.sequences[topic, partition])
        offset = self.client.produce(topic, batch, partition, self.transactional_id)
        self.sequences[topic, partition] += len(records)
        return offset

    def add(self, topic, partition=0):
        """Adds a partition without writing to it."""
        response = self.client.ask("TRANSACTION_ADD", producer=self.identity(),
                                   topics=[{"topic": topic, "partitions": [partition]}])
        checked(response.topics[0].partitions[0])

    def state(self):
        return self.client.ask("TRANSACTION_DESCRIBE",
                               transactional_id=self.transactional_id).transaction.state

    def end(self, commit, wait=True):
        self.take_epoch(self.client.ask("TRANSACTION_END", producer=self.identity(), commit=commit))
        if wait:
            until(lambda: self.state() in ("committed", "aborted"), what="the transaction's end")

    def commit(self):
        self.end(True)

    def abort(self):
        self.end(False)
