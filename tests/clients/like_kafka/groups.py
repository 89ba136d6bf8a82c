# SPDX-License-Identifier: Apache-2.0
"""Groups: their members, their offsets, what is said of them."""
from typing import Any

from scene import UNKNOWN_ID, Scene, Topic, scene
from wire import Message

RANGE = b"\0\0\0\0\0\0\0\0\0\0"  # a consumer's subscription to nothing


def join(group: str, member: str = "", **more: Any) -> Message:
    return {"group_id": group, "session_timeout_ms": 60000, "rebalance_timeout_ms": 60000,
            "member_id": member, "protocol_type": "consumer",
            "protocols": [{"name": "range", "metadata": RANGE}], **more}


def member(s: Scene, group: str, settle: bool = True, **more: Any) -> tuple[str, int]:
    """A group's only member, with its id and generation."""
    first = s.do("JoinGroup", version=5, **join(group, **more))
    if first["error"] == 79:
        first = s.do("JoinGroup", version=5, **join(group, first["member_id"], **more))
    assert first["error"] == 0, first
    who = s.call(first["member_id"], "member")
    if settle:
        done = s.do("SyncGroup", version=3, group_id=group, generation=first["generation"],
                    member_id=who, assignments=[{"member_id": who, "assignment": b"work"}])
        assert done["error"] == 0, done
    return who, first["generation"]


def leave(s: Scene, group: str, who: str) -> None:
    s.do("LeaveGroup", version=2, group_id=group, member_id=who)


def commit(group: str, topic: Topic, offset: int = 5, **more: Any) -> Message:
    return {"group_id": group, "topics": [{"name": topic, "topic_id": topic.id, "partitions": [
        {"partition": 0, "offset": offset, "leader_epoch": topic.epoch, "metadata": "said"}
    ]}], **more}


def committed(s: Scene, group: str, topic: Topic) -> Any:
    said = s.do("OffsetFetch", version=7, group_id=group,
                topics=[{"name": topic, "partitions": [0]}])
    return said["error"], [t["partitions"] for t in said["topics"]]


def kept(s: Scene) -> tuple[str, Topic]:
    """A group without members that has an offset, and its topic."""
    group, topic = s.name("g"), s.topic()
    s.do("OffsetCommit", version=7, **commit(group, topic))
    return group, topic


@scene("FindCoordinator", "of a group")
def find(s: Scene) -> None:
    s.odd({"key": s.name("g"), "key_type": 0, "keys": [s.name("g")]})
    for key in ("", ".", "a\0b", "\udcff"):
        s.ask(f"keys = {key!r}", {"keys": [key], "key": key})


@scene("FindCoordinator", "of a transaction")
def find_transaction(s: Scene) -> None:
    if s.version > 0:
        s.ask("key_type = 1", {"key": s.name("x"), "key_type": 1, "keys": [s.name("x")]})
        s.ask("key_type = 1, empty", {"key": "", "key_type": 1, "keys": [""]})


@scene("OffsetCommit", "without members")
def commit_alone(s: Scene) -> None:
    topic = s.topic()
    s.odd(lambda: commit(s.name("g"), topic),
          then=lambda m, _: committed(s, m["group_id"] or "", topic))


@scene("OffsetCommit", "by a member")
def commit_member(s: Scene) -> None:
    topic, group = s.topic(), s.name("g")
    who, generation = member(s, group)
    s.odd(lambda: commit(group, topic, member_id=who, generation=generation),
          skip=("topics", "retention_ms"))
    s.ask("from outside", commit(group, topic))
    s.ask("generation without member id", commit(group, topic, generation=generation))
    s.ask("member id without generation", commit(group, topic, member_id=who))
    leave(s, group, who)
    s.ask("after it left", commit(group, topic, member_id=who, generation=generation))
    s.ask("from outside after it left", commit(group, topic))


@scene("OffsetCommit", "of an offset that is there")
def commit_again(s: Scene) -> None:
    group, topic = kept(s)
    for offset in (-1, 7, -2, 7, -2**63):
        s.ask(f"offset = {offset}, {next(s.count)}", commit(group, topic, offset),
              then=lambda _: committed(s, group, topic))
    for length in (4096, 4097):
        message = commit(group, topic)
        message["topics"][0]["partitions"][0]["metadata"] = "x" * length
        s.ask(f"metadata of {length} bytes", message)


@scene("OffsetCommit", "to a known and an unknown topic id")
def commit_mixed(s: Scene) -> None:
    if s.version >= 10:
        group, topic = s.name("g"), s.topic()
        message = commit(group, topic)
        message["topics"].append({**message["topics"][0], "topic_id": UNKNOWN_ID})
        s.ask("as it stands", message, then=lambda _: committed(s, group, topic))


@scene("OffsetFetch", "of a known and an unknown topic id")
def fetch_mixed(s: Scene) -> None:
    if s.version >= 10:
        group, topic = kept(s)
        s.ask("as it stands", {"groups": [{"group_id": group, "topics": [
            {"topic_id": topic_id, "partitions": [0]} for topic_id in (UNKNOWN_ID, topic.id)]}]})


@scene("OffsetFetch", "of a group without members")
def fetch_offsets(s: Scene) -> None:
    group, topic = kept(s)
    topics = [{"name": topic, "topic_id": topic.id, "partitions": [0]}]
    s.odd({"group_id": group, "topics": topics, "groups": [{"group_id": group, "topics": topics}]})
    for n in (-1, 1, 2**31 - 1):
        topics = [{"name": topic, "topic_id": topic.id, "partitions": [n]}]
        s.ask(f"partition {n}", {"group_id": group, "topics": topics,
                                 "groups": [{"group_id": group, "topics": topics}]})
    s.ask("no such group", {"group_id": s.name("g"), "topics": topics,
                            "groups": [{"group_id": s.name("g"), "topics": topics}]})
    if s.version >= 2:
        s.ask("no such group, all topics", {"group_id": s.name("g"), "topics": None,
                                            "groups": [{"group_id": s.name("g"), "topics": None}]})


@scene("OffsetDelete", "of a group without members")
def delete_offsets(s: Scene) -> None:
    def fresh() -> Message:
        group, topic = kept(s)
        return {"group_id": group, "topics": [{"name": topic, "partitions": [{"partition": 0}]}]}
    s.odd(fresh)


@scene("OffsetDelete", "of a group with a member")
def delete_offsets_living(s: Scene) -> None:
    group, topic = kept(s)
    who, _ = member(s, group)
    s.odd({"group_id": group, "topics": [{"name": topic, "partitions": [{"partition": 0}]}]})
    leave(s, group, who)


@scene("JoinGroup", "of a new group")
def join_new(s: Scene) -> None:
    def fresh() -> Message:
        return join(s.name("g"))

    def after(message: Message, joined: Message) -> Any:
        group = message["group_id"] or ""

        def describe() -> Any:
            return s.do("DescribeGroups", version=5, groups=[group])["groups"][0]
        if message.get("rebalance_timeout_ms") in (0, 1):  # its expiry would race with the request
            s.until(lambda: describe()["state"] in ("Empty", "Dead"))
        said = describe()
        leave(s, group, joined.get("member_id", ""))
        return {**said, "members": len(said["members"])}
    s.odd(fresh, then=after)
    s.ask("an instance", join(s.name("g"), instance_id="i"))
    s.ask("two protocols", join(s.name("g"), protocols=[
        {"name": "range", "metadata": b"1"}, {"name": "sticky", "metadata": b"2"}]))


@scene("JoinGroup", "of a group with a member")
def join_living(s: Scene) -> None:
    group = s.name("g")
    who, _ = member(s, group)
    s.ask("again, unchanged", join(group, who))
    s.ask("again, with other metadata",
          join(group, who, protocols=[{"name": "range", "metadata": b"new"}]))
    s.ask("unknown member", join(group, "nobody"))
    s.ask("of another type", join(group, who, protocol_type="connect"))
    s.ask("by a stranger of another type", join(group, protocol_type="connect"))
    s.ask("by a stranger with another protocol",
          join(group, protocols=[{"name": "other", "metadata": b""}]))
    s.ask("by a stranger without protocols", join(group, protocols=[]))
    leave(s, group, who)


@scene("SyncGroup", "by the only member")
def sync(s: Scene) -> None:
    group = s.name("g")
    who, generation = member(s, group, settle=False)
    s.odd({"group_id": group, "generation": generation, "member_id": who,
           "protocol_type": "consumer", "protocol_name": "range",
           "assignments": [{"member_id": who, "assignment": b"work"}]})
    leave(s, group, who)
    s.ask("after it left", {"group_id": group, "generation": generation, "member_id": who,
                            "protocol_type": "consumer", "protocol_name": "range"})


@scene("Heartbeat", "of a member")
def heartbeat(s: Scene) -> None:
    group = s.name("g")
    who, generation = member(s, group)
    s.odd({"group_id": group, "generation": generation, "member_id": who})
    leave(s, group, who)
    s.ask("after it left", {"group_id": group, "generation": generation, "member_id": who})


@scene("Heartbeat", "before the work is shared out")
def heartbeat_early(s: Scene) -> None:
    group = s.name("g")
    who, generation = member(s, group, settle=False)
    s.ask("as it stands", {"group_id": group, "generation": generation, "member_id": who})
    leave(s, group, who)


@scene("LeaveGroup", "of a member")
def leaving(s: Scene) -> None:
    def fresh() -> Message:
        group = s.name("g")
        who, _ = member(s, group)
        return {"group_id": group, "member_id": who, "members": [{"member_id": who}]}
    s.odd(fresh)


@scene("LeaveGroup", "of an instance")
def leaving_instance(s: Scene) -> None:
    if s.version < 3:
        return
    group = s.name("g")
    who, _ = member(s, group, instance_id="i")
    s.ask("another instance",
          {"group_id": group, "members": [{"member_id": "", "instance_id": "j"}]})
    s.ask("another member id",
          {"group_id": group, "members": [{"member_id": "nobody", "instance_id": "i"}]})
    s.ask("known and unknown", {"group_id": group, "members": [
        {"member_id": "nobody"}, {"member_id": "", "instance_id": "i"}]})
    s.ask("again", {"group_id": group, "members": [{"member_id": "", "instance_id": "i"}]})


@scene("DescribeGroups", "without members")
def describe_empty(s: Scene) -> None:
    group, _ = kept(s)
    s.odd({"groups": [group]})
    for name in (s.name("nobody"), "", ".", s.name("a\0b"), s.name("\udcff"), s.long(250)):
        s.ask(f"groups = {s.told(name)!r}", {"groups": [name]})


@scene("DescribeGroups", "with a member")
def describe_living(s: Scene) -> None:
    group = s.name("g")
    who, _ = member(s, group, settle=False)
    s.ask("before the work is shared out", {"groups": [group]})
    leave(s, group, who)
    who, _ = member(s, group)
    s.ask("at work", {"groups": [group]})
    s.ask("with operations", {"groups": [group], "include_authorized_operations": True})
    leave(s, group, who)
    s.ask("after it left", {"groups": [group]})


@scene("ListGroups", "of each state")
def list_groups(s: Scene) -> None:
    kept(s)
    group, left = s.name("g"), s.name("g")
    who, _ = member(s, group)
    leave(s, left, member(s, left)[0])
    s.odd({"states": [], "types": []})
    if s.version >= 4:
        for states in (["Stable"], ["stable"], ["Empty", "Stable"], ["Dead"], ["nonsense"], [""],
                       ["PreparingRebalance"], ["CompletingRebalance"], ["Assigning"]):
            s.ask(f"states = {states}", {"states": states})
    if s.version >= 5:
        for types in (["classic"], ["Classic"], ["consumer"], ["share"], ["nonsense"], [""]):
            s.ask(f"types = {types}", {"types": types})
        s.ask("both", {"states": ["Empty"], "types": ["classic"]})
    leave(s, group, who)


@scene("DeleteGroups", "without members")
def delete_groups(s: Scene) -> None:
    s.odd(lambda: {"groups": [kept(s)[0]]})
    for name in (s.name("nobody"), "", ".", s.name("a\0b"), s.name("\udcff"), s.long(250)):
        s.ask(f"groups = {s.told(name)!r}", {"groups": [name]})


@scene("DeleteGroups", "with a member")
def delete_living(s: Scene) -> None:
    group, other = s.name("g"), kept(s)[0]
    who, _ = member(s, group)
    s.ask("as it stands", {"groups": [group]})
    s.ask("beside one without", {"groups": [group, other]})
    leave(s, group, who)
    s.ask("after it left", {"groups": [group]})
    s.ask("again", {"groups": [group]})


@scene("Heartbeat", "while another member joins")
def heartbeat_rebalance(s: Scene) -> None:
    """The first member hears of it, comes again, and leads; the second waits for its work."""
    group, second = s.name("g"), s.another()
    who, generation = member(s, group)
    them = second.ask("JoinGroup", 5, join(group))["member_id"]
    second.send("JoinGroup", 5, join(group, them))
    beat = {"group_id": group, "generation": generation, "member_id": who}
    s.until(lambda: s.do("Heartbeat", version=3, **beat)["error"] != 0)
    s.ask("the first member", beat)
    again = s.do("JoinGroup", version=5, **join(group, who))
    joined = second.receive("JoinGroup", 5)
    assert again["generation"] == joined["generation"] == generation + 1
    s.ask("of the last generation", beat)
    s.ask("before the work is shared out", {**beat, "generation": generation + 1})
    second.send("SyncGroup", 3,
                {"group_id": group, "generation": generation + 1, "member_id": them})
    s.do("SyncGroup", version=3, group_id=group, generation=generation + 1, member_id=who,
         assignments=[{"member_id": them, "assignment": b"theirs"}])
    assert second.receive("SyncGroup", 3)["assignment"] == "theirs"
    s.ask("at work", {**beat, "generation": generation + 1})
    leave(s, group, them)
    s.ask("after the other left", {**beat, "generation": generation + 1})
    leave(s, group, who)


def fenced(s: Scene) -> tuple[str, str, int]:
    """A group whose instance has come again, with the id that it had before."""
    group = s.name("g")
    who, generation = member(s, group, instance_id="i")
    later, _ = member(s, group, instance_id="i")
    assert later != who
    return group, who, generation


@scene("Heartbeat", "of an instance that came again")
def heartbeat_fenced(s: Scene) -> None:
    group, who, generation = fenced(s)
    for instance in ("i", None):
        s.ask(f"instance {instance}", {"group_id": group, "generation": generation,
                                       "member_id": who, "instance_id": instance})


@scene("OffsetCommit", "of an instance that came again")
def commit_fenced(s: Scene) -> None:
    topic = s.topic()
    group, who, generation = fenced(s)
    for instance in ("i", None):
        s.ask(f"instance {instance}", commit(group, topic, generation=generation, member_id=who,
                                             instance_id=instance))


@scene("SyncGroup", "of an instance that came again")
def sync_fenced(s: Scene) -> None:
    group, who, generation = fenced(s)
    for instance in ("i", None):
        s.ask(f"instance {instance}", {
            "group_id": group, "generation": generation, "member_id": who, "instance_id": instance,
            "protocol_type": "consumer", "protocol_name": "range"})


@scene("JoinGroup", "of an instance that came again")
def join_fenced(s: Scene) -> None:
    group, who, _ = fenced(s)
    s.ask("with its old id", join(group, who, instance_id="i"))
    s.ask("with another id", join(group, "nobody", instance_id="i"))
    s.ask("another instance with its old id", join(group, who, instance_id="j"))
