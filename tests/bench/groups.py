#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Consumer groups: Leat beside Kafka, and beside another build of Leat.

commits  100 groups on three brokers, each with one commit of three partitions in flight
failure  the same groups commit ten times a second, and the first group's coordinator is killed
large    1,000 members join a group on 10,000 partitions; then one of 100 members leaves
memory   one idle broker, after one commit
"""
import argparse
import collections
import concurrent.futures
import contextlib
import pathlib
import resource
import statistics
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE / "compare"), str(HERE.parent / "system"),
                str(HERE.parent / "clients/like_kafka")]
import group_clients as clients
import needs
import wire
from brokers import Broker, Kafka, Leat, OtherLeat
from leat_system import until
from production import Cluster
from session import ROUNDS, Cost, Session

GROUPS, COMMIT_S, KAFKA_WARM_UP_S, COMMIT_INTERVAL_S = 100, 2, 40, 0.1
MEMBERS, FEW_MEMBERS, PARTITIONS = 1000, 100, 10_000
QUIET_S = 6  # longer than either broker's heartbeat interval

figures: dict[str, dict[str, list[float]]] = collections.defaultdict(
    lambda: collections.defaultdict(list))


def in_turn(session: Session, count: int) -> Iterator[int]:
    """Indexes below `count`, for each round; the order alternates."""
    for number in session.rounds():
        yield from reversed(range(count)) if number % 2 else range(count)


def create_topic(address: str, partitions: int, replicas: int) -> None:
    topic = {"name": clients.TOPIC, "partition_count": partitions, "replication_factor": replicas}
    with contextlib.closing(wire.Connection(address)) as at:
        until(lambda: at.ask("CreateTopics", 5, {"topics": [topic], "timeout_ms": 20_000})
              ["topics"][0]["error"] in (0, 36), clients.PATIENCE_S, "the topic")


def start_cluster(session: Session, kind: type[Broker]) -> tuple[Cluster, list[clients.Committer]]:
    cluster = Cluster(session, kind, None)
    addresses = cluster.addresses.split(",")
    create_topic(addresses[0], clients.COMMIT_PARTITIONS, len(addresses))
    committers = [clients.Committer(addresses, f"group-{n}") for n in range(GROUPS)]
    for committer in committers:
        committer.commit()
    return cluster, committers


def start_broker(session: Session, kind: type[Broker], partitions: int) -> tuple[Broker, str]:
    broker = kind(pathlib.Path(tempfile.mkdtemp(dir=session.home)), session.ports)
    session.brokers.append(broker)
    broker.prepare()
    address = f"127.0.0.1:{broker.start().port}"
    create_topic(address, partitions, 1)
    with contextlib.closing(clients.Committer([address], "first")) as committer:
        committer.commit()
    return broker, address


def measure_commits(session: Session, kinds: list[type[Broker]]) -> None:
    clusters = [start_cluster(session, kind) for kind in kinds]
    for kind, (_, committers) in zip(kinds, clusters, strict=True):
        clients.commit_in_a_loop(committers, KAFKA_WARM_UP_S if kind is Kafka else COMMIT_S)
    for index in in_turn(session, len(kinds)):
        cluster, committers = clusters[index]
        session.settle()
        cost = Cost(*cluster.brokers)
        count = clients.commit_in_a_loop(committers, COMMIT_S)
        figures["commits per second"][cluster.label].append(count / COMMIT_S)
        figures["brokers' CPU time per commit, µs"][cluster.label].append(
            (cost.now() - cost.began) * 1e6 / count)


def kill_coordinator(cluster: Cluster, committers: list[clients.Committer]) -> None:
    victim = committers[0].coordinator
    orphans = [c for c in committers if c.coordinator == victim]
    others = [c for c in committers if c.coordinator != victim]
    broker = cluster.brokers[cluster.addresses.split(",").index(victim)]
    is_killed = threading.Event()

    def keep_committing(committer: clients.Committer) -> None:
        committer.longest_s, after_kill = 0, 0
        while after_kill < 10:
            after_kill += is_killed.is_set()
            committer.commit()
            time.sleep(COMMIT_INTERVAL_S)
        committer.close()

    with concurrent.futures.ThreadPoolExecutor(len(committers)) as pool:
        done = pool.map(keep_committing, committers)
        time.sleep(1)
        broker.kill()
        is_killed.set()
        list(done)
    figures["groups that lose their coordinator, %"][cluster.label].append(
        100 * len(orphans) / len(committers))
    for name, some in (("these groups", orphans), ("the other groups", others)):
        if some:
            figures[f"longest commit of {name}, ms (median group)"][cluster.label].append(
                1000 * statistics.median(c.longest_s for c in some))


def measure_failure(session: Session, kinds: list[type[Broker]]) -> None:
    for turn, index in enumerate(in_turn(session, len(kinds))):
        session.begin(f"failure-{turn}")
        kill_coordinator(*start_cluster(session, kinds[index]))
        session.end()


def run_until_stable(group: clients.Members, count: int) -> float:
    """Seconds until each partition has one owner, and `count` members have equally many."""
    began = time.monotonic()
    while time.monotonic() - began < clients.PATIENCE_S:
        group.run_for(0.02)
        owned = [member.partitions for member in group.members if member.partitions]
        if (len(owned) == count and all(0 <= len(some) - PARTITIONS // count <= 1 for some in owned)
                and sum(map(len, owned)) == len(frozenset().union(*owned)) == PARTITIONS):
            return time.monotonic() - began
    raise TimeoutError("the group does not become stable")


def measure_large(session: Session, kinds: list[type[Broker]]) -> None:
    loads: list[tuple[str, Callable[[str, str], clients.Member], str]] = []
    for kind in kinds:
        _, address = start_broker(session, kind, PARTITIONS)
        if kind is not Kafka:
            loads.append((f"{kind.label}, native", clients.NativeMember, address))
        if kind is not OtherLeat:
            loads.append((kind.label, clients.ConsumerProtocolMember, address))
    for index in in_turn(session, len(loads)):
        label, member_kind, address = loads[index]
        name = f"large-{session.round}-{index}"
        group = clients.Members([member_kind(address, name) for _ in range(MEMBERS)])
        figures[f"{MEMBERS:,} members are stable after, s"][label].append(
            run_until_stable(group, MEMBERS))
        group.close()

        name = f"few-{session.round}-{index}"
        group = clients.Members([member_kind(address, name) for _ in range(FEW_MEMBERS)])
        run_until_stable(group, FEW_MEMBERS)
        group.run_for(QUIET_S)
        revoked = sum(member.revoked for member in group.members)
        group.remove_one()
        figures[f"one of {FEW_MEMBERS} leaves: its partitions have owners after, s"][label].append(
            run_until_stable(group, FEW_MEMBERS - 1))
        figures[f"one of {FEW_MEMBERS} leaves: partitions revoked from the others"][label].append(
            sum(member.revoked for member in group.members) - revoked)
        group.close()


def measure_memory(session: Session, kinds: list[type[Broker]]) -> None:
    kinds = [kind for kind in kinds if kind is not Kafka]
    for index in in_turn(session, len(kinds)):
        broker, _ = start_broker(session, kinds[index], clients.COMMIT_PARTITIONS)
        time.sleep(2)
        figures["resident memory when idle, MB"][broker.label].append(broker.memory_mb())
        session.end()


PARTS: dict[str, Callable[[Session, list[type[Broker]]], None]] = {
    "commits": measure_commits, "failure": measure_failure, "large": measure_large,
    "memory": measure_memory}


def print_figures() -> None:
    def shown(value: float) -> str:
        return f"{value:,.0f}" if value >= 100 else f"{value:.3g}"

    for name, brokers in figures.items():
        print(name)
        for label, values in brokers.items():
            print(f"  {label:<22}{shown(statistics.median(values))} ({shown(min(values))} to "
                  f"{shown(max(values))}, {len(values)} rounds)", flush=True)
    figures.clear()


def run_parts(parts: dict[str, Callable[[Session, list[type[Broker]]], None]],
              description: str | None) -> None:
    parser = argparse.ArgumentParser(description=description,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("parts", nargs="*", metavar="PART", help="default: all of them")
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    parser.add_argument("--other", metavar="LEATD", default="", help="another build of Leat")
    parser.add_argument("--no-kafka", action="store_true")
    parser.add_argument("--port", type=int, default=21000, help="the first of 100 ports")
    chosen = parser.parse_args()
    if set(chosen.parts) - set(parts):
        parser.error(f"the parts are: {' '.join(parts)}")
    OtherLeat.leatd = chosen.other
    kinds: list[type[Broker]] = [Leat, *([OtherLeat] if chosen.other else [])]
    if not chosen.no_kafka:
        needs.fetch_kafka()
        kinds += needs.available((Kafka,))
    needs.build()
    wire.patience_s = clients.PATIENCE_S
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with tempfile.TemporaryDirectory(prefix="leat-bench-", dir="/var/tmp") as name:
        session = Session(pathlib.Path(name), chosen.port, pathlib.Path(name) / "results",
                          chosen.rounds)
        for part in chosen.parts or parts:
            session.begin(part)
            try:
                parts[part](session, kinds)
            finally:
                session.end()
            print_figures()


if __name__ == "__main__":
    run_parts(PARTS, __doc__)
