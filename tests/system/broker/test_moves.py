#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Connections follow the partitions that they use from shard to shard, under load: each request
is carried out once, in order, and answered."""
import pathlib
import struct
import subprocess
import sys
import threading

from leat_system import (PRODUCE, SANITIZED, Peer, SystemTest, clean_environment, frame,
                         kafka_frame, main, program)

sys.path.insert(0, str(pathlib.Path(__file__).parents[2] / "odd"))
from batch import crc32c  # noqa: E402

SHARDS = 4
PHASES = 6 if SANITIZED else 24  # in each another partition
REQUESTS = 300                   # of a phase
WINDOW = 16                      # under way


def field(number, data):
    return bytes([number << 3 | 2, len(data)]) + data


def native(topic, partition, value, correlation):
    """One plain record, acks=all."""
    where = b"\x08" + bytes([partition]) + field(3, b"\x10\x01" + field(3, value))
    everybody = b"\x08" + b"\xff" * 9 + b"\x01"
    return frame(PRODUCE, everybody + field(3, field(1, topic) + field(3, where)),
                 correlation=correlation)


def kafka(topic, partition, value, correlation):
    """The same in Kafka's words: a batch of one record."""
    record = b"\0\0\0\x01" + bytes([2 * len(value)]) + value + b"\0"
    body = struct.pack(">hiqqqhii", 0, 0, 1, 1, -1, -1, -1, 1) + bytes([2 * len(record)]) + record
    batch = struct.pack(">qiibI", 0, len(body) + 9, -1, 2, crc32c(body)) + body
    return kafka_frame(0, 3, struct.pack(">hhiih", -1, -1, 30000, 1, len(topic)) + topic
                       + struct.pack(">iii", 1, partition, len(batch)) + batch, correlation)


class Client(threading.Thread):
    """Has WINDOW requests under way, and goes on to the next partition in each phase."""

    def __init__(self, broker, speaks, topic, first):
        super().__init__()
        self.peer = Peer(broker, greet=speaks is native)
        self.speaks, self.topic, self.first = speaks, topic, first
        self.answered = []

    def hear(self):
        if self.speaks is native:
            _, correlation, flags, _, _ = self.peer.answer()
            self.answered.append(correlation if flags == 1 else "refused")
        else:
            answer = self.peer.kafka_answer()
            # Behind the topic's name: one partition, its number, and no error.
            error = struct.unpack_from(">h", answer, 4 + 4 + 2 + len(self.topic) + 4 + 4)[0]
            self.answered.append("refused" if error else struct.unpack_from(">I", answer)[0])

    def run(self):
        with self.peer:
            for n in range(PHASES * REQUESTS):
                partition = (self.first + n // REQUESTS) % SHARDS
                self.peer.send(self.speaks(self.topic, partition, b"%d" % n, n))
                if n >= WINDOW:
                    self.hear()
            for _ in range(WINDOW):
                self.hear()


class Moves(SystemTest):
    def test_few_batches_cross_where_each_client_has_its_partition(self):
        """Of eight shards seven would be wrong for a connection that came to one by chance."""
        broker = self.broker(args=["--shards", "8"])
        broker.leat("topic", "create", "t", "-p", "8")
        peers = [Peer(broker, greet=False) for _ in range(8)]
        for n in range(100):
            for partition, peer in enumerate(peers):
                peer.send(kafka(b"t", partition, b"%d" % n, n))
            for peer in peers:
                self.assertTrue(peer.kafka_answer())
        for peer in peers:
            peer.close()
        metrics = broker.metrics()
        self.assertEqual(metrics["leat_shard_batches_total"], 800)
        self.assertLess(metrics["leat_shard_batches_crossed_total"], 80)

    def test_connections_move_back_and_forth_under_load(self):
        broker = self.broker(args=["--shards", str(SHARDS)])
        broker.leat("topic", "create", "native", "kafka", "-p", str(SHARDS))
        readers = {name: subprocess.Popen(
            [program("leat"), "consume", name, "-b", broker.address, "-f", "%p %o %v\\n",
             "-O", "earliest", "-c", str(PHASES * REQUESTS)], stdout=subprocess.PIPE, text=True,
            env=clean_environment()) for name in ("native", "kafka")}
        clients = [Client(broker, native, b"native", 0), Client(broker, kafka, b"kafka", 1)]
        for client in clients:
            client.start()
        for client in clients:
            client.join()
        # The native protocol promises no order among answers.
        clients[0].answered.sort()
        for client in clients:
            self.assertEqual(client.answered, list(range(PHASES * REQUESTS)))
            out, _ = readers[client.topic.decode()].communicate(timeout=120)
            read = [tuple(map(int, line.split())) for line in out.splitlines()]
            for partition in range(SHARDS):
                sent = [n for n in range(PHASES * REQUESTS)
                        if (client.first + n // REQUESTS) % SHARDS == partition]
                self.assertEqual([row[1:] for row in read if row[0] == partition],
                                 list(enumerate(sent)))
        metrics = broker.metrics()
        self.assertGreaterEqual(metrics["leat_connections_moved_total"], PHASES)
        self.assertEqual(broker.stop(), 0)


if __name__ == "__main__":
    main()
