# SPDX-License-Identifier: Apache-2.0
"""The faults of the history test. Each lasts until it has had its effect, and is then repaired."""
import contextlib
import itertools
import random
import time
from collections.abc import Callable, Iterable, Iterator

from leat_cluster import Cluster, Node
from leat_system import until
from wire import Closed, Connection, Message, Silent
from workload import STALL_S, TOPIC, Workload

NO_QUORUM_S = 12  # longer than any default reconnect backoff; librdkafka's is up to 10 s


def describe_topics(node: Node) -> list[Message]:
    """The test's topic and the coordinators' log as this broker sees them; none if it fails."""
    request = {"topics": [{"name": TOPIC}, {"name": "__groups"}],
               "allow_auto_topic_creation": False}
    try:
        with contextlib.closing(Connection(node.public)) as connection:
            topics: list[Message] = connection.ask("Metadata", 12, request)["topics"]
    except (OSError, Closed, Silent):
        return []
    return [] if any(topic["error"] for topic in topics) else topics


class Faults:
    def __init__(self, cluster: Cluster, workload: Workload, seed: int) -> None:
        self.cluster, self.workload, self.random = cluster, workload, random.Random(seed)

    def schedule(self, count: int) -> list[Callable[[], None]]:
        """Every kind occurs once before any occurs again."""
        kinds = [self.restart_each_broker, self.kill_broker, self.kill_two_brokers,
                 self.restart_without_quorum, self.pause_broker, self.isolate_broker,
                 self.cut_broker_from_peers, self.cut_one_link, self.kill_producers]
        rounds = (self.random.sample(kinds, len(kinds)) for _ in itertools.count())
        return list(itertools.islice(itertools.chain.from_iterable(rounds), count))

    def peers(self, node: Node) -> list[Node]:
        return [peer for peer in self.cluster.nodes if peer is not node]

    def await_partitions(self, nodes: list[Node], holds: Callable[[list[Message]], bool],
                         what: str) -> None:
        def holds_on(node: Node) -> bool:
            assert node.running(), f"broker {node.id} has exited"
            rows = [row for topic in describe_topics(node) for row in topic["partitions"]]
            return bool(rows) and holds(rows)

        until(lambda: all(map(holds_on, nodes)), STALL_S, what)

    def await_in_sync(self, nodes: list[Node]) -> None:
        ids = {node.id for node in nodes}
        self.await_partitions(
            nodes, lambda rows: all(set(r["isr"]) == ids and r["leader_id"] in ids for r in rows),
            f"exactly brokers {ids} in sync")

    def await_healthy(self) -> None:
        self.cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", f"{STALL_S}s",
                         timeout=2 * STALL_S)
        self.await_in_sync(self.cluster.nodes)

    def await_failover(self, node: Node) -> None:
        """Until the other brokers have acknowledged records that this one lacks."""
        self.await_in_sync(self.peers(node))
        self.workload.await_writes(self.workload.with_role("plain"))

    @contextlib.contextmanager
    def fault(self) -> Iterator[Node]:
        """Yields the broker to disturb. With preferred leaders, each broker leads a partition."""
        self.cluster.ask("partition", "elect", "-y")
        self.workload.await_progress()
        self.workload.begin_fault()
        yield self.random.choice(self.cluster.nodes)
        self.await_healthy()
        self.workload.end_fault()
        self.workload.await_progress()

    @contextlib.contextmanager
    def links_cut(self, links: Iterable[tuple[Node, Node]]) -> Iterator[None]:
        """Drops the packets from the first broker of each pair to the second."""
        pairs = [(sender.id, receiver.id) for sender, receiver in links]
        for pair in pairs:
            self.cluster.network.mute(*pair)
        yield
        for pair in pairs:
            self.cluster.network.mute(*pair, cut=False)

    # ---- the kinds ----

    def restart_each_broker(self) -> None:
        """A rolling restart is normal operation: every operation must succeed."""
        for node in self.random.sample(self.cluster.nodes, 3):
            node.restart()
            self.await_healthy()
            self.workload.await_progress()

    def kill_broker(self) -> None:
        with self.fault() as node:
            node.kill()
            self.await_failover(node)
            self.workload.await_progress()
            node.start()

    def kill_two_brokers(self) -> None:
        """The first one misses records, and returns when the second has just been killed."""
        with self.fault() as first:
            first.kill()
            self.await_failover(first)
            second = self.random.choice(self.peers(first))
            second.kill()
            first.start()
            self.await_failover(second)
            second.start()

    def restart_without_quorum(self) -> None:
        """All are killed. Clients end their transactions before the brokers reach each other."""
        nodes = self.cluster.nodes
        with self.fault():
            with self.workload.transactions_held_open():
                for node in nodes:
                    node.kill()
            with self.links_cut(itertools.permutations(nodes, 2)):
                for node in nodes:
                    node.launch()
                time.sleep(NO_QUORUM_S)
            for node in nodes:
                node.wait_ready(STALL_S)

    def pause_broker(self) -> None:
        with self.fault() as node:
            node.pause()
            self.await_failover(node)
            node.resume()

    def isolate_broker(self) -> None:
        """From clients too, until each library has given up on its requests to that broker."""
        with self.fault() as node:
            self.cluster.network.isolate(node.id)
            self.await_failover(node)
            self.workload.await_writes(*([writer] for writer in self.workload.with_role("plain")))
            self.cluster.network.isolate(node.id, cut=False)

    def cut_broker_from_peers(self) -> None:
        """Clients still reach it, so it appends records that it must truncate later."""
        with self.fault() as node, self.links_cut((node, peer) for peer in self.peers(node)):
            self.await_failover(node)

    def cut_one_link(self) -> None:
        """The third broker still reaches both, and takes over unless one of them is fenced."""
        with self.fault() as node:
            peer, third = self.random.sample(self.peers(node), 2)
            with self.links_cut([(node, peer)]):
                self.await_partitions(
                    [third], lambda rows: any(len(r["isr"]) < 3 for r in rows)
                    or all(r["leader_id"] == third.id for r in rows),
                    "a replica out of sync, or the third broker leading all partitions")
                self.workload.await_writes(self.workload.with_role("plain"))

    def kill_producers(self) -> None:
        """In their transactions, together with a broker."""
        with self.fault() as node, self.workload.transactions_held_open():
            for writer in self.workload.with_role("transactional"):
                self.workload.kill_writer(writer, is_ending=self.random.random() < 0.5)
            node.kill()
            node.start()
