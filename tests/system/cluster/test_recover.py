#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leat cluster recover, and docs/operate/lost-quorum.md as printed."""
import hashlib
import json
import os
import shutil

from leat_cluster import Cluster, ClusterTest, spread
from leat_pages import Page
from leat_system import main, until
from releases import FIRST

REFUSED, USAGE, NOT_FOUND = 1, 2, 5
PATIENCE_S = 60


def lines(first, end):
    return "".join(f"{number}\n" for number in range(first, end))


def files(directory):
    return {path: hashlib.sha256(path.read_bytes()).digest() if path.is_file() else None
            for path in directory.rglob("*")}


class RecoverTest(ClusterTest):
    def begin(self, size=3, voters=3, leatd=None):
        """A cluster with 1,000 records in `orders`, of which group `g` has read 400."""
        self.c = cluster = Cluster(self.directory, size)
        cluster.controllers = ",".join(cluster.controllers.split(",")[:voters])
        self.brokers.extend(cluster.nodes)
        cluster.start(leatd)
        self.wait(size, "--healthy")
        cluster.create("orders", 1, size, **{"min.insync.replicas": str(min(size, 2))})
        cluster.ask("produce", "orders", input=lines(0, 1000))
        cluster.ask("consume", "orders", "-g", "g", "-O", "earliest", "-c", "400")
        self.wait(size, "--healthy")
        spread(cluster.ask)
        return cluster

    def wait(self, count, *more):
        self.c.ask("cluster", "wait", "--count", str(count), "--timeout", "50s", *more)

    def kill_all(self):
        running = [node for node in self.c.nodes if node.running()]
        for node in running:
            node.pause()
        for node in running:
            node.kill()

    def recover(self, *args):
        return self.c.leat("cluster", "recover", *map(str, args))

    def findings(self, *args):
        rows = self.c.json("cluster", "recover", *map(str, args))["items"]
        return [(row["state"], row["topic"], row["partition"], row["brokers"]) for row in rows]

    def assert_reads(self, topic, expected):
        until(lambda: self.c.leat("consume", topic, "-O", "earliest", "-e").stdout == expected,
              PATIENCE_S, f"the records of {topic}")

    def assert_records_and_offsets_are_there(self):
        self.assert_reads("orders", lines(0, 1000))
        self.c.ask("produce", "orders", input=lines(1000, 1100))
        self.assertEqual(self.c.ask("consume", "orders", "-g", "g", "-e"), lines(400, 1100))

    def add_voter(self, node_id):
        self.c.ask("cluster", "quorum", "--add", str(node_id))

    def voters(self):
        rows = self.c.json("cluster", "quorum")["items"]
        return sorted(row["node"] for row in rows if row["voter"])

    def place(self, topic, *brokers):
        """A topic with ten records on these brokers."""
        self.c.create(topic, 1, len(brokers), **{"min.insync.replicas": "1"})
        self.c.ask("partition", "move", f"{topic}/0", "--to", ",".join(map(str, brokers)))
        self.c.ask("partition", "moves", "--watch")
        self.c.ask("produce", topic, input=lines(0, 10))

    def await_conflict(self, node):
        until(lambda: "metadata_conflict" in node.log(), PATIENCE_S, "the conflict")
        self.assertIn("leat cluster recover", node.log())


class LostQuorum(RecoverTest):
    def test_the_page_from_an_observer_and_a_voter(self):
        cluster = self.begin(size=4)
        one, two, three, four = cluster.nodes
        for partition in range(16):
            cluster.ask("partition", "move", f"__groups/{partition}", "--to", "2,3,4")
        self.place("behind", 2, 1)
        self.place("gone", 3)
        one.stop()
        cluster.ask("produce", "behind", input=lines(10, 20))
        until(lambda: all(row["lag"] == 0 for row in cluster.json("cluster", "quorum")["items"]
                          if row["node"] == 4), PATIENCE_S, "the observer's metadata")
        four.kill()
        until(lambda: len(cluster.partitions("orders")[0]["in_sync"]) == 2, PATIENCE_S)
        self.place("late", 3)
        three.stop()
        two.kill()
        two.wipe()

        page = Page(self, "operate/lost-quorum.md", LEAT_BROKERS=cluster.addresses, TOPIC="orders")
        before = files(four.data)
        self.assertRegex(self.recover(four.data, "--dry-run").stdout,
                         r"No replica survives.*\n  behind/0\n  gone/0\n")
        self.assertRegex(page.run(DATA=four.data, OTHER=1), r"No replica survives.*\n  gone/0\n\n")
        self.assertEqual(files(four.data), before)
        said = page.run(DATA=four.data, OTHER=1)
        self.assertRegex(said, r"No replica survives.*\n  gone/0\n\nNo surviving replica was in "
                               r"sync.*\n  behind/0\n")

        cluster.controllers = f"4@{four.public}"
        four.start()
        one.start()
        page.run(COUNT=2)
        page.run()
        self.assert_records_and_offsets_are_there()
        self.assertEqual(cluster.leaders("behind"), {0: -1})
        page.run(PARTITION="behind/0")
        self.assert_reads("behind", lines(0, 10))

        two.start()
        page.run(COUNT=3, ID=2)
        self.add_voter(1)
        self.assertEqual(self.voters(), [1, 2, 4])

        three.launch()
        self.await_conflict(three)
        three.kill()
        page.run(DATA=three.data)
        three.start()
        self.wait(4, "--healthy")
        self.assert_reads("gone", lines(0, 10))
        until(lambda: list(three.data.glob("quarantine/*-unknown-topic-*/*.log")), PATIENCE_S,
              "the log of the topic that the survivors never knew")
        four.stop()
        self.assert_reads("orders", lines(0, 1100))

    def test_after_two_empty_volumes_founded_a_new_cluster(self):
        cluster = self.begin()
        one, two, three = cluster.nodes
        self.kill_all()
        for node in two, three:
            node.wipe()
            node.launch()
        for node in two, three:
            node.wait_ready()
        self.wait(2)
        one.launch()
        self.await_conflict(one)
        self.kill_all()

        mixed = self.recover(one.data, two.data, "-y")
        self.assertEqual(mixed.returncode, REFUSED)
        self.assertIn("different histories", mixed.stderr)
        self.assertEqual(self.findings(one.data, "-y"),
                         [("source", None, None, [1]), ("below_min_insync", "orders", 0, [1])])
        one.start()
        cluster.ask("topic", "set", "orders", "min.insync.replicas=1")
        self.assert_records_and_offsets_are_there()

        two.wipe()
        self.assertEqual(self.recover(three.data, "--join", "-y").returncode, 0)
        for count, node in enumerate((two, three), 2):
            node.start()
            self.wait(count)
            self.add_voter(node.id)
        until(lambda: cluster.in_sync("orders") and cluster.in_sync("__groups"), PATIENCE_S)
        self.assertEqual(self.voters(), [1, 2, 3])
        one.kill()
        self.assert_reads("orders", lines(0, 1100))
        cluster.ask("produce", "orders", input="last\n")
        self.assertEqual(cluster.ask("consume", "orders", "-g", "g", "-e"), "last\n")

    def test_of_several_directories_the_newest_is_kept_and_a_second_run_is_harmless(self):
        cluster = self.begin()
        one, two, three = cluster.nodes
        one.stop()
        self.place("late", 2)
        self.kill_all()
        for _ in range(2):
            self.assertEqual(self.findings(one.data, two.data, "-y"),
                             [("survivor", None, None, [1]), ("source", None, None, [2])])
        two.start()
        one.start()
        self.wait(2)
        self.assert_records_and_offsets_are_there()
        self.assert_reads("late", lines(0, 10))

    def test_a_lost_majority_that_returns_does_not_replace_the_recovered_quorum(self):
        cluster = self.begin()
        one, two, three = cluster.nodes
        one.stop()
        cluster.create("late", 1, 2)
        for node in two, three:
            node.stop()
        self.findings(one.data, "-y")
        one.start()
        cluster.ask("partition", "elect", "--unclean", "-y")
        cluster.ask("topic", "set", "orders", "min.insync.replicas=1")
        self.assert_records_and_offsets_are_there()
        for node in two, three:
            node.launch()
        for node in two, three:
            self.await_conflict(node)
            node.kill()
        self.assertEqual(self.voters(), [1])
        self.assertIn("not a terminal: pass -y", self.recover(two.data, "--join").stderr)
        self.findings(two.data, three.data, "--join", "-y")
        two.start()
        three.start()
        self.wait(3)
        until(lambda: cluster.in_sync("orders") and cluster.in_sync("__groups"), PATIENCE_S)
        self.assert_reads("orders", lines(0, 1100))


class Releases(RecoverTest):
    release = FIRST

    def test_directory_of_the_release(self):
        """The old broker starts on the result too: the recovery raises no format."""
        cluster = self.begin(leatd=self.release.program("leatd"))
        one = cluster.node(1)
        self.kill_all()
        identity = (one.data / "identity").read_text()
        self.findings(one.data, "-y")
        self.assertEqual((one.data / "identity").read_text(), identity)
        one.start()
        self.wait(1)
        cluster.ask("topic", "set", "orders", "min.insync.replicas=1")
        self.assert_reads("orders", lines(0, 1000))
        one.stop()
        one.leatd = None
        one.start()
        self.assert_records_and_offsets_are_there()


class Refusals(RecoverTest):
    def assert_refused(self, code, text, *args):
        done = self.recover(*args)
        self.assertEqual(done.returncode, code, done.stderr)
        self.assertIn(text, done.stderr)

    def test_nothing_changes_without_a_valid_and_confirmed_command(self):
        node = self.begin(size=1, voters=1).node(1)
        data, copy = node.data, node.directory / "copy"
        for flags in ["-y"], ["-n"], ["--join", "-y"]:
            self.assert_refused(REFUSED, "stop the broker", data, *flags)
        node.kill()
        shutil.copytree(data, copy)
        other = self.broker("other")
        other.stop()
        before = files(data)
        self.assert_refused(USAGE, "not a terminal: pass -y", data)
        self.assert_refused(REFUSED, "only voter", data, "--join", "-y")
        self.assert_refused(USAGE, "needs --join", data, "--keep-groups", "-y")
        self.assert_refused(USAGE, "cannot be combined with", data, "--join", "--survivor", 2, "-y")
        self.assert_refused(USAGE, "one broker's id", data, "--survivor", "2,3", "-y")
        self.assert_refused(NOT_FOUND, "has no broker 7", data, "--survivor", 7, "-y")
        self.assert_refused(NOT_FOUND, "identity", data / "logs", "-y")
        self.assert_refused(NOT_FOUND, "cannot open", data / "none", "-y")
        self.assert_refused(REFUSED, "both belong to broker 1", data, copy, "-y")
        self.assert_refused(REFUSED, "different clusters", data, other.data, "-y")
        self.assertEqual(json.loads(self.recover(data, "-o", "json").stdout)["error"]["code"],
                         "USAGE")
        self.assertEqual(files(data), before)
        if os.geteuid() == 0:
            os.chown(copy / "identity", 12345, -1)
            self.assert_refused(REFUSED, "belong to user 12345", copy, "-y")


if __name__ == "__main__":
    main()
