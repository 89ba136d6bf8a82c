# SPDX-License-Identifier: Apache-2.0
"""Transactions, in both versions of the protocol."""
from collections.abc import Iterator
from typing import Any

import groups
from consumer_groups import Member
from records import batch, fetch, produce
from scene import NOW, Scene, Topic, scene
from wire import Message

TIMEOUT_MS = 600_000
TRANSACTIONAL = 16  # a batch attribute
FIRST_OF_VERSION_2 = {"Produce": 12, "EndTxn": 5, "TxnOffsetCommit": 5}


class Producer:
    """Uses the protocol version of the scene's request, or version 1. Its own requests must
    succeed, and are not recorded."""

    def __init__(self, s: Scene) -> None:
        self.s, self.name = s, s.name("x")
        self.is_version_2 = s.version >= FIRST_OF_VERSION_2.get(s.api, 99)
        self.id = self.epoch = self.sequence = 0
        self.init()

    def fields(self, **more: Any) -> Message:
        return {"transactional_id": self.name, "producer_id": self.id,
                "producer_epoch": self.epoch, **more}

    def do(self, api: str, message: Message) -> Message:
        first = FIRST_OF_VERSION_2.get(api)
        response = self.s.do(api, first and first - (not self.is_version_2), **message)
        row = response["topics"][0]["partitions"][0] if "topics" in response else response
        assert row["error"] == 0, response
        return response

    def init(self) -> "Producer":
        response = self.do("InitProducerId", {"transactional_id": self.name,
                                              "transaction_timeout_ms": TIMEOUT_MS})
        self.id, self.epoch = response["producer_id"], response["producer_epoch"]
        self.sequence = 0
        return self

    def partitions(self, topic: Topic, *numbers: int) -> Message:
        return self.fields(topics=[{"name": topic, "partitions": list(numbers)}])

    def add(self, topic: Topic) -> "Producer":
        if not self.is_version_2:
            self.do("AddPartitionsToTxn", self.partitions(topic, 0))
        return self

    def records(self, topic: Topic, **changes: Any) -> Message:
        header: Message = {"attributes": TRANSACTIONAL, "producer": self.id, "epoch": self.epoch,
                           "sequence": self.sequence, **changes}
        return produce(topic, batch(**header), transactional_id=self.name)

    def write(self, topic: Topic) -> "Producer":
        self.add(topic).do("Produce", self.records(topic))
        self.sequence += 3
        return self

    def offsets(self, group: str, topic: Topic, offset: int = 7, **more: Any) -> Message:
        if not self.is_version_2:
            self.do("AddOffsetsToTxn", self.fields(group_id=group))
        return self.fields(**groups.commit(group, topic, offset, **more))

    def state(self) -> str:
        response = self.s.do("DescribeTransactions", transactional_ids=[self.name])
        return str(response["transactions"][0]["state"])

    def final_state(self, _response: Message | None = None) -> Message:
        self.s.until(lambda: not self.state().startswith("Prepare"))
        return {"state": self.state()}

    def end(self, commit: bool) -> "Producer":
        response = self.do("EndTxn", self.fields(commit=commit))
        if self.is_version_2:
            self.epoch, self.sequence = response["producer_epoch"], 0
        self.final_state()
        return self


def in_each_state(s: Scene, topic: Topic) -> Iterator[tuple[str, Producer]]:
    """Their epoch is at least 1."""
    yield "empty", Producer(s).init()
    yield "ongoing", Producer(s).init().write(topic)
    yield "committed", Producer(s).init().write(topic).end(True)
    yield "aborted", Producer(s).init().write(topic).end(False)


def ask_in_each_state(s: Scene, topic: Topic, question: str, **fields: Any) -> None:
    for step in (-1, 0, 1):
        for state, p in in_each_state(s, topic):
            s.ask(f"{question}{state}, epoch {step:+}",
                  p.fields(producer_epoch=p.epoch + step, **fields), p.final_state)
    p = Producer(s).write(topic)
    s.ask(question + "another producer id", p.fields(producer_id=p.id + 1, **fields))
    s.ask(question + "an unknown id", p.fields(transactional_id=s.name("x"), **fields))
    s.ask(question + "an empty id", p.fields(transactional_id="", **fields))


@scene("InitProducerId", "of a transactional id")
def init(s: Scene) -> None:
    ask_in_each_state(s, s.topic(), "", transaction_timeout_ms=TIMEOUT_MS)
    for timeout in (-1, 0, 1, 900_000, 900_001):
        s.ask(f"timeout {timeout}",
              {"transactional_id": s.name("x"), "transaction_timeout_ms": timeout})
    for length in (1024, 1025):
        s.ask(f"of {length} bytes",
              {"transactional_id": s.long(length), "transaction_timeout_ms": 1})
    message = Producer(s).fields(transaction_timeout_ms=TIMEOUT_MS)
    s.ask("for a new epoch", message)
    s.ask("for a new epoch, repeated", message)


@scene("AddPartitionsToTxn", "of a producer")
def add_partitions(s: Scene) -> None:
    topic = s.topic(2)
    ask_in_each_state(s, topic, "", topics=[{"name": topic, "partitions": [0, 1]}])
    s.odd(Producer(s).partitions(topic, 0), skip=("producer_id",))
    p = Producer(s)
    s.ask("with unknown partitions", p.partitions(topic, -1, 0, 2), p.final_state)


@scene("AddOffsetsToTxn", "of a producer")
def add_offsets(s: Scene) -> None:
    ask_in_each_state(s, s.topic(), "", group_id=s.name("g"))
    s.odd(Producer(s).fields(group_id=s.name("g")), skip=("producer_id",))


@scene("EndTxn", "of a producer")
def end(s: Scene) -> None:
    topic = s.topic()
    ask_in_each_state(s, topic, "commit, ", commit=True)
    ask_in_each_state(s, topic, "abort, ", commit=False)


@scene("Produce", "in a transaction")
def write(s: Scene) -> None:
    s.by_nature = ("log_start_offset", "log_append_ms")
    topic, p = s.topic(), Producer(s).init()
    s.ask("to a partition that was not added", p.records(s.topic()))
    p.add(topic)
    s.ask("with an unknown id", p.records(topic) | {"transactional_id": s.name("x")})
    s.ask("without an id", p.records(topic) | {"transactional_id": None})
    s.ask("first, with an old epoch", p.records(topic, epoch=0))
    s.ask("first", p.records(topic))
    s.ask("repeated", p.records(topic))
    s.ask("a gap", p.records(topic, sequence=9))
    s.ask("an old epoch", p.records(topic, epoch=0, sequence=3))
    s.ask("a batch that is not transactional", p.records(topic, attributes=0, sequence=3))
    s.ask("a future epoch", p.records(topic, epoch=5))
    late = p.records(topic, sequence=3)
    p.end(True)
    s.ask("after the commit", late)
    s.ask("first, in the middle", Producer(s).add(topic).records(topic, sequence=3))
    s.ask("acks = 1", Producer(s).add(topic).records(topic) | {"acks": 1})


@scene("Produce", "pipelined with its transaction")
def write_pipelined(s: Scene) -> None:
    topic, p = s.topic(), Producer(s)
    requests = [] if p.is_version_2 else [("AddPartitionsToTxn", 3, p.partitions(topic, 0))]
    requests += [("Produce", s.version, p.records(topic, sequence=n)) for n in (0, 3, 6)]
    requests += [("EndTxn", 4 + p.is_version_2, p.fields(commit=True))]
    for request in requests:
        s.broker.send(*request)
    s.answers[s.title] = [s.told(s.broker.receive(api, version)) for api, version, _ in requests]


@scene("TxnOffsetCommit", "of a producer")
def commit_offsets(s: Scene) -> None:
    topic, group, p = s.topic(), s.name("g"), Producer(s).init()
    s.ask("of a group that was not added", p.fields(**groups.commit(group, topic)))
    message = p.offsets(group, topic)
    s.ask("an old epoch", message | {"producer_epoch": 0})
    s.odd(message, skip=("transactional_id", "producer_id", "producer_epoch", "group_id"))
    p.end(False)
    s.ask("after the abort", message, lambda _: groups.committed(s, group, topic))
    s.ask("with an unknown id", p.offsets(group, topic) | {"transactional_id": s.name("x")})
    s.ask("committed", p.offsets(group, topic),
          lambda _: groups.committed(p.end(True).s, group, topic))


@scene("TxnOffsetCommit", "in a live group")
def commit_offsets_of_member(s: Scene) -> None:
    topic, group, p = s.topic(), s.name("g"), Producer(s)
    classic = groups.member(s, group, instance_id="static")
    m = Member(s, s.name("g"), topic).join()
    s.until(lambda: m.acknowledge().count() == 1)
    for kind, name, (member, epoch) in (("classic", group, classic),
                                        ("consumer", m.group, (m.id, m.epoch))):
        cases: dict[str, Message] = {
            "no member": {}, "its member": {"member_id": member, "generation": epoch},
            "a future generation": {"member_id": member, "generation": epoch + 1},
            "no generation": {"member_id": member},
            "an unknown member": {"member_id": "other", "generation": epoch},
            "only an instance id": {"instance_id": "other"},
            "a replaced instance": {"member_id": "other", "generation": epoch,
                                    "instance_id": "static"}}
        for what, fields in cases.items():
            s.ask(f"{kind}, {what}", p.offsets(name, topic, **fields))


@scene("OffsetFetch", "with a pending offset")
def fetch_pending(s: Scene) -> None:
    (group, topic), p = groups.kept(s), Producer(s)
    p.do("TxnOffsetCommit", p.offsets(group, topic))
    named = [{"name": topic, "topic_id": topic.id, "partitions": [0]}]
    for what, topics in {"named": named, "all": None if s.version > 1 else named}.items():
        one = {"group_id": group, "topics": topics}
        for stable in (False, True):
            s.ask(f"{what}, require_stable {stable}",
                  {**one, "groups": [one], "require_stable": stable})


def with_transactions(s: Scene) -> Topic:
    """Offsets 0 to 3 are aborted, 4 to 7 committed, and 8 to 10 open."""
    topic = s.topic()
    Producer(s).write(topic).end(False).write(topic).end(True).write(topic)
    return topic


@scene("Fetch", "of transactions")
def read(s: Scene) -> None:
    topic = with_transactions(s)
    for level in (0, 1):
        for offset in (0, 3, 4, 8, 9, 11, 12):
            s.ask(f"isolation level {level}, offset {offset}",
                  fetch(topic, offset, isolation_level=level))


@scene("ListOffsets", "of an open transaction")
def list_offsets(s: Scene) -> None:
    topic = s.topic()
    Producer(s).write(topic)
    for level in (0, 1):
        for what, time in {"latest": -1, "earliest": -2, "newest": -3, "by time": NOW}.items():
            s.ask(f"isolation level {level}, {what}", {"isolation_level": level, "topics": [
                {"name": topic, "partitions": [{"partition": 0, "timestamp": time}]}]})


@scene("DescribeProducers", "of transactions")
def describe_producers(s: Scene) -> None:
    s.by_nature = ("last_timestamp",)
    s.ask("one is open", {"topics": [{"name": with_transactions(s), "partitions": [0]}]})


@scene("DescribeTransactions", "of a producer")
def describe(s: Scene) -> None:
    for state, p in in_each_state(s, s.topic()):
        s.ask(state, {"transactional_ids": [p.name]})
    s.ask("unknown and empty ids", {"transactional_ids": [s.name("x"), ""]})
    s.ask("no ids", {})
    s.ask("a repeated id", {"transactional_ids": [Producer(s).name] * 2})


@scene("ListTransactions", "of four producers")
def list_transactions(s: Scene) -> None:
    ids = [p.id for _, p in in_each_state(s, s.topic())]
    cases: dict[str, Message] = {
        "all": {}, "one": {"producer_ids": [ids[1], ids[1], -5]},
        "two states": {"states": ["Ongoing", "CompleteAbort"]},
        "unused states": {"states": ["Dead", "PrepareEpochFence"]},
        "unknown states": {"states": ["ongoing", ""]}, "old ones": {"duration_ms": TIMEOUT_MS},
        **{f"pattern {p!r}": {"pattern": p} for p in ("", ".*-[23]x", "x", "(")}}
    for what, fields in cases.items():
        s.ask(what, {"producer_ids": ids, **fields})


@scene("WriteTxnMarkers", "of an operator")
def write_markers(s: Scene) -> None:
    def ask(question: str, partition: int = 0, **changes: Any) -> None:
        topic = s.topic()
        p = Producer(s).init().write(topic)

        def stable_offset(_response: Message) -> Any:
            p.final_state()
            response = s.do("Fetch", **fetch(topic, isolation_level=1))
            return {"stable": response["topics"][0]["partitions"][0]["last_stable_offset"]}
        s.ask(question, {"markers": [{
            "producer_id": p.id, "producer_epoch": p.epoch,
            "topics": [{"name": topic, "partitions": [partition]}], **changes}]}, stable_offset)

    ask("abort")
    ask("commit", commit=True)
    ask("an old epoch", producer_epoch=0)
    ask("an unknown producer", producer_id=2**50)
    ask("an unknown partition", 1)
