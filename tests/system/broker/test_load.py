#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clients that take all the memory or all the descriptors: others do not notice."""
import os
import resource
import socket
import struct

from leat_system import SANITIZED, Peer, SystemTest, kafka_frame, main

PRODUCE, FETCH, API_VERSIONS = 0, 1, 18
MB = 1000000


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def produce(topic, size):
    """A Produce request whose batch is none: it is answered once it was read."""
    return kafka_frame(PRODUCE, 3, struct.pack(">hhi", -1, -1, 30000)
                       + struct.pack(">i", 1) + text(topic)
                       + struct.pack(">iii", 1, 0, size) + bytes(size))


def fetch(topic, size):
    return kafka_frame(FETCH, 4, struct.pack(">iiiib", -1, 0, 1, size, 0)
                       + struct.pack(">i", 1) + text(topic)
                       + struct.pack(">iiqi", 1, 0, 0, size))


class Load(SystemTest):
    def peer(self, broker):
        peer = Peer(broker, greet=False)
        self.addCleanup(peer.close)
        return peer

    def known_peer(self, broker):
        """Whoever has just come is heard first; this one has been there for a while."""
        peer = self.peer(broker)
        self.assert_answered(peer)
        return peer

    def assert_answered(self, peer, question=kafka_frame(API_VERSIONS, 0, b"")):
        peer.send(question)
        self.assertTrue(peer.kafka_answer())

    def assert_served(self, broker, question=kafka_frame(API_VERSIONS, 0, b"")):
        peer = self.peer(broker)
        self.assert_answered(peer, question)
        peer.close()

    def test_messages_that_stop_half_way(self):
        """They are more than all memory for requests: small ones are answered while they are
        incomplete, and all are read in the end."""
        broker = self.broker(args=["--memory.requests", "8M"])
        message = produce("t", MB)
        known = self.known_peer(broker)
        senders = [self.known_peer(broker) for _ in range(60)]
        for sender in senders:
            sender.socket.setblocking(False)
            sender.sent = sender.socket.send(message[:700000])
        for _ in range(5):
            self.assert_answered(known)
            self.assert_answered(known, produce("t", 50000))
            self.assert_served(broker)
            self.assert_served(broker, produce("t", 50000))
        broker.event("memory_short")
        for sender in senders[20:]:  # some have thought better of it
            sender.close()
        for sender in senders[:20]:
            sender.socket.settimeout(20)
            sender.send(message[sender.sent:])
        for sender in senders[:20]:
            self.assertTrue(sender.kafka_answer())
        self.assertEqual(len(broker.events("memory_short")), 1)

    def test_more_answers_than_one_buffer_holds(self):
        """All questions have come before the first answer leaves."""
        broker = self.broker(args=["--connection.buffer.bytes", "64K"])
        asker = self.peer(broker)
        asker.send(kafka_frame(API_VERSIONS, 0, b"") * 2000)
        for _ in range(2000):
            self.assertTrue(asker.kafka_answer())

    def test_readers_that_take_nothing(self):
        broker = self.broker(args=["--memory.requests", "16M"])
        self.assertEqual(broker.leat("topic", "create", "t").returncode, 0)
        path = os.path.join(self.directory, "records")
        with open(path, "wb") as lines:
            for _ in range(40):
                lines.write(os.urandom(450000).hex().encode() + b"\n")
        with open(path, "rb") as lines:
            self.assertEqual(broker.leat("produce", "t", stdin=lines).returncode, 0)
        before = broker.rss_kib()
        readers = [self.peer(broker) for _ in range(60)]
        for reader in readers:
            reader.send(fetch("t", 32 << 20))
        for _ in range(5):
            self.assert_served(broker)
            self.assert_served(broker, fetch("t", 1))
        if not SANITIZED:
            self.assertLess(broker.rss_kib() - before, 48 << 10)
        for reader in readers:  # and those who read get what they asked for
            self.assertGreater(len(reader.kafka_answer()), 900000)

    def test_connections_up_to_the_limit_of_open_files(self):
        broker = self.broker()
        resource.prlimit(broker.process.pid, resource.RLIMIT_NOFILE, (160, 160))
        first = self.peer(broker)
        idle = [self.peer(broker) for _ in range(120)]
        broker.event("files_short")
        first.send(kafka_frame(API_VERSIONS, 0, b""))
        self.assertTrue(first.kafka_answer())
        self.assertEqual(broker.http("/healthz")[0], 200)
        for peer in idle:
            peer.close()
        self.assert_served(broker)
        self.assertEqual(broker.leat("topic", "create", "t").returncode, 0)
        self.assertEqual(len(broker.events("files_short")), 1)
        self.assertEqual(broker.stop(), 0)

    def test_visitors_who_never_finish_a_request(self):
        broker = self.broker()
        host, port = broker.event("broker.ready")["http"].rsplit(":", 1)
        files = broker.metrics()["process_open_fds"]
        for _ in range(100):
            visitor = socket.create_connection((host, int(port)))
            self.addCleanup(visitor.close)
            visitor.sendall(b"GET /healthz HTTP/1.1\r\n")
        self.assertEqual(broker.http("/healthz")[0], 200)
        self.assertLess(broker.metrics()["process_open_fds"], files + 50)


if __name__ == "__main__":
    main()
