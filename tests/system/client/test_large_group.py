#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""One group over all that a broker holds by default: 10,000 topics with 100,000 partitions."""
import pathlib
import struct

from leat_system import Peer, SystemTest, kafka_frame, main, until

TOPICS, EACH = 10000, 10
NAMES = [f"{number:0150}" for number in range(TOPICS)]
COMMIT, FETCH, FIND, JOIN, LEAVE, SYNC, CREATE, DELETE_OFFSETS = 8, 9, 10, 11, 13, 14, 19, 47


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def blob(value):
    return struct.pack(">i", len(value)) + value


def array(items):
    items = list(items)
    return struct.pack(">i", len(items)) + b"".join(items)


def per_topic(row):
    """An array of all topics, each with `row(partition)` for all its partitions."""
    rows = array(map(row, range(EACH)))
    return array(text(name) + rows for name in NAMES)


class LargeGroup(SystemTest):
    def ask(self, key, version, body):
        self.peer.send(kafka_frame(key, version, body))
        return self.peer.kafka_answer()[4:]

    def leat(self, *args):
        done = self.server.leat(*args, "--timeout", "5m", timeout=600, cwd=self.directory)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def assert_offsets(self, offset):
        expected = per_topic(lambda p: struct.pack(">iqhh", p, offset, 0, 0))
        self.assertTrue(self.ask(FETCH, 1, text("g") + self.partitions) == expected)

    def join(self):
        """The id of the only member, which has given all partitions to itself."""
        subscription = b"\0\0" + array(map(text, NAMES)) + self.partitions
        protocols = array(text(name) + blob(subscription) for name in ("range", "sticky"))
        request = text("g") + struct.pack(">i", 600000) + text("") + text("consumer") + protocols
        joined = self.ask(JOIN, 0, request)
        error, generation, _, length = struct.unpack_from(">hi7sh", joined)
        self.assertEqual((error, generation), (0, 1))
        member = text(joined[15:15 + length].decode())
        assignment = blob(b"\0\0" + self.partitions)
        synced = self.ask(SYNC, 0, text("g") + b"\0\0\0\1" + member + array([member + assignment]))
        self.assertTrue(synced == b"\0\0" + assignment)
        return member

    def test_join_commit_describe_reset_and_delete(self):
        self.server = self.broker(args=["--group.initial.rebalance.delay.ms", "0"])
        self.peer = Peer(self.server, greet=False, timeout=600)
        self.addCleanup(self.peer.close)
        self.partitions = per_topic(lambda p: struct.pack(">i", p))
        no_errors = per_topic(lambda p: struct.pack(">ih", p, 0))
        until(lambda: self.ask(FIND, 0, text("g"))[:2] == b"\0\0", 60, "a coordinator")
        for first in range(0, TOPICS, 500):
            names = NAMES[first:first + 500]
            topics = (text(name) + struct.pack(">ihii", EACH, 1, 0, 0) for name in names)
            self.ask(CREATE, 0, array(topics) + struct.pack(">i", 600000))

        member = self.join()
        self.assert_offsets(-1)
        offsets = per_topic(lambda p: struct.pack(">iqh", p, 1 << 40, 0))
        commit = text("g") + b"\0\0\0\1" + member + struct.pack(">q", -1) + offsets
        self.assertTrue(self.ask(COMMIT, 2, commit) == no_errors)
        self.assert_offsets(1 << 40)
        listed = self.ask(FETCH, 2, text("g") + struct.pack(">i", -1))
        self.assertEqual(listed.count(struct.pack(">qhh", 1 << 40, 0, 0)), TOPICS * EACH)
        described = self.leat("group", "describe", "g", "--members", "-o", "tsv")
        self.assertEqual(described.count(":0,1,2,3,4,5,6,7,8,9"), TOPICS)

        self.assertEqual(self.ask(LEAVE, 0, text("g") + member), b"\0\0")
        self.leat("group", "reset", "g", "--to", "earliest", "-y")
        self.assert_offsets(0)
        saved, = pathlib.Path(self.directory).glob("g-*.tsv")
        self.assertEqual(saved.read_text().count(f"\t{1 << 40}"), TOPICS * EACH)
        saved.write_text(saved.read_text().replace(f"\t{1 << 40}", "\t0"))
        self.leat("group", "reset", "g", "--file", str(saved), "-y")
        deleted = self.ask(DELETE_OFFSETS, 0, text("g") + self.partitions)
        self.assertTrue(deleted == b"\0" * 6 + no_errors)
        self.assert_offsets(-1)
        self.leat("group", "delete", "g", "-y")


if __name__ == "__main__":
    main()
