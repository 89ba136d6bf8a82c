#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""No single broker deletes records: not by a setting that it has lost, and not by its clock."""

import fcntl
import json
import os
import time

from leat_cluster import Cluster, ClusterTest
from leat_system import main, until

RECORDS = 100
LEVEL_3_CLUSTER = "00000003" + "ab" * 12


class Deletion(ClusterTest):
    def begin(self, *args):
        self.c = Cluster(self.directory, 3, args=args)
        self.brokers.extend(self.c.nodes)
        self.c.start()
        self.c.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "60s")

    def fill(self, topic, **settings):
        self.c.create(topic, 1, **settings)
        self.c.ask("produce", topic, input="kept\n" * RECORDS)

    def count(self, topic):
        return self.c.ask("consume", topic, "-O", "earliest", "-e").count("kept")

    def problems(self):
        done = self.c.leat("cluster", "problems", "-o", "json")
        return [row["kind"] for row in json.loads(done.stdout or '{"items": []}')["items"]]

    def let_lead(self, node, topic):
        order = [node.id] + [n.id for n in self.c.nodes if n is not node]
        self.c.ask("partition", "move", f"{topic}/0", "--to", ",".join(map(str, order)), "-y")
        until(lambda: self.c.leat("partition", "elect", f"{topic}/0")
              and self.c.leaders(topic)[0] == node.id)

    def await_retention(self):
        """Retention has run on every broker since the records of `t` became a second old."""
        self.fill("expires", **{"retention.ms": "1s"})
        for node in self.c.nodes:
            until(lambda node=node: any(e["message"].startswith("expires/0")
                                        for e in node.events("records_deleted")))

    def test_a_replaced_disk_gets_its_retention_back(self):
        self.begin("--retention.ms", "1s")
        node = self.c.node(3)
        self.c.ask("config", "set", "retention.ms=-1", "-b", node.public)
        until(lambda: "settings_differ" in self.problems())
        self.fill("t")
        node.stop()
        node.wipe()
        node.start()
        until(lambda: node.events("settings_restored") and self.c.in_sync("t"))
        self.let_lead(self.c.node(1), "t")
        self.await_retention()
        self.assertEqual(self.count("t"), RECORDS)
        self.c.ask("config", "unset", "retention.ms", "-b", node.public)
        until(lambda: self.count("t") == 0 and "settings_differ" not in self.problems())

    def test_a_purge_reaches_a_replica_that_was_down(self):
        self.begin("--cluster.id", LEVEL_3_CLUSTER)
        self.fill("t")
        self.c.node(3).stop()
        self.c.ask("topic", "set", "t", "retention.ms=1s", "-y")
        until(lambda: self.count("t") == 0)
        self.c.ask("topic", "unset", "t", "retention.ms", "-y")
        self.c.node(3).start()
        until(lambda: self.c.in_sync("t"))
        self.let_lead(self.c.node(3), "t")
        until(lambda: self.count("t") == 0)

    def test_below_level_4_followers_keep_what_their_leader_deletes(self):
        self.begin("--retention.ms", "-1", "--cluster.id", LEVEL_3_CLUSTER)
        self.fill("t")
        self.let_lead(self.c.node(3), "t")
        self.c.ask("config", "set", "retention.ms=1s", "-b", self.c.node(3).public)
        until(lambda: "deletion_refused" in self.problems())
        self.let_lead(self.c.node(1), "t")
        self.assertEqual(self.count("t"), RECORDS)
        self.assertIn("deletion_refused", self.problems())
        self.let_lead(self.c.node(3), "t")
        self.c.ask("topic", "trim", "t", "--before", str(RECORDS), "-y")
        self.let_lead(self.c.node(2), "t")
        until(lambda: self.count("t") == 0 and "deletion_refused" not in self.problems())


class SingleBroker(ClusterTest):
    def test_what_expired_during_a_stop_is_quarantined(self):
        broker = self.broker()
        broker.leat("topic", "create", "t", "-p", "1", check=True)
        broker.leat("produce", "t", input="kept\n" * RECORDS, check=True)
        broker.stop()
        long_ago = time.time() - 9 * 24 * 3600
        for segment in broker.data.glob("logs/*/*.log"):
            os.utime(segment, (long_ago, long_ago))
        broker.start()
        until(lambda: broker.events("records_deleted"))
        (copy,) = broker.data.glob("quarantine/*-expired-*/*.log")
        self.assertEqual(copy.read_bytes().count(b"kept"), RECORDS)

    def test_a_start_waits_for_the_ring_of_the_previous_process(self):
        broker = self.broker()
        broker.stop()
        directory = os.open(broker.data, os.O_RDONLY)
        self.addCleanup(os.close, directory)
        fcntl.flock(directory, fcntl.LOCK_SH)  # as a ring with a request in flight does
        broker.launch()
        until(lambda: (broker.data / "lock").read_text().strip() == str(broker.process.pid))
        time.sleep(1)  # a start that did not wait has elected its controller by then
        self.assertEqual(broker.events("quorum"), [])
        fcntl.flock(directory, fcntl.LOCK_UN)
        broker.wait_ready()
        self.assertTrue(broker.events("quorum"))


if __name__ == "__main__":
    main()
