#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The first release and this one: its data directory is opened by this one, both run in one
cluster, brokers go there and back under load, and after the upgrade the old one is kept out.
test_releases.py does the same with the later releases."""
import json
import pathlib
import subprocess
import sys

import leat_system
from leat_cluster import ClusterTest
from leat_system import SystemTest, until
from releases import FIRST, NEWEST_LEVEL

sys.path.insert(0, str(pathlib.Path(__file__).parents[1] / "data"))
import make_level1  # noqa: E402


def first_release():
    return FIRST.program("leatd")


def identity(broker):
    return (broker.data / "identity").read_text()


def wait_for_newest_format(broker):
    until(lambda: f"version = {NEWEST_LEVEL}\n" in identity(broker), what="the newest format")


class Directory(SystemTest):
    def old_directory(self):
        subprocess.run(["tar", "xf", str(make_level1.ARCHIVE)], cwd=self.directory, check=True)
        told = make_level1.expected(
            json.loads((pathlib.Path(self.directory) / "level1.json").read_text()))
        return self.broker("level1", make_level1.ARGS), told

    def leat(self, broker, *args, code=0):
        done = broker.leat(*args)
        self.assertEqual(done.returncode, code, f"{args}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def test_everything_is_there_and_stays(self):
        broker, told = self.old_directory()
        self.assertEqual(make_level1.answers(broker), told)
        self.assertIn("version = 1\n", identity(broker))
        self.assertIn(f"all brokers support level {NEWEST_LEVEL}",
                      self.leat(broker, "cluster", "status"))

        plan = self.leat(broker, "cluster", "upgrade", "--dry-run")
        for words in ("level 2: data directories", "level 3: data directories",
                      "no records are deleted"):
            self.assertIn(words, plan)
        self.leat(broker, "cluster", "upgrade", code=2)  # nobody is here to ask
        self.assertIn("version = 1\n", identity(broker))
        self.leat(broker, "cluster", "upgrade", "-y")
        wait_for_newest_format(broker)
        self.leat(broker, "cluster", "upgrade", "-y")  # once more does no harm
        self.assertIn(f"feature level {NEWEST_LEVEL}", self.leat(broker, "cluster", "status"))

        broker.restart()
        self.assertEqual(make_level1.answers(broker), told)
        broker.kill()
        broker.start()
        self.assertEqual(make_level1.answers(broker), told)

    def test_what_was_kept_too_long_goes_with_the_upgrade(self):
        broker, _ = self.old_directory()
        self.leat(broker, "topic", "create", "quiet", "-c", "retention.ms=1s")
        done = broker.leat("produce", "quiet", input="one\ntwo\n")
        self.assertEqual(done.returncode, 0, done.stderr)
        until(lambda: "of records will be deleted" in
              self.leat(broker, "cluster", "upgrade", "--dry-run"), what="what is overdue")
        self.assertEqual(self.leat(broker, "consume", "quiet", "-e", "-q"), "one\ntwo\n")
        self.leat(broker, "cluster", "upgrade", "-y")
        until(lambda: self.leat(broker, "consume", "quiet", "-e", "-q") == "",
              what="an empty topic")

    def test_release_before_goes_on_where_this_one_crashed(self):
        broker, _ = self.old_directory()
        for topic in ("orders", "newest"):
            done = broker.leat("produce", topic, "-K", ":", input="".join(
                f"k{n % 50}:value {n} of this release\n" for n in range(20000)))
            self.assertEqual(done.returncode, 0, done.stderr)
        self.leat(broker, "topic", "trim", "trimmed", "--before", "80", "-y")
        self.leat(broker, "topic", "create", "short-lived")
        self.leat(broker, "topic", "delete", "short-lived", "-y")
        told = make_level1.answers(broker)
        broker.kill()
        broker.leatd = first_release()
        broker.start()
        self.assertEqual(make_level1.answers(broker), told)
        broker.restart()
        self.assertEqual(make_level1.answers(broker), told)

    def test_new_directory_is_of_the_newest_level(self):
        broker = self.broker()
        wait_for_newest_format(broker)
        self.assertIn(f"feature level {NEWEST_LEVEL}", self.leat(broker, "cluster", "status"))

    def test_new_cluster_leaves_room_for_the_release_before(self):
        folder = pathlib.Path(self.directory) / "formatted"
        subprocess.run([leat_system.program("leat"), "cluster", "format", "--level", "1", "--node",
                        "1@127.0.0.1:9092", "--out", str(folder)], check=True, capture_output=True)
        config = folder / "node-1.conf"
        id = next(line for line in config.read_text().splitlines() if line.startswith("cluster.id"))
        broker = self.broker(args=["--cluster.id", id.split()[-1]])
        self.assertIn(f"feature level 1; all brokers support level {NEWEST_LEVEL}",
                      self.leat(broker, "cluster", "status"))
        checked = subprocess.run([first_release(), "--config", str(config), "--check"],
                                 capture_output=True, text=True)
        self.assertEqual(checked.returncode, 0, checked.stderr)

    def test_release_before_says_why_it_does_not_open_it(self):
        broker = self.broker()
        wait_for_newest_format(broker)
        broker.leatd = first_release()
        broker.stop()
        broker.launch()
        self.assertEqual(broker.wait(), 1)
        self.assertIn("a newer broker wrote it", broker.log())


# All that writes a log which brokers of both releases read. None of it may stop the old one.
WRITES = """
topic create mixed -p 2 -r 3 -c retention.ms=1d
topic set mixed segment.bytes=1M cleanup.policy=compact
topic unset mixed cleanup.policy
topic grow mixed -p 3
produce mixed -k a
topic trim mixed --before 1 -y
consume mixed -g mixed -c 1 -O earliest --idle 2s
group reset mixed --to earliest -y
group delete mixed -y
partition move mixed/0 --to 3,1 --rate 1M
partition cancel mixed/0
partition elect mixed/1
broker drain 2
broker undrain 2
cluster quorum --remove 2
cluster quorum --add 2
user add ann
acl add ann --producer mixed
quota set --user ann producer_byte_rate=1M
"""
# What this release may take as a topic's setting, and the first one perhaps not.
ODD_VALUES = ("", "0", "1", "-1", "max", " 1 ")


class Mixed(ClusterTest):
    release = FIRST

    def change(self, node, leatd):
        """Another release's program on the same directory; the next may follow then."""
        self.assertEqual(node.stop(), 0, node.log())
        node.leatd = leatd
        node.start()
        until(lambda: self.all.in_sync("load"), what="every replica in sync again")

    def write_all(self, old):
        """Answers may be what they like. What counts is that the old broker goes on."""
        while self.all.controller() is old:  # the new release is to decide what is written
            self.change(old, old.leatd)
        for line in WRITES.strip().splitlines():
            done = self.all.leat(*line.split(), input="record\n", cwd=self.directory)
            self.assertIn(done.returncode, (0, 1, 6), f"{line}: {done.stdout}{done.stderr}")
        for row in self.all.json("topic", "options")["items"]:
            for value in (row["default"], *ODD_VALUES):
                self.all.leat("topic", "set", "mixed", f"{row['key']}={value}")
        for row in self.all.json("config", "list")["items"]:
            self.all.leat("config", "set", "--all", f"{row['key']}={row['value']}")
            self.all.leat("config", "unset", "--all", row["key"])
        self.all.ask("topic", "delete", "mixed", "-y")
        self.all.ask("topic", "create", "after")
        until(lambda: '"after"' in old.leat("topic", "list", "-o", "json").stdout,
              what="the old broker knows what was written last")
        self.assertTrue(old.running(), old.log())

    def refusal(self, *args):
        done = self.all.leat(*args)
        self.assertEqual(done.returncode, 1, done.stdout)
        return done.stderr

    def test_there_and_back_under_load_and_on(self):
        first = self.release.program("leatd")
        self.all = self.cluster(leatd=first)
        one, two, three = self.all.nodes
        self.all.create("load", partitions=6)
        client = self.verify(self.all, "load", 40, 2000, ["--calm"])
        self.change(one, None)
        self.change(two, None)
        self.write_all(three)
        for node in self.all.nodes:
            self.assertIn(f"version = {self.release.level}\n", identity(node))
        self.assertIn("broker 3 (version", self.refusal("cluster", "upgrade", "-y"))
        self.change(two, first)
        self.change(one, first)
        for node in self.all.nodes:
            self.change(node, None)
        client.verdict()

        self.all.ask("cluster", "upgrade", "-y")
        for node in self.all.nodes:
            wait_for_newest_format(node)
        self.old_one_stays_out(three, first)

    def old_one_stays_out(self, node, first):
        """With its directory it does not start, with an empty one it is not let in."""
        node.leatd = first
        node.stop()
        node.launch()
        self.assertEqual(node.wait(), 1)
        self.assertIn("a newer broker wrote it", node.log())
        node.wipe()
        node.launch()
        refused = until(lambda: [e for n in self.all.nodes[:2] for e in n.events("broker_refused")],
                        what="a word about the old broker")
        self.assertIn("broker 3", refused[0]["message"])
        self.assertEqual(len(refused), 1)
        self.assertTrue(node.running(), node.log())
        self.all.ask("topic", "create", "late", "-r", "2")


if __name__ == "__main__":
    leat_system.main()
