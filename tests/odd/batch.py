# SPDX-License-Identifier: Apache-2.0
"""Record batches as any producer may send them: whole, with a good checksum, of odd content."""
from __future__ import annotations

import functools
import gzip
import struct
from typing import Any

from shape import Heard, resolve


def _table() -> list[int]:
    rows = []
    for byte in range(256):
        for _ in range(8):
            byte = (byte >> 1) ^ (0x82F63B78 if byte & 1 else 0)
        rows.append(byte)
    return rows


CRC32C = _table()
HEAD = struct.Struct(">hiqqqhii")


def crc32c(data: bytes) -> int:
    crc = 0xFFFFFFFF
    for byte in data:
        crc = CRC32C[(crc ^ byte) & 0xFF] ^ (crc >> 8)
    return crc ^ 0xFFFFFFFF


def varint(value: int) -> bytes:
    """As in a record: zigzag, then seven bits a byte."""
    value = (value << 1) ^ (value >> 63)
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes(out + bytes([value]))


def record(number: int, key: str | None, value: str | None) -> bytes:
    body = b"\x00" + varint(0) + varint(number)
    for part in (key, value):
        body += varint(-1) if part is None else varint(len(part)) + part.encode("latin-1")
    body += varint(0)
    return varint(len(body)) + body


@functools.lru_cache(maxsize=1000)
def payload(count: int, key: str | None, value: str | None, packed: bool) -> bytes:
    records = b"".join(record(i, key, value) for i in range(count))
    return gzip.compress(records, 1) if packed else records


def encode(batch: dict[str, Any], heard: Heard) -> bytes:
    """Of `count` equal records. `attributes` with a codec of 1 packs them with gzip; with
    any other codec they are not what they say."""
    count = batch["count"]
    records = payload(count, batch["key"], batch["value"], batch["attributes"] & 7 == 1)
    body = HEAD.pack(batch["attributes"], count - 1, batch["time"], batch["time_max"],
                     resolve(batch["producer_id"], heard, 7), resolve(batch["epoch"], heard, 0),
                     batch["sequence"], count) + records
    return struct.pack(">qiibI", 0, len(body) + 9, batch["leader_epoch"], 2, crc32c(body)) + body
