#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat verify --compact` over 5.5 GiB with default settings, on one broker and on three, with
restarts and kills. It takes up to 25 GB in TMPDIR.

LEAT_REAL_SIZE_BYTES lowers the amount; segments and the number of keys shrink with it."""
import json
import os
import pathlib
import re
import signal
import struct
import subprocess

from leat_cluster import ClusterTest
from leat_system import SANITIZED, SystemTest, clean_environment, main, program, until

DEFAULT_SEGMENT = 1 << 30
FULL_BYTES = DEFAULT_SEGMENT * 11 // 2
BYTES = int(os.environ.get("LEAT_REAL_SIZE_BYTES", FULL_BYTES))
# A small load is cut into more segments: the producer's buffer alone may hold one.
SEGMENT = DEFAULT_SEGMENT if BYTES >= FULL_BYTES else BYTES // 9
LAST_PAUSE = 5 if BYTES >= FULL_BYTES else 6
LARGEST = 4 << 20
FULL_SEGMENT = SEGMENT - LARGEST * 5 // 4  # the next batch did not fit
KEYS = SEGMENT // 4000
# A record has about 2,600 bytes. A segment takes at least two seconds, so that the test can act
# between two of them.
RATE = min(SEGMENT // 2600 // 2, 12000)
PATIENCE_S = 60 + BYTES // 5_000_000


def logged(broker):
    """Its log lines over all starts."""
    lines = broker.log_path.read_text(errors="replace").splitlines(keepends=True)
    return [json.loads(line) for line in lines if line.startswith("{") and line.endswith("\n")]


def compacted_bytes(events):
    """How many bytes each compaction began with."""
    return [int(re.search(r"(\d+) bytes became", event["message"])[1])
            for event in events if event["event"] == "log_compacted"]


def topic_files(broker, pattern):
    return [path for path in broker.data.glob("logs/*/" + pattern)
            if not path.parent.name.startswith("0" * 16)]


class Load:
    """The verifier. It is paused while it is ahead of the test, so that the order of events does
    not depend on the machine's speed."""

    def __init__(self, test, addresses, brokers):
        self.test, self.brokers = test, brokers
        self.errors = pathlib.Path(test.directory, "verify.log")
        with open(self.errors, "w") as errors:
            self.process = subprocess.Popen(
                [program("leat"), "verify", "--compact", "-b", addresses, "--topic", "table",
                 "--bytes", str(BYTES), "--largest", str(LARGEST), "--keys", str(KEYS),
                 "--rate", str(RATE), "--every", "30s" if SEGMENT == DEFAULT_SEGMENT else "2s",
                 "-X", "buffer.bytes=8M", "--timeout", "30s", "-o", "json"],
                stdout=subprocess.PIPE, stderr=errors, text=True, env=clean_environment())
        test.addCleanup(self.process.kill)
        self.segments = set()
        self.peak_kib = 0

    def note_memory(self):
        status = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        self.peak_kib = max([self.peak_kib, *map(int, re.findall(r"VmHWM:\s*(\d+)", status))])

    def run_until(self, condition, what, pause_at):
        """The verifier is paused once `pause_at` segments are full."""
        def step():
            self.test.assertIsNone(self.process.poll(), self.errors.read_text())
            self.note_memory()
            for broker in self.brokers:
                self.test.assertTrue(broker.running(), broker.log())
                self.segments.update(path.name for path in topic_files(broker, "*.log"))
            is_ahead = len(self.segments) > pause_at
            self.process.send_signal(signal.SIGSTOP if is_ahead else signal.SIGCONT)
            return condition()

        until(step, PATIENCE_S, what)

    def pause(self):
        self.process.send_signal(signal.SIGSTOP)

    def verdict(self):
        def has_ended():
            self.note_memory()
            return self.process.poll() is not None

        self.process.send_signal(signal.SIGCONT)
        until(has_ended, PATIENCE_S + 300, "the verifier's end")
        out, _ = self.process.communicate()
        self.test.assertEqual(self.process.returncode, 0, self.errors.read_text() + out)
        return {row["name"]: row["count"] for row in json.loads(out)["items"]}


class RealSize(ClusterTest):
    def create_topic(self, leat, replicas):
        smaller = ["-c", f"segment.bytes={SEGMENT}"] if SEGMENT < DEFAULT_SEGMENT else []
        done = leat("topic", "create", "table", "-p", "1", "-r", str(replicas), *smaller,
                    "-c", "cleanup.policy=compact",
                    "-c", f"max.message.bytes={LARGEST + (1 << 20)}")
        self.assertEqual(done.returncode, 0, done.stderr)

    def assert_no_damage(self, broker):
        self.assertEqual(
            [event for event in logged(broker) if event["level"] != "info" and re.search(
                "damage|corrupt|records_missing|not_compacted", event["event"] + event["message"])],
            [])

    def await_first_compaction(self, load, pause_at):
        """Each broker's first since its start; it must have had a full segment before it."""
        def all_have_compacted():
            for broker in load.brokers:
                self.assert_no_damage(broker)
            return all(compacted_bytes(broker.events()) for broker in load.brokers)

        load.run_until(all_have_compacted, "a compaction on each broker", pause_at)
        for broker in load.brokers:
            # A small segment may have been rewritten just before the kill, and is smaller then.
            if SEGMENT == DEFAULT_SEGMENT:
                self.assertGreaterEqual(compacted_bytes(broker.events())[0], FULL_SEGMENT)

    def disturb(self, load, is_in_sync):
        def start_again(broker, pause_at):
            # A start may take longer than the rest of a small load.
            if SEGMENT < DEFAULT_SEGMENT:
                load.pause()
            broker.start()
            load.run_until(is_in_sync, "every replica in sync", pause_at)

        def is_rewriting(broker):
            return topic_files(broker, "*.log.tmp") or broker.events("log_compacted")

        # Killed while the first segment is written.
        load.run_until(lambda: load.segments, "the first records", pause_at=1)
        for broker in load.brokers:
            broker.kill()
            start_again(broker, pause_at=1)
        self.await_first_compaction(load, pause_at=2)

        # Stopped cleanly, then killed while compaction writes a new segment.
        for broker in load.brokers:
            self.assertEqual(broker.stop(), 0, broker.log())
            start_again(broker, pause_at=2)
        waiting = list(load.brokers)
        while waiting:
            load.run_until(lambda: any(map(is_rewriting, waiting)), "a compaction", pause_at=4)
            broker = next(filter(is_rewriting, waiting), None)
            if broker is not None:
                waiting.remove(broker)
                broker.kill()
                start_again(broker, pause_at=4)
        load.run_until(lambda: len(load.segments) > LAST_PAUSE, "more segments", LAST_PAUSE)
        self.await_first_compaction(load, LAST_PAUSE)

    def check(self, load, is_in_sync):
        self.disturb(load, is_in_sync)
        counts = load.verdict()
        print({name: count for name, count in counts.items() if count}, f"{load.peak_kib} KiB")
        self.assertGreaterEqual(counts["bytes_acknowledged"], BYTES)
        self.assertGreater(counts["compacted_away"], counts["acknowledged"] // 10)
        self.assertGreater(counts["tombstones"], 0)
        # Only what was on its way during a long pause may have failed.
        self.assertGreater(counts["acknowledged"], counts["written"] * 3 // 4)
        if not SANITIZED:
            self.assertLess(load.peak_kib, 300 * 1024)
        until(is_in_sync, PATIENCE_S, "every replica in sync")
        for broker in load.brokers:
            self.assertEqual(broker.stop(), 0, broker.log())
        for broker in load.brokers:
            self.assert_no_damage(broker)
            self.assertGreaterEqual(max(compacted_bytes(logged(broker))), FULL_SEGMENT)
            done = broker.leat("log", "verify", "-q", str(broker.data), timeout=PATIENCE_S)
            print(broker.data.name, "compacted", compacted_bytes(logged(broker)), done.stdout)
            self.assertEqual(done.returncode, 0, done.stdout + done.stderr)

    def test_one_broker(self):
        broker = self.broker()
        self.create_topic(broker.leat, 1)
        self.check(Load(self, broker.address, [broker]), lambda: True)

    def test_three_brokers(self):
        cluster = self.cluster(3)
        self.create_topic(cluster.leat, 3)
        self.check(Load(self, cluster.addresses, cluster.nodes), lambda: cluster.in_sync("table"))


class LargeFile(SystemTest):
    def test_leat_log_reads_a_file_beyond_4_gib(self):
        broker = self.broker()
        broker.leat("topic", "create", "table", "-p", "1")
        broker.leat("produce", "table", input="rescued\n")
        self.assertEqual(broker.stop(), 0)
        path, = topic_files(broker, "*.log")
        data = path.read_bytes()
        batch = data[:12 + struct.unpack_from(">i", data, 8)[0]]
        with open(path, "r+b") as f:
            for offset, position in (7, 1 << 32), (8, (1 << 32) + len(batch)):
                f.seek(position)
                f.write(struct.pack(">q", offset) + batch[8:])
        done = broker.leat("log", "dump", "--records", str(path), timeout=PATIENCE_S)
        self.assertEqual((done.returncode, done.stdout.count("rescued")), (1, 3))
        self.assertIn("offsets 1 to 6 are missing", done.stdout)
        self.assertIn(f"bytes at {(1 << 32) + len(batch)} ", done.stdout)


if __name__ == "__main__":
    main()
