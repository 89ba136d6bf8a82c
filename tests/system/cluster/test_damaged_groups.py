#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Brokers that start with a damaged partition of __groups, as in docs/troubleshoot/storage.md."""
from leat_cluster import ClusterTest, murmur2
from leat_system import main, until

PARTITION = (murmur2(b"billing") & 0x7FFFFFFF) % 16
HEALTHY = ("cluster", "wait", "--healthy", "--timeout", "50s")


def restart_damaged(broker):
    broker.stop()
    segment, = (broker.data / "logs" / f"{2:032}-{PARTITION}").glob("*.log")
    data = bytearray(segment.read_bytes())
    data[data.index(b"billing")] ^= 1
    segment.write_bytes(data)
    broker.start().event("replica_damaged")


def consume(cluster, group):
    return cluster.ask("consume", "t", "-g", group, "-O", "earliest", "-c", "1", "-q")


class DamagedGroups(ClusterTest):
    def cluster_with_an_offset(self, size):
        cluster = self.cluster(size)
        cluster.ask(*HEALTHY, "--count", str(size))
        cluster.ask("topic", "create", "t", "-p", "1", "-r", str(size))
        cluster.ask("produce", "t", input="a\nb\n")
        self.assertEqual(consume(cluster, "billing"), "a\n")
        return cluster

    def test_a_replica_is_copied_again(self):
        cluster = self.cluster_with_an_offset(3)
        node = cluster.coordinator("billing")
        restart_damaged(node)
        node.event("replica_copied_anew")
        until(lambda: cluster.in_sync("__groups"), 50)
        cluster.ask(*HEALTHY, "--count", "3")
        until(lambda: cluster.leat("partition", "elect", f"__groups/{PARTITION}")
              and cluster.coordinator("billing") is node, 50)
        self.assertEqual(consume(cluster, "billing"), "b\n")

    def test_the_last_copy_waits_for_the_operator(self):
        cluster = self.cluster_with_an_offset(1)
        node = cluster.node(1)
        restart_damaged(node)
        until(lambda: "groups_damaged" in cluster.leat("cluster", "problems", "-o", "json").stdout)
        self.assertEqual(consume(cluster, "other"), "a\n")
        self.assertFalse(node.events("replica_copied_anew"))
        (node.data / f"discard-groups-{PARTITION}").touch()
        cluster.ask(*HEALTHY)
        self.assertEqual(consume(cluster, "billing"), "a\n")
        self.assertTrue(list((node.data / "quarantine").glob("*damaged*/*.log")))


if __name__ == "__main__":
    main()
