#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka clients with the consumer protocol (KIP-848): test_consumer_protocol.py CLIENT [TEST...]

Every test runs under load and ends with the same checks: by the clients' own callbacks no
partition ever had two owners, no record was skipped, and the group committed all of them.
After each membership change the broker must report the expected protocol for each member, so a
client cannot fall back to the classic protocol unnoticed. members/README.md describes the programs.
"""
import collections
import itertools
import pathlib
import signal
import subprocess
import sys
import threading
import unittest
from typing import NamedTuple

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "system"), str(HERE / "like_kafka")]
from leat_cluster import Cluster, ClusterTest
from leat_proxy import Fronts, Weather
from leat_system import clean_environment, program, until
from programs import MEMBERS, Missing
from wire import Connection, Message

GROUP = "readers"
TIMEOUT_S = 40  # below the session timeout, so that no step can succeed through an expired session
BROKER_ARGS = ("--group.heartbeat.interval.ms", "200", "--group.initial.rebalance.delay.ms", "0")
PROTOCOLS = {0: "classic", 1: "consumer"}  # by the member type in ConsumerGroupDescribe
GROUP_ID_NOT_FOUND = 69

Partition = tuple[str, int]
Assignment = dict[str, set[Partition]]  # by member name


class Event(NamedTuple):
    member: str
    kind: str
    partition: Partition
    offset: int | None


def replay_ownership(events: list[Event]) -> Assignment:
    """Who owns what after these events. Fails if a partition had two owners, or was read by a
    member that did not own it."""
    owners: dict[Partition, str] = {}
    for event in events:
        owner = owners.get(event.partition)
        if event.kind == "assigned":
            assert owner in (None, event.member), f"{event} while {owner} owns the partition"
            owners[event.partition] = event.member
        elif event.kind == "record":
            assert owner == event.member, f"{event} while {owner} owns the partition"
        elif owner == event.member:
            del owners[event.partition]
    assignment: Assignment = {}
    for partition, member in owners.items():
        assignment.setdefault(member, set()).add(partition)
    return assignment


class Load:
    """Produces about 100 records per second, spread over a topic's partitions by key."""

    def __init__(self, cluster: Cluster, topic: str) -> None:
        self.process = subprocess.Popen(
            [program("leat"), "produce", topic, "-K", " ", "-q", "--timeout", f"{TIMEOUT_S}s"],
            stdin=subprocess.PIPE, bufsize=0, env=clean_environment(LEAT_BROKERS=cluster.addresses))
        self.stopped = threading.Event()
        self.thread = threading.Thread(target=self.feed)
        self.thread.start()

    def feed(self) -> None:
        assert self.process.stdin is not None
        numbers = itertools.count()
        with self.process.stdin as pipe:
            while not self.stopped.wait(0.05):
                pipe.write(b"".join(b"%d value\n" % next(numbers) for _ in range(5)))

    def stop(self) -> int:
        self.stopped.set()
        self.thread.join()
        return self.process.wait(TIMEOUT_S)

    def kill(self) -> None:
        self.stopped.set()
        self.thread.join(1)
        self.process.kill()
        self.process.wait()


class Member(NamedTuple):
    process: subprocess.Popen[bytes]
    protocol: str


class ConsumerProtocol(ClusterTest):  # type: ignore[misc]
    client = ""
    command: tuple[object, ...] = ()

    def setUp(self) -> None:
        super().setUp()
        self.journal = pathlib.Path(self.directory) / "events"
        self.journal.touch()
        self.members: dict[str, Member] = {}
        self.loads: list[Load] = []
        self.partitions: set[Partition] = set()  # that the group should read

    def start_brokers(self, count: int) -> None:
        self.servers: Cluster = self.cluster(count, BROKER_ARGS)
        self.addCleanup(self.end_clients)

    def end_clients(self) -> None:
        for load in self.loads:
            load.kill()
        for member in self.members.values():
            member.process.kill()
            member.process.wait()
        if self._failed():
            for path in sorted(self.journal.parent.glob("*.err")):
                print(f"---- {path.name} ----\n{path.read_text(errors='replace')[-3000:]}")
            print("---- callbacks ----", *self.callbacks(), sep="\n")

    def create_topic(self, topic: str, partitions: int, subscribed: bool = True) -> None:
        replicas = len(self.servers.nodes)
        self.servers.create(topic, partitions, replicas,
                            **{"min.insync.replicas": str(min(replicas, 2))})
        if subscribed:
            self.partitions |= {(topic, number) for number in range(partitions)}
            self.loads.append(Load(self.servers, topic))

    # ---- members ----

    def join(self, name: str, subscription: str = "t", protocol: str = "consumer",
             assignor: str = "uniform", instance: str = "") -> None:
        words = (*self.command, self.servers.addresses, GROUP, name, subscription, protocol,
                 assignor, instance)
        with open(self.journal, "ab") as out, open(f"{self.directory}/{name}.err", "wb") as err:
            process = subprocess.Popen(list(map(str, words)), stdin=subprocess.DEVNULL, stdout=out,
                                       stderr=err, env=clean_environment())
        self.members[name] = Member(process, protocol)

    def leave(self, *names: str) -> None:
        for name in names:
            self.members[name].process.terminate()
        for name in names:
            self.assertIn(self.members[name].process.wait(TIMEOUT_S), (0, 143), name)  # Java: 143
            del self.members[name]

    def events(self) -> list[Event]:
        lines = self.journal.read_text().split("\n")[:-1]
        return [Event(member, kind, (topic, int(number)), int(offset[0]) if offset else None)
                for member, kind, topic, number, *offset in map(str.split, lines)]

    def callbacks(self) -> list[Event]:
        return [event for event in self.events() if event.kind != "record"]

    # ---- the broker's view ----

    def ask_coordinator(self, api: str, version: int, request: Message) -> Message:
        """The response for the one group in the request."""
        def ask() -> Message | None:
            for node in self.servers.nodes:
                if node.running():
                    connection = Connection(node.public)
                    group: Message = connection.ask(api, version, request)["groups"][0]
                    connection.close()
                    if group["error"] in (0, GROUP_ID_NOT_FOUND):
                        return group
            return None
        found: Message = until(ask, TIMEOUT_S, f"a coordinator for {api}")
        return found

    def describe(self) -> Message:
        return self.ask_coordinator("ConsumerGroupDescribe", 1, {"groups": [GROUP]})

    def member_epoch(self, name: str) -> int:
        return next(m["member_epoch"] for m in self.describe()["members"] if m["client_id"] == name)

    def committed(self) -> dict[Partition, int]:
        group = self.ask_coordinator("OffsetFetch", 8,
                                     {"groups": [{"group_id": GROUP, "topics": None}]})
        return {(topic["name"], row["partition"]): row["offset"]
                for topic in group["topics"] for row in topic["partitions"]}

    def ends(self) -> dict[Partition, int]:
        return {(topic, row["partition"]): row["end"] for topic in {t for t, _ in self.partitions}
                for row in self.servers.partitions(topic)}

    # ---- waiting and checking ----

    def balanced_assignment(self) -> Assignment | None:
        """By the callbacks, once every partition has an owner and every member a partition."""
        for name, member in self.members.items():
            self.assertIsNone(member.process.poll(), f"{name} has exited")
        owned = replay_ownership(self.events())
        complete = set().union(*owned.values()) == self.partitions
        return owned if complete and owned.keys() == self.members.keys() else None

    def wait_until_stable(self) -> Assignment:
        """Waits until the broker and the callbacks agree, and every partition is being read."""
        def agreed() -> Assignment | None:
            owned, group = self.balanced_assignment(), self.describe()
            described = {m["client_id"]: {(t["name"], p) for t in m["assignment"]["topics"]
                                          for p in t["partitions"]} for m in group["members"]}
            return owned if group["state"] == "Stable" and described == owned else None
        owned: Assignment = until(agreed, TIMEOUT_S, "a stable group with the consumer protocol")
        self.assertEqual(
            {m["client_id"]: PROTOCOLS[m["member_type"]] for m in self.describe()["members"]},
            {name: member.protocol for name, member in self.members.items()})
        self.wait_for_commits()
        return owned

    def wait_for_commits(self) -> None:
        """Until the group has made progress on every partition."""
        before = self.committed()

        def advanced() -> bool:
            now = self.committed()
            return all(now.get(p, 0) > before.get(p, 0) for p in self.partitions)
        until(advanced, TIMEOUT_S, "a new commit on every partition")

    def finish(self, rereads: bool = False) -> None:
        for load in self.loads:
            self.assertEqual(load.stop(), 0)
        ends = self.ends()
        # The group is stable by now, and slow members may have a backlog.
        until(lambda: self.committed() == ends, 300, "a commit of the last records")
        self.leave(*self.members)
        events = self.events()
        self.assertEqual(replay_ownership(events), {})
        self.assertEqual([event for event in events if event.kind == "lost"], [])
        reads = collections.Counter((e.partition, e.offset) for e in events if e.kind == "record")
        self.assertEqual(set(reads), {(p, n) for p, end in ends.items() for n in range(end)})
        if not rereads:
            self.assertEqual([record for record, count in reads.items() if count > 1], [])
        self.assertEqual(self.describe()["error"], 0)

    def check_only_leavers_partitions_move(self, leaver: str, before: Assignment) -> None:
        seen = len(self.callbacks())
        self.leave(leaver)
        self.wait_until_stable()
        moves = [(e.kind, e.partition) for e in self.callbacks()[seen:] if e.member != leaver]
        self.assertCountEqual(moves, [("assigned", partition) for partition in before[leaver]])

    # ---- tests ----

    def test_coordinator_is_killed(self) -> None:
        self.start_brokers(3)
        self.create_topic("t", 6)
        self.join("a")
        self.join("b")
        before = self.wait_until_stable()
        until(lambda: self.servers.in_sync("t") and self.servers.in_sync("__groups"), TIMEOUT_S,
              "all replicas in sync")
        seen = self.callbacks()

        self.servers.coordinator(GROUP).kill()
        self.assertEqual(self.wait_until_stable(), before)
        self.assertEqual(self.callbacks(), seen, "the failover caused a rebalance")

        self.join("c")
        assignment = self.wait_until_stable()
        self.assertEqual([len(owned) for owned in assignment.values()], [2, 2, 2])
        self.check_only_leavers_partitions_move("a", assignment)
        self.finish()

    def upgrade(self, assignor: str) -> None:
        self.start_brokers(1)
        self.create_topic("t", 6)
        for name in ("old1", "old2"):
            self.join(name, protocol="classic", assignor=assignor)
        until(self.balanced_assignment, TIMEOUT_S, "two classic members with partitions")
        self.wait_for_commits()
        self.assertEqual(self.describe()["error"], GROUP_ID_NOT_FOUND, "the group is not classic")
        for old, new in (("old1", "new1"), ("old2", "new2")):
            self.join(new, assignor=assignor)
            self.wait_until_stable()
            self.leave(old)
            self.wait_until_stable()
        self.finish(rereads=True)  # a classic member's commit is refused during a rebalance

    def test_cooperative_classic_group_is_upgraded(self) -> None:
        self.upgrade("uniform")

    def test_eager_classic_group_is_upgraded(self) -> None:
        self.upgrade("range")

    def test_pattern_picks_up_a_new_topic(self) -> None:
        self.start_brokers(1)
        self.create_topic("orders-1", 2)
        self.create_topic("old-orders-1", 1, subscribed=False)
        self.join("a", "^orders-[0-9]+$")
        self.wait_until_stable()
        self.create_topic("orders-x", 1, subscribed=False)
        self.create_topic("orders-2", 2)
        self.wait_until_stable()
        member, = self.describe()["members"]
        self.assertIn("orders-[0-9]+", member["topic_regex"])
        self.finish()

    def test_recreated_topic_is_read_from_its_start(self) -> None:
        def fill(count: int) -> None:
            self.servers.create("t", 1, 1, **{"min.insync.replicas": "1"})
            self.servers.ask("produce", "t", input="x\n" * count)

        if self.client == "franz-go":  # by design it never adopts a topic's new id
            self.skipTest("its program has to give up the old topic first")
        self.start_brokers(1)
        fill(10)
        self.join("auto")  # it commits its old position when the partition is revoked
        until(lambda: self.committed() == {("t", 0): 10}, TIMEOUT_S, "a commit of the old records")
        seen = len(self.events())
        self.members["auto"].process.send_signal(signal.SIGSTOP)  # no heartbeat comes between
        self.servers.ask("topic", "delete", "t", "-y")
        fill(25)
        self.members["auto"].process.send_signal(signal.SIGCONT)
        until(lambda: {e.offset for e in self.events()[seen:]} >= set(range(25)), TIMEOUT_S,
              "all new records")
        until(lambda: self.committed() == {("t", 0): 25}, TIMEOUT_S, "a commit of the new records")

    def test_static_member_restarts_without_a_rebalance(self) -> None:
        self.start_brokers(1)
        self.create_topic("t", 4)
        self.join("other")
        self.join("first", instance="host-1")
        before = self.wait_until_stable()
        seen, epoch = len(self.callbacks()), self.member_epoch("other")

        self.leave("first")
        self.join("second", instance="host-1")
        self.assertEqual(self.wait_until_stable(),
                         {"other": before["other"], "second": before["first"]})
        self.assertEqual([e for e in self.callbacks()[seen:] if e.member == "other"], [])
        self.assertEqual(self.member_epoch("other"), epoch)
        self.finish()

    def test_slow_coordinator_completes_a_rebalance(self) -> None:
        weather = Weather()
        fronts = Fronts(weather)
        self.addCleanup(fronts.close)
        self.servers = self.cluster(1, BROKER_ARGS[2:], front=fronts.front)
        self.addCleanup(self.end_clients)
        self.create_topic("t", 4)
        self.join("a")
        self.wait_until_stable()
        weather.delay_s = (0.65, 0.65)  # each way; less than the default heartbeat interval
        self.join("b")
        until(self.balanced_assignment, what="the rebalance")
        weather.clear()
        self.finish()

    def test_range_assignor(self) -> None:
        # The uniform assignor would give each member three partitions.
        self.start_brokers(1)
        self.create_topic("t", 3)
        self.create_topic("u", 3)
        self.join("a", "t,u", assignor="range")
        self.join("b", "t,u", assignor="range")
        self.assertCountEqual(self.wait_until_stable().values(),
                              [{("t", 0), ("t", 1), ("u", 0), ("u", 1)}, {("t", 2), ("u", 2)}])
        self.assertEqual(self.describe()["assignor"], "range")
        self.finish()


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in MEMBERS:
        sys.exit("usage: test_consumer_protocol.py CLIENT [TEST...]\n"
                 f"clients: {', '.join(MEMBERS)}")
    ConsumerProtocol.client = sys.argv.pop(1)
    source, install = MEMBERS[ConsumerProtocol.client]
    try:
        ConsumerProtocol.command = install(HERE / source)
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
