#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Disks that are replaced, restored from a copy, hung or full, under real brokers."""
import json
import shutil
import subprocess
import unittest

from leat_cluster import Cluster, ClusterTest, node_metric
from leat_disk import disks_for
from leat_pages import Page
from leat_system import until


def lines(word, count):
    return "".join(f"{word}{i}\n" for i in range(count))


class DiskTest(ClusterTest):
    def start_cluster(self):
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        return cluster.start()

    def wait_healthy(self, cluster):
        cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "50s")

    def read(self, cluster):
        return sorted(cluster.ask("consume", "t", "-e").splitlines())


class Volumes(DiskTest):
    def test_every_disk_is_replaced_as_the_page_says(self):
        cluster = self.start_cluster()
        cluster.create("t", 3)
        cluster.ask("produce", "t", input=lines("r", 1000))
        for node in cluster.nodes:
            page = Page(self, "replace-disk.md", LEAT_BROKERS=cluster.addresses, COUNT=3)
            self.assertNotRegex(page.run(), r"(?m)^t\s")
            node.kill()
            node.wipe()
            node.start()
            page.run()
        self.assertEqual(self.read(cluster), sorted(lines("r", 1000).splitlines()))

    def test_a_restored_leader_is_stopped_until_the_operator_decides(self):
        """Only broker 1 is in sync when its volume is exchanged."""
        cluster = self.start_cluster()
        first, second, _ = cluster.nodes
        cluster.create("t", 1, 2, **{"min.insync.replicas": "1"})
        cluster.ask("partition", "move", "t/0", "--to", "1,2")
        until(lambda: cluster.partitions("t")[0]["replicas"] == [1, 2], 30, "the move")
        cluster.ask("produce", "t", input=lines("early", 100))
        first.stop()
        shutil.copytree(first.data, f"{self.directory}/copy")
        first.start()
        self.wait_healthy(cluster)
        cluster.ask("produce", "t", input=lines("late", 100))
        until(lambda: cluster.ask("consume", "t", "-e").count("\n") == 200, 30, "all records")
        cluster.ask("produce", "t", input="last\n")  # tells the follower what is committed
        second.stop()
        first.kill()
        first.wipe()
        shutil.move(f"{self.directory}/copy", first.data)
        first.launch()
        second.launch()

        def problems():
            done = cluster.leat("cluster", "problems", "-o", "json")
            return json.loads(done.stdout)["items"] if done.stdout else []
        until(lambda: any(row["kind"] == "replica_conflict" for row in problems()), 60, "the conflict")
        until(lambda: cluster.leaders("t") == {0: -1}, 30, "the stopped leader")
        cluster.ask("partition", "elect", "t/0", "--unclean", "--yes")
        self.wait_healthy(cluster)
        self.assertEqual(len(self.read(cluster)), 201)


class UnwritableDisks(DiskTest):
    """On file systems of their own, with the default I/O back end (io_uring where it is allowed)."""

    def hands_over(self, block, unblock):
        disks = disks_for(self, 3, 1024)
        cluster = self.start_cluster()
        cluster.create("t", 6)
        self.wait_healthy(cluster)
        victim = until(cluster.controller, 30, "a controller")
        path = disks[victim.id - 1].path
        block(path)
        try:
            for partition in range(6):
                cluster.ask("produce", "t", "-p", str(partition), "--timeout", "50s", input="x\n")
            until(lambda: victim.id not in cluster.leaders("t").values(), 30, "other leaders")
            until(lambda: any(node_metric(n, "leat_controller_active") == 1
                              for n in cluster.nodes if n is not victim), 30, "another controller")
        finally:
            unblock(path)
        self.wait_healthy(cluster)
        self.assertEqual(self.read(cluster), ["x"] * 6)

    def test_a_frozen_file_system(self):
        self.hands_over(lambda path: subprocess.run(["fsfreeze", "-f", path], check=True),
                        lambda path: subprocess.run(["fsfreeze", "-u", path], check=True))

    def test_a_full_file_system(self):
        def fill(path):
            size = shutil.disk_usage(path).free - (8 << 20)
            subprocess.run(["fallocate", "-l", str(size), path / "filler"], check=True)
        self.hands_over(fill, lambda path: (path / "filler").unlink())


if __name__ == "__main__":
    unittest.main()
