#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Disks that are below disk.reserve, or full in ways that it does not prevent."""
import contextlib
import itertools
import os
import subprocess

from leat_build import program
from leat_cluster import Cluster, ClusterTest
from leat_disk import disks_for, fill_disk
from leat_gateway import Api
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import main, until
from leat_transactor import Transactor

SMALL = ["--shards", "2", "--journal.file.bytes", "4M", "--journal.files", "3",
         "--memory.hot", "8M", "--disk.reserve", "64M", "--broker.session.timeout.ms", "20000"]
UNAVAILABLE, SHUTTING_DOWN = 0x88, 0x8B


def leave_free(node, mib):
    blocker = node.data / "blocker"
    with blocker.open("wb") as file:
        space = os.statvfs(blocker)
        os.posix_fallocate(file.fileno(), 0, space.f_bavail * space.f_frsize - (mib << 20))
    return blocker


class Reserve(ClusterTest):
    def test_a_cluster_of_full_disks_frees_them(self):
        """The space is in an active segment, behind an open transaction."""
        disks_for(self, 3, 300)
        cluster = self.cluster(3, ["--shards", "1", "--journal.file.bytes", "4M", "--memory.hot",
                                   "4M", "--journal.files", "3", "--disk.reserve", "32M"])
        cluster.create("t", 1, **{"segment.bytes": "1G"})
        writer = Transactor(self, cluster.addresses, transaction_timeout_ms="600000")
        writer.do("init", "begin", "send t first")
        cluster.ask("produce", "t", input=os.urandom(15 << 20).hex("\n", 4096))
        for node in cluster.nodes:
            leave_free(node, 15)
        until(lambda: all(node.events("disk_full") for node in cluster.nodes))

        for offset in "01":
            read = cluster.ask("consume", "t", "-g", "new", "-c", "1", "-f", "%o")
            self.assertEqual(read, offset)
        writer.do("commit")
        cluster.ask("topic", "set", "t", "retention.ms=1s", "-y")
        cluster.ask("produce", "t", input="new\n")
        until(lambda: cluster.in_sync("t"))


class FullDisk(ClusterTest):
    def setUp(self):
        super().setUp()
        disks_for(self, 3, 600)
        self.all = Cluster(self.directory, 3, args=[*SMALL, *SUBSCRIPTIONS])
        self.brokers.extend(self.all.nodes)
        self.all.start()
        self.healthy = until(self.all.controller)
        self.full, self.follower = (node for node in self.all.nodes if node is not self.healthy)
        self.wait_healthy()
        self.create("mqtt", self.full.id, self.follower.id)
        self.create("single", self.full.id)

    def ask(self, node, *words, **options):
        return self.all.ask(*words, "-b", node.address, "--timeout", "50s", **options)

    def wait_healthy(self):
        self.ask(self.healthy, "cluster", "wait", "--count", "3", "--healthy")

    def create(self, topic, *replicas):
        self.all.create(topic, 1, 1, **{"min.insync.replicas": "1"})
        for ids in list(replicas[:1]), list(replicas):
            self.all.leat("partition", "move", f"{topic}/0", "--to", ",".join(map(str, ids)))
            until(lambda ids=ids: sorted(self.describe(topic)["in_sync"]) == sorted(ids))
        self.ask(self.healthy, "produce", topic, input="old\n")

    def describe(self, topic):
        return self.all.json("topic", "describe", topic, "-b", self.healthy.address)["items"][0]

    def wait_for_handover(self):
        until(lambda: self.describe("mqtt")["leader"] == self.follower.id)

    def connect(self):
        device = Device(self, self.full)
        return device.try_open(keep=True) == 0 and device

    def start_consumer(self):
        path = self.full.directory / "consumed"
        with path.open("w") as output:
            consumer = subprocess.Popen([program("leat"), "consume", "mqtt", "-O",
                                         "earliest", "-b", self.full.address], stdout=output)
        self.addCleanup(consumer.wait)
        self.addCleanup(consumer.kill)
        until(lambda: path.read_text() == "old\n")
        return path

    def read_to_end(self, topic):
        return self.ask(self.full, "consume", topic, "-O", "earliest", "-e").split()

    def exhaust_journal(self, lag):
        """With metadata, which a full broker still accepts."""
        api, values = Api(self, self.healthy), itertools.count(10**9)

        def lags_after_changes():
            for value in itertools.islice(values, 200):
                api.ok("PATCH", "/v1/topics/single", {"config": {"retention.ms": value}})
            rows = self.all.json("cluster", "quorum", "-b", self.healthy.address)["items"]
            return rows[self.full.id - 1]["lag"] > lag

        until(lags_after_changes, 300)

    def check_backup_leaves_no_topic_out(self):
        self.ask(self.healthy, "topic", "create", "unknown", "-p", "12", "-r", "1")
        done = self.all.leat("backup", "-f", self.full.directory / "backup")
        self.assertIn("unknown was not deleted", done.stderr)
        self.assertNotEqual(done.returncode, 0)

    def test_readers_leave_a_leader_that_cannot_store_its_replacement(self):
        consumed, device = self.start_consumer(), until(self.connect)
        events = Api(self, self.full).follow("mqtt", "offset=latest")
        # Below its reserve, the follower takes no leadership over.
        blocker = leave_free(self.follower, 48)
        until(lambda: self.follower.id not in self.all.leaders("__groups").values())
        filler = fill_disk(self.full.data)
        self.exhaust_journal(1000)
        blocker.unlink()
        self.wait_for_handover()
        self.ask(self.full, "produce", "mqtt", input="new\n")

        until(lambda: consumed.read_text() == "old\nnew\n", 60, "the new leader's record")
        self.assertEqual(self.read_to_end("mqtt"), ["old", "new"])
        self.assertEqual(self.read_to_end("single"), ["old"])
        self.assertIn("metadata does not advance", self.full.http("/readyz")[2])
        self.assertEqual(device.reason(), SHUTTING_DOWN)
        self.assertEqual(Device(self, self.full).try_open(), UNAVAILABLE)
        until(lambda: events.block() is None)
        until(lambda: self.describe("mqtt")["end"] == 2)
        self.check_backup_leaves_no_topic_out()

        filler.unlink()
        self.wait_healthy()
        self.assertTrue(until(self.connect).present)
        self.assertEqual(Api(self, self.full).values("mqtt"), ["old", "new"])

    def test_a_backup_does_not_trust_a_list_of_topics_that_has_just_become_stale(self):
        fill_disk(self.full.data)
        self.wait_for_handover()
        self.exhaust_journal(50)
        self.ask(self.healthy, "topic", "create", "unknown")
        done = self.all.leat("backup", "-f", self.full.directory / "backup", "--no-groups",
                             "-b", self.full.address, "--timeout", "2s")
        self.assertTrue(done.returncode != 0 or "3 topics" in done.stdout + done.stderr, done)

    def test_a_leader_without_inodes_hands_over(self):
        with contextlib.suppress(OSError):
            for number in itertools.count():
                (self.full.data / f"foreign{number}").touch()
        records = os.urandom(4 << 20).hex("\n", 4096)

        def is_reported_after_records():
            self.all.leat("produce", "single", "-X", "delivery.timeout.ms=2000", input=records)
            return self.full.events("disk_full")

        until(is_reported_after_records)
        self.wait_for_handover()
        for path in self.full.data.glob("foreign*"):
            path.unlink()
        self.ask(self.full, "produce", "single", input="new\n")
        self.wait_healthy()


if __name__ == "__main__":
    main()
