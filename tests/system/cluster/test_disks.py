#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Disks that are replaced, restored from a copy, hung or full, under real brokers."""
import json
import shutil
import subprocess
import time
import unittest

from leat_cluster import Cluster, ClusterTest, node_metric
from leat_disk import disks_for
from leat_pages import Page
from leat_system import until


def lines(word, count):
    return "".join(f"{word}{i}\n" for i in range(count))


class DiskTest(ClusterTest):
    def start_cluster(self, size=3, args=()):
        cluster = Cluster(self.directory, size, args=args)
        self.brokers.extend(cluster.nodes)
        return cluster.start()

    def wait_healthy(self, cluster):
        cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "50s")

    def place(self, cluster, *ids):
        cluster.ask("partition", "move", "t/0", "--to", ",".join(map(str, ids)))
        until(lambda: cluster.partitions("t")[0]["replicas"] == list(ids), 30, "the move")
        until(lambda: cluster.leat("partition", "elect", "t/0")
              and cluster.leaders("t")[0] == ids[0], 30, "the preferred leader")

    def read(self, cluster):
        return sorted(cluster.ask("consume", "t", "-e").splitlines())


class Volumes(DiskTest):
    def test_every_disk_is_replaced_as_the_page_says(self):
        cluster = self.start_cluster()
        cluster.create("t", 3)
        cluster.ask("produce", "t", input=lines("r", 1000))
        for node in cluster.nodes:
            page = Page(self, "operate/replace-disk.md", LEAT_BROKERS=cluster.addresses, COUNT=3,
                        ID=node.id)
            node.stop()
            self.assertNotRegex(page.run(), r"(?m)^t\s")
            node.wipe()
            node.start()
            page.run()
        self.assertEqual(self.read(cluster), sorted(lines("r", 1000).splitlines()))

    def test_all_crash_and_the_last_in_sync_replica_returns_old_or_empty(self):
        cluster = self.start_cluster()
        first, copy = cluster.nodes[0], f"{self.directory}/copy"
        cluster.create("t", 1, 3, **{"min.insync.replicas": "1"})
        for is_empty, total in ((False, 200), (True, 400)):
            self.place(cluster, 1, 2, 3)
            cluster.ask("produce", "t", input=lines("old", 100))
            first.pause()
            shutil.copytree(first.data, copy)
            first.resume()
            self.wait_healthy(cluster)
            cluster.ask("produce", "t", input=lines("new", 100))
            for node in cluster.nodes:
                node.signal(9)
            for node in cluster.nodes:
                node.wait()
            first.wipe()
            if not is_empty:
                shutil.move(copy, first.data)
            for node in cluster.nodes[1:]:
                node.launch()
            for node in cluster.nodes[1:]:
                node.wait_ready()
            first.start()
            if is_empty:
                cluster.leat("partition", "elect", "t/0", "--unclean", "--yes")
                until(lambda: cluster.in_sync("t"), 90, "all replicas")
            else:
                self.wait_healthy(cluster)
            self.assertEqual(len(self.read(cluster)), total)

    def test_an_epoch_that_compaction_removed_is_no_conflict(self):
        cluster = self.start_cluster(4, ["--producer.id.expiration.ms", "1s"])
        cluster.create("t", 1, 3, **{"cleanup.policy": "compact,delete", "segment.bytes": "64KiB",
                                     "min.cleanable.dirty.ratio": "0.01"})
        self.place(cluster, 1, 2, 3)

        def produce(count):
            cluster.ask("produce", "t", "-K", ":",
                        input="".join(f"k{i % 10}:{'.' * 200}\n" for i in range(count)))

        def is_compacted():
            produce(400)
            return int(cluster.ask("consume", "t", "-c", "1", "-O", "earliest", "-f", "%o")) >= 60
        for _ in range(6):  # with each batch, a follower hears that those before it are committed
            produce(10)
        cluster.node(1).stop()
        time.sleep(12)  # the producer ids expire, so compaction drops their empty batches
        until(is_compacted, 60, "compaction")
        cluster.ask("topic", "trim", "t", "--before", "30", "-y")
        self.place(cluster, 4, 1, 2)
        cluster.node(1).start()
        self.wait_healthy(cluster)
        self.assertEqual(cluster.node(1).events("replica_conflict"), [])

    def start_conflict(self, adds_follower):
        """Only broker 1 is in sync when its volume is exchanged, and it returns first."""
        cluster = self.start_cluster(5)
        first, second = cluster.nodes[:2]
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
        first.start()
        cluster.ask("produce", "t", "--timeout", "50s", input="of the old copy\n")
        if adds_follower:
            cluster.ask("partition", "move", "t/0", "--to", "1,2,3")
            until(lambda: 3 in cluster.partitions("t")[0]["in_sync"], 30, "the follower")
        second.launch()

        def problems():
            done = cluster.leat("cluster", "problems", "-o", "json")
            return json.loads(done.stdout)["items"] if done.stdout else []
        until(lambda: any(row["kind"] == "replica_conflict" for row in problems()),
              60, "the conflict")
        until(lambda: cluster.leaders("t") == {0: -1}, 30, "the stopped leader")
        return cluster

    def test_a_restored_leader_is_stopped_until_the_operator_decides(self):
        cluster = self.start_conflict(adds_follower=False)
        cluster.ask("partition", "elect", "t/0", "--unclean", "--yes")
        self.wait_healthy(cluster)
        self.assertEqual(len(self.read(cluster)), 201)

    def test_the_operator_can_keep_the_restored_leaders_records(self):
        cluster = self.start_conflict(adds_follower=True)
        cluster.node(2).stop()
        cluster.ask("partition", "elect", "t/0", "--unclean", "--yes")
        cluster.node(2).start()
        self.wait_healthy(cluster)
        records = self.read(cluster)
        self.assertEqual(len(records), 101)
        self.assertIn("of the old copy", records)


class UnwritableDisks(DiskTest):
    """On file systems of their own, with io_uring where it is allowed."""

    def hands_over(self, block, unblock):
        disks = disks_for(self, 3, 1024)
        cluster = self.start_cluster()
        cluster.create("t", 6)
        cluster.create("other", 1)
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
            # The first address is asked first, and must not hold the client for 5 s.
            addresses = ",".join([victim.address,
                                  *(n.address for n in cluster.nodes if n is not victim)])
            until(lambda: cluster.leat("produce", "other", "-b", addresses, "--timeout", "4s",
                                       input="x\n").returncode == 0, 30, "another broker's answer")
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
