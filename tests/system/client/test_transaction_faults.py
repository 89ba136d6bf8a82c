#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The copy example and `leat verify --transactions` on three brokers that are killed. Part of the
suite `long`. LEAT_TEST_ROUNDS=6 makes a short run."""
import itertools
import os
import signal
import time

from client.test_copy import Copiers
from leat_cluster import ClusterTest
from leat_system import main, until

ROUNDS = int(os.environ.get("LEAT_TEST_ROUNDS", "30"))


class Faults(ClusterTest):
    def crash(self, cluster, node, *topics):
        node.kill()
        node.start()
        until(lambda: all(cluster.in_sync(topic) for topic in (*topics, "__groups")))

    def test_copiers_and_brokers_are_killed(self):
        cluster = self.cluster(3)
        cluster.create("from")
        cluster.create("to")
        # The small buffer makes transactions long enough to be interrupted.
        copiers = Copiers(self, cluster.leat, cluster.addresses, "session.timeout.ms=6s",
                          "transaction.timeout.ms=5s", "buffer.bytes=1K")
        for name in "abc":
            copiers.start(name)
        for number in range(ROUNDS):
            name = copiers.random.choice("abc")
            before = copiers.ends()
            copiers.write(20000)
            until(lambda before=before: copiers.ends() != before, what="more copies")
            time.sleep(copiers.random.uniform(0, 0.05))
            if number % 3 == 2:  # paused until the others have done its work
                copiers.processes[name].send_signal(signal.SIGSTOP)
                until(lambda: time.sleep(1)
                      or len(copiers.output("read_committed")) >= len(copiers.written))
                copiers.processes[name].send_signal(signal.SIGCONT)
            else:
                copiers.kill(name)
                self.crash(cluster, copiers.random.choice(cluster.nodes), "from", "to")
                copiers.start(name)
        copiers.check()
        self.assertTrue(copiers.has_uncommitted())

    def test_verify_while_brokers_are_killed(self):
        cluster = self.cluster(3)
        cluster.create("t")
        verifier = self.verify(cluster, "t", 4 * ROUNDS, 5000, ["--transactions"])
        for node in itertools.cycle(cluster.nodes):
            self.wait_or_end(verifier, 3)
            if verifier.poll() is not None:
                break
            self.crash(cluster, node, "t")
        verifier.verdict()


if __name__ == "__main__":
    main()
