#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Well-formed HTTP requests and MQTT packets of odd meaning against a real broker:

    gateway.py [--seed N | --fresh] [--requests N] [--shards N]

Connections send a few at once, and then read all responses, or leave early. HTTP requests are
drawn from the OpenAPI description. Besides the failures of odd.py, a status of 500, a response
that is not JSON and a connection that stays open after its client's end are failures.
"""
from __future__ import annotations

import argparse
import contextlib
import json
import os
import pathlib
import random
import re
import socket
import struct
import sys
import time
import urllib.parse
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))

from leat_gateway import field, packet, varint  # noqa: E402
from watch import Failure, Watched  # noqa: E402

API = json.loads((HERE.parents[1] / "broker/core/rest/openapi.json").read_text())
NAMES = ["t0", "t0", "t0", "t1", "t1", "mqtt", "__groups", "..", "a" * 249, "a" * 250]
TEXTS = [*NAMES, "", "earliest", "latest", "-1", "a:b", "é\n\"", "\0", "00000000.0:0", "dg==", "1d"]
NUMBERS = [0, 0, 0, 1, 1, 2, 3, -1, 40, 2**31 - 1, 2**31, 2**63 - 1, -2**63]
SETTINGS = ["cleanup.policy", "max.message.bytes", "retention.ms", "message.timestamp.type", "x"]
OPEN_MAX = 8
END_SECONDS = 120


class Draw:
    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.operations = [(method.upper(), path, operation)
                           for path, item in API["paths"].items() for method,
                           operation in item.items()]
        self.operations += 4 * [row for row in self.operations if "Records" in row[2]["tags"]]

    @staticmethod
    def resolve(item: dict[str, Any]) -> dict[str, Any]:
        if "$ref" not in item:
            return item
        kind, name = item["$ref"].split("/")[-2:]
        return dict(API["components"][kind][name])

    def value(self, schema: dict[str, Any]) -> Any:
        pick, schema = self.chance.choice, self.resolve(schema)
        kind = schema.get("type")
        kind = pick(kind) if isinstance(kind, list) else kind
        if self.chance.random() < 0.03:
            return pick([None, [], {}, 1.5, "x" * 5000])
        if "enum" in schema:
            return pick(schema["enum"])
        if "properties" in schema:
            return {name: self.value(inner) for name, inner in schema["properties"].items()
                    if name in schema.get("required", []) or self.chance.random() < 0.4}
        if "oneOf" in schema:
            return self.value(pick(schema["oneOf"]))
        if kind == "array":
            return [self.value(schema["items"]) for _ in range(pick([0, 1, 1, 2, 30]))]
        if kind == "object":
            return {pick(SETTINGS): pick(["compact", "LogAppendTime", None, *NUMBERS])}
        choices: dict[str, list[Any]] = {"integer": NUMBERS, "boolean": [True, False],
                                         "null": [None]}
        return pick(choices.get(str(kind), TEXTS))

    def http(self) -> bytes:
        method, path, operation = self.chance.choice(self.operations)
        query, headers, body = {}, "Host: localhost\r\n", b""
        for parameter in map(self.resolve, operation.get("parameters", [])):
            name, value = parameter["name"], self.value(parameter["schema"])
            text = value if isinstance(value, str) else json.dumps(value)
            if parameter["in"] == "path":
                text = self.chance.choice(NAMES) if name != "partition" else text
                path = path.replace("{" + name + "}", urllib.parse.quote(text, safe=""))
            elif self.chance.random() < 0.2 and parameter["in"] == "query":
                query[name] = text
            elif self.chance.random() < 0.2 and parameter["in"] == "header":
                headers += f"{name}: {urllib.parse.quote(text, safe=':')}\r\n"
        if "requestBody" in operation:
            kind, content = self.chance.choice(list(operation["requestBody"]["content"].items()))
            body = json.dumps(self.value(content["schema"])).encode()
            headers += f"Content-Type: {kind}\r\n"
        return (f"{method} {path}?{urllib.parse.urlencode(query)} HTTP/1.1\r\n{headers}"
                f"Content-Length: {len(body)}\r\n\r\n").encode() + body

    def mqtt_properties(self, version: int) -> bytes:
        chosen = self.chance.choices([b"\x26" + field("k") + field("v"), b"\x03" + field(""),
                                      b"\x09" + field(b"\xff"), b"\x23\0\1", b"\x27\0\0\0\5"],
                                     [30, 4, 4, 1, 1], k=self.chance.choice([0, 0, 0, 1, 2, 260]))
        return varint(len(b"".join(chosen))) + b"".join(chosen) if version == 5 else b""

    def mqtt(self, count: int) -> bytes:
        pick = self.chance.choice
        version, topics = pick([4, 5]), ["a", "a", "t0/x", "t1/" + "y" * 2000, "$a",
                                         "/"]
        will = pick([b"", self.mqtt_properties(version) + field(pick(topics)) + field("gone")])
        data = packet(0x10, field("MQTT")
                      + struct.pack(">BBH", version, 6 if will else 2, pick([0, 1]))
                      + (b"\0" if version == 5 else b"") + field(pick(TEXTS[:-4])) + will)
        for _ in range(count):
            qos = pick([0, 1, 1])
            publish = packet(0x30 | qos << 1 | pick([0, 1]),
                             field(pick(topics)) + b"\0\7" * qos + self.mqtt_properties(version)
                             + b"x" * pick([0, 1, 1, 1000, 300000]))
            subscribe = packet(0x82, b"\0\1" + b"\0" * (version - 4) + (field("#") + b"\0") * 200)
            data += self.chance.choices([publish, subscribe, packet(0xC0), packet(0xE0),
                                         packet(0x40, b"\0\1")],
                                        [40, 2, 2, 1, 1])[0]
        return bytes(data)


def finish(peer: socket.socket, sent: bytes) -> None:
    """Reads to the end of the connection."""
    received, deadline = b"", time.monotonic() + END_SECONDS
    try:
        while piece := peer.recv(1 << 20):
            received += piece
            if time.monotonic() > deadline:
                raise TimeoutError
    except TimeoutError:
        raise Failure(f"the connection does not end: {sent[:2000]!r}") from None
    except OSError:
        return
    finally:
        peer.close()
    while head := re.match(rb"HTTP/1.1 (\d+) .*?\r\n\r\n", received, re.S):
        length = re.search(rb"Content-Length: (\d+)", head[0])
        end = head.end() + (int(length[1]) if length else 0)
        if head[1] == b"500":
            raise Failure(f"{received[:end]!r} for one of {sent[:2000]!r}")
        if length and b"Content-Type: text/plain; version=0.0.4" not in head[0]:  # /metrics/kafka
            json.loads(received[head.end():end])
        received = received[end:]


def play(seed: int, requests: int, shards: int) -> None:
    draw, waiting = Draw(seed), list[tuple[socket.socket, bytes]]()
    with Watched(shards, ("--log.level", "info", "--mqtt.listen", "127.0.0.1:0", "--mqtt.rules",
                          "t0/#=t0,t1/#=t1")) as broker:
        ready = broker.broker.event("broker.ready")
        while requests > 0:
            count, protocol = draw.chance.choice([1, 1, 3, 10]), draw.chance.choice(["http", "http",
                                                                                     "mqtt"])
            data = draw.mqtt(count) if protocol == "mqtt" else b"".join(draw.http()
                                                                        for _ in range(count))
            requests -= count
            broker.check()
            peer = socket.create_connection(("127.0.0.1", int(ready[protocol].rsplit(":", 1)[1])),
                                            END_SECONDS)
            with contextlib.suppress(ConnectionError):
                peer.sendall(data[:draw.chance.choice([len(data)] * 9 + [len(data) // 2])])
            if draw.chance.random() < 0.2:
                peer.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
                peer.close()
                continue
            with contextlib.suppress(OSError):
                peer.shutdown(socket.SHUT_WR)
            waiting.append((peer, data))
            if len(waiting) > OPEN_MAX:
                finish(*waiting.pop(0))
        for peer, data in waiting:
            finish(peer, data)
        broker.check(thorough=True)
        broker.end()


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n", maxsplit=1)[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--requests", type=int, default=1500)
    parser.add_argument("--shards", type=int, default=4)
    parser.add_argument("--fresh", action="store_true", help="a seed that nobody has tried")
    said = parser.parse_args()
    seed = int(time.time()) if said.fresh else said.seed
    print(f"seed {seed}", flush=True)
    try:
        play(seed, said.requests, said.shards)
    except Failure as e:
        print(e)
        return 1
    return 0


if __name__ == "__main__":
    os.environ.setdefault("LEAT_TEST_BUILD", str(HERE.parents[1] / "build/asan"))
    sys.exit(main())
