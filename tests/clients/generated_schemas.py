# SPDX-License-Identifier: Apache-2.0
"""Random Avro and Protobuf schemas with values, and the JSON that Leat must make of them."""
import base64
import datetime
import decimal
import math
import random
import struct
import uuid
from collections.abc import Callable
from typing import Any

from google.protobuf import descriptor_pb2, descriptor_pool, message_factory
from google.protobuf.descriptor import FieldDescriptor

EPOCH = datetime.datetime(1970, 1, 1, tzinfo=datetime.UTC)
# A value for the library, and its JSON.
Maker = Callable[[], tuple[Any, Any]]


def integer(r: random.Random, bits: int, is_signed: bool = True) -> int:
    number = r.choice([0, 1, (1 << bits) - 1, 1 << bits - 1, r.getrandbits(r.randint(1, bits))])
    return number - (1 << bits) if is_signed and number >> bits - 1 else number


def real(r: random.Random, form: str) -> float:
    number = r.choice([struct.unpack(form, r.randbytes(struct.calcsize(form)))[0], math.inf,
                       round(r.uniform(-1e4, 1e4), r.randint(0, 9)), r.random(), 0.0])
    return float(struct.unpack(form, struct.pack(form, number))[0])


def text(r: random.Random) -> str:
    return "".join(r.choices('ab "\\\n\0\x7fü東😀', k=r.choice([0, 1, 5, 200])))


class Single(float):
    """Equal to any number that rounds to the same 32 bits."""

    def __eq__(self, other: object) -> bool:
        return isinstance(other, float) and struct.pack("f", other) == struct.pack("f", self)

    __hash__ = float.__hash__


def to_json(value: Any, is_single: bool = False) -> Any:
    if isinstance(value, bytes):
        return base64.b64encode(value).decode()
    if isinstance(value, float) and not math.isfinite(value):
        return "NaN" if math.isnan(value) else "Infinity" if value > 0 else "-Infinity"
    if isinstance(value, int) and abs(value) >= 1 << 53:
        return str(value)
    return Single(value) if is_single else value


def avro_scalars(r: random.Random, name: str) -> list[tuple[Any, Maker]]:
    def plain(make: Callable[[], Any], is_single: bool = False) -> Maker:
        return lambda: (value := make(), to_json(value, is_single))

    def moment(unit: str, step: int) -> Maker:
        def make() -> tuple[Any, Any]:
            at = EPOCH + datetime.timedelta(microseconds=r.randint(-10**15, 10**16) // step * step)
            return at, at.isoformat(timespec=unit).replace("+00:00", "Z")
        return make

    def number() -> tuple[Any, Any]:
        value = decimal.Decimal(f"{integer(r, 90)}e-4")
        return value, f"{value:f}"

    def day() -> tuple[Any, Any]:
        value = datetime.date.fromordinal(r.randint(1, 3_000_000))
        return value, value.isoformat()

    money = {"logicalType": "decimal", "precision": 28, "scale": 4}
    return [
        ("boolean", plain(lambda: r.random() < 0.5)), ("int", plain(lambda: integer(r, 32))),
        ("long", plain(lambda: integer(r, 64))), ("float", plain(lambda: real(r, "f"), True)),
        ("double", plain(lambda: real(r, "d"))), ("string", plain(lambda: text(r))),
        ("bytes", plain(lambda: r.randbytes(r.randint(0, 9)))),
        ({"type": "fixed", "name": name, "size": 3}, plain(lambda: r.randbytes(3))),
        ({"type": "enum", "name": name, "symbols": ["A", "B"]}, plain(lambda: r.choice("AB"))),
        ({"type": "bytes", **money}, number),
        ({"type": "fixed", "name": name, "size": 13, **money}, number),
        ({"type": "int", "logicalType": "date"}, day),
        ({"type": "long", "logicalType": "timestamp-millis"}, moment("milliseconds", 1000)),
        ({"type": "long", "logicalType": "timestamp-micros"}, moment("microseconds", 1)),
        ({"type": "int", "logicalType": "time-millis"},
         lambda: (datetime.time(23, 5, 9, 7000), "23:05:09.007")),
        ({"type": "string", "logicalType": "uuid"},
         lambda: (value := uuid.UUID(int=r.getrandbits(128)), str(value)))]


def avro_type(r: random.Random, depth: int, kind: str = "") -> tuple[Any, Maker]:
    name = f"n{r.randint(0, 2)}.T{r.getrandbits(60)}"
    kind = kind or r.choice(["scalar"] * 3 + ["record", "array", "map", "union"] * (depth < 4))
    if kind == "scalar":
        return r.choice(avro_scalars(r, name))
    if kind == "union":
        branch, make = avro_type(r, depth + 1, r.choice(["scalar", "record", "array"]))
        return r.sample([branch, "null"], 2), lambda: make() if r.random() < 0.7 else (None, None)
    fields = {f"f{n}": avro_type(r, depth + 1) for n in range(r.randint(1, 6))}
    inner, make_inner = fields["f0"]

    def make_container() -> tuple[Any, Any]:
        pairs = ({key: make() for key, (_, make) in fields.items()} if kind == "record"
                 else {text(r): make_inner() for _ in range(r.randint(0, 3))})
        value, expected = ({key: pair[side] for key, pair in pairs.items()} for side in (0, 1))
        return (list(value.values()), list(expected.values())) if kind == "array" else (
            value, expected)

    if kind == "record":
        return {"type": kind, "name": name, "fields": [
            {"name": key, "type": field} for key, (field, _) in fields.items()]}, make_container
    return {"type": kind, "items" if kind == "array" else "values": inner}, make_container


def protobuf_file(r: random.Random) -> descriptor_pb2.FileDescriptorProto:
    """Three messages that refer to each other, with oneofs and maps."""
    file = descriptor_pb2.FileDescriptorProto(name="g.proto", package="g",
                                              syntax=r.choice(["proto2", "proto3"]))
    colour = file.enum_type.add(name="Colour")
    for number, name in ((0, "NONE"), (5, "RED"), (-1, "OLD")):
        colour.value.add(name=name, number=number)

    def add_field(message: Any, name: str, number: int, kinds: list[int]) -> Any:
        field = message.field.add(name=name, number=number, label=1, type=r.choice(kinds))
        if field.type in (field.TYPE_MESSAGE, field.TYPE_ENUM):
            field.type_name = (".g.Colour" if field.type == field.TYPE_ENUM
                               else f".g.M{r.randrange(3)}")
        return field

    kinds = [kind for kind in range(1, 19) if kind != FieldDescriptor.TYPE_GROUP] + [11] * 3
    for index in range(3):
        message = file.message_type.add(name=f"M{index}")
        message.oneof_decl.add(name="choice")
        for at, number in enumerate(r.sample([*range(1, 40), 5000, (1 << 29) - 1], 9)):
            field = add_field(message, f"f{at}", number, kinds)
            if at < 2:
                field.oneof_index = 0
            elif at == 2:
                entry = message.nested_type.add(name="F2Entry", options={"map_entry": True})
                add_field(entry, "key", 1, [3, 4, 5, 8, 9, 17])
                add_field(entry, "value", 2, kinds)
                field.label, field.type, field.type_name = 3, 11, f".g.M{index}.F2Entry"
            elif at < 5:
                field.label = field.LABEL_REPEATED
    return file


def protobuf_class(file: descriptor_pb2.FileDescriptorProto, name: str) -> Any:
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    return message_factory.GetMessageClass(pool.FindMessageTypeByName(name))


def protobuf_scalar(r: random.Random, field: Any) -> Any:
    if field.type in (field.TYPE_STRING, field.TYPE_BYTES):
        return text(r) if field.type == field.TYPE_STRING else r.randbytes(r.randint(0, 5))
    return {field.CPPTYPE_INT32: integer(r, 32), field.CPPTYPE_INT64: integer(r, 64),
            field.CPPTYPE_UINT32: integer(r, 32, False),
            field.CPPTYPE_UINT64: integer(r, 64, False),
            field.CPPTYPE_DOUBLE: r.uniform(-9, 9), field.CPPTYPE_FLOAT: r.uniform(-9, 9),
            field.CPPTYPE_BOOL: r.random() < 0.5,
            field.CPPTYPE_ENUM: r.choice([0, 5, -1])}[field.cpp_type]


def protobuf_fill(r: random.Random, message: Any, depth: int = 0) -> Any:
    message.SetInParent()
    for field in message.DESCRIPTOR.fields:
        for _ in range(r.randint(0, 2) * (depth < 3)):
            held = getattr(message, field.name)
            if field.name == "f2":
                key, value = field.message_type.fields
                if value.message_type:
                    protobuf_fill(r, held[protobuf_scalar(r, key)], depth + 1)
                else:
                    held[protobuf_scalar(r, key)] = protobuf_scalar(r, value)
            elif field.message_type:
                protobuf_fill(r, held.add() if field.is_repeated else held, depth + 1)
            elif field.is_repeated:
                held.append(protobuf_scalar(r, field))
            else:
                setattr(message, field.name, protobuf_scalar(r, field))
    return message


def protobuf_json(message: Any) -> dict[str, Any]:
    def single(field: Any, value: Any) -> Any:
        if field.message_type:
            return protobuf_json(value)
        if field.enum_type:
            return field.enum_type.values_by_number[value].name
        return to_json(value, field.type == field.TYPE_FLOAT)

    members: dict[str, Any] = {}
    for field in message.DESCRIPTOR.fields:
        held = getattr(message, field.name)
        if field.name == "f2":
            members["f2"] = {str(key).lower() if isinstance(key, bool) else str(key):
                             single(field.message_type.fields[1], held[key]) for key in held}
        elif field.is_repeated:
            members[field.name] = [single(field, value) for value in held]
        elif not field.has_presence or message.HasField(field.name):
            members[field.name] = single(field, held)
    return members
