#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libleat's consumer, through `leat consume`, against a model of what was written, at real sizes:
50,000 partitions, records of 20 MB, 8 shards, every start position, unclean elections. Part of
the suite `long`. LEAT_TEST_PARTITIONS=2000 makes a short run of it."""
import collections
import gzip
import os
import pathlib
import signal
import struct
import subprocess
import sys
import time

import leat_system
from leat_cluster import Cluster
from leat_system import Peer, SystemTest, clean_environment, kafka_frame, program, until

PARTITIONS = int(os.environ.get("LEAT_TEST_PARTITIONS", "50000"))
TOPICS = [f"t{n}" for n in range(10)]
LARGE = 20_000_000
MIB = 1 << 20
WAIT_S = 300
# What docs/develop/libleat-consumer.md states.
PARTITION_BYTES, FIXED_BYTES = 1024, 8 * MIB


def crc32c(data):
    crc = 0xFFFFFFFF
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
    return crc ^ 0xFFFFFFFF


def varint(number):
    number, out = number << 1, b""
    while number >= 128:
        number, out = number >> 7, out + bytes([number & 127 | 128])
    return out + bytes([number])


def batch_of(keys, value=b"", compressed=False):
    now = int(time.time() * 1000)
    bodies = (b"\0\0" + varint(n) + varint(len(key)) + key.encode() + varint(len(value)) + value
              + b"\0" for n, key in enumerate(keys))
    records = b"".join(varint(len(body)) + body for body in bodies)
    tail = struct.pack(">hiqqqhii", compressed, len(keys) - 1, now, now, -1, -1, -1, len(keys))
    tail += gzip.compress(records, 6) if compressed else records
    return struct.pack(">qiibI", 0, len(tail) + 9, -1, 2, crc32c(tail)) + tail


def text(name):
    return struct.pack(">h", len(name)) + name.encode()


def kafka_ask(broker, key, version, body):
    with Peer(broker, greet=False, timeout=WAIT_S) as peer:
        peer.send(kafka_frame(key, version, body))
        return peer.exactly(struct.unpack(">i", peer.exactly(4))[0])[4:]


def append(broker, topic, partitions, batch):
    """The same batch into each partition. Returns the partitions that refused it."""
    rows = b"".join(struct.pack(">ii", p, len(batch)) + batch for p in partitions)
    answer = kafka_ask(broker, 0, 3, struct.pack(">hhii", -1, -1, 60000, 1) + text(topic)
                       + struct.pack(">i", len(partitions)) + rows)
    at = 4 + len(text(topic)) + 4
    results = struct.iter_unpack(">ihqq", answer[at:at + 22 * len(partitions)])
    return [partition for partition, error, _, _ in results if error]


class Model:
    """The keys of the records in each partition, by offset."""

    def __init__(self, topics, partitions):
        self.topics, self.partitions = topics, partitions
        self.keys = []

    def write(self, broker, *keys, **options):
        """The same records into every partition."""
        batch = batch_of(keys, **options)
        for topic in self.topics:
            left = list(range(self.partitions))

            def is_stored(topic=topic, left=left):
                left[:] = append(broker, topic, left, batch)
                return not left

            until(is_stored, WAIT_S, f"records in all partitions of {topic}")
        self.keys += keys

    def records(self, start=0):
        return {f"{topic} {partition} {offset} {key}" for topic in self.topics
                for partition in range(self.partitions)
                for offset, key in enumerate(self.keys) if offset >= start}


class Reader:
    """One `leat consume` that runs until it is stopped."""

    def __init__(self, test, brokers, *args, form="%t %p %o %k\\n"):
        name = pathlib.Path(test.directory) / f"reader-{time.monotonic_ns()}"
        self.out, self.err = name.with_suffix(".out"), name.with_suffix(".err")
        with open(self.out, "wb") as out, open(self.err, "wb") as err:
            self.process = subprocess.Popen(
                [program("leat"), "consume", *args, "-b", brokers, "-f", form, "--timeout", "2m"],
                stdout=out, stderr=err,
                env=clean_environment(XDG_CONFIG_HOME=test.directory))
        test.addCleanup(self.process.wait)
        test.addCleanup(self.process.kill)

    def lines(self):
        return self.out.read_text().splitlines()

    def wait_for(self, records):
        least = sum(len(record) + 1 for record in records)

        def has_all():
            assert self.process.poll() is None, self.err.read_text()
            return self.out.stat().st_size >= least and records <= set(self.lines())

        until(has_all, WAIT_S, f"{len(records)} records in {self.out}")

    def peak_bytes(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return int(status.split("VmHWM:")[1].split()[0]) * 1024

    def stop(self):
        """End it cleanly, with its last commit; returns what it has read."""
        self.process.send_signal(signal.SIGINT)
        code = self.process.wait(WAIT_S)
        assert code in (130, -signal.SIGINT), f"exit status {code}: {self.err.read_text()}"
        return self.lines()


class ConsumerModel(SystemTest):
    def eight_shards(self):
        broker = self.broker(args=["--shards", "8"])
        self.addresses = broker.address
        return broker

    def ask(self, *args, **options):
        done = subprocess.run([program("leat"), *args, "-b", self.addresses, "--timeout", "5m"],
                              text=True, capture_output=True, timeout=WAIT_S, check=False,
                              env=clean_environment(XDG_CONFIG_HOME=self.directory), **options)
        self.assertEqual(done.returncode, 0, f"{args}: {done.stderr}")
        return done.stdout

    def assert_exactly(self, lines, records):
        """Each record once, and in order within its partition."""
        self.assertEqual((len(lines), sorted(set(lines) ^ records)[:5]), (len(records), []))
        offsets = collections.defaultdict(list)
        for line in lines:
            topic, partition, offset, _ = line.split(" ", 3)
            offsets[topic, partition].append(int(offset))
        self.assertTrue(all(found == sorted(found) for found in offsets.values()))

    def read_exactly(self, records, *args, **options):
        """Returns the reader's peak memory."""
        reader = Reader(self, self.addresses, *args, **options)
        reader.wait_for(records)
        peak = reader.peak_bytes()
        self.assert_exactly(reader.stop(), records)
        return peak

    def assert_memory(self, peak, buffer_bytes, partitions, oversized=0):
        print(f"{partitions} partitions, buffer {buffer_bytes // MIB} MiB, oversized batches "
              f"{oversized // MIB} MiB: peak {peak / MIB:.1f} MiB", file=sys.stderr)
        self.assertLess(peak, 2 * buffer_bytes + partitions * PARTITION_BYTES + FIXED_BYTES
                        + oversized)

    def committed(self, group):
        """How many partitions have an offset."""
        rows = self.ask("group", "describe", group, "-o", "tsv", "--no-header").splitlines()
        return sum(row.split("\t")[2].isdigit() for row in rows)

    def test_every_start_position_in_many_partitions(self):
        broker = self.eight_shards()
        model = Model(TOPICS, PARTITIONS // len(TOPICS))
        for topic in TOPICS:
            self.ask("topic", "create", topic, "-p", str(model.partitions))
        model.write(broker, "a", value=bytes(200))
        moment_ms = int(time.time() * 1000) + 1
        until(lambda: time.time() * 1000 > moment_ms + 1)
        model.write(broker, "b", value=bytes(200))

        small = ("-X", "fetch.buffer.bytes=2M")
        peak = self.read_exactly(model.records(), "^t", "-g", "earliest", *small)
        self.assert_memory(peak, 2 * MIB, PARTITIONS)
        self.read_exactly(model.records(1), *TOPICS, "-g", "time", "-O", f"@{moment_ms}")
        self.read_exactly(model.records(1), *TOPICS, "-O", "1")
        quiet = Reader(self, self.addresses, *TOPICS, "-g", "latest", "-O", "latest",
                       "-X", "session.timeout.ms=10s")
        until(lambda: "latest" in self.ask("group", "list"), WAIT_S, "the group")
        until(lambda: self.committed("latest") == PARTITIONS, WAIT_S, "the start positions")
        quiet.process.kill()
        self.assertEqual(quiet.lines(), [])

        model.write(broker, "c")
        self.read_exactly(model.records(2), *TOPICS, "-g", "earliest")
        self.read_exactly(model.records(2), *TOPICS, "-g", "latest", "-O", "latest")

    def test_large_records_on_every_shard(self):
        self.eight_shards()
        partitions = 24
        self.ask("topic", "create", "large", "-p", str(partitions), "-c", "max.message.bytes=32M")
        for partition in range(partitions):
            self.ask("produce", "large", "-p", str(partition), input="x" * LARGE + "\nsmall\n")
        records = {f"large {partition} {offset} {size}" for partition in range(partitions)
                   for offset, size in enumerate((LARGE, len("small")))}
        peak = self.read_exactly(records, "large", "-g", "g", form="%t %p %o %s\\n")
        self.assert_memory(peak, 32 * MIB, partitions, oversized=3 * LARGE)

    def test_a_batch_that_decompresses_to_300_mb(self):
        broker = self.eight_shards()
        model = Model(["packed"], 2)
        self.ask("topic", "create", "packed", "-p", "2")
        model.write(broker, *map(str, range(3000)), value=bytes(100_000), compressed=True)
        model.write(broker, "behind")
        peak = self.read_exactly(model.records(), "packed", "-g", "g",
                                 "-X", "fetch.buffer.bytes=2M")
        self.assert_memory(peak, 2 * MIB, 2)

    def test_unclean_elections(self):
        """Two replicas lead in turn, each without the other's records. One consumer runs through
        the last election, and a group's member is restarted after it."""
        cluster = Cluster(self.directory, 5, args=["--shards", "8"])
        voters, (first, second) = cluster.nodes[:3], cluster.nodes[3:]
        cluster.controllers = ",".join(f"{node.id}@{node.public}" for node in voters)
        self.brokers.extend(cluster.nodes)
        cluster.start()
        self.addresses = ",".join(node.public for node in voters)
        self.ask("cluster", "wait", "--count", "5")
        partitions = max(PARTITIONS // 100, 1)
        replicas = b"".join(struct.pack(">4i", p, 2, first.id, second.id)
                            for p in range(partitions))
        kafka_ask(voters[0], 19, 0, struct.pack(">i", 1) + text("t")
                  + struct.pack(">ihi", -1, -1, partitions) + replicas
                  + struct.pack(">ii", 0, 60000))
        self.ask("topic", "set", "t", "min.insync.replicas=1",
                 "unclean.leader.election.enable=true", "-y")
        logs = {first: Model(["t"], partitions), second: Model(["t"], partitions)}
        logs[first].write(first, "both")
        logs[second].keys.append("both")

        def lead(old, new, *keys):
            self.assertEqual(old.stop(), 0)
            if not new.running():
                new.start()
            logs[new].write(new, *keys)

        lead(second, first, "a1")
        lead(first, second, "b1", "b2", "b3", "b4", "b5")
        lead(second, first, "c1", "c2")
        running = Reader(self, self.addresses, "t")
        running.wait_for(logs[first].records())
        self.read_exactly(logs[first].records(), "t", "-g", "g")
        lead(first, second, "d1")
        running.wait_for(logs[second].records())
        self.assertEqual(set(running.stop()), logs[first].records() | logs[second].records())
        self.assertIn("unclean election", running.err.read_text())
        restarted = Reader(self, self.addresses, "t", "-g", "g")
        restarted.wait_for(logs[second].records(1))
        self.assertLessEqual(set(restarted.stop()), logs[second].records())
        self.assertIn("unclean election", restarted.err.read_text())


if __name__ == "__main__":
    leat_system.main()
