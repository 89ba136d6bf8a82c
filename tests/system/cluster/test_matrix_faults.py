#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rows R6 and R9 of the reliability plan: networks that are slow and break, disks that are
full. `leat verify` says whether every promise held; here it is also seen that what waited is not
left behind."""
import os
import time

from leat_cluster import CHANCE, ClusterTest, node_metric
from leat_disk import disks_for, fill_disk
from leat_proxy import Fronts, Weather
from leat_system import main, until

SECONDS = int(os.environ.get("LEAT_CLUSTER_SECONDS", "12"))
PARTITIONS = 6


class Held(ClusterTest):
    """What a broker holds for others: it must come and go with them."""

    def held(self, node):
        links, metrics = self.descriptors(node), node.metrics()
        sockets = sum(link.startswith("socket:") for link in links)
        # Files of the data directory come and go with records.
        files = sum(link.startswith(str(node.data)) for link in links)
        return {"sockets": sockets, "other files": len(links) - sockets - files,
                **{name: metrics[f"leat_{name}"] for name in
                   ("connections", "fetches_parked", "produces_waiting", "group_members")}}

    def descriptors(self, node):
        """What each of its open files is."""
        links, folder = [], f"/proc/{node.process.pid}/fd"
        for fd in os.listdir(folder):
            try:
                links.append(os.readlink(f"{folder}/{fd}"))
            except FileNotFoundError:
                pass  # closed meanwhile
        return links

    def most_held(self, cluster, seconds):
        """The most of each that a quiet cluster holds: its own traffic comes and goes."""
        most = {node.id: self.held(node) for node in cluster.nodes}
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            for node in cluster.nodes:
                for name, count in self.held(node).items():
                    most[node.id][name] = max(most[node.id][name], count)
        return most

    def excess(self, cluster, before):
        """What is held beyond `before`."""
        return {(node.id, name): count for node in cluster.nodes
                for name, count in self.held(node).items() if count > before[node.id][name]}


class BadNetwork(Held):
    def test_late_reset_half_open_and_trickling(self):
        """R6: between brokers, and between them and clients."""
        weather = Weather(CHANCE.randrange(1 << 32))
        fronts = Fronts(weather)
        self.addCleanup(fronts.close)
        cluster = self.cluster(3, ["--connections.max.idle.ms", "5s"], front=fronts.front)
        cluster.create("load", PARTITIONS)
        cluster.create("before", PARTITIONS)
        self.verify(cluster, "before", 2).verdict()
        until(lambda: cluster.in_sync("before"), 90, "in sync before the storm")
        before = self.most_held(cluster, 3)
        client = self.verify(cluster, "load", SECONDS + 6)
        self.wait_or_end(client, 1)
        weather.storm()
        self.wait_or_end(client, SECONDS / 2)
        frozen = fronts.freeze(CHANCE.randint(1, 3))
        self.wait_or_end(client, SECONDS / 2)
        weather.clear()
        print(f"{weather.counts}, {frozen} frozen at once, {fronts.hanging()} connections left")
        self.assertGreater(frozen, 0)
        self.assertGreater(sum(weather.counts.values()), weather.counts["pieces"], "a storm")
        client.verdict()
        until(lambda: cluster.in_sync("load"), 60, "every replica in sync again")
        began = time.monotonic()
        try:
            until(lambda: not self.excess(cluster, before), 60)
        except AssertionError as late:
            raise AssertionError(f"left behind: {self.excess(cluster, before)}") from late
        print(f"all given back after {time.monotonic() - began:.1f} s: {before}")


class Full(ClusterTest):
    """R9: every broker on a disk of its own, a small one."""

    SMALL = ["--shards", "1", "--journal.file.bytes", "4M", "--journal.files", "3",
             "--memory.hot", "4M", "--disk.reserve", "16M"]

    MODEST = 60000 # records per second: alone they never fill a disk

    def small_cluster(self, megabytes):
        self.disks = disks_for(self, 3, megabytes)
        return self.cluster(3, self.SMALL)

    def produce(self, cluster, topic, *more):
        return cluster.leat("produce", topic, *more, "--timeout", "3s", "-X",
                            "delivery.timeout.ms=2000", input="x\n")

    def refuses(self, cluster, topic, *more):
        """Whoever is asked says why, and takes nothing."""
        done = self.produce(cluster, topic, *more)
        return done.returncode != 0 and "disk is full" in done.stderr

    def refuses_more(self, cluster, topic):
        cluster.leat("bench", "produce", "--topic", topic, "-s", "8K", "--records", "2000", "-X",
                     "delivery.timeout.ms=2000")
        return self.refuses(cluster, topic)

    def takes_no_records(self, cluster, topic, broker):
        """It refuses them, or has handed its partitions over."""
        led = [p for p, n in cluster.leaders(topic).items() if n == broker]
        return not led or self.refuses(cluster, topic, "-p", str(led[0]))

    def goes_on(self, cluster, topic):
        """All serve, none was put out or started again, and what is there can be read."""
        for node in cluster.nodes:
            self.assertTrue(node.running())
            self.assertEqual(len(node.events("broker_registered")), 1, node.log())
        until(lambda: any(node_metric(node, "leat_controller_active") == 1
                          and node_metric(node, "leat_brokers_active") == 3
                          for node in cluster.nodes), what="three active brokers")
        read = cluster.ask("consume", topic, "-O", "earliest", "-c", "100", "--timeout", "50s")
        self.assertEqual(len(read.splitlines()), 100)

    def end_of(self, cluster, topic):
        return sum(row["end"] or 0 for row in cluster.partitions(topic))

    def grows(self, cluster, topic, what):
        def has_grown():
            if self.client.poll() is not None:  # on a slow machine the faults outlast one load
                self.client.verdict()
                self.client = self.verify(cluster, topic, SECONDS, self.MODEST)
            return self.end_of(cluster, topic) > end + 100

        end = self.end_of(cluster, topic)
        until(has_grown, what=what)

    def finish(self, cluster):
        self.client.verdict()
        until(lambda: cluster.in_sync("load"), 60, "every replica in sync again")

    def test_full_of_records(self):
        """By produce; retention makes room again."""
        cluster = self.small_cluster(256)
        cluster.create("load", PARTITIONS)
        cluster.create("ballast", 3)
        self.client = self.verify(cluster, "load", SECONDS, self.MODEST)
        self.grows(cluster, "load", "records before the disks are full")
        until(lambda: self.refuses_more(cluster, "ballast"), 180, "full disks")
        self.goes_on(cluster, "load")
        cluster.ask("topic", "set", "ballast", "retention.bytes=1M")
        until(lambda: self.produce(cluster, "ballast").returncode == 0, 30, "room again")
        self.finish(cluster)

    def test_full_of_something_foreign(self):
        """On a follower, on the leader, on all three; each time until it is removed."""
        cluster = self.small_cluster(400)
        cluster.create("probe", PARTITIONS)
        cluster.create("load", 1)
        self.client = self.verify(cluster, "load", SECONDS + 38, self.MODEST)
        self.grows(cluster, "load", "records before the disks are full")
        leader = cluster.leaders("load")[0]
        follower = next(n for n in cluster.nodes if n.id != leader)

        foreign = fill_disk(follower.data)
        self.grows(cluster, "load", "records while a follower's disk is full")
        self.goes_on(cluster, "load")
        foreign.unlink()
        until(lambda: cluster.in_sync("load"), 90, "the follower is in sync again")

        leader = cluster.leaders("load")[0]
        foreign = fill_disk(cluster.node(leader).data)
        until(lambda: self.takes_no_records(cluster, "probe", leader), 90, "a full leader")
        self.goes_on(cluster, "load")
        foreign.unlink()
        self.grows(cluster, "load", "records when the leader has room again")

        all_foreign = [fill_disk(node.data) for node in cluster.nodes]
        until(lambda: self.refuses(cluster, "probe"), 90, "full disks")
        self.goes_on(cluster, "load")
        for foreign in all_foreign:
            foreign.unlink()
        self.grows(cluster, "load", "records when all have room again")
        self.finish(cluster)


if __name__ == "__main__":
    main()
