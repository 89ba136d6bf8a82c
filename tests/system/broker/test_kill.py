#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker that is killed under load, again and again, beside `leat verify`.

Producers of every kind publish to every partition and groups read back; here the broker is
killed with SIGKILL and started again, some ten times. Every promise holds.
LEAT_TORTURE_SECONDS makes it longer.
"""
import json
import os
import random
import time

from leat_system import SANITIZED, SystemTest, main, until
from leat_verify import Verifier


class Killed(SystemTest):
    SECONDS = int(os.environ.get("LEAT_TORTURE_SECONDS", "8"))

    def ask(self, broker, *args, **options):
        done = broker.leat(*args, **options)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done

    def torture(self, broker):
        kills = 0
        while kills < 3:  # on a slow machine one load ends before that
            kills += self.kill_under_load(broker, f"torture{kills}")

    def kill_under_load(self, broker, topic, partitions=5, kill_every=0.7):
        self.ask(broker, "topic", "create", topic, "-p", str(partitions),
                  "-c", "segment.bytes=1M")
        verifier = Verifier(self, broker.address, topic, self.SECONDS)
        chance = random.Random(7)
        kills, slowest = 0, 0.0
        end = time.monotonic() + self.SECONDS
        while time.monotonic() < end and verifier.poll() is None:
            pause = time.monotonic() + kill_every * chance.uniform(0.2, 1.8)
            until(lambda: time.monotonic() > pause or verifier.poll() is not None)
            broker.kill()
            broker.start()
            kills += 1
            slowest = max(slowest, broker.ready_s)
        print(f"{kills} kills, slowest restart {slowest * 1000:.0f} ms")
        verifier.verdict()
        self.assertGreater(kills, 0)
        return kills

    def test_nothing_acknowledged_is_lost(self):
        self.torture(self.broker())

    def test_nor_with_two_shards_and_small_files(self):
        self.torture(self.broker(args=["--shards", "2", "--journal.file.bytes", "4M",
                                 "--journal.files", "4", "--memory.hot", "4M"]))

    def test_nor_without_io_uring(self):
        self.torture(self.broker(args=["--disk.io", "posix"]))

    def test_a_start_with_two_gigabytes_replays_only_the_journals(self):
        count = (32 if SANITIZED else 2048) << 20 >> 13
        broker = self.broker()
        self.ask(broker, "topic", "create", "big", "-p", "4")
        self.ask(broker, "bench", "produce", "--topic", "big", "-s", "8K", "--batch", "256K",
                  "--records", str(count), "-q", timeout=300)
        broker.kill()
        broker.start()
        print(f"serving again after {broker.ready_s * 1000:.0f} ms")
        # By default a shard's journal has 8 files of 32 MiB, whatever its logs hold.
        ready = broker.events("broker.ready")[-1]
        self.assertLessEqual(ready["recovered_bytes"], ready["shards"] * 8 * (32 << 20))
        out = self.ask(broker, "topic", "describe", "big", "-o", "json").stdout
        records = sum(row["end"] - row["start"] for row in json.loads(out)["items"])
        self.assertEqual(records, count)


if __name__ == "__main__":
    main()
