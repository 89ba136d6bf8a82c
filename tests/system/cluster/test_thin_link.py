#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A thin link makes things slower, and stops nothing. tests/bench/thin_link.py measures how
much slower."""
import unittest

from leat_cluster import ClusterTest
from leat_proxy import Fronts, Weather
from leat_system import until

RATE = 1250000  # 10 Mbit/s
BYTES = 5 << 20  # of records: longer on their way than any time-out for silence


class ThinLink(ClusterTest):
    def step(self, _name, task):
        """The benchmark times each."""
        task()

    def produce(self, cluster, topic):
        cluster.ask("bench", "produce", "--topic", topic, "-s", "4K", "--records",
                    str(BYTES >> 12))

    def test_all_get_through(self):
        weather = Weather()
        fronts = Fronts(weather)
        self.addCleanup(fronts.close)
        cluster = self.cluster(3, front=fronts.front)
        cluster.create("t", 1, **{"min.insync.replicas": "1"})
        leader = cluster.leaders("t")[0]
        away = next(node for node in cluster.nodes if node.id != leader)
        away.stop()
        self.produce(cluster, "t")
        weather.rate = RATE
        away.launch()
        self.step("replication", lambda: until(lambda: cluster.in_sync("t")))
        self.step("consumer", lambda: cluster.ask("consume", "t", "-e"))
        cluster.create("alone", 1, 1, **{"min.insync.replicas": "1"})
        self.step("producer", lambda: self.produce(cluster, "alone"))
        self.assertEqual(away.events("peer.lost"), [], "no call was thrown away")

    def test_trickling_connections_are_replaced(self):
        fronts = Fronts(Weather())
        self.addCleanup(fronts.close)
        cluster = self.cluster(3, front=fronts.front)
        cluster.create("t", 3)
        self.produce(cluster, "t")
        for node in cluster.nodes:
            self.assertGreater(fronts.freeze(node.id, "trickles"), 0)
        self.step("replacement of trickling connections", lambda: until(
            lambda: cluster.leat("produce", "t", input="x\n").returncode == 0
            and cluster.in_sync("t")))


if __name__ == "__main__":
    unittest.main(verbosity=2)
