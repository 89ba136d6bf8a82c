# SPDX-License-Identifier: Apache-2.0
"""Groups with the consumer protocol (KIP-848), and per-group settings.

Epochs are compared only in relation to the one in the request: see Scene.told_group_epoch.
"""
import struct
import time
from collections.abc import Callable
from typing import Any

import groups as classic
from scene import GROUP_RESOURCE, UNKNOWN_ID, Scene, Topic, scene
from wire import Message

HEARTBEAT = "ConsumerGroupHeartbeat"
LEAVE, LEAVE_STATIC = -1, -2  # member epochs
SET, DELETE, APPEND, SUBTRACT = range(4)
GROUPS_OWN = 8  # the source of a setting
SESSION = "consumer.session.timeout.ms"
INTERVAL = "consumer.heartbeat.interval.ms"
ASSIGNMENT_INTERVAL = "consumer.assignment.interval.ms"


class Member:
    """A client that keeps the epoch and the assignment of the last successful response.

    A method with a `question` records the response; without one the request must succeed."""

    def __init__(self, s: Scene, group: str, *topics: str, **fields: Any) -> None:
        self.s, self.group, self.id = s, group, s.name("m")
        self.fields = {"topics": list(topics), "rebalance_timeout_ms": 60000, **fields}
        self.epoch = 0
        self.assigned: list[Message] = []

    def minimal(self, **fields: Any) -> Message:
        """A heartbeat in which null means unchanged."""
        return {"group_id": self.group, "member_id": self.id, "member_epoch": self.epoch,
                "topics": None, "owned": None, **fields}

    def full(self, **fields: Any) -> Message:
        return self.minimal(**{**self.fields, "owned": self.assigned, **fields})

    def send(self, message: Message, question: str = "") -> "Member":
        if question:
            response = self.s.ask(question, message)
        else:
            response = self.s.do(HEARTBEAT, **message)
            assert response["error"] == 0, response
        if response.get("error") == 0:
            self.epoch = response["member_epoch"]
            if response["assignment"] is not None:
                self.assigned = response["assignment"]["partitions"]
        return self

    def join(self, question: str = "") -> "Member":
        return self.send(self.full(member_epoch=0, owned=[]), question)

    def heartbeat(self, question: str = "", **fields: Any) -> "Member":
        return self.send(self.minimal(**fields), question)

    def acknowledge(self, question: str = "") -> "Member":
        return self.heartbeat(question, owned=self.assigned)

    def leave(self, question: str = "", epoch: int = LEAVE) -> "Member":
        return self.heartbeat(question, member_epoch=epoch,
                              instance_id=self.fields.get("instance_id"))

    def count(self) -> int:
        return sum(len(topic["partitions"]) for topic in self.assigned)

    def commit(self, topic: Topic, **fields: Any) -> Message:
        return classic.commit(self.group, topic,
                              **{"member_id": self.id, "generation": self.epoch, **fields})


def describe(s: Scene, group: str) -> Message:
    described: Message = s.do("ConsumerGroupDescribe", groups=[group])["groups"][0]
    return described


def reconcile(s: Scene, partitions: int, *members: Member) -> None:
    """Heartbeat until the group is stable with that many partitions assigned."""
    def is_stable() -> bool:
        for member in members:
            member.acknowledge()
        return (sum(member.count() for member in members) == partitions
                and describe(s, members[0].group)["state"] == "Stable")
    s.until(is_stable)


def sole_member(s: Scene, topic: Topic, **fields: Any) -> Member:
    """The only member of a new group, which owns the topic's one partition."""
    member = Member(s, s.name("g"), topic, **fields).join()
    reconcile(s, 1, member)
    return member


def classic_member(s: Scene, group: str, topic: Topic) -> tuple[str, int]:
    """The only member of a classic group, which owns partition 0. Returns id and generation."""
    topics = struct.pack(">hih", 0, 1, len(topic)) + topic.encode()
    no_user_data = struct.pack(">i", -1)
    who, generation = classic.member(
        s, group, settle=False, protocols=[{"name": "range", "metadata": topics + no_user_data}])
    assignment = topics + struct.pack(">ii", 1, 0) + no_user_data
    synced = s.do("SyncGroup", version=3, group_id=group, generation=generation, member_id=who,
                  assignments=[{"member_id": who, "assignment": assignment}])
    assert synced["error"] == 0, synced
    return who, generation


def mixed_group(s: Scene, topic: Topic) -> tuple[Member, str, int]:
    """A classic group that a member with the consumer protocol has joined."""
    group = s.name("g")
    who, generation = classic_member(s, group, topic)
    return Member(s, group, s.topic()).join(), who, generation


# ---- ConsumerGroupHeartbeat ----

def heartbeat_scene(title: str) -> Callable[[Callable[[Scene], None]], None]:
    """A scene that ignores the heartbeat interval, which in Leat depends on the time since the
    last join. The scene "interval" compares it."""
    def register(play: Callable[[Scene], None]) -> None:
        def play_without_interval(s: Scene) -> None:
            s.by_nature = ("heartbeat_interval_ms",)
            play(s)
        scene(HEARTBEAT, title)(play_without_interval)
    return register


@scene(HEARTBEAT, "interval")
def interval(s: Scene) -> None:
    member = Member(s, s.name("g"), s.topic())
    configure(s, member.group, {INTERVAL: "6000"})
    member.join("right after a join")
    reconcile(s, 1, member)
    time.sleep(6.1)
    member.heartbeat("one interval after a join")


@heartbeat_scene("join")
def join(s: Scene) -> None:
    topic = s.topic(2)
    s.settle()

    def request(**fields: Any) -> Message:
        return Member(s, s.name("g"), topic).full(**fields)
    s.odd(request, skip=("topic_regex",))
    s.ask("with owned partitions", request(owned=[{"topic_id": topic.id, "partitions": [0]}]))
    s.ask("with an unknown topic", request(topics=[s.name("t")]))
    s.ask("with a known and an unknown topic", request(topics=[s.name("t"), topic]))
    for name in ("", "a b"):
        s.ask(f"with the invalid topic name {name!r}", request(topics=[name, topic]))
    for field in ("group_id", "member_id", "instance_id", "rack_id"):
        s.ask(f"{field} blank", request(**{field: " "}))
    for assignor in ("uniform", "range", "sticky", "Range"):
        s.ask(f"assignor {assignor}", request(assignor=assignor))


@heartbeat_scene("of a member")
def heartbeat(s: Scene) -> None:
    topic = s.topic()
    s.odd(lambda: sole_member(s, topic).minimal(), skip=("member_epoch", "topic_regex"))
    member = sole_member(s, topic)
    member.acknowledge("with owned partitions")
    member.send(member.full(), "full request")
    member.heartbeat("with the same topics", topics=[topic])
    member.heartbeat("with topics and owned partitions", topics=[topic], owned=member.assigned)
    member.heartbeat("owns an unknown topic", owned=[{"topic_id": UNKNOWN_ID, "partitions": [0]}])
    member.heartbeat("epoch too high", member_epoch=member.epoch + 1)
    member.heartbeat("epoch -3", member_epoch=-3)
    member.heartbeat("epoch -2 without an instance id", member_epoch=LEAVE_STATIC)
    member.acknowledge("after the refusals")
    member.join("joins again with its id")
    epoch = member.epoch
    member.leave("leaves")
    member.heartbeat("after it left", member_epoch=epoch)
    member.leave("leaves again")
    member.join("joins after it left")
    Member(s, member.group).leave("unknown member leaves")
    Member(s, s.name("g")).leave("leaves an unknown group")


@heartbeat_scene("reconciliation")
def reconciliation(s: Scene) -> None:
    """The range assignor orders members by id, so both brokers move the same partition."""
    topic, group = s.topic(2), s.name("g")
    first, second = (Member(s, group, topic, assignor="range") for _ in range(2))
    s.settle()
    first.join("01 the first member joins")
    both = first.assigned
    second.join("02 the second member joins")
    first.heartbeat("03 the first is told to revoke")
    first.heartbeat("04 null confirms nothing")
    first.heartbeat("05 the first still owns both", owned=both)
    second.acknowledge("06 the second waits")
    first.acknowledge("07 the first has revoked")
    second.acknowledge("08 the second gets the partition")
    second.acknowledge("09 the second acknowledges")
    second.leave("10 the second leaves")
    first.heartbeat("11 the first gets both")


@heartbeat_scene("lost response")
def lost_response(s: Scene) -> None:
    topic, group = s.topic(2), s.name("g")
    first, second = (Member(s, group, topic, assignor="range") for _ in range(2))
    reconcile(s, 2, first.join())
    both = first.assigned
    second.join()
    first.heartbeat()
    first.send(first.full(owned=both), "the revocation is repeated")
    previous = first.epoch
    first.acknowledge()
    assert first.epoch > previous
    first.send(first.full(member_epoch=previous), "previous epoch, owns its assignment")
    first.send(first.full(member_epoch=previous, owned=[]), "previous epoch, owns nothing")
    first.send(first.full(member_epoch=previous, owned=both), "previous epoch, owns too much")
    first.heartbeat("previous epoch, owned null", member_epoch=previous)
    second.leave()
    reconcile(s, 2, first)
    first.send(first.full(member_epoch=previous), "an older epoch")


@heartbeat_scene("subscription")
def subscription(s: Scene) -> None:
    old, new = s.topic(), s.topic()
    member = sole_member(s, old)
    member.heartbeat("1 adds a topic", topics=[old, new]).acknowledge()
    member.heartbeat("2 drops a topic", topics=[new])
    member.acknowledge("3 has revoked")
    grown = s.do("CreatePartitions", timeout_ms=10000,
                 topics=[{"name": new, "count": 2, "assignments": None}])
    assert grown["topics"][0]["error"] == 0, grown
    reconcile(s, 2, member)
    member.send(member.full(topics=[new]), "4 the topic has grown")
    s.do("DeleteTopics", version=5, names=[new], timeout_ms=10000)
    reconcile(s, 0, member)
    member.send(member.full(topics=[new]), "5 the topic is deleted")


@heartbeat_scene("static member")
def static_member(s: Scene) -> None:
    topic = s.topic()
    old = sole_member(s, topic, instance_id="i")
    new, epoch = Member(s, old.group, topic, instance_id="i"), old.epoch
    new.join("the instance is in use")
    new.heartbeat("heartbeat with another member id", member_epoch=epoch, instance_id="i")
    old.heartbeat("heartbeat with an unknown instance id", instance_id="j")
    old.heartbeat("leave with an unknown instance id", member_epoch=LEAVE_STATIC, instance_id="j")
    new.leave("leave with another member id", LEAVE_STATIC)
    old.join("joins again with its id")
    epoch = old.epoch
    old.leave("leaves temporarily", LEAVE_STATIC)
    old.leave("leaves temporarily again", LEAVE_STATIC)
    old.heartbeat("heartbeat while away", member_epoch=epoch, instance_id="i")
    other = Member(s, old.group, topic).join("another member gets nothing meanwhile")
    other.leave()
    new.join("is replaced")
    old.heartbeat("heartbeat of the replaced member", member_epoch=epoch, instance_id="i")
    old.heartbeat("the same without the instance id", member_epoch=epoch)
    old.leave("leave of the replaced member")
    new.leave("leaves for good")
    other.join("another member gets its partition")


@heartbeat_scene("pattern")
def pattern(s: Scene) -> None:
    """Kafka resolves patterns in the background, so assignments are compared once stable."""
    if s.version < 1:
        return
    one, two = s.topic(), s.topic(2)
    for question, regex, names, partitions in (
            ("matches two topics", f"{s.mark}[12]t", None, 3),
            ("alternatives", f"{one}|nothing", None, 1),
            ("matches whole names only", f"{s.mark}2|{two[1:]}|{one}", None, 1),
            ("with anchors", f"^{two}$", None, 2),
            ("with a flag", f"(?i){two.upper()}", None, 2),
            ("with a POSIX class", f"{s.mark}[[:digit:]]t", None, 3),
            ("beside a topic name", one, [two], 3)):
        member = Member(s, s.name("g"), topics=names, topic_regex=regex).join()
        reconcile(s, partitions, member)
        member.send(member.full(), question)
    member.heartbeat(topic_regex="")
    reconcile(s, 2, member)
    member.send(member.full(topic_regex=""), "is removed")
    member.heartbeat("invalid in a heartbeat", topic_regex="(")
    for regex in ("", "(", "[", "*", "a{2,1}", "\\", "(a)\\1", "(?=a)a", "(?<!a)b", "a++", "(?>a)",
                  "a{1001}", "(?P<name>a)", "\\pL", "\\Qa.b\\E"):
        s.ask(f"join with {regex!r}", Member(s, s.name("g"), topics=None, topic_regex=regex).full())


@heartbeat_scene("assignor")
def assignors(s: Scene) -> None:
    topics = s.topic(3), s.topic(3)
    for assignor in (None, "uniform", "range"):
        group = s.name("g")
        members = [Member(s, group, *topics, assignor=assignor).join() for _ in range(2)]
        reconcile(s, 6, *members)
        result = {"assignor": describe(s, group)["assignor"],
                  "counts": [member.count() for member in members]}
        s.ask(f"{assignor} with two topics", members[0].minimal(), lambda _, r=result: r)
    group = s.name("g")
    for assignor in ("uniform", "range", "range"):
        Member(s, group, *topics, assignor=assignor).join()
    s.ask("the majority decides", Member(s, group).full(),
          lambda _: describe(s, group)["assignor"])


@heartbeat_scene("classic group")
def classic_group(s: Scene) -> None:
    group, topic = classic.kept(s)
    Member(s, group, topic).heartbeat("heartbeat to one without members", member_epoch=1)
    Member(s, group, topic).join("join of one without members")
    group = s.name("g")
    who, generation = classic_member(s, group, topic)
    Member(s, group).heartbeat("heartbeat with a classic member's id", member_id=who,
                               member_epoch=generation)
    Member(s, group, topic).join("join of one with a member")
    group = s.name("g")
    classic.member(s, group, protocol_type="connect")
    Member(s, group, topic).join("join of one whose members are not consumers")


# ---- ConsumerGroupDescribe, DescribeGroups, ListGroups, DeleteGroups ----

def describe_each_state(s: Scene) -> None:
    topic, group = s.topic(2), s.name("g")
    request = {"groups": [group]}
    first = Member(s, group, topic, assignor="range").join()
    s.ask("1 stable", request)
    s.ask("2 with operations", {**request, "include_authorized_operations": True})
    second = Member(s, group, topic, assignor="range").join()
    s.ask("3 a second member has joined", request)
    first.heartbeat()
    s.ask("4 the first member is revoking", request)
    reconcile(s, 2, first, second)
    s.ask("5 stable with two members", request)
    first.leave()
    second.leave()
    s.ask("6 empty", request)


@scene("ConsumerGroupDescribe", "of a consumer group")
def describe_consumer_group(s: Scene) -> None:
    describe_each_state(s)
    topic = s.topic()
    static = sole_member(s, topic, instance_id="i", rack_id="r")
    s.odd({"groups": [static.group]})
    static.leave(epoch=LEAVE_STATIC)
    s.ask("a static member is away", {"groups": [static.group]})
    by_pattern = sole_member(s, topic, topics=[s.name("absent")], topic_regex=f"{topic}.*")
    s.ask("with a pattern", {"groups": [by_pattern.group]})
    s.ask("with a classic member", {"groups": [mixed_group(s, topic)[0].group]})


@scene("ConsumerGroupDescribe", "of other groups")
def describe_other_groups(s: Scene) -> None:
    group, topic = classic.kept(s)
    s.ask("with offsets only", {"groups": [group]})
    classic_member(s, group, topic)
    s.ask("classic", {"groups": [group]})
    s.ask("known and unknown", {"groups": [s.name("nobody"), sole_member(s, topic).group]})
    for name in (s.name("nobody"), "", s.name("a\0b"), s.long(250)):
        s.ask(f"groups = {s.told(name)!r}", {"groups": [name]})


@scene("DescribeGroups", "of a consumer group")
def describe_with_classic_request(s: Scene) -> None:
    member = sole_member(s, s.topic())
    s.ask("stable", {"groups": [member.group]})
    member.leave()
    s.ask("empty", {"groups": [member.group]})


@scene("ListGroups", "of each type")
def list_types(s: Scene) -> None:
    _, topic = classic.kept(s)
    sole_member(s, topic)
    sole_member(s, topic).leave()
    shared = s.topic(2)
    revoking = Member(s, s.name("g"), shared).join()
    reconcile(s, 2, revoking)
    Member(s, revoking.group, shared).join()
    s.ask("all", {})
    if s.version >= 4:
        for state in ("Stable", "Empty", "Reconciling", "reconciling", "PreparingRebalance"):
            s.ask(f"state {state}", {"states": [state]})
    if s.version >= 5:
        for types in (["consumer"], ["Consumer"], ["classic"], ["classic", "consumer"]):
            s.ask(f"types = {types}", {"types": types})
        s.ask("state and type", {"states": ["Empty"], "types": ["consumer"]})


@scene("DeleteGroups", "of a consumer group")
def delete(s: Scene) -> None:
    member = sole_member(s, s.topic())
    s.ask("with a member", {"groups": [member.group]})
    member.leave()
    s.ask("empty", {"groups": [member.group]}, lambda _: describe(s, member.group)["error"])


# ---- classic requests to a consumer group ----

@scene("Heartbeat", "to a consumer group")
def classic_heartbeat(s: Scene) -> None:
    member, who, generation = mixed_group(s, s.topic())
    for question, member_id, epoch in (("another generation", who, generation + 100),
                                       ("unknown member", "nobody", generation),
                                       ("with a consumer member's id", member.id, member.epoch)):
        s.ask(question, {"group_id": member.group, "member_id": member_id, "generation": epoch})


@scene("LeaveGroup", "of a consumer group")
def remove_members(s: Scene) -> None:
    """Admin clients remove static members with this request."""
    if s.version >= 3:
        member = sole_member(s, s.topic(), instance_id="i")
        for instance in ("j", "i"):
            s.ask(f"instance {instance}",
                  {"group_id": member.group, "members": [{"instance_id": instance}]},
                  lambda _: len(describe(s, member.group)["members"]))


# ---- offsets ----

@scene("OffsetCommit", "with a member epoch")
def commit(s: Scene) -> None:
    topic, added, foreign = s.topic(), s.topic(), s.topic()
    member = sole_member(s, topic)

    def ask(question: str, to: Topic, **fields: Any) -> None:
        s.ask(question, member.commit(to, offset=next(s.count), **fields),
              lambda _: classic.committed(s, member.group, to))
    ask("current", topic)
    ask("too high", topic, generation=member.epoch + 1)
    ask("negative", topic, generation=-1)
    ask("unknown member", topic, member_id="nobody")
    ask("from outside", topic, member_id="", generation=-1)
    ask("partition that it does not own", foreign)
    previous = member.epoch
    member.heartbeat(topics=[topic, added])
    reconcile(s, 2, member)
    ask("previous, partition owned since then", topic, generation=previous)
    ask("previous, partition assigned later", added, generation=previous)
    previous = member.epoch
    member.heartbeat(topics=[added])
    ask("partition that it is revoking", topic)
    reconcile(s, 1, member)
    ask("previous, partition that it has revoked", topic, generation=previous)
    epoch = member.epoch
    member.leave()
    ask("after it left", added, generation=epoch)
    ask("from outside after it left", added, member_id="", generation=-1)


@scene("OffsetCommit", "by a classic member of a consumer group")
def commit_classic(s: Scene) -> None:
    topic = s.topic()
    member, who, generation = mixed_group(s, topic)
    s.ask("its generation", member.commit(topic, member_id=who, generation=generation))
    s.ask("too high", member.commit(topic, member_id=who, generation=generation + 100))


@scene("OffsetFetch", "with a member epoch")
def fetch(s: Scene) -> None:
    topic = s.topic()
    member = sole_member(s, topic)
    s.do("OffsetCommit", **member.commit(topic))
    topics = [{"name": topic, "topic_id": topic.id, "partitions": [0]}]

    def ask(question: str, **fields: Any) -> None:
        group = {"group_id": member.group, "topics": topics}
        s.ask(question, {**group, "groups": [{**group, **fields}]})
    ask("from outside")
    if s.version < 9:
        return
    previous = member.epoch
    member.heartbeat(topics=[topic, s.topic()])
    reconcile(s, 2, member)
    ask("current", member_id=member.id, member_epoch=member.epoch)
    ask("previous", member_id=member.id, member_epoch=previous)
    ask("too high", member_id=member.id, member_epoch=member.epoch + 1)
    ask("negative", member_id=member.id, member_epoch=-1)
    ask("unknown member", member_id="nobody", member_epoch=member.epoch)
    ask("without a member id", member_epoch=member.epoch)


@scene("OffsetDelete", "of a consumer group")
def delete_offsets(s: Scene) -> None:
    topic, other = s.topic(), s.topic()
    member = sole_member(s, topic)
    for question, name in (("subscribed topic", topic), ("other topic", other)):
        s.ask(question, {"group_id": member.group,
                         "topics": [{"name": name, "partitions": [{"partition": 0}]}]})


# ---- settings of a group ----

def alteration(group: str, values: dict[str, Any], **fields: Any) -> Message:
    return {"resources": [{"type": GROUP_RESOURCE, "name": group, "configs": [
        {"name": name, "value": value, **fields} for name, value in values.items()]}]}


def configure(s: Scene, group: str, values: dict[str, Any]) -> None:
    response = s.do("IncrementalAlterConfigs", **alteration(group, values, operation=SET))
    assert response["resources"][0]["error"] == 0, response
    s.settle()


def settings(s: Scene, group: str) -> dict[str, str]:
    """The group's own settings."""
    s.settle()
    response = s.do("DescribeConfigs", resources=[
        {"type": GROUP_RESOURCE, "name": group, "keys": None}])
    return {c["name"]: c["value"] for c in response["resources"][0]["configs"]
            if c["source"] == GROUPS_OWN}


@scene("DescribeConfigs", "of a group")
def describe_settings(s: Scene) -> None:
    group = s.name("g")
    request = {"resources": [{"type": GROUP_RESOURCE, "name": group, "keys": [SESSION]}]}
    s.ask("default session timeout", request)
    s.ask("default heartbeat interval", {"resources": [
        {"type": GROUP_RESOURCE, "name": group, "keys": [INTERVAL]}]})
    configure(s, group, {SESSION: "50000", ASSIGNMENT_INTERVAL: "500"})
    s.ask("own session timeout", request)
    s.ask("own session timeout and its synonyms", {**request, "include_synonyms": True})
    s.ask("own assignment interval", {"resources": [
        {"type": GROUP_RESOURCE, "name": group, "keys": [ASSIGNMENT_INTERVAL]}]})


@scene("IncrementalAlterConfigs", "of a group")
def alter_settings(s: Scene) -> None:
    def ask(question: str, values: dict[str, Any], operation: int = SET, **fields: Any) -> None:
        group = s.name("g")
        configure(s, group, {SESSION: "50000"})
        s.ask(question, {**alteration(group, values, operation=operation), **fields},
              lambda _: settings(s, group))
    for name, values in ((SESSION, ("60000", "10000", "60001", "0", "-1", "x", "", None)),
                         (INTERVAL, ("15000", "1000", "15001", "0", "50000")),
                         (ASSIGNMENT_INTERVAL, ("0", "15000", "15001", "-1", "-2")),
                         ("no.such.setting", ("1",)), ("share.auto.offset.reset", ("earliest",))):
        for value in values:
            ask(f"{name}={value}", {name: value})
    ask("two settings", {SESSION: "55000", INTERVAL: "6000"})
    ask("a valid and an invalid setting", {SESSION: "55000", INTERVAL: "x"})
    ask("validate only", {SESSION: "55000"}, validate_only=True)
    ask("delete", {SESSION: None}, DELETE)
    ask("delete what is not set", {INTERVAL: None}, DELETE)
    ask("append", {SESSION: "1"}, APPEND)
    ask("subtract", {SESSION: "1"}, SUBTRACT)


@scene("AlterConfigs", "of a group")
def replace_settings(s: Scene) -> None:
    group = s.name("g")
    configure(s, group, {SESSION: "50000"})
    for question, values in (("replaces all settings", {INTERVAL: "6000"}), ("removes all", {})):
        s.ask(question, alteration(group, values), lambda _: settings(s, group))


@scene("ListConfigResources", "of groups")
def list_configured(s: Scene) -> None:
    configure(s, s.name("g"), {SESSION: "50000"})
    sole_member(s, s.topic())
    s.ask("one with settings and one without", {"types": [GROUP_RESOURCE]})
