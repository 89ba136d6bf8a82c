#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Transactions and both earlier releases: their libleat reads past markers, and a cluster writes
nothing transactional before `leat cluster upgrade`."""
import subprocess

from leat_cluster import ClusterTest, spread
from leat_system import clean_environment, main, until
from leat_transactions import Client, Refused, build_batch
from leat_transactor import Transactor
from releases import FIRST, SECOND

PRODUCER = {"transactional_id": "x", "producer_id": 1 << 52}
# libleat sends none of these after its init was refused.
REQUESTS = {
    "TRANSACTION_ADD": {"producer": PRODUCER, "group": "g"},
    "TRANSACTION_END": {"producer": PRODUCER},
    "TRANSACTION_ABORT": {"transactional_id": "x"},
    "OFFSET_COMMIT": {"group": "g", "member_epoch": -1, "transaction": PRODUCER,
                      "topics": [{"name": "t", "partitions": [{"offset": 1}]}]},
}


class FirstRelease(ClusterTest):
    release = FIRST

    def test_its_libleat_skips_markers(self):
        tool = self.release.program("leat")
        broker = self.broker()
        broker.leat("topic", "create", "t", "-p", "1", check=True)
        writer = Transactor(self, broker.address)
        writer.do("init", "begin", "send t a", "commit", "begin", "send t b", "abort",
                  "begin", "send t c", "commit", "assign t 5")
        until(lambda: writer.do("next", "position t") == "6", what="the last marker")

        def consume(*args):
            return subprocess.run(
                [tool, "consume", "t", "-b", broker.address, "-e", "-q", "-f", "%o:%v\\n", *args],
                env=clean_environment(XDG_CONFIG_HOME=self.directory, LD_LIBRARY_PATH=""),
                text=True, stdout=subprocess.PIPE, timeout=60, check=True).stdout.split()

        records = ["0:a", "2:b", "4:c"]
        for start in range(6):
            self.assertEqual(consume("-O", str(start)), records[(start + 1) // 2:])
        self.assertEqual(consume("-g", "old", "-O", "earliest"), records)
        writer.do("begin", "send t d", "commit")
        self.assertEqual(consume("-g", "old"), ["6:d"])

    def check_requests_refused(self, cluster, node):
        with Client(node.public) as client:
            for api, fields in REQUESTS.items():
                with self.assertRaisesRegex(Refused, "TRANSACTIONS_NOT_ALLOWED", msg=api):
                    client.ask(api, **fields)
            for partition in [p for p, leader in cluster.leaders("t").items() if leader == node.id]:
                with self.assertRaisesRegex(Refused, "TRANSACTIONS_NOT_ALLOWED"):
                    client.produce("t", build_batch(["a"], PRODUCER["producer_id"], 0, 0),
                                   partition, "x")

    def check_refused(self, cluster):
        def ends():
            return [row["end"] for topic in ("t", "__groups") for row in cluster.partitions(topic)]

        until(lambda: cluster.in_sync("t") and cluster.in_sync("__groups"))
        spread(cluster.ask)
        before = ends()
        for node in cluster.nodes:
            client = Transactor(self, node.public)
            self.assertIn("leat cluster upgrade",
                          client.expect("init", "fatal TRANSACTIONS_NOT_ALLOWED"))
            client.expect("send t a", "fatal TRANSACTIONS_NOT_ALLOWED")
            if node.leatd is None:
                self.check_requests_refused(cluster, node)
        self.assertEqual(ends(), before)

    def test_transactions_are_refused_until_the_upgrade(self):
        cluster = self.cluster(leatd=self.release.program("leatd"))
        cluster.create("t", 3)
        self.check_refused(cluster)
        for node in cluster.nodes:
            node.leatd = None
            node.restart()
            self.check_refused(cluster)
        cluster.ask("cluster", "upgrade", "-y")
        spread(cluster.ask)
        client = Transactor(self, cluster.addresses)
        client.do("init", "begin", "send t a", "commit", "assign t 0")
        self.assertEqual(client.read(), ["a"])


class SecondRelease(FirstRelease):
    release = SECOND


if __name__ == "__main__":
    main()
