#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Topics come and go while groups are read, and a broker restarts while everybody asks for
the cluster: whoever asks is told what was there, whole, and never memory that is free by then.
A sanitized build ends at the first such read; any build must tell names that there are."""
import json
import re
import struct
import threading
import time

from leat_cluster import Cluster, ClusterTest
from leat_system import Peer, kafka_frame, main, until

FETCH, METADATA, OFFSET_COMMIT, OFFSET_FETCH, CREATE, DELETE = 1, 3, 8, 9, 19, 20
PARTITIONS, GROUP, RACK = 16, "readers", "the-third-rack-from-the-left"
SECONDS = 6


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def listed(*items):
    return struct.pack(">i", len(items)) + b"".join(items)


class Answer:
    """Reads an answer from its beginning to its end."""

    def __init__(self, data):
        self.data, self.at = data, 4  # behind the correlation id

    def take(self, form):
        value, = struct.unpack_from(">" + form, self.data, self.at)
        self.at += struct.calcsize(">" + form)
        return value

    def text(self):
        length = self.take("h")
        self.at += max(length, 0)
        return self.data[self.at - length:self.at].decode() if length >= 0 else None

    def list(self, read):
        return [read() for _ in range(self.take("i"))]

    def brokers(self):
        return self.list(lambda: (self.take("i"), self.text(), self.take("i"), self.text()))

    def topics(self):
        """(error, name, internal, number of partitions)"""
        def partition():
            return self.take("h"), self.take("i"), self.take("i"), \
                self.list(lambda: self.take("i")), self.list(lambda: self.take("i"))
        return self.list(lambda: (self.take("h"), self.text(), self.take("b"),
                                  len(self.list(partition))))

    def offsets(self):
        """Names of topics with committed offsets."""
        def partition():
            return self.take("i"), self.take("q"), self.text(), self.take("h")
        return self.list(lambda: (self.text(), self.list(partition))[0])


class Churn(ClusterTest):
    def each(self, broker, act):
        """Repeat `act` on a connection of its own until the time is over."""
        def run():
            try:
                with Peer(broker, greet=False, timeout=60) as peer:
                    def ask(key, version, body):
                        peer.send(kafka_frame(key, version, body))
                        answer = peer.kafka_answer()
                        assert answer, "the broker closed the connection"
                        return Answer(answer)
                    while time.monotonic() < self.end:
                        act(ask, peer)
                        self.rounds[act.__name__] = self.rounds.get(act.__name__, 0) + 1
            except Exception as error:  # told by the test, not by its thread
                self.errors.append(f"{act.__name__}: {error!r}")
        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        self.threads.append(thread)

    def come_and_go(self, ask, _):
        """A topic with committed offsets, for a moment."""
        self.made += 1
        name = f"topic-{self.made}-" + "x" * 40
        ask(CREATE, 0, listed(text(name) + struct.pack(">ih", PARTITIONS, 1) + listed() + listed())
            + struct.pack(">i", 10000))
        ask(OFFSET_COMMIT, 2, text(GROUP) + struct.pack(">i", -1) + text("") + struct.pack(">q", -1)
            + listed(text(name) + listed(*(struct.pack(">iq", i, 1) + text("")
                                           for i in range(PARTITIONS)))))
        ask(DELETE, 0, listed(text(name)) + struct.pack(">i", 10000))

    def read_group(self, ask, _):
        for name in ask(OFFSET_FETCH, 2, text(GROUP) + struct.pack(">i", -1)).offsets():
            assert re.fullmatch(r"topic-\d+-x{40}", name), name

    def read_metadata(self, ask, peer):
        """Behind a fetch that waits, so that it is made long before it is sent."""
        peer.send(kafka_frame(FETCH, 4, struct.pack(">iiiib", -1, 100, 1, 1000, 0) + listed(
            text("steady") + listed(struct.pack(">iqi", 0, 0, 1000)))))
        peer.send(kafka_frame(METADATA, 1, struct.pack(">i", -1)))
        assert peer.kafka_answer()
        answer = Answer(peer.kafka_answer())
        for _, host, _, rack in answer.brokers():
            assert (host, rack) == ("127.0.0.1", RACK), (host, rack)
        answer.take("i")
        for _, name, _, count in answer.topics():
            assert count == (1 if name == "steady" else PARTITIONS), (name, count)

    def test_answers_own_what_they_say(self):
        cluster = Cluster(self.directory, 3, args=["--shards", "3", "--rack", RACK])
        self.brokers.extend(cluster.nodes)
        cluster.start()
        cluster.create("steady", 1, 1, **{"min.insync.replicas": "1"})
        first = cluster.node(until(lambda: max(cluster.leaders("__groups").get(0, 0), 0)))
        other = next(n for n in cluster.nodes if n not in (first, cluster.controller()))
        self.made, self.rounds, self.errors, self.threads = 0, {}, [], []
        self.end = time.monotonic() + SECONDS
        for act in (self.come_and_go, self.read_group, self.read_group, self.read_metadata):
            self.each(first, act)
        while time.monotonic() < self.end and not self.errors:
            other.restart()
            status = cluster.leat("cluster", "status", "-o", "json")
            self.assertIn(RACK, status.stdout, status.stderr)
            json.loads(status.stdout)
        for thread in self.threads:
            thread.join(60)
        print(self.rounds)
        self.assertEqual(self.errors, [])
        self.assertTrue(all(node.running() for node in cluster.nodes))
        self.assertEqual(set(self.rounds), {"come_and_go", "read_group", "read_metadata"})


if __name__ == "__main__":
    main()
