# SPDX-License-Identifier: Apache-2.0
"""What a message looks like, in either protocol, and its fields as both write them down.

A message is a dictionary that JSON can keep: texts and bytes are strings (a byte is one
character; what is no UTF-8 has surrogates), a batch of records is a dictionary that
`batch.py` reads, and `{"heard": KIND, "back": N}` stands for what a broker has answered.
"""
from __future__ import annotations

import dataclasses
from typing import Any

Message = dict[str, Any]
# By kind, what brokers have told so far: ids of topics, members, producers, generations.
Heard = dict[str, list[Any]]

HEARD = {"topic_id": "topic_id", "member_id": "member_id",
         "generation": "generation", "member_epoch": "generation",
         "producer_id": "producer_id", "session_id": "session_id"}
KEPT = 50
NEW_PRODUCER = {"throttle_ms", "error", "producer_id", "producer_epoch"}  # a response's fields


@dataclasses.dataclass
class Field:
    name: str
    kind: str  # bool, i8 to i64, u32, u64, str, bytes, uuid, records, batch_bytes, message
    number: int = 0  # of a protobuf field, or the tag of a Kafka one (-1: none)
    many: bool = False
    of: Shape | None = None
    nullable: bool = False


@dataclasses.dataclass
class Shape:
    name: str
    fields: list[Field]


@dataclasses.dataclass
class Api:
    """One request in one version."""
    protocol: str
    name: str
    key: int
    version: int
    request: Shape


def text_bytes(text: str) -> bytes:
    return text.encode("utf-8", "surrogateescape")


def learn(message: Message, heard: Heard) -> None:
    """Keep what later requests may want to repeat."""
    if message.get("producer_id", 0) > 0 and message.keys() <= NEW_PRODUCER:
        heard["newest_id"] = [message["producer_id"]]
        heard["newest_epoch"] = [message.get("producer_epoch", 0)]
    for name, value in message.items():
        if isinstance(value, dict):
            learn(value, heard)
        elif isinstance(value, list):
            for item in value:
                if isinstance(item, dict):
                    learn(item, heard)
        elif name in HEARD and value not in ("", None, -1, 0):
            known = heard.setdefault(HEARD[name], [])
            if value not in known[-KEPT:]:
                known.append(value)


def resolve(value: Any, heard: Heard, otherwise: Any) -> Any:
    """What a place in a message stands for now."""
    if not isinstance(value, dict) or "heard" not in value:
        return value
    known = heard.get(value["heard"], [])
    return known[-1 - value["back"] % min(len(known), KEPT)] if known else otherwise
