#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Quotas and the limits of a fetch, as a Kafka client sees them on a real broker."""
import struct

from leat_system import Peer, SystemTest, kafka_frame, main, until

FETCH, METADATA, CREATE_TOPICS, DELETE_TOPICS, CREATE_PARTITIONS = 1, 3, 19, 20, 37
UNKNOWN_TOPIC, THROTTLING_QUOTA_EXCEEDED = 3, 89
PARTITIONS, RECORD = 8, 50_000


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def ask(peer, key, version, body):
    peer.send(kafka_frame(key, version, body))
    return peer.kafka_answer()[4:]


def fetch(peer, max_bytes, wait_ms=0, min_bytes=1):
    """From offset 0 of all partitions of `t`: the throttle time, and the bytes of each."""
    answer = ask(peer, FETCH, 4, struct.pack(">iiiibi", -1, wait_ms, min_bytes, max_bytes, 0, 1)
                 + text("t") + struct.pack(">i", PARTITIONS)
                 + b"".join(struct.pack(">iqi", n, 0, 1 << 20) for n in range(PARTITIONS)))
    at, sizes = 15, []
    for _ in range(PARTITIONS):
        _, error, _, _, _, size = struct.unpack_from(">ihqqii", answer, at)
        assert error == 0, error
        sizes.append(size)
        at += 30 + size
    return struct.unpack_from(">i", answer)[0], sizes


def change(peer, key, version, name, row, validate_only=b"\0"):
    """A request about one topic: the throttle time and the topic's error."""
    answer = ask(peer, key, version, struct.pack(">i", 1) + text(name) + row
                 + struct.pack(">i", 30000) + validate_only)
    return struct.unpack_from(">i", answer)[0], struct.unpack_from(">h", answer, 10 + len(name))[0]


def create(peer, name, partitions, validate_only=b"\0"):
    return change(peer, CREATE_TOPICS, 2, name, struct.pack(">ihii", partitions, 1, 0, 0),
                  validate_only)


class Quotas(SystemTest):
    def leat(self, broker, *words, **options):
        done = broker.leat(*words, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def filled(self, shards):
        broker = self.broker(f"shards{shards}", args=["--shards", str(shards)])
        self.leat(broker, "topic", "create", "t", "-p", str(PARTITIONS))
        for n in range(PARTITIONS):
            self.leat(broker, "produce", "t", "-p", str(n), input="x" * RECORD + "\n")
        return broker

    def test_one_batch_of_an_answer_may_exceed_the_limit(self):
        for shards in 1, 2, 8:
            with self.subTest(shards=shards), Peer(self.filled(shards), greet=False) as peer:
                served = set()
                for max_bytes in [1000, RECORD + 1000] * 80:
                    sizes = fetch(peer, max_bytes)[1]
                    self.assertEqual(sum(size > 0 for size in sizes), 1, sizes)
                    served.add(sizes.index(max(sizes)))
                self.assertEqual(len(served), PARTITIONS)

    def test_a_consumer_over_its_quota_gets_empty_answers_until_the_quota_goes(self):
        broker = self.filled(2)
        self.leat(broker, "quota", "set", "--user", "*", "consumer_byte_rate=0")
        with Peer(broker, greet=False) as peer:
            for max_bytes in 0, 50 << 20:
                self.assertEqual(fetch(peer, max_bytes), (1000, [0] * PARTITIONS))
            self.assertEqual(broker.event("quota.exceeded")["quota"], "consumer_byte_rate")
            self.leat(broker, "quota", "unset", "--user", "*", "consumer_byte_rate")
            until(lambda: sum(fetch(peer, 50 << 20)[1]) > 0, what="records")

    def test_a_client_id_counts_as_it_was_sent(self):
        broker = self.filled(1)
        long, longest = "streams-" + "x" * 100, "y" * 1024
        for name in long, longest, "Zähler":
            self.leat(broker, "quota", "set", "--client-id", name, "consumer_byte_rate=0")
        for name, is_limited in ((long, True), (long + "2", False), ("Zähler", True),
                                 ("Zöhler", False), (longest + "z", True)):
            with self.subTest(name), Peer(broker, greet=False) as peer:
                hello = struct.pack(">HHIh", 18, 0, 1, len(name.encode())) + name.encode()
                peer.send(struct.pack(">I", len(hello)) + hello)
                peer.kafka_answer()
                self.assertEqual(sum(fetch(peer, 1 << 20)[1]) == 0, is_limited)
        for verb, quota in ("set", "consumer_byte_rate=0"), ("unset", "consumer_byte_rate"):
            self.assertEqual(broker.leat("quota", verb, "--client-id", "", quota).returncode, 2)
        self.assertIn("without 'User:'", broker.leat(
            "quota", "set", "--user", "User:app", "consumer_byte_rate=0").stderr)
        held = broker.leat("consume", "t", "-c", "1", "-X", f"client.id={long}", "--idle", "1s")
        self.assertEqual(held.stdout, "")

    def test_mutations_are_refused_until_the_debt_is_repaid(self):
        broker = self.broker(args=["--auto.create.topics.enable", "true"])
        self.leat(broker, "quota", "set", "--user", "*", "controller_mutation_rate=0.01")
        with Peer(broker, greet=False) as peer:
            self.assertEqual(create(peer, "dry", 20, validate_only=b"\1"), (0, 0))
            self.assertEqual(create(peer, "t", 20), (10000, 0))
        with Peer(broker, greet=False) as peer:
            refused = (10000, THROTTLING_QUOTA_EXCEEDED)
            self.assertEqual(create(peer, "u", 1), refused)
            self.assertEqual(change(peer, CREATE_PARTITIONS, 0, "t", struct.pack(">ii", 30, -1)),
                             refused)
            self.assertEqual(change(peer, DELETE_TOPICS, 1, "t", b"", validate_only=b""), refused)
            answer = ask(peer, METADATA, 1, struct.pack(">i", 1) + text("u"))
            self.assertIn(struct.pack(">h", UNKNOWN_TOPIC) + text("u"), answer)
            self.leat(broker, "quota", "set", "--user", "*", "controller_mutation_rate=1000")
            until(lambda: create(peer, "u", 1)[1] == 0, what="the new rate")


if __name__ == "__main__":
    main()
