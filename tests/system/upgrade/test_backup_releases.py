#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Brokers of earlier releases can be backed up, and refuse a restore below level 3. Backups go
both ways between 0.18.0 and this tree."""
import subprocess

import releases
from cli import test_backup
from leat_backup import decode
from leat_system import clean_environment, main


class Releases(test_backup.BackupTest):
    def filled_broker(self, release):
        source = self.broker("source", start=False)
        source.leatd = release.program("leatd")
        source.start()
        self.leat(source, "topic", "create", "t", "-p", "3", "-c", "retention.ms=30d")
        self.fill(source, "t", 8, "-K", " ", "-z", "lz4")
        self.leat(source, "consume", "t", "-g", "g", "-c", "900")
        self.leat(source, "topic", "trim", "t", "--before", "5", "-y")
        return source

    def back_up(self, release):
        source, target = self.filled_broker(release), self.broker("target")
        data = self.leat(source, "backup")
        self.leat(source, "restore", "--prefix", "x", data=data, code=test_backup.REFUSED)
        self.assertIn("'leat cluster upgrade'", self.said)
        self.assertEqual(self.topics(source), ["t"])
        self.leat(target, "restore", data=data)
        self.assertEqual(self.records(target, "t"), self.records(source, "t"))
        self.assertTrue(decode(data)["t"].commits)
        self.assertEqual(decode(self.leat(target, "backup")), decode(data))

    def test_first(self):
        self.back_up(releases.FIRST)

    def test_second(self):
        self.back_up(releases.SECOND)

    def test_fourth(self):
        old, new = self.filled_broker(releases.FOURTH), self.broker("target")

        def old_tool(*args, data=b""):
            return subprocess.check_output([releases.FOURTH.program("leat"), *args], input=data,
                                           env=clean_environment(LEAT_BROKERS=old.address),
                                           cwd=self.directory, timeout=180)

        records, data = self.records(old, "t"), old_tool("backup")
        self.assertTrue(decode(data)["t"].commits)
        self.assertEqual(decode(self.leat(old, "backup")), decode(data))
        self.leat(new, "restore", data=data)
        self.assertEqual(self.records(new, "t"), records)
        self.leat(old, "topic", "delete", "t", "-y")
        old_tool("restore", data=self.leat(new, "backup"))
        self.assertEqual(self.records(old, "t"), records)
        self.assertEqual(decode(old_tool("backup")), decode(data))


if __name__ == "__main__":
    main()
