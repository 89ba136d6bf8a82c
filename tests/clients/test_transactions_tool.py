#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka's kafka-transactions.sh on three brokers."""
import pathlib
import subprocess
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_cluster import ClusterTest
from leat_system import until
from leat_transactions import Client, TransactionalProducer
from programs import CLIENTS, Missing


class TransactionsTool(ClusterTest):  # type: ignore[misc]
    def tool(self, words: str) -> list[dict[str, str]]:
        """The rows of the table that it prints."""
        printed = subprocess.check_output(
            [*JAVA, "org.apache.kafka.tools.TransactionsCommand", "--bootstrap-server",
             self.servers.addresses, *words.split()], text=True, timeout=120)
        rows = [list(map(str.strip, line.split("\t"))) for line in printed.splitlines()
                if "\t" in line]
        return [dict(zip(rows[0], row, strict=True)) for row in rows[1:]]

    def test_an_open_transaction_is_found_and_aborted_everywhere(self) -> None:
        self.servers = self.cluster(3)
        self.servers.create("t", 3)
        client = Client(*self.servers.addresses.split(","))
        self.addCleanup(client.disconnect)
        idle = [TransactionalProducer(client, f"idle-{n}").transactional_id for n in range(20)]
        producer = TransactionalProducer(client, "open")
        for partition in range(3):
            producer.send("t", b"value", partition=partition)

        self.assertCountEqual(
            [(row["TransactionalId"], row["TransactionState"]) for row in self.tool("list")],
            [("open", "Ongoing"), *((name, "Empty") for name in idle)])
        row, = self.tool("describe --transactional-id open")
        self.assertCountEqual(row["TopicPartitions"].split(","), ["t-0", "t-1", "t-2"])
        elsewhere = next(partition for partition, leader in self.servers.leaders("t").items()
                         if leader != int(row["CoordinatorId"]))
        place = f"--topic t --partition {elsewhere}"
        row, = self.tool(f"describe-producers {place}")
        self.assertEqual(row["CurrentTransactionStartOffset"], "0")
        self.assertEqual(self.tool("find-hanging --topic t --max-transaction-timeout 0"), [])
        self.assertEqual(self.tool("find-hanging --broker-id 1 --max-transaction-timeout 0"), [])

        self.tool(f"abort {place} --start-offset 0")
        until(lambda: [client.end_offset("t", partition) for partition in range(3)] == [2, 2, 2])
        self.assertEqual([r for partition in range(3) for r in client.read("t", partition)], [])

        TransactionalProducer(client, "open").send("t", b"value")
        self.tool("forceTerminateTransaction --transactionalId open")
        until(lambda: client.end_offset("t") == 4)


if __name__ == "__main__":
    try:
        JAVA = CLIENTS["java-4"].ready()[:-1]
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
