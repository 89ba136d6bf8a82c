#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Brokers of earlier releases can be backed up, and refuse a restore."""
import releases
from cli import test_backup
from leat_backup import decode
from leat_system import main


class Releases(test_backup.BackupTest):
    def back_up(self, release):
        source, target = self.broker("source", start=False), self.broker("target")
        source.leatd = release.program("leatd")
        source.start()
        self.leat(source, "topic", "create", "t", "-p", "3", "-c", "retention.ms=30d")
        self.fill(source, "t", 8, "-K", " ", "-z", "lz4")
        self.leat(source, "consume", "t", "-g", "g", "-c", "900")
        self.leat(source, "topic", "trim", "t", "--before", "5", "-y")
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


if __name__ == "__main__":
    main()
