# SPDX-License-Identifier: Apache-2.0
"""Kafka's protocol, as proto/kafka/schema describes it, in every version that is served."""
from __future__ import annotations

import pathlib
import struct
import sys
from typing import Any

import batch
from shape import Api, Field, Heard, Message, Shape, resolve, text_bytes

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "proto/kafka"))
import schema  # noqa: E402

SHORT = ("str", "chars")  # their length has two bytes where it is not compact
NUMBERS = {"bool": ">b", "i8": ">b", "i16": ">h", "i32": ">i", "i64": ">q", "f64": ">d"}
API_VERSIONS = 18


def shape_of(struct_: Any, version: int) -> Shape:
    """The fields that this version has, those with tags last."""
    fields = [Field(f.name, "message" if f.struct else f.type, -1 if f.tag is None else f.tag,
                    f.list, shape_of(f.struct, version) if f.struct else None,
                    version >= f.null)
              for f in struct_.fields if f.min <= version <= f.max]
    return Shape(struct_.name, sorted(fields, key=lambda f: f.number))


ROWS = {api.key: api for api in schema.read()[0]}
APIS = [Api("kafka", row.name, row.key, version, shape_of(row.request, version))
        for row in ROWS.values() for version in range(row.serve[0], row.serve[1] + 1)]
ANSWERS = {(api.key, api.version): shape_of(ROWS[api.key].response, api.version)
           for api in APIS}


def is_flexible(key: int, version: int) -> bool:
    return bool(version >= ROWS[key].flexible)


def uvarint(value: int) -> bytes:
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes(out + bytes([value]))


def sized(length: int, short: bool, flexible: bool) -> bytes:
    """-1 for null."""
    return uvarint(length + 1) if flexible else struct.pack(">h" if short else ">i", length)


def encode_one(field: Field, value: Any, flexible: bool, heard: Heard) -> bytes:
    if field.kind == "message":
        assert field.of is not None
        if value is None:
            return b"\xff"
        return (b"\x01" if field.nullable and not field.many else b"") + encode(
            field.of, value, flexible, heard)
    if field.kind == "records":
        if value is None:
            return sized(-1, False, flexible)
        data = batch.encode(value, heard)
        return sized(len(data), False, flexible) + data
    if field.kind == "f64":
        return struct.pack(">d", value)
    if field.kind in NUMBERS:
        bits = struct.calcsize(NUMBERS[field.kind]) * 8
        number = int(resolve(value, heard, 1)) & ((1 << bits) - 1)
        return struct.pack(NUMBERS[field.kind], number - (number >> (bits - 1) << bits))
    text = resolve(value, heard, "")
    if field.kind == "uuid":
        return bytes(text.encode("latin-1")[:16].ljust(16, b"\x00"))
    if text is None:
        return sized(-1, field.kind in SHORT, flexible)
    data = text_bytes(text)[:32767] if field.kind == "str" else text.encode("latin-1")
    return sized(len(data), field.kind in SHORT, flexible) + data


def encode_field(field: Field, value: Any, flexible: bool, heard: Heard) -> bytes:
    if not field.many:
        return encode_one(field, value, flexible, heard)
    if value is None:
        return sized(-1, False, flexible)
    return sized(len(value), False, flexible) + b"".join(
        encode_one(field, one, flexible, heard) for one in value)


def encode(shape: Shape, message: Message, flexible: bool, heard: Heard) -> bytes:
    """Requests have no tagged fields yet."""
    return b"".join(encode_field(field, message[field.name], flexible, heard)
                    for field in shape.fields) + (b"\x00" if flexible else b"")


class Reader:
    def __init__(self, data: bytes) -> None:
        self.data, self.at = data, 0

    def take(self, size: int) -> bytes:
        self.at += size
        return self.data[self.at - size:self.at]

    def number(self, form: str) -> int:
        return int(struct.unpack(form, self.take(struct.calcsize(form)))[0])

    def uvarint(self) -> int:
        value = shift = 0
        while True:
            byte = self.take(1)[0]
            value |= (byte & 0x7F) << shift
            shift += 7
            if byte < 0x80:
                return value

    def size(self, short: bool, flexible: bool) -> int:
        return self.uvarint() - 1 if flexible else self.number(">h" if short else ">i")


def decode_one(field: Field, r: Reader, flexible: bool) -> Any:
    if field.kind == "message":
        assert field.of is not None
        if field.nullable and not field.many and r.number(">b") < 0:
            return None
        return decode(field.of, r, flexible)
    if field.kind in NUMBERS:
        return r.number(NUMBERS[field.kind])
    if field.kind == "uuid":
        return r.take(16).decode("latin-1")
    size = r.size(field.kind in SHORT, flexible)
    return None if size < 0 else r.take(size).decode(
        "utf-8" if field.kind == "str" else "latin-1")


def decode(shape: Shape, r: Reader, flexible: bool) -> Message:
    message: Message = {}
    for field in shape.fields:
        if field.number >= 0:
            continue
        if field.many:
            message[field.name] = [decode_one(field, r, flexible)
                                   for _ in range(max(r.size(False, flexible), 0))]
        else:
            message[field.name] = decode_one(field, r, flexible)
    for _ in range(r.uvarint() if flexible else 0):
        r.uvarint()
        r.take(r.uvarint())
    return message


def frame(api: Api, correlation: int, message: Message, heard: Heard) -> bytes:
    flexible = is_flexible(api.key, api.version)
    body = struct.pack(">hhih", api.key, api.version, correlation, 3) + b"odd"
    body += (b"\x00" if flexible else b"") + encode(api.request, message, flexible, heard)
    return struct.pack(">i", len(body)) + body


def answer(api: Api, body: bytes) -> Message:
    """Of a frame without its length and correlation."""
    flexible = is_flexible(api.key, api.version)
    r = Reader(body)
    if flexible and api.key != API_VERSIONS:
        r.take(1)
    return decode(ANSWERS[api.key, api.version], r, flexible)
