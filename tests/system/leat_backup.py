# SPDX-License-Identifier: Apache-2.0
"""Backup files, written and read as tools/leat/backup/FORMAT.md describes them. Tests make
logs with them that would take a cluster days to reach."""
import dataclasses
import gzip
import struct

HEADER, TOPIC, COMMITS, BATCHES, PARTITION_END, END, TOPIC_DELETED, SECURITY = range(1, 9)
GZIP, LOG_APPEND_TIME = 1, 8
PREAMBLE = b"LEATBKUP" + struct.pack(">I", 1)


def _crc_row(byte):
    for _ in range(8):
        byte = (byte >> 1) ^ (0x82F63B78 if byte & 1 else 0)
    return byte


CRC_TABLE = [_crc_row(byte) for byte in range(256)]


def crc32c(data, crc=0):
    crc ^= 0xFFFFFFFF
    for byte in data:
        crc = CRC_TABLE[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF


def varint(value):
    value, out = (value << 1) ^ (value >> 63), bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes([*out, value])


def string(data):
    data = data.encode() if isinstance(data, str) else data
    return struct.pack(">I", len(data)) + data


def batch(base, deltas, time_ms, span=None, attributes=0, producer=-1, epoch=None):
    """Records at `base` + each delta, with key k<offset> and value v<offset>."""
    records = b""
    for delta in deltas:
        key, value = b"k%d" % (base + delta), b"v%d" % (base + delta)
        body = b"\0" + varint(0) + varint(delta) + varint(len(key)) + key
        body += varint(len(value)) + value + varint(0)
        records += varint(len(body)) + body
    sequence = -1 if producer < 0 else 0
    rest = struct.pack(">hiqqqhii", attributes, (span or deltas[-1] + 1) - 1, time_ms, time_ms,
                       producer, epoch or sequence, sequence, len(deltas))
    rest += gzip.compress(records) if attributes & GZIP else records
    return struct.pack(">qiibI", base, len(rest) + 9, 7, 2, crc32c(rest)) + rest


@dataclasses.dataclass
class Partition:
    start: int
    end: int
    batches: list = dataclasses.field(default_factory=list)


@dataclasses.dataclass
class Topic:
    partitions: list
    settings: dict = dataclasses.field(default_factory=dict)
    inherited: dict = dataclasses.field(default_factory=dict)
    commits: dict = dataclasses.field(default_factory=dict)  # (group, partition): (offset, bytes)
    replication: int = 1


def encode(topics, brokers=1):
    """{name: Topic} as a file."""
    frames = [(HEADER, struct.pack(">q16si", 1, bytes(16), brokers))]
    for name, t in topics.items():
        settings = [string(key) + string(value) + bytes([own])
                    for own, rows in ((1, t.settings), (0, t.inherited))
                    for key, value in rows.items()]
        frames.append((TOPIC, string(name) + struct.pack(">iI", t.replication, len(settings))
                       + b"".join(settings) + struct.pack(">i", len(t.partitions))
                       + b"".join(struct.pack(">qq", p.start, p.end) for p in t.partitions)))
    for index, t in enumerate(topics.values()):
        frames += [(COMMITS, struct.pack(">I", index) + string(group)
                    + struct.pack(">Iiq", 1, number, offset) + string(metadata))
                   for (group, number), (offset, metadata) in t.commits.items()]
    for index, t in enumerate(topics.values()):
        for number, p in enumerate(t.partitions):
            if p.batches:
                frames.append((BATCHES, struct.pack(">Ii", index, number) + b"".join(p.batches)))
            frames.append((PARTITION_END, struct.pack(">Iiqq", index, number, p.start, p.end)))
    out, crc = bytearray(PREAMBLE), crc32c(PREAMBLE)
    for kind, body in [*frames, (END, None)]:
        framed = struct.pack(">B", kind) + string(struct.pack(">Q", len(out)) if body is None
                                                  else body)
        crc = crc32c(framed, crc)
        out += framed + struct.pack(">I", crc)
    return bytes(out)


class _Fields:
    def __init__(self, data):
        self.data, self.at = data, 0

    def take(self, form):
        values = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return values if len(values) > 1 else values[0]

    def string(self):
        return self.take(f"{self.take('I')}s")


def comparable(data):
    """A batch without what a restore changes: leader epoch, checksum and producer."""
    return data[:12] + data[21:43] + data[57:]


def decode(data):
    """{name: Topic}, with comparable batches. Checksums are not looked at."""
    topics, order, file = {}, [], _Fields(data[len(PREAMBLE):])
    while (kind := file.take("B")) != END:
        body = _Fields(file.string())
        file.take("I")
        if kind == TOPIC:
            name = body.string().decode()
            t = topics[name] = Topic([], replication=body.take("i"))
            order.append(t)
            for _ in range(body.take("I")):
                key, value = body.string().decode(), body.string().decode()
                (t.settings if body.take("B") else t.inherited)[key] = value
            t.partitions = [Partition(*body.take("qq")) for _ in range(body.take("i"))]
        elif kind == COMMITS:
            t, group = order[body.take("I")], body.string().decode()
            for _ in range(body.take("I")):
                number, offset = body.take("iq")
                t.commits[group, number] = (offset, body.string())
        elif kind == TOPIC_DELETED:
            deleted = order[body.take("I")]
            topics = {name: t for name, t in topics.items() if t is not deleted}
        elif kind not in (HEADER, SECURITY):
            p = order[body.take("I")].partitions[body.take("i")]
            if kind == PARTITION_END:
                p.start, p.end = body.take("qq")
            while body.at < len(body.data):
                size = 12 + struct.unpack_from(">i", body.data, body.at + 8)[0]
                p.batches.append(comparable(body.take(f"{size}s")))
    return topics
