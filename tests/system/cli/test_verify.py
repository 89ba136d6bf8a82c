#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat verify` as an operator runs it on a new cluster: it proves, finds, ends when it is
told to, and leaves nothing behind."""
import json
import os
import pathlib
import signal
import subprocess
import time

from leat_system import SystemTest, clean_environment, main, program, until


class Verify(SystemTest):
    def run_it(self, broker, *args):
        process = subprocess.Popen(
            [program("leat"), "verify", "-b", broker.address, "-o", "json", *args],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=clean_environment())
        self.addCleanup(process.kill)
        return process

    def end(self, process, code):
        """What it counted."""
        out, err = process.communicate(timeout=200)
        self.assertEqual(process.returncode, code, err + out)
        return {row["name"]: row["count"] for row in json.loads(out)["items"]}

    def names(self, broker, noun):
        told = broker.leat(noun, "list", "-o", "json").stdout
        return [row["name"] for row in json.loads(told)["items"]]

    def nothing_is_left(self, broker):
        self.assertEqual(self.names(broker, "topic"), [])
        self.assertEqual(self.names(broker, "group"), [])

    def children(self, process):
        path = pathlib.Path(f"/proc/{process.pid}/task/{process.pid}/children")
        return [int(pid) for pid in path.read_text().split()]

    def test_promises_hold_while_members_are_in_trouble(self):
        broker = self.broker()
        counts = self.end(self.run_it(broker, "--bytes", "2M", "--every", "4s", "--slow", "3s",
                                      "-X", "session.timeout.ms=4s"), 0)
        self.assertGreater(counts["acknowledged"], 10000)
        for trouble in ("members_killed", "members_stopped", "members_slow", "members_left"):
            self.assertGreater(counts[trouble], 0, trouble)
        self.nothing_is_left(broker)

    def test_transactions_end_in_every_way(self):
        broker = self.broker()
        counts = self.end(self.run_it(broker, "--transactions", "--bytes", "100K", "--rate", "0",
                                      "--every", "100ms"), 0)
        for outcome in ("committed", "aborted", "fenced", "timed_out"):
            self.assertGreater(counts[f"transactions_{outcome}"], 0, outcome)
        self.nothing_is_left(broker)
        self.assertEqual(broker.leat("verify", "--transactions", "--compact").returncode, 2)

    def test_uncommitted_records_are_noticed(self):
        counts = self.end(self.run_it(self.broker(), "--transactions", "--bytes", "10K", "-X",
                                      "isolation.level=read_uncommitted"), 1)
        self.assertGreater(counts["read_uncommitted"], 0)

    def test_deleted_records_are_missed(self):
        """What somebody takes away is gone, whoever it was."""
        broker = self.broker()
        broker.leat("topic", "create", "t", "-p", "1")
        process = self.run_it(broker, "-d", "20s", "--topic", "t", "--every", "2s")

        def trim():
            """Until a group that was behind has missed something."""
            broker.leat("topic", "trim", "t", "--before", "latest", "-y")
            return process.poll() is not None

        until(trim, 120, "its end")
        counts = self.end(process, 1)
        self.assertGreater(counts["lost"] + counts["skipped"], 0)
        self.assertEqual(self.names(broker, "topic"), ["t"])

    def test_groups_read_records_of_megabytes_until_enough_bytes_are_written(self):
        broker = self.broker()
        began = time.monotonic()
        # Without a rate, a slow broker gets more than it can answer before requests time out.
        counts = self.end(self.run_it(broker, "--bytes", "30M", "--largest", "3M", "--calm",
                                      "--rate", "600"), 0)
        self.assertGreaterEqual(counts["bytes_acknowledged"], 30 << 20)
        # The synchronous producer gives up a record that has waited for 10 s.
        self.assertLessEqual(counts["written"] - counts["acknowledged"],
                             (time.monotonic() - began) // 10)
        self.nothing_is_left(broker)

    def test_a_compacted_topic_whose_tombstones_expire_is_right(self):
        broker = self.broker()
        process = self.run_it(broker, "--compact", "-d", "1h", "-p", "1", "--keys", "2000",
                              "--every", "500ms", "--largest", "1K", "-c", "segment.bytes=64K",
                              "-c", "delete.retention.ms=1")
        # The second compaction removes tombstones, and scans go on until the third.
        until(lambda: len(broker.events("log_compacted")) >= 3, 120, "three compactions")
        process.send_signal(signal.SIGINT)
        self.assertGreater(self.end(process, 130)["compacted_away"], 0)
        self.nothing_is_left(broker)

    def test_the_last_line_says_that_nothing_was_compacted(self):
        process = self.run_it(self.broker(), "--compact", "--bytes", "100K", "--largest", "1K")
        _, err = process.communicate(timeout=200)
        self.assertEqual(process.returncode, 0, err)
        self.assertIn("compaction removed nothing", err.splitlines()[-1])

    def test_keys_that_a_compacted_topic_has_lost_are_missed(self):
        broker = self.broker()
        broker.leat("topic", "create", "t", "-p", "1", "-c", "cleanup.policy=compact,delete")
        process = self.run_it(broker, "--compact", "--bytes", "500K", "--topic", "t",
                              "--largest", "1K")
        until(lambda: broker.leat("topic", "trim", "t", "--before", "latest", "-y")
              and process.poll() is not None, 120, "its end")
        self.assertGreater(self.end(process, 1)["lost"], 0)

    def test_ctrl_c_ends_it_and_all_that_it_has_started(self):
        broker = self.broker()
        process = self.run_it(broker, "-d", "1h")
        until(lambda: len(self.children(process)) > 5, 90, "producers and members")
        children = self.children(process)
        process.send_signal(signal.SIGINT)
        self.end(process, 130)
        self.assertEqual([pid for pid in children if os.path.exists(f"/proc/{pid}")], [])
        self.nothing_is_left(broker)

    def test_nobody_is_there(self):
        broker = self.broker()
        broker.stop()
        done = broker.leat("verify", "--timeout", "1s")
        self.assertEqual(done.returncode, 3, done.stderr)


if __name__ == "__main__":
    main()
