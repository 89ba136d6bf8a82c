#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A killed broker is replaced without waiting for its session, which lasts ten minutes here."""
from leat_cluster import ClusterTest
from leat_system import main, until


class DeadProcess(ClusterTest):
    def kill_and_restart(self, cluster, victim):
        cluster.ask("partition", "elect")
        until(lambda: victim.id in cluster.leaders("t").values(), 90, "the victim leads")
        victim.kill()
        others = {node.id for node in cluster.nodes} - {victim.id}
        until(lambda: set(cluster.leaders("t").values()) == others, 90, "the others lead")
        victim.start()
        cluster.ask("cluster", "wait", "--healthy", "--count", "3")

    def test_the_others_lead_after_a_broker_or_the_controller_was_killed(self):
        cluster = self.cluster(args=["--broker.session.timeout.ms", "600s"])
        cluster.create("t")
        cluster.ask("cluster", "wait", "--healthy", "--count", "3")
        controller = until(cluster.controller, 90, "a controller")
        self.kill_and_restart(cluster, cluster.node(controller.id % 3 + 1))
        self.kill_and_restart(cluster, until(cluster.controller, 90, "a controller"))


if __name__ == "__main__":
    main()
