#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The examples that promise something for the case that they are killed: they are killed again and
again, and what they promise holds."""
import collections
import contextlib
import pathlib
import random
import sqlite3
import subprocess
import time
import unittest

from leat_build import build
from leat_system import SystemTest, clean_environment, main, until

FOLDER = build() / "client/examples"


class Example(SystemTest):
    def setUp(self):
        super().setUp()
        self.b = self.broker()

    def leat(self, *args, **options):
        done = self.b.leat(*args, **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    @contextlib.contextmanager
    def running(self, name, *args):
        """It runs until the end of the block, and is killed there."""
        process = subprocess.Popen([FOLDER / f"example_{name}", self.b.address, *map(str, args)],
                                   env=clean_environment())
        try:
            yield process
        finally:
            process.kill()
            process.wait()


@unittest.skipUnless((FOLDER / "example_count").exists(), "NOT RUN: libsqlite3-dev is not here")
class Count(Example):
    RECORDS = 200_000  # at a time

    def total(self):
        """The sum of all counts; 0 before there are tables."""
        try:
            with contextlib.closing(sqlite3.connect(self.database, timeout=30)) as db:
                return db.execute("SELECT total(records) FROM counts").fetchone()[0]
        except sqlite3.OperationalError:
            return 0

    def test_every_record_counts_once_however_often_it_is_killed(self):
        self.database = pathlib.Path(self.directory) / "counts.db"
        seed = random.randrange(1 << 32)
        print(f"seed {seed}")
        chance = random.Random(seed)
        self.leat("topic", "create", "t", "-p", "12")
        keys, kills = [], 0
        while (before := self.total()) < len(keys) or kills <= 3:
            if before >= len(keys):
                more = [f"key{chance.randrange(100)}" for _ in range(self.RECORDS)]
                self.leat("produce", "t", "-K", ":", input="".join(f"{key}:x\n" for key in more))
                keys += more
            with self.running("count", "t", self.database):
                until(lambda: self.total() > before, 60, "another record being counted")
                time.sleep(chance.random() * 0.02)  # somewhere in a transaction
            kills += 1
        with contextlib.closing(sqlite3.connect(self.database)) as db:
            counted = {key.decode(): n for key, n in db.execute("SELECT * FROM counts")}
        self.assertEqual(counted, collections.Counter(keys))
        print(f"killed {kills} times")


class Follow(Example):
    def lines(self):
        return self.leat("consume", "t", "-e", "-f", "%k|%v\\n").splitlines()

    def expect(self, count):
        """All lines so far, under their keys; nothing else."""
        wanted = {f"k{n % 7}|k{n % 7} line {n}" for n in range(count)}
        until(lambda: wanted <= set(self.lines()), 60, f"{count} lines")
        self.assertEqual(set(self.lines()), wanted)

    def write(self, first, end):
        with open(self.log, "a") as log:
            log.writelines(f"k{n % 7} line {n}\n" for n in range(first, end))

    def test_lines_arrive_through_rotations_and_crashes(self):
        self.log = pathlib.Path(self.directory) / "access.log"
        state = pathlib.Path(self.directory) / "state"
        self.leat("topic", "create", "t", "-p", "1")
        self.write(0, 100)
        with self.running("follow", "t", self.log, state):
            self.expect(100)
            self.write(100, 200)
            self.log.rename(f"{self.log}.1")
            self.write(200, 300)
            self.expect(300)
        self.write(300, 400)  # nobody looks
        self.log.rename(f"{self.log}.2")
        self.write(400, 500)
        with open(self.log, "a") as log:
            log.write("k3 line")
        with self.running("follow", "t", self.log, state):
            self.expect(500)
            with open(self.log, "a") as log:
                log.write(" 500\n")
            self.expect(501)
            self.log.write_text("")
            until(lambda: state.read_text().endswith(" 0\n"))
        self.assertLess(len(self.lines()), 501 + 200)  # it does not begin anew


if __name__ == "__main__":
    main()
