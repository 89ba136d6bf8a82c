#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka clients with transactions: test_transactions.py CLIENT [TEST...]

transactions/README.md describes the programs.
"""
import pathlib
import subprocess
import sys
import unittest

sys.path.append(str(pathlib.Path(__file__).resolve().parent / "like_kafka"))
from exactly_once import TIMEOUT_S, ExactlyOnceTest
from programs import HERE, TRANSACTIONS, Missing, run
from wire import Connection

VERSION_2 = ("franz-go", "java-4")
FENCED = {"confluent-kafka": "_FENCED", "franz-go": "PRODUCER_FENCED",
          "java-4": "ProducerFencedException", "sarama": "fences the current one",
          "kafkajs": "INVALID_PRODUCER_EPOCH", "aiokafka": "ProducerFenced"}
MAY_HANG = ("confluent-kafka", "aiokafka")  # their issues: librdkafka 5511, aiokafka 1145


class Transactions(ExactlyOnceTest):
    client = ""
    program: tuple[object, ...] = ()

    def test_each_input_is_copied_once(self) -> None:
        self.hang_s = 15 if self.client in MAY_HANG else None
        self.check_exactly_once(lambda: [*self.program, "copy", self.servers.addresses])
        self.assertIn("aborted", self.read_output("read_uncommitted"))

    def test_aborted_and_fenced_records_are_hidden(self) -> None:
        self.servers.create("output", 1)
        error, *values = subprocess.check_output(
            [*map(str, self.program), "fence", self.servers.addresses], text=True,
            timeout=TIMEOUT_S).splitlines()
        self.assertIn(FENCED[self.client], error)
        self.assertEqual(values, ["first", "last"])
        self.assertEqual(self.read_output("read_uncommitted"),
                         ["first", "aborted", "fenced", "last"])
        first, aborted = self.first_epochs()
        self.assertEqual(aborted - first, int(self.client in VERSION_2),
                         "only version 2 has a new epoch for each transaction")

    def first_epochs(self) -> list[int]:
        """The producer epochs of the first two transactions in the output."""
        leader = Connection(self.servers.node(self.servers.leaders("output")[0]).public)
        self.addCleanup(leader.close)
        epochs = []
        for offset in (0, 2):
            response = leader.ask("Fetch", 4, {"topics": [{"name": "output", "partitions": [
                {"fetch_offset": offset, "max_bytes": 1000}]}]})
            batch = response["topics"][0]["partitions"][0]["records"]
            epochs.append(int.from_bytes(batch.encode(errors="surrogateescape")[51:53], "big"))
        return epochs


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in TRANSACTIONS:
        sys.exit("usage: test_transactions.py CLIENT [TEST...]\n"
                 f"clients: {', '.join(TRANSACTIONS)}")
    Transactions.client = sys.argv.pop(1)
    source, install = TRANSACTIONS[Transactions.client]
    try:
        run("kcat", "-V")
        Transactions.program = install(HERE / source)
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
