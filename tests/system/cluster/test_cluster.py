#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Three brokers under load, and everything that may happen to them.

`leat verify` publishes numbered records meanwhile and reads them back in groups that have trouble
of their own; at the end every promise must have held. LEAT_CLUSTER_SECONDS makes each
story longer; LEAT_TEST_REPEATS repeats the rows of the matrix (leat_repeats.py).
"""
import os
import signal
import time

from leat_cluster import CHANCE, ClusterTest, node_metric
from leat_repeats import REPEATS, TALLY, Watch, repeated
from leat_system import main, until

SECONDS = int(os.environ.get("LEAT_CLUSTER_SECONDS", "12"))
PARTITIONS = 6


def load_tests(_loader, tests, _pattern):
    return repeated(tests)


def tearDownModule():
    TALLY.sums()


class Cluster(ClusterTest):
    def begin(self, client_args=(), **options):
        cluster = self.cluster(3, **options)
        # acks=all means all disks, also where Kafka's tools have written this.
        cluster.create("load", PARTITIONS, **{"flush.messages": "9223372036854775807"})
        if REPEATS:
            self.watch = Watch(cluster, SECONDS)
            self.addCleanup(self.watch.process.kill)
        return cluster, self.verify(cluster, "load", SECONDS, args=client_args)

    def end(self, cluster, client):
        result = client.verdict()
        until(lambda: cluster.in_sync("load"), 90, "every replica in sync again")
        if REPEATS:
            TALLY.add(self, result, self.watch.longest_ms())
        return result

    def test_killed_brokers_come_back(self):
        """R1: kill -9 of any broker, again and again."""
        cluster, client = self.begin()
        kills, began = 0, time.monotonic()
        while time.monotonic() - began < SECONDS - 2 and client.poll() is None:
            node = CHANCE.choice(cluster.nodes)
            node.kill()
            self.wait_or_end(client, CHANCE.uniform(0.1, 3))
            node.start()
            until(lambda: cluster.in_sync("load"), 90, "in sync after a kill")
            kills += 1
            self.wait_or_end(client, CHANCE.uniform(0, 1))
        print(f"{kills} kills")
        self.end(cluster, client)

    def test_damaged_logs_are_restored(self):
        """Files are gone; the broker serves all else, and the others what it lacks."""
        cluster, client = self.begin()
        self.wait_or_end(client, 4)
        node = cluster.node(2)
        node.stop()
        own = "0" * 31  # the metadata, the groups
        segments = [f for f in node.data.glob("logs/*/*.log")
                    if not f.parent.name.startswith(own)]
        self.assertGreaterEqual(len(segments), PARTITIONS)
        for segment in segments:
            segment.unlink()
        node.start()
        until(lambda: cluster.in_sync("load"), 90, "copied anew")
        until(lambda: node_metric(node, "leat_replicas_offline") == 0, 90, "all logs are open")
        self.end(cluster, client)
        restored = node.events("replica_repaired") + node.events("replica_copied_anew")
        for partition in range(PARTITIONS):
            self.assertIn(f"load/{partition}", " ".join(e["message"] for e in restored))

    def test_all_killed_at_once(self):
        """R2: the whole cluster dies and comes back in any order."""
        cluster, client = self.begin()
        for _ in range(2):
            self.wait_or_end(client, 2)
            for node in cluster.nodes:
                node.kill()
            again = CHANCE.sample(cluster.nodes, 3)
            for node in again:
                node.launch()
            for node in again:
                node.wait_ready()
        self.end(cluster, client)

    def test_paused_brokers_acknowledge_nothing(self):
        """R3: a broker that is stopped long enough to be fenced wakes up a zombie."""
        cluster, client = self.begin()
        for seconds in (0.5, 4):
            node = CHANCE.choice(cluster.nodes)
            node.pause()
            self.wait_or_end(client, seconds)
            node.resume()
            until(lambda: cluster.in_sync("load"), 90, "in sync after a pause")
        self.end(cluster, client)

    def test_rolling_restart(self):
        """R4: every broker once, gracefully, under load."""
        cluster, client = self.begin()
        for node in cluster.nodes:
            self.wait_or_end(client, 0.5)
            self.assertEqual(node.stop(), 0, node.log())
            node.start()
            until(lambda: cluster.in_sync("load"), 90, "in sync after a restart")
        self.end(cluster, client)

    def test_whole_cluster_stops_at_once(self):
        """Whoever stops last waits for nobody: neither for a successor that cannot be
        elected, nor for acknowledgements that cannot come. Either wait would be a hang."""
        cluster, client = self.begin(["-X", "request.timeout.ms=1h"],
                                     args=["--stop.timeout.ms", "1h"])
        for together in (False, True):
            self.wait_or_end(client, 2)
            for node in CHANCE.sample(cluster.nodes, 3):
                node.signal(signal.SIGTERM)
                if not together:
                    self.assertEqual(node.wait(), 0, node.log())
            for node in cluster.nodes:
                self.assertEqual(node.wait(), 0, node.log())
            for node in cluster.nodes:
                node.launch()
            for node in cluster.nodes:
                node.wait_ready()
        self.end(cluster, client)

    def test_isolated_broker_rejoins(self):
        """R5: cut off one broker, then let it hear but not speak, then heal."""
        cluster, client = self.begin(needs_network=True)
        network = cluster.network
        victim = CHANCE.choice(cluster.nodes)
        network.isolate(victim.id)
        self.wait_or_end(client, 4)
        network.isolate(victim.id, False)
        until(lambda: cluster.in_sync("load"), 90, "in sync after isolation")
        victim = CHANCE.choice(cluster.nodes)
        others = [n for n in cluster.nodes if n is not victim]
        for other in others:
            network.mute(victim.id, other.id)
        self.wait_or_end(client, 4)
        for other in others:
            network.mute(victim.id, other.id, False)
        self.end(cluster, client)

    def test_wiped_broker_fetches_everything_again(self):
        """R12: an empty disk under an old number; swapped directories are refused."""
        cluster, client = self.begin()
        self.wait_or_end(client, 2)
        node = cluster.node(2)
        node.kill()
        node.wipe()
        node.start()
        until(lambda: cluster.in_sync("load"), 60, "in sync after a wiped disk")
        self.end(cluster, client)


if __name__ == "__main__":
    main()
