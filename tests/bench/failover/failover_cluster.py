# SPDX-License-Identifier: Apache-2.0
"""Three brokers of Leat or Kafka, each with a name and a network namespace. Both kinds are observed
through Kafka's protocol. The caller must be in a network and a mount namespace of its own."""
import contextlib
import functools
import itertools
import pathlib
import secrets
import signal
import socket
import subprocess
import time

import wire
from brokers import KAFKA_JVM, TunedKafka, clean_environment, java
from leat_build import program
from leat_cluster import PORT, Network, run
from leat_system import until
from production import IDS, write_properties

TOPIC, IDLE_TOPIC, PARTITIONS = "load", "idle", 100
BOOTSTRAP = ",".join(f"broker-{n}.test:{PORT}" for n in IDS)
WAIT_S, POLL_S = 180, 0.01
TOPIC_ALREADY_EXISTS = 36
UNUSED_MAC = "02:00:00:00:00:01"
# Leat's timeouts, as far as Kafka allows them.
KAFKA_SETTINGS = {
    "broker.session.timeout.ms": "2000", "broker.heartbeat.interval.ms": "300",
    "controller.quorum.fetch.timeout.ms": "1000", "controller.quorum.election.timeout.ms": "400",
    "controller.quorum.election.backoff.max.ms": "400", "replica.lag.time.max.ms": "3000",
    "replica.fetch.backoff.ms": "50", "replica.fetch.wait.max.ms": "100",
    "offsets.topic.num.partitions": "16", "auto.leader.rebalance.enable": "false"}

# Most polls get the same answer, and decoding each would take CPU time from the brokers.
wire.answer = functools.lru_cache(maxsize=16)(wire.answer)
wire.patience_s = 5


class NamedCluster:
    def __init__(self, home: pathlib.Path) -> None:
        self.home = home
        self.processes: dict[int, subprocess.Popen[bytes]] = {}
        (home / "hosts").touch()
        run("mount", "--bind", home / "hosts", "/etc/hosts")
        run("mount", "-t", "tmpfs", "tmpfs", "/run")  # for the names of the namespaces
        run("ip", "link", "set", "lo", "up")
        self.network = Network()
        self.hosts: dict[int, int] = {}  # each broker's number in the network
        self.connections: dict[int, wire.Connection] = {}
        for node in IDS:
            self.move_to_new_address(node)
        self.publish_addresses()
        self.configure()
        for node in IDS:
            self.start(node)
        self.create_topic(TOPIC, PARTITIONS)
        self.create_topic(IDLE_TOPIC, 1)

    def configure(self) -> None:
        raise NotImplementedError

    def command(self, node: int) -> list[str]:
        raise NotImplementedError

    def address(self, node: int) -> str:
        return str(self.network.address(self.hosts[node]))

    def move_to_new_address(self, node: int) -> None:
        """Nothing answers at the former one."""
        if node in self.hosts:
            self.network.isolate(self.hosts[node])
        self.hosts[node] = len(self.network.made) + 1
        self.network.add(self.hosts[node])
        self.connections[node] = wire.Connection(f"{self.address(node)}:{PORT}")

    def publish_addresses(self) -> None:
        with open(self.home / "hosts", "r+") as hosts:  # a reader must never find it empty
            hosts.write(f"127.0.0.1 localhost {socket.gethostname()}\n"
                        + "".join(f"{self.address(n)} broker-{n}.test\n" for n in IDS))

    def set_cut_off(self, node: int, is_cut_off: bool) -> None:
        """Packets between it and the other brokers are lost. With a blackhole route, as in
        Network.mute, the sender would get an error at once."""
        for source, target in itertools.permutations(IDS, 2):
            if node in (source, target):
                host = self.hosts[source]
                run("ip", "-n", self.network.name(host), "neighbour",
                    "replace" if is_cut_off else "delete", self.address(target),
                    "lladdr", UNUSED_MAC, "dev", f"{self.network.tag}i{host}")

    def start(self, node: int) -> None:
        self.connections[node].close()
        with open(self.home / f"broker-{node}.log", "ab") as log:
            self.processes[node] = subprocess.Popen(
                ["ip", "netns", "exec", self.network.name(self.hosts[node]), *self.command(node)],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log, env=clean_environment())

    def stop(self, node: int, how: signal.Signals) -> None:
        self.processes[node].send_signal(how)
        self.processes.pop(node).wait(WAIT_S)

    def ask(self, node: int, name: str, version: int, request: wire.Message) -> wire.Message:
        """Repeats the request until the broker answers."""
        def try_once() -> wire.Message | None:
            for n, process in self.processes.items():
                assert process.poll() is None, f"broker {n} has ended"
            with contextlib.suppress(OSError, wire.Closed, wire.Silent):
                return self.connections[node].ask(name, version, request)
            self.connections[node].close()
            return None

        return until(try_once, WAIT_S, f"an answer of broker {node} to {name}")

    def create_topic(self, name: str, partitions: int) -> None:
        orders = sorted(itertools.permutations(IDS), key=lambda ids: (ids[1] - ids[0]) % len(IDS))
        topic = {"name": name, "partition_count": -1, "replication_factor": -1,
                 "assignments": [{"partition": n, "broker_ids": list(orders[n % len(orders)])}
                                 for n in range(partitions)],
                 "configs": [{"name": "min.insync.replicas", "value": "2"}]}
        until(lambda: len(self.ask(1, "Metadata", 7, {"topics": []})["brokers"]) == len(IDS)
              and self.ask(1, "CreateTopics", 5, {"topics": [topic]})["topics"][0]["error"]
              in (0, TOPIC_ALREADY_EXISTS), WAIT_S, f"the topic {name}")

    def partitions(self, node: int) -> list[wire.Message]:
        """Of all topics, as this broker knows them."""
        topics = self.ask(node, "Metadata", 7, {"topics": None})["topics"]
        return [row for topic in topics for row in topic["partitions"]]

    def controller(self) -> int:
        def quorum_leader() -> int:
            topics = self.ask(min(self.processes), "DescribeQuorum", 0, {"topics": [
                {"name": "__cluster_metadata", "partitions": [{"partition": 0}]}]})["topics"]
            return next((max(row["leader_id"], 0) for topic in topics
                         for row in topic["partitions"] if not row["error"]), 0)

        return int(until(quorum_leader, WAIT_S, "a controller"))

    def coordinator(self, group: str, node: int) -> int:
        return int(until(
            lambda: max(self.ask(node, "FindCoordinator", 3, {"key": group})["node_id"], 0),
            WAIT_S, f"a coordinator of {group}"))

    def is_balanced(self) -> bool:
        """All brokers report that every replica is in sync, and that the first one leads."""
        return all(len(rows) > PARTITIONS and all(
            len(row["isr"]) == len(IDS) and row["leader_id"] == row["replicas"][0] for row in rows)
            for rows in map(self.partitions, IDS))

    def wait_until_balanced(self, elects: bool) -> None:
        deadline = time.monotonic() + WAIT_S
        while not self.is_balanced():
            assert time.monotonic() < deadline, "the preferred replicas do not lead"
            if elects and all(len(row["isr"]) == len(IDS) for row in self.partitions(1)):
                self.ask(1, "ElectLeaders", 2, {"topics": None})
            time.sleep(0.5)

    def wait_for_new_leaders(self, victim: int) -> None:
        """Until both other brokers report one of themselves as the leader of every partition."""
        deadline, others = time.monotonic() + WAIT_S, set(IDS) - {victim}
        for node in others:
            while not ((leaders := {row["leader_id"] for row in self.partitions(node)})
                       and leaders <= others):
                assert time.monotonic() < deadline, "no new leaders"
                time.sleep(POLL_S)


class LeatCluster(NamedCluster):
    def configure(self) -> None:
        (self.home / "secret").touch(0o600)
        (self.home / "secret").write_text(secrets.token_hex(32))

    def command(self, node: int) -> list[str]:
        return [program("leatd"), f"--data={self.home}/data/{node}", f"--node.id={node}",
                f"--listen={self.address(node)}:{PORT}", f"--advertise=broker-{node}.test:{PORT}",
                "--controllers=" + ",".join(f"{n}@broker-{n}.test:{PORT}" for n in IDS),
                f"--cluster.secret.file={self.home}/secret"]


class KafkaCluster(NamedCluster):
    # The optimizing compiler would occupy the processors for long after each start.
    JVM = (*KAFKA_JVM, "-XX:TieredStopAtLevel=1", "-XX:-UsePerfData")

    def configure(self) -> None:
        formats = []
        for node in IDS:
            listeners = f"PLAINTEXT://{{0}}:{PORT},CONTROLLER://{{0}}:{PORT + 1}"
            path = write_properties(self.home / f"{node}.properties", {
                "process.roles": "broker,controller", "node.id": str(node),
                "controller.quorum.voters":
                    ",".join(f"{n}@broker-{n}.test:{PORT + 1}" for n in IDS),
                "controller.listener.names": "CONTROLLER", "listeners": listeners.format(""),
                "advertised.listeners": listeners.format(f"broker-{node}.test"),
                "log.dirs": f"{self.home}/data/{node}",
                **dict(setting.split("=") for setting in TunedKafka.settings), **KAFKA_SETTINGS})
            with open(self.home / f"broker-{node}.log", "ab") as log:
                formats.append(subprocess.Popen(
                    java(*self.JVM, "kafka.tools.StorageTool", "format", "-t", "A" * 21 + "Q",
                         "-c", path), stdout=log, stderr=log))
        assert not any(process.wait(WAIT_S) for process in formats), "formatting has failed"

    def command(self, node: int) -> list[str]:
        return java(*self.JVM, "kafka.Kafka", self.home / f"{node}.properties", heap="1G")


SYSTEMS: dict[str, type[NamedCluster]] = {"Leat": LeatCluster, "Kafka": KafkaCluster}
