#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A new data directory finds a cluster id that does not follow from the secret."""
from leat_cluster import Cluster, ClusterTest
from leat_system import main, until

ID = "00000004" + "ab" * 12


class Adoption(ClusterTest):
    def setUp(self):
        super().setUp()
        self.three = Cluster(self.directory, 3)
        self.brokers.extend(self.three.nodes)
        self.first, self.second, self.new = self.three.nodes

    def await_refusals(self, count):
        until(lambda: len({e["broker"] for e in self.new.events("peer.lost")
                           if "another cluster" in e["message"]}) == count)
        self.assertEqual(self.new.stop(), 0)
        self.assertNotIn("takes the cluster id", self.new.log())

    def test_an_unused_directory_waits_for_a_majority_also_across_restarts(self):
        self.first.launch("--cluster.id", ID).event("peer.lost")
        self.new.launch()
        self.await_refusals(1)
        self.new.launch().event("peer.lost")
        self.second.start("--cluster.id", ID)
        self.new.wait_ready()
        self.assertIn("takes the cluster id", self.new.log())
        self.assertEqual(self.new.events("directory_ran_alone"), [])

    def test_a_used_directory_and_a_configured_id_stay(self):
        controllers, self.three.controllers = self.three.controllers, ""
        self.new.start("--cluster.id", ID.replace("ab", "ef")).stop()
        self.three.controllers = controllers
        self.first.launch("--cluster.id", ID)
        self.second.start("--cluster.id", ID)
        self.new.launch().event("directory_ran_alone")
        self.await_refusals(2)
        self.new.wipe()
        self.new.launch("--cluster.id", ID.replace("ab", "cd"))
        self.await_refusals(2)


if __name__ == "__main__":
    main()
