#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A compacted topic with default settings and 1.6 GB of committed, aborted and open transactions
matches a model: after a kill, on a new replica, and restored. It takes up to 7 GB in TMPDIR."""
import os
import zlib

from leat_cluster import CHANCE, ClusterTest
from leat_system import main, until
from leat_transactions import PADDING, Client, TransactionalProducer

SEGMENT = 1 << 30
KEYS = 6000
PATIENCE_S = 900
TIMEOUT_MS = 4 * 3600 * 1000


def digest(key, value):
    return key, None if value is None else zlib.crc32(value)


class Load:
    """Writes at random, and keeps the model. Records are {offset: digest}."""

    def __init__(self, client):
        self.client, self.bytes = client, 0
        self.slow, *self.quick = [TransactionalProducer(client, f"p{n}", TIMEOUT_MS)
                                  for n in range(6)]
        self.committed, self.aborted = {}, {}
        self.open = {producer: {} for producer in (self.slow, *self.quick)}

    def write(self, producer):
        records = [(b"k%d" % CHANCE.randrange(KEYS), None if CHANCE.random() < 0.1
                    else CHANCE.randbytes(8) + PADDING * CHANCE.randrange(4))
                   for _ in range(CHANCE.randint(1, 20))]
        first = producer.send("table", *records)
        self.open[producer].update(enumerate((digest(*record) for record in records), first))
        self.bytes += sum(len(value or b"") for _, value in records)

    def end(self, producer, commit):
        producer.end(commit)
        (self.committed if commit else self.aborted).update(self.open[producer])
        self.open[producer] = {}

    def run_to(self, segments):
        self.write(self.slow)
        while self.bytes < segments * SEGMENT:
            producer = CHANCE.choice(self.quick)
            self.write(producer)
            if CHANCE.random() < 0.3:
                self.end(producer, CHANCE.random() < 0.6)
        self.write(self.slow)


class CompactedTransactions(ClusterTest):
    def check(self, load, topic="table"):
        """Returns how many committed records compaction has removed. A backup has no open
        transaction, but the records behind them."""
        stable = min((min(records) for records in load.open.values()
                      if records and topic == "table"),
                     default=load.client.end_offset("table", read_committed=False))
        self.assertEqual(load.client.end_offset(topic), stable)
        model = sorted(item for item in load.committed.items() if item[0] < stable)
        read = [(offset, digest(key, value)) for offset, key, value in load.client.read(topic)]
        newest = {key: (offset, (key, value)) for offset, (key, value) in model}
        self.assertTrue(read == sorted(set(read)), "offsets do not ascend")
        self.assertEqual(set(read) - set(model), set(), "not committed")
        self.assertEqual(set(newest.values()) - set(read), set(), "lost")
        print(f"{topic}: {len(read)} of {len(model)} committed records before offset {stable}")
        return len(model) - len(read)

    def move(self, cluster, *replicas):
        def has_moved():
            cluster.leat("partition", "elect", "table/0")
            row, = cluster.partitions("table")
            return row["leader"] == replicas[0] and sorted(row["in_sync"]) == sorted(replicas)

        if cluster.partitions("table")[0]["replicas"] != list(replicas):
            cluster.ask("partition", "move", "table/0", "--to", ",".join(map(str, replicas)), "-y",
                        timeout=PATIENCE_S)
        until(has_moved, PATIENCE_S, f"the move to {replicas}")

    def test_it_matches_the_model(self):
        cluster = self.cluster(3, ["--transaction.max.timeout.ms", str(TIMEOUT_MS)])
        cluster.ask("topic", "create", "table", "-p", "1", "-r", "2",
                    "-c", "cleanup.policy=compact")
        self.move(cluster, 1, 2)
        load = Load(self.enterContext(Client(*cluster.addresses.split(","))))
        load.run_to(0.4)
        cluster.node(1).kill()
        cluster.node(1).start()
        self.move(cluster, 1, 2)
        load.run_to(0.7)
        load.end(load.slow, commit=True)

        # A transaction that is open in the first segment keeps that from being compacted.
        load.run_to(1.2)
        self.assertEqual(self.check(load), 0)
        load.end(load.slow, commit=False)
        load.run_to(1.4)
        for node in cluster.nodes[:2]:
            until(lambda node=node: node.events("log_compacted"), PATIENCE_S, "a compaction")
        self.assertGreater(self.check(load), len(load.committed) // 3)
        left = {record.offset for record in load.client.read("table", read_committed=False)}
        self.assertLess(len(left & load.aborted.keys()), len(load.aborted) // 2)

        # The new replica learns the open and aborted transactions from a compacted log.
        self.move(cluster, 3, 2)
        self.check(load)
        cluster.node(3).kill()
        cluster.node(3).start()
        self.move(cluster, 3, 2)
        load.run_to(1.5)
        load.end(load.slow, commit=True)
        self.check(load)

        path = os.path.join(self.directory, "table.leat")
        cluster.ask("backup", "table", "-f", path, timeout=PATIENCE_S)
        cluster.ask("restore", "-f", path, "--prefix", "old.", "-r", "1", timeout=PATIENCE_S)
        self.check(load, "old.table")
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
            cluster.ask("log", "verify", "-q", str(node.data), timeout=PATIENCE_S)


if __name__ == "__main__":
    main()
