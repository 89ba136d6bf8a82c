#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker with node.id 0, alone and among the brokers 0, 1 and 2."""

import json
import pathlib
import shutil
import subprocess

from leat_cluster import Cluster, ClusterTest, Node, free_port
from leat_system import main, until

USAGE = 2


def kcat(address, *words, text=None):
    return subprocess.run(["kcat", "-b", address, *words], input=text, text=True, check=True,
                          capture_output=True, timeout=60).stdout


class BrokerZero(ClusterTest):
    def three(self):
        cluster = Cluster(self.directory, 0)
        cluster.nodes = [Node(cluster, node_id) for node_id in range(3)]
        cluster.controllers = ",".join(f"{n.id}@{n.public}" for n in cluster.nodes)
        for node in cluster.nodes:
            node.args = ["--rack", f"r{node.id}"]
        self.brokers.extend(cluster.nodes)
        cluster.start().ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        return cluster

    def give_every_role_to_zero(self, cluster):
        def succeeds(*words):
            until(lambda: cluster.leat(*words).returncode == 0, 30, " ".join(words))

        for change in ("--remove", "1"), ("--remove", "2"), ("--add", "1"), ("--add", "2"):
            succeeds("cluster", "quorum", *change)
        self.assertIs(cluster.controller(), cluster.nodes[0])
        for topic, count in ("t", 1), ("__groups", 16):
            until(lambda t=topic, n=count: [len(row["in_sync"]) for row in cluster.partitions(t)]
                  == [3] * n, 30)
            for partition in range(count):
                succeeds("partition", "move", f"{topic}/{partition}", "--to", "0,1,2")
        until(lambda: cluster.leat("partition", "elect").returncode == 0
              and {*cluster.leaders("t").values(), *cluster.leaders("__groups").values()} == {0},
              30)

    def test_broker_0_has_every_role_is_killed_and_comes_back(self):
        def consume(count):
            return cluster.ask("consume", "t", "-g", "g", "-X", "auto.offset.reset=earliest",
                               "-c", str(count))

        cluster = self.three()
        zero, one, _ = cluster.nodes
        cluster.create("t", 1)
        self.give_every_role_to_zero(cluster)
        cluster.ask("produce", "t", input="a\nb\n")
        self.assertEqual(consume(2), "a\nb\n")
        self.assertEqual([row["node"] for row in cluster.json("broker", "describe", "0")["items"]],
                         [0])

        zero.kill()
        cluster.ask("produce", "t", input="c\n")
        self.assertEqual(consume(1), "c\n")
        until(lambda: "broker 0 is fenced" in cluster.leat("cluster", "status").stdout, 30)
        rows = cluster.json("cluster", "problems")["items"]
        self.assertEqual([row["node"] for row in rows if row["kind"] == "broker_down"], [0])
        until(lambda: any('place="broker 0"' in series and 'node_id="0"' in series
                          for series in one.metrics()), 30)
        self.assertFalse([series for series in one.metrics()
                          if 'node_id="0"' in series and 'place="broker 0"' not in series])

        zero.start()
        cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        until(lambda: cluster.leat("cluster", "quorum", "--remove", "0").returncode == 0, 30)
        until(lambda: "--add 0'" in cluster.leat("cluster", "status").stdout, 30)
        until(lambda: cluster.leat("cluster", "quorum", "--add", "0").returncode == 0, 30)
        self.assertEqual(cluster.ask("consume", "t", "-c", "3"), "a\nb\nc\n")
        self.check_librdkafka(cluster)

    def check_librdkafka(self, cluster):
        if shutil.which("kcat") is None:
            self.skipTest("NOT RUN: there is no kcat")
        until(lambda: cluster.leat("partition", "elect").returncode == 0
              and cluster.leaders("t") == {0: 0}, 30)
        seen = json.loads(kcat(cluster.nodes[0].public, "-L", "-J", "-t", "t"))
        self.assertEqual(sorted(broker["id"] for broker in seen["brokers"]), [0, 1, 2])
        self.assertEqual(seen["topics"][0]["partitions"][0]["leader"], 0)
        kcat(cluster.addresses, "-P", "-t", "t", text="d\n")
        self.assertEqual(kcat(cluster.addresses, "-G", "k", "-o", "beginning", "-c", "4", "t"),
                         "a\nb\nc\nd\n")

        # A consumer in its rack is sent to broker 0 as a follower.
        cluster.ask("partition", "move", "t/0", "--to", "1,0,2")
        until(lambda: cluster.leat("partition", "elect").returncode == 0
              and cluster.leaders("t") == {0: 1}, 30)
        words = ("-C", "-t", "t", "-o", "beginning", "-c", "1", "-J", "-X", "client.rack=r0")
        until(lambda: json.loads(kcat(cluster.addresses, *words))["broker"] == 0, 30)

        def read_in_rack():
            self.assertEqual(cluster.ask("consume", "t", "-c", "4", "-X", "client.rack=r0"),
                             "a\nb\nc\nd\n")

        before = cluster.nodes[0].metrics()["leat_fetched_bytes_total"]
        read_in_rack()
        self.assertGreater(cluster.nodes[0].metrics()["leat_fetched_bytes_total"], before)
        cluster.nodes[0].kill()  # the leader still names it for a while
        read_in_rack()

    def test_a_single_broker_0_keeps_its_records(self):
        broker = self.broker(args=["--node.id", "0"])
        self.assertEqual(broker.leat("topic", "create", "t").returncode, 0)
        self.assertEqual(broker.leat("produce", "t", input="a\n").returncode, 0)
        broker.kill()
        broker.start()
        self.assertEqual(broker.leat("consume", "t", "-c", "1").stdout, "a\n")
        self.assertIn("node.id = 0\n", (broker.data / "identity").read_text())

        out = pathlib.Path(self.directory) / "cluster"
        words = ("cluster", "format", "--out", str(out), "--node")
        node = f"0@127.0.0.1:{free_port()}"
        self.assertEqual(broker.leat(*words, node[1:]).returncode, USAGE)
        self.assertIn("needs feature level 3", broker.leat(*words, node, "--level", "2").stderr)
        self.assertEqual(broker.leat(*words, node).returncode, 0)
        self.assertIn("node.id = 0\n", (out / "node-0.conf").read_text())
        self.assertEqual(broker.leat("broker", "describe", "").returncode, USAGE)


if __name__ == "__main__":
    main()
