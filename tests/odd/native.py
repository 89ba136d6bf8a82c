# SPDX-License-Identifier: Apache-2.0
"""The native protocol, as proto/rpc/leat.proto and api.def describe it."""
from __future__ import annotations

import hmac
import pathlib
import re
import struct
from typing import Any

import batch
from shape import Api, Field, Heard, Message, Shape, resolve, text_bytes

RPC = pathlib.Path(__file__).resolve().parents[2] / "proto/rpc"
HEAD = struct.Struct(">IHHII")
PREFACE = b"LEAT\x00\x01\r\n"
HELLO, RESPONSE, ERROR = 1, 1, 2
PEER_PROOF = 60
# Who knows the secret may say who leads the quorum and what is stored, and is believed.
BELIEVED = {"PeerProof", "Vote", "BeginEpoch", "EndEpoch", "QuorumFetch"}
SECRET = "a secret of odd requests and of nobody else"
NONCE = b"n" * 32
CALLER, LISTENER = 2, 1  # node ids
KINDS = {"int32": "i32", "int64": "i64", "uint32": "u32", "uint64": "u64", "string": "str",
         "bytes": "bytes", "bool": "bool", "double": "f64"}
MASK = (1 << 64) - 1


def read_shapes() -> dict[str, Shape]:
    text = re.sub(r"//.*", "", (RPC / "leat.proto").read_text(encoding="utf-8"))
    text = re.sub(r"enum \w+ \{.*?\}", "", text, flags=re.S)
    shapes = {name: Shape(name, []) for name in re.findall(r"message (\w+) \{", text)}
    for name, body in re.findall(r"message (\w+) \{(.*?)\n?\}", text, re.S):
        for many, kind, field, number in re.findall(
                r"(repeated )?(\w+) (\w+) = (\d+);", body):
            made = Field(field, KINDS.get(kind, "message" if kind in shapes else "i32"),
                         int(number), bool(many), shapes.get(kind))
            if (name, field) == ("ProducePartition", "batch_bytes"):
                made.kind = "batch_bytes"
            if field == "topic_id" or field == "topic_ids":
                made.kind = "uuid"
            shapes[name].fields.append(made)
    return shapes


SHAPES = read_shapes()


def camel(stem: str) -> str:
    return "".join(part.capitalize() for part in stem.split("_"))


ROWS = re.findall(r"^API\(\w+, (\d+), (\w+), (\w+),",
                  (RPC / "api.def").read_text(encoding="utf-8"), re.M)
STEMS = {int(number): stem for number, stem, _ in ROWS}
BROKERS_ONLY = {int(number) for number, _, senders in ROWS if senders == "BROKERS"}
APIS = [Api("native", camel(stem), number, 0, SHAPES[camel(stem) + "Request"])
        for number, stem in STEMS.items() if number not in BROKERS_ONLY]
PEER_APIS = [Api("peer", camel(stem), number, 0, SHAPES[camel(stem) + "Request"])
             for number, stem in STEMS.items()
             if number in BROKERS_ONLY and camel(stem) not in BELIEVED]


def varint(value: int) -> bytes:
    value &= MASK
    out = bytearray()
    while value > 0x7F:
        out.append(value & 0x7F | 0x80)
        value >>= 7
    return bytes(out + bytes([value]))


def encode(shape: Shape, message: Message, heard: Heard, payload: bytearray) -> bytes:
    """Batches go into the payload, and their length into the header."""
    out = bytearray()
    for field in shape.fields:
        value = message.get(field.name)
        if value is None:
            continue
        for one in value if field.many else [value]:
            if field.kind == "message":
                assert field.of is not None
                data = encode(field.of, one, heard, payload)
            elif field.kind == "batch_bytes":
                made = batch.encode(one, heard)
                payload += made
                out += varint(field.number << 3) + varint(len(made))
                continue
            elif field.kind in ("str", "bytes", "uuid"):
                text = resolve(one, heard, "")
                data = text_bytes(text) if field.kind == "str" else text.encode("latin-1")
            elif field.kind == "f64":
                out += varint(field.number << 3 | 1) + struct.pack("<d", one)
                continue
            else:
                out += varint(field.number << 3) + varint(int(resolve(one, heard, 1)))
                continue
            out += varint(field.number << 3 | 2) + varint(len(data)) + data
    return bytes(out)


def read_varint(data: bytes, at: int) -> tuple[int, int]:
    value = shift = 0
    while True:
        byte = data[at]
        value |= (byte & 0x7F) << shift
        shift += 7
        at += 1
        if byte < 0x80:
            return value, at


def decode(shape: Shape, data: bytes) -> Message:
    fields = {field.number: field for field in shape.fields}
    message: Message = {}
    at = 0
    while at < len(data):
        tag, at = read_varint(data, at)
        field = fields[tag >> 3]
        value: Any
        if tag & 7 == 1:
            message[field.name] = struct.unpack_from("<d", data, at)[0]
            at += 8
            continue
        value, at = read_varint(data, at)
        if tag & 7 == 2:
            raw = data[at:at + value]
            at += value
            if field.kind == "message":
                assert field.of is not None
                value = decode(field.of, raw)
            else:  # a packed list of numbers ends here, too: nobody asks for them
                value = raw.decode("utf-8" if field.kind == "str" else "latin-1")
        elif value >> 63:
            value -= 1 << 64
        if field.many:
            message.setdefault(field.name, []).append(value)
        else:
            message[field.name] = value
    return message


def frame(api: Api, correlation: int, message: Message, heard: Heard) -> bytes:
    payload = bytearray()
    header = encode(api.request, message, heard, payload)
    return HEAD.pack(12 + len(header) + len(payload), api.key, 0, correlation,
                     len(header)) + header + payload


def hello(message: Message | None = None) -> bytes:
    header = encode(SHAPES["HelloRequest"], message or {}, {}, bytearray())
    return PREFACE + HEAD.pack(12 + len(header), HELLO, 0, 0, len(header)) + header


def hello_of_broker() -> bytes:
    return hello({"nonce": NONCE.decode(), "node_id": CALLER})


def proof(answered: Message) -> bytes:
    """The frame that shows that we know the secret, too."""
    words = b"leat broker 1c" + NONCE + answered["nonce"].encode("latin-1")
    words += answered["cluster_id"].encode("latin-1") + struct.pack(">II", CALLER, LISTENER)
    made = hmac.new(SECRET.encode(), words, "sha256").digest()
    header = encode(SHAPES["PeerProofRequest"], {"proof": made.decode("latin-1")}, {},
                    bytearray())
    return HEAD.pack(12 + len(header), PEER_PROOF, 0, 0, len(header)) + header


def answer(body: bytes) -> tuple[int, Message]:
    """(correlation, message) of a frame without its length."""
    key, flags, correlation, length = struct.unpack_from(">HHII", body)
    if flags & ERROR:
        return correlation, decode(SHAPES["ErrorResponse"], body[12:12 + length])
    return correlation, decode(SHAPES[camel(STEMS[key]) + "Response"], body[12:12 + length])
