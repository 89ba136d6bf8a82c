#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Listeners with names: clients are told the addresses of the one by which they came, also
when these change while brokers run. On real processes, with requests of both protocols.
"""
import os
import shutil
import signal
import socket
import struct
import subprocess
from typing import Any

from leat_cluster import Cluster, ClusterTest, Node, free_port
from leat_system import clean_environment, main, program, until

METADATA = 3


def kafka_brokers(address: str) -> dict[int, str]:
    """What a Kafka client is told there (Metadata version 1): {node id: "host:port"}."""
    host, port = address.rsplit(":", 1)
    question = struct.pack(">hhih", METADATA, 1, 7, -1) + struct.pack(">i", 0)
    with socket.create_connection((host, int(port)), timeout=20) as connection:
        stream = connection.makefile("rwb")
        stream.write(struct.pack(">i", len(question)) + question)
        stream.flush()
        size = struct.unpack(">i", stream.read(4))[0]
        answer = stream.read(size)[4:]
    count = struct.unpack_from(">i", answer)[0]
    at, told = 4, {}
    for _ in range(count):
        node, length = struct.unpack_from(">ih", answer, at)
        name = answer[at + 6:at + 6 + length].decode()
        told[node] = f"{name}:{struct.unpack_from('>i', answer, at + 6 + length)[0]}"
        at += 6 + length + 4 + 2 + max(0, struct.unpack_from(">h", answer, at + 10 + length)[0])
    return told


def write_secret(path: str, text: str) -> None:
    """As a whole: brokers look at it at any time."""
    with open(os.open(path + ".new", os.O_WRONLY | os.O_CREAT, 0o600), "w",
              encoding="ascii") as f:
        f.write(text)
    os.rename(path + ".new", path)


class TwoDoors(Node):
    """A broker that others reach as localhost, and clients of EXTERNAL elsewhere."""

    def __init__(self, cluster: Cluster, node_id: int) -> None:
        super().__init__(cluster, node_id)
        self.outside = f"127.0.0.1:{free_port()}"

    def command(self, *more: str) -> list[str]:
        words: list[str] = super().command(*more)
        words[words.index("--listen") + 1] = f"EXTERNAL://{self.outside}, {self.listen}"
        return words


class Listeners(ClusterTest):
    def network(self, needed: bool = False) -> None:
        """All of them on loopback: addresses differ in their ports."""

    def started(self, size: int) -> tuple[Any, list[TwoDoors]]:
        cluster = Cluster(self.directory, size)
        nodes = [TwoDoors(cluster, n + 1) for n in range(size)]
        cluster.nodes = nodes
        cluster.controllers = ",".join(f"{n.id}@{n.public}" for n in nodes)
        self.brokers.extend(nodes)
        return cluster.start(), nodes

    def tool(self, address: str, *args: str, text: str | None = None) -> str:
        done = subprocess.run([program("leat"), *args], input=text, text=True, timeout=60,
                              capture_output=True, check=False,
                              env=clean_environment(LEAT_BROKERS=address))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def test_everybody_hears_of_the_door_they_came_by(self) -> None:
        cluster, nodes = self.started(3)
        inside = {n.id: n.public for n in nodes}
        outside = {n.id: n.outside for n in nodes}
        for n in nodes:
            until(lambda n=n: kafka_brokers(n.outside) == outside, 90, "the outer addresses")
            self.assertEqual(kafka_brokers(n.public), inside)
        cluster.create("t", partitions=6)
        for address in (nodes[0].outside, nodes[1].public):
            self.tool(address, "produce", "t", "-q", text="x\n" * 100)
        for address in (nodes[2].outside, nodes[0].public):
            rows = self.tool(address, "consume", "t", "-O", "earliest", "-c", "200", "-q")
            self.assertEqual(len(rows.splitlines()), 200)
        self.kafka_client_works(nodes[1].outside)

    def kafka_client_works(self, address: str) -> None:
        kcat = shutil.which("kcat")
        if kcat is None:
            self.skipTest("NOT RUN: there is no kcat")
        subprocess.run([kcat, "-P", "-b", address, "-t", "t"], input=b"y\n" * 10, check=True,
                       timeout=60)
        read = subprocess.run([kcat, "-C", "-b", address, "-t", "t", "-o", "beginning", "-e", "-q"],
                              check=True, capture_output=True, timeout=60)
        self.assertEqual(len(read.stdout.splitlines()), 210)

    def test_an_address_changes_and_no_leader_does(self) -> None:
        cluster, nodes = self.started(3)
        cluster.create("t", partitions=6)
        until(lambda: cluster.in_sync("t"), 90, "replicas in sync")
        leaders, epochs = cluster.leaders("t"), self.epochs(cluster)
        wanted = nodes[1].outside.replace("127.0.0.1", "localhost")
        self.tool(nodes[1].public, "config", "set", f"advertise=EXTERNAL://{wanted}")
        for n in nodes:
            until(lambda n=n: kafka_brokers(n.outside)[2] == wanted, 90, "the new address")
        self.assertEqual((cluster.leaders("t"), self.epochs(cluster)), (leaders, epochs))
        nodes[1].restart()  # it stays
        until(lambda: kafka_brokers(nodes[0].outside).get(2) == wanted, 90,
              "the new address after a restart")

    def test_the_secret_changes_under_load(self) -> None:
        """In three steps, each read by one broker after the other; then all start again."""
        cluster, nodes = self.started(3)
        cluster.create("t")
        with open(cluster.secret, encoding="ascii") as f:
            old = f.read()
        new = "f" * 64 + "\n"
        client = self.verify(cluster, "t", seconds=8, rate=2000)
        for step, text in enumerate((old + new, new + old, new), 1):
            write_secret(cluster.secret, text)
            for n in nodes:
                n.signal(signal.SIGHUP)
                until(lambda n=n, step=step: len(n.events("secret.changed")) == step, 90,
                      "the new secret")
        for n in nodes:
            n.restart()
            until(lambda: cluster.in_sync("t"), 90, "replicas in sync")
        client.verdict()

    def epochs(self, cluster: Any) -> list[int]:
        return [row["epoch"] for row in cluster.partitions("t")]


if __name__ == "__main__":
    main()
