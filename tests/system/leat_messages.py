# SPDX-License-Identifier: Apache-2.0
"""Encodes and decodes the messages of leat.proto without a protobuf library, except doubles."""
import re
import types

from leat_build import ROOT

SCHEMA = re.sub(r"//.*|enum \w+ \{[^}]*\}", "", (ROOT / "proto/rpc/leat.proto").read_text())
FIELDS = {message: {name: (int(number), kind, bool(repeated)) for repeated, kind, name, number
                    in re.findall(r"(repeated )?(\w+) (\w+) = (\d+);", body)}
          for message, body in re.findall(r"message (\w+) \{(.*?)\}", SCHEMA, re.S)}
DEFAULTS = {"string": "", "bytes": b"", **dict.fromkeys(FIELDS)}  # the others are numbers


def varint(number):
    number, out = number % (1 << 64), bytearray()
    while number > 0x7F:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes([*out, number])


def read_varint(data, at):
    """(signed number, position after it)."""
    number = shift = 0
    while True:
        number |= (data[at] & 0x7F) << shift
        at, shift = at + 1, shift + 7
        if data[at - 1] < 0x80:
            return number - (number >> 63 << 64), at


def encode(message, fields):
    out = b""
    for name, given in fields.items():
        number, kind, repeated = FIELDS[message][name]
        for value in given if repeated else [given]:
            if kind not in DEFAULTS:
                out += varint(number << 3) + varint(value)
                continue
            data = value if kind == "bytes" else value.encode() if kind == "string" \
                else encode(kind, value)
            out += varint(number << 3 | 2) + varint(len(data)) + data
    return out


def decode_delimited(kind, data):
    if kind in DEFAULTS:
        return [data if kind == "bytes" else data.decode() if kind == "string"
                else decode(kind, data)]
    numbers, at = [], 0
    while at < len(data):
        number, at = read_varint(data, at)
        numbers.append(number)
    return numbers


def decode(message, data):
    """An object with an attribute for each field."""
    kinds = {number: kind for number, kind, _ in FIELDS[message].values()}
    found, at = {number: [] for number in kinds}, 0
    while at < len(data):
        tag, at = read_varint(data, at)
        value, at = read_varint(data, at)
        if tag & 7 == 0:
            found[tag >> 3].append(value)
        else:
            found[tag >> 3] += decode_delimited(kinds[tag >> 3], data[at:at + value])
            at += value
    return types.SimpleNamespace(**{
        name: found[number] if repeated else (found[number] or [DEFAULTS.get(kind, 0)])[-1]
        for name, (number, kind, repeated) in FIELDS[message].items()})
