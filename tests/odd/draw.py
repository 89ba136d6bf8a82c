# SPDX-License-Identifier: Apache-2.0
"""Well-formed requests of odd meaning, from a seed: scenes in which clients create, produce,
join, commit and delete, and say strange things between."""
from __future__ import annotations

import dataclasses
import pathlib
import random
import re
from typing import Any

import kafka
import native
from shape import HEARD, Api, Field, Message, Shape

SETTINGS = pathlib.Path(__file__).resolve().parents[2] / "broker/core/settings"
TOPICS = ["t0", "t1", "t2", "t3"]
GROUPS = ["g0", "g1", "g2"]
MEMBERS = ["m0", "m1", "m2"]
STRANGE = ["", "nobody", "__groups", "__metadata", "__consumer_offsets", ".", "..", "a/b",
           "x" * 249, "x" * 250, "x" * 9000, "\x00", "t0\x00", "\n", "\u00fc\U0001f600",
           "\udcff\udcfe", "*", "-1", "t0,t1"]
MESSAGE_ITEMS_MAX, SMALL_ITEMS = 1000, 30


def settings(name: str) -> list[str]:
    return re.findall(r'^\w+\(\w+, "([^"]+)"', (SETTINGS / name).read_text(encoding="utf-8"), re.M)


KEYS = settings("topic_config.def") + settings("config.def") + [
    "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms",
    "consumer.assignment.interval.ms"]
PATTERNS = ["", "t.*", "t0|t1", "(", "(t)\\1", "(t|t*)*x", ".*" * 300]
VALUES = ["", "0", "1", "-1", "2", "1000", "100000", "9223372036854775807", "9223372036854775808",
          "1k", "1 GiB", "5m", "true", "compact", "delete", "compact,delete", "zstd", "0.5",
          "nan", "x" * 5000, "t0", "0:1", "*"]

# What a field's name says about what would make sense there.
SENSE: list[tuple[str, list[Any]]] = [
    (r"partition_count|^count$", [1, 2, 4, 9]),
    (r"partition", [0, 0, 0, 1, 2, 3]),
    (r"timeout_ms|wait_ms", [0, 1, 200, 2000]),
    (r"session", [0, 1000, 6000, 45000]),
    (r"acks", [-1, -1, 1]),
    (r"time", [-2, -1, -3, 0, 1700000000000]),
    (r"offset", [0, 0, 1, 5, 100, -1]),
    (r"epoch|generation", [-1, 0, 1, 2, 3]),
    (r"replication", [1, 1, -1]),
    (r"replica|node|broker|leader|add|remove", [1, 1, 0, 2, -1]),
    (r"bytes", [1, 1000, 1048576]),
    (r"operation|type|resource|target|kind|action", [0, 1, 2, 3, 4, 8]),
]
BITS = {"i8": 8, "i16": 16, "i32": 32, "i64": 64, "u32": 32, "u64": 64}

SCENES = [
    ["CreateTopic", "Produce", "Fetch", "GroupJoin", "GroupHeartbeat", "OffsetCommit",
     "OffsetFetch", "DeleteTopic", "Produce", "OffsetCommit", "OffsetFetch", "GroupHeartbeat"],
    ["CreateTopics", "InitProducerId", "Produce", "Produce", "ListOffsets", "Fetch",
     "DeleteRecords", "Fetch", "DeleteTopics", "CreateTopics", "Produce"],
    ["CreateTopics", "JoinGroup", "JoinGroup", "SyncGroup", "Heartbeat", "OffsetCommit",
     "DescribeGroups", "LeaveGroup", "DeleteGroups", "OffsetFetch"],
    ["CreateTopics", "JoinGroup", "ConsumerGroupHeartbeat", "ConsumerGroupHeartbeat", "Heartbeat",
     "JoinGroup", "SyncGroup", "OffsetCommit", "ConsumerGroupDescribe", "AlterGroupConfig",
     "DeleteTopics", "ConsumerGroupHeartbeat"],
    ["CreateTopic", "AlterTopic", "Metadata", "Produce", "Trim", "DeleteTopic", "Metadata"],
    ["CreateTopic", "OffsetCommit", "DeleteTopics", "OffsetFetch", "GroupDescribe",
     "GroupReset", "GroupDelete"],
]
TRANSACTIONS = [
    ["CreateTopic", "InitProducerId", "AddPartitionsToTxn", "Produce", "AddOffsetsToTxn",
     "TxnOffsetCommit", "OffsetFetch", "ListTransactions", "EndTxn", "Fetch", "AddPartitionsToTxn",
     "Produce", "DescribeTransactions", "WriteTxnMarkers", "DeleteRecords", "Fetch"],
    ["CreateTopic", "TransactionInit", "TransactionAdd", "Produce", "OffsetCommit", "Trim",
     "TransactionEnd", "Produce", "Fetch", "DeleteTopic", "TransactionDescribe",
     "TransactionAbort"],
]
NEWEST_ID, NEWEST_EPOCH = ({"heard": kind, "back": 0} for kind in ("newest_id", "newest_epoch"))
# In those scenes most fields are valid, so that transactions begin.
IN_TRANSACTION: Message = {
    "transactional_id": "x0", "transactional_ids": "x0", "producer_id": NEWEST_ID,
    "producer_epoch": NEWEST_EPOCH, "transaction_timeout_ms": 2000, "timeout_ms": 2000, "acks": -1,
    "partition": 0, "partitions": 0, "generation": -1, "member_epoch": -1, "member_id": "",
    "isolation_level": 1, "read_committed": True, "topic_id": ""}
NEVER = {"Hello"}  # twice on a connection
SELDOM = {"configs", "config", "set", "unset", "append", "subtract", "assignments"}


@dataclasses.dataclass
class Step:
    line: int       # the connection that says it
    protocol: str
    name: str
    version: int
    message: Message
    wait: bool      # for the answer, before anybody says more
    times: int      # it says the same again at once


@dataclasses.dataclass
class Scene:
    """`lines` tells for each connection its protocol and when it reads: now, late, never."""
    lines: list[tuple[str, str]]
    steps: list[Step]


APIS: dict[str, list[Api]] = {}
for _api in native.APIS + native.PEER_APIS + kafka.APIS:
    if _api.name not in NEVER:
        APIS.setdefault(f"{_api.protocol} {_api.name}", []).append(_api)


class Draw:
    def __init__(self, seed: int) -> None:
        self.chance = random.Random(seed)
        self.oddness = 0.0
        self.left = 0
        self.is_transactional = False
        self.topic, self.group, self.member = TOPICS[0], GROUPS[0], MEMBERS[0]

    def is_odd(self) -> bool:
        return self.chance.random() < self.oddness

    def number(self, field: Field) -> int:
        bits = BITS[field.kind]
        if self.is_odd():
            top = 1 << (bits - 1)
            return self.chance.choice([0, 1, -1, top - 1, -top, top // 2, min(255, top - 1)])
        for pattern, values in SENSE:
            if re.search(pattern, field.name):
                return int(self.chance.choice(values))
        return self.chance.choice([0, 1, 1000])

    def text(self, shape: Shape, field: Field) -> str:
        where, name = shape.name.lower(), field.name
        if self.is_odd():
            return self.chance.choice(STRANGE + TOPICS + GROUPS)
        if "config" in where and name in ("name", "key", "keys", "unset"):
            return self.chance.choice(KEYS)
        if name == "value":
            return self.chance.choice(VALUES)
        if name in ("topic_regex", "pattern"):
            return self.chance.choice(PATTERNS)
        if "member" in name or name == "instance_id":
            return self.chance.choice([self.member, "", ""])
        if "group" in name or name in ("key", "keys") or where == "groupdescriberequest":
            return self.group
        if "protocol" in name or "protocol" in where or name == "assignor":
            return self.chance.choice(["consumer", "range", ""])
        return self.topic

    def batch(self) -> Message:
        pick = self.chance.choice
        odd = self.is_odd()
        return {"count": pick([1, 1, 3, 40]), "key": pick([None, "", "k", "key"]),
                "value": pick([None, "", "v", "v" * 100]),
                "attributes": pick([0, 1, 2, 3, 4, 7, 8, 16, 32, -1]) if odd else pick([0, 0, 1]),
                "time": pick([-1, 0, 1 << 62]) if odd else 1700000000000,
                "time_max": pick([-1, 0, 1 << 62]) if odd else 1700000000000,
                "producer_id": {"heard": "producer_id", "back": 0} if pick([0, 1]) else -1,
                "epoch": pick([0, 0, -1, 32767]), "sequence": pick([0, 0, 1, 10, -1, 2147483647]),
                "leader_epoch": pick([0, 1, -1])}

    def value(self, shape: Shape, field: Field) -> Any:
        if self.is_transactional and not self.is_odd():
            if field.name in IN_TRANSACTION and field.kind not in ("message", "bytes"):
                return IN_TRANSACTION[field.name]
            if field.kind in ("records", "batch_bytes"):
                return self.batch() | {"attributes": 16, "producer_id": NEWEST_ID,
                                       "epoch": NEWEST_EPOCH, "sequence": 0}
        elif field.name in ("transaction", "transactional_id") and not self.is_odd():
            return None if field.nullable or field.kind == "message" else ""
        if field.name in HEARD and self.chance.random() < 0.7:
            return {"heard": HEARD[field.name], "back": self.chance.choice([0, 0, 0, 1, 2, 9])}
        if field.nullable and not field.many and self.chance.random() < 0.3:
            return None
        if field.kind == "message":
            assert field.of is not None
            return self.message(field.of)
        if field.kind in ("records", "batch_bytes"):
            return self.batch()
        if field.kind == "f64":
            return self.chance.choice([0.0, -1.0, 0.5, 50.0, 1e9, 1e308])
        if field.kind == "bool":
            return self.chance.random() < 0.15
        if field.kind == "str":
            return self.text(shape, field)
        if field.kind in ("bytes", "chars"):
            return self.chance.choice(["", "\x00", "bytes", "\xff" * 40, "x" * 3000])
        if field.kind == "uuid":
            return self.chance.choice(["", "\x00" * 16, "0123456789abcdef"])
        return self.number(field)

    def several(self, shape: Shape, field: Field) -> list[Any] | None:
        """Also nobody, many, and the same one thirty times."""
        if field.nullable and self.chance.random() < 0.2:
            return None
        many = self.chance.choice([0, 2, 3, 30, 30, 300]) if self.is_odd() else 1
        if field.name in SELDOM and self.chance.random() < 0.8:
            many = 0
        if many > 3 and self.chance.random() < 0.6:
            before = self.left
            one = self.value(shape, field)
            cost = before - self.left + 1
            many = min(many, max(self.left // cost, 1))
            self.left -= many * cost
            return [one] * many
        out = []
        for _ in range(many):
            if self.left < 0:
                break
            out.append(self.value(shape, field))
        return out

    def message(self, shape: Shape) -> Message:
        made: Message = {}
        for field in shape.fields:
            self.left -= 1
            made[field.name] = (self.several if field.many else self.value)(shape, field)
        if "batch_bytes" in made:  # either a batch or plain records
            del made[self.chance.choice(["batch_bytes", "records"])]
        return made

    def step(self, scene: Scene, name: str | None) -> Step:
        spoken = {protocol for protocol, _ in scene.lines}
        names = [n for n in APIS if (n.split()[0] in spoken if name is None
                                     else n.split()[1] == name)]
        api = self.chance.choice(APIS[self.chance.choice(names)])
        if api.protocol not in spoken:
            scene.lines.append((api.protocol, "now"))
        line = self.chance.choice([i for i, (protocol, _) in enumerate(scene.lines)
                                   if protocol == api.protocol])
        self.left = MESSAGE_ITEMS_MAX
        message = self.message(api.request)
        if api.name == "ConsumerGroupHeartbeat" and self.chance.random() < 0.5:  # a valid join
            message.update(member_id=self.member, member_epoch=0, instance_id=None, owned=[],
                           topics=[self.topic], assignor=None)
        if name == "CreateTopic" and self.is_transactional:
            message = {"name": self.topic}
        if api.name == "InitProducerId" and self.is_transactional and not self.is_odd():
            message.update(producer_id=-1, producer_epoch=-1)
        if "incarnation" in message:  # nobody registers under our broker's own number
            message["node_id"] = native.CALLER
        small = self.left > MESSAGE_ITEMS_MAX - SMALL_ITEMS
        return Step(line, api.protocol, api.name, api.version, message,
                    self.chance.random() < (0.9 if self.is_transactional else 0.5),
                    self.chance.choice([1, 1, 1, 1, 5, 60]) if small else 1)

    def scene(self) -> Scene:
        pick = self.chance.choice
        self.topic = pick([*TOPICS, *TOPICS, "__groups"])
        self.group, self.member = pick(GROUPS), pick(MEMBERS)
        lines = [(pick(["native", "native", "kafka", "kafka", "peer"]),
                  pick(["now", "now", "now", "late", "never"]))
                 for _ in range(pick([1, 2, 4]))]
        scene = Scene(lines, [])
        names = pick(SCENES + TRANSACTIONS)
        self.is_transactional = names in TRANSACTIONS
        for name in names:
            self.oddness = 0.02
            scene.steps.append(self.step(scene, name))
            self.oddness = pick([0.05, 0.2, 0.5])
            for _ in range(pick([0, 1, 2, 5])):
                scene.steps.append(self.step(scene, None))
        return scene
