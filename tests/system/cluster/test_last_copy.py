#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The last copy of a record survives: damage is repaired range by range, what a broker deletes
on its own judgement can be read from the quarantine, and every deletion is logged."""
import os
import signal

from leat_cluster import ClusterTest
from leat_system import main, until

RECORDS = 5000


def value(number):
    return f"{number:01000}"


def lines(numbers):
    return "".join(value(n) + "\n" for n in numbers)


def segments(node):
    return [p for p in node.data.glob("logs/*-0/*.log") if b"0" * 900 in p.read_bytes()]


def has_record(node, number):
    return any(value(number).encode() in p.read_bytes() for p in segments(node))


def damage_record(node, number):
    path, = (p for p in segments(node) if value(number).encode() in p.read_bytes())
    with open(path, "r+b") as f:
        f.seek(f.read().index(value(number).encode()) + 500)
        f.write(b"1")


def stop_together(nodes):
    for node in nodes:
        node.signal(signal.SIGTERM)
    for node in nodes:
        node.wait()


class LastCopy(ClusterTest):
    def two_replicas(self, **settings):
        """A cluster with topic t, and the nodes of its replicas, the leader first."""
        cluster = self.cluster(args=["--broker.session.timeout.ms", "6s"])
        cluster.create("t", partitions=1, replication=2,
                       **{"min.insync.replicas": "1", "segment.bytes": "1G", **settings})
        until(lambda: cluster.in_sync("t", 2), 90, "both replicas")
        row, = cluster.partitions("t")
        ids = sorted(row["replicas"], key=lambda n: n != row["leader"])
        return cluster, [cluster.node(n) for n in ids]

    def quarantined(self, cluster, node):
        return cluster.leat("log", "dump", "--records", str(node.data / "quarantine")).stdout

    def test_replicas_that_are_damaged_at_different_places_repair_each_other(self):
        cluster, replicas = self.two_replicas()
        cluster.ask("produce", "t", "-X", "batch.bytes=16384", input=lines(range(RECORDS)))
        stop_together(cluster.nodes)
        damage_record(replicas[0], 1000)
        damage_record(replicas[1], 3000)
        cluster.start()
        until(lambda: cluster.in_sync("t", 2), 60, "both replicas")
        self.assertEqual(cluster.ask("consume", "t", "-e"), lines(range(RECORDS)))
        until(lambda: all(n.events("replica_repaired") for n in replicas), 90, "both repairs")
        for node in replicas:
            self.assertTrue(has_record(node, 1000) and has_record(node, 3000))
            self.assertEqual(node.events("replica_copied_anew"), [])
        until(lambda: cluster.json("cluster", "problems")["items"] == [], 30, "no problem")

    def test_replicas_that_have_lost_different_files_repair_each_other(self):
        cluster, replicas = self.two_replicas(**{"segment.bytes": "1M"})
        cluster.ask("produce", "t", "-X", "batch.bytes=16384", input=lines(range(RECORDS)))
        stop_together(cluster.nodes)
        sorted(segments(replicas[0]))[1].unlink()
        os.truncate(sorted(segments(replicas[1]))[2], 100_000)
        cluster.start()
        until(lambda: all(n.events("replica_repaired") for n in replicas), 90, "both repairs")
        self.assertEqual(cluster.ask("consume", "t", "-e"), lines(range(RECORDS)))
        until(lambda: cluster.json("cluster", "problems")["items"] == [], 30, "no problem")
        for node in replicas:
            self.assertEqual(node.events("replica_copied_anew"), [])

    def test_a_replica_that_cannot_be_repaired_is_kept_in_the_quarantine(self):
        cluster, (_, follower) = self.two_replicas(**{"segment.bytes": "1M"})
        cluster.ask("produce", "t", "-X", "batch.bytes=16384", input=lines(range(RECORDS)))
        follower.stop()
        follower.start("--scrub.bytes.per.second", "0")
        until(lambda: cluster.in_sync("t", 2), 60, "both replicas")
        sorted(segments(follower))[3].unlink()  # it is not open: no repair can write to it
        cluster.ask("config", "set", "scrub.bytes.per.second=4MiB", "-b", follower.public)
        until(lambda: follower.events("records_quarantined"), 90, "the quarantine")
        self.assertIn(value(RECORDS - 1), self.quarantined(cluster, follower))
        until(lambda: cluster.in_sync("t", 2) and has_record(follower, 3500), 60, "the new copy")

    def test_records_that_an_unclean_election_takes_are_kept_in_the_quarantine(self):
        cluster, (leader, follower) = self.two_replicas()
        cluster.ask("produce", "t", input=lines(range(10)))
        follower.stop()
        cluster.ask("produce", "t", input=lines(range(10, 20)))
        leader.stop()
        follower.start()
        until(lambda: cluster.leaders("t")[0] == -1, 60, "the old leader's fencing")
        cluster.ask("partition", "elect", "t/0", "--unclean", "-y")
        cluster.ask("produce", "t", input=lines([99]))
        leader.start()
        until(lambda: cluster.in_sync("t", 2), 60, "both replicas")
        self.assertEqual(cluster.ask("consume", "t", "-e"), lines([*range(10), 99]))
        dump = self.quarantined(cluster, leader)
        self.assertEqual([n for n in range(20) if value(n) in dump], list(range(10, 20)))
        self.assertIn("t/0: offsets 10 to 19 are deleted",
                      leader.event("records_deleted")["message"])

    def test_every_deletion_is_logged_however_many_there_are(self):
        broker = self.broker()
        broker.leat("topic", "create", "t", "-p", "40", check=True)
        broker.leat("produce", "t", "-K", ":", input="".join(f"{n}:v\n" for n in range(2000)),
                    check=True)
        broker.leat("topic", "delete", "t", "-y", check=True)
        until(lambda: len(broker.events("records_deleted")) == 40, 30, "a line for each partition")
        self.assertFalse((broker.data / "quarantine").exists())


if __name__ == "__main__":
    main()
