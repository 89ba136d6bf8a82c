#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A thin link makes things slower, and stops nothing: what replication, consumers and
producers have to move takes its size over the link's rate, and little more."""
import time
import unittest

from leat_cluster import ClusterTest
from leat_proxy import Fronts, Weather
from leat_system import until

RATE = 1250000  # 10 Mbit/s
BYTES = 5 << 20  # of records: longer on their way than any time-out for silence
BOUND_S = BYTES / RATE / 0.8 + 3  # with the time that a start and a command take


class ThinLink(ClusterTest):
    def timed(self, what, task):
        began = time.monotonic()
        task()
        took = time.monotonic() - began
        print(f"{what}: {took:.1f} s, {BYTES / took / RATE:.0%} of the link")
        self.assertLess(took, BOUND_S, what)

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
        self.timed("replication", lambda: until(lambda: cluster.in_sync("t"), 2 * BOUND_S))
        self.timed("consumer", lambda: cluster.ask("consume", "t", "-e"))
        cluster.create("alone", 1, 1, **{"min.insync.replicas": "1"})
        self.timed("producer", lambda: self.produce(cluster, "alone"))
        self.assertEqual(away.events("peer.lost"), [], "no call was thrown away")

    def test_trickling_connections_are_replaced(self):
        fronts = Fronts(Weather())
        self.addCleanup(fronts.close)
        cluster = self.cluster(3, front=fronts.front)
        cluster.create("t", 3)
        self.produce(cluster, "t")
        began = time.monotonic()
        for node in cluster.nodes:
            self.assertGreater(fronts.freeze(node.id, "trickles"), 0)
        until(lambda: cluster.leat("produce", "t", input="x\n").returncode == 0, 20)
        until(lambda: cluster.in_sync("t"), 20, "every replica in sync again")
        print(f"all well after {time.monotonic() - began:.1f} s")


if __name__ == "__main__":
    unittest.main(verbosity=2)
