#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The tool and the HTTP API on topics with transactions."""
import json
import pathlib

from leat_cluster import Cluster
from leat_gateway import Api
from leat_system import SystemTest, main, until
from leat_transactions import Client, Refused, TransactionalProducer, build_batch

REFUSED, USAGE, NOT_FOUND = 1, 2, 5
COMMITTED = "isolation=read_committed"


class Interleaved(SystemTest):
    def setUp(self):
        """0 plain, 1 aborted, 2 first, 3 marker, 4 second, 5 and 6 markers, 7 aborted, 8 marker."""
        super().setUp()
        self.node = self.broker()
        self.leat("topic", "create", "t", "-p", "1")
        self.client = self.enterContext(Client(self.node.address))
        self.billing = TransactionalProducer(self.client, "billing")
        self.audit = TransactionalProducer(self.client, "audit")
        self.client.produce("t", build_batch(["plain"]))
        self.billing.send("t", "aborted")
        self.audit.send("t", "first")
        self.billing.abort()
        self.billing.send("t", "second")
        self.audit.commit()
        self.billing.commit()
        self.audit.send("t", "aborted")
        self.audit.abort()

    def block(self):
        self.assertEqual(self.billing.send("t", "open"), 9)
        self.client.produce("t", build_batch(["behind"]))

    def leat(self, *words, code=0):
        done = self.node.leat(*words, cwd=self.directory)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout

    def items(self, *words):
        return json.loads(self.leat(*words, "-o", "json"))["items"]

    def consume(self, *words):
        return self.leat("consume", "t", "-e", *words).split()

    def test_an_old_transaction_is_found_and_aborted(self):
        self.assertNotIn("transaction", self.leat("explain", "topic", "t"))
        self.block()
        rows = self.items("transaction", "list", "--all")
        self.assertEqual([(row["id"], row["state"]) for row in rows],
                         [("audit", "aborted"), ("billing", "ongoing")])
        self.assertEqual(len(self.items("transaction", "list", "--all", "a*")), 1)
        row, = self.items("transaction", "list")
        self.assertEqual((row["producer"], row["timeout"]), (self.billing.producer_id, 600000))
        self.assertEqual(self.items("transaction", "describe", "billing"),
                         [{**row, "pending": "t:0"}])
        self.assertIn("billing\tongoing\t", self.leat("transaction", "list", "-o", "tsv"))
        self.assertIn("at offset 9 for the transaction of billing",
                      self.leat("explain", "topic", "t"))
        until(lambda: self.leat("__complete", "zsh", "--", "2", "transaction", "abort", "")
              == "words\0billing\0")

        self.leat("config", "set", "transaction.warning.ms=1")
        until(lambda: "transactional id 'billing'" in self.node.leat("cluster", "problems").stdout)
        self.await_metrics(open=1, old=1, committed_total=2, aborted_total=2, timed_out_total=0)
        self.leat("transaction", "abort", "billing", code=USAGE)
        self.leat("transaction", "abort", "billing", "-n")
        self.assertEqual(self.billing.state(), "ongoing")
        self.leat("transaction", "abort", "audit", "-n", code=REFUSED)
        self.leat("transaction", "abort", "nobody", "-n", code=NOT_FOUND)
        self.assertIn("aborting", self.leat("transaction", "abort", "billing", "-y", "-o", "json"))
        until(lambda: "asks to abort the transaction of billing" in self.node.log())
        self.assertRaises(Refused, self.billing.commit)
        TransactionalProducer(self.client, "late", timeout_ms=1).add("t")
        self.await_metrics(open=0, old=0, committed_total=2, aborted_total=4, timed_out_total=1)
        until(lambda: "transaction" not in self.node.leat("cluster", "problems").stdout)
        self.assertEqual([record.value for record in self.client.read("t", offset=9)], [b"behind"])
        self.leat("transaction", "abort", "billing", "-y", code=REFUSED)
        self.leat("transaction", "abort", "nobody", "-y", code=NOT_FOUND)
        self.leat("transaction", "describe", "nobody", code=NOT_FOUND)
        self.leat("transaction", "describe", "", code=USAGE)

    def test_the_wait_for_pending_offsets_is_explained(self):
        for producer, group in (self.billing, "G"), (self.audit, "other"):
            self.client.ask("OFFSET_COMMIT", group=group, member_epoch=-1,
                            transaction=producer.identity(),
                            topics=[{"name": "t", "partitions": [{"partition": 0, "offset": 7}]}])
        text = self.leat("explain", "group", "G")
        self.assertRegex(text, r"t/0 waits for a transaction's offsets.*\n +candidate: billing ")
        self.assertNotIn("audit", text)
        until(lambda: "t/0: timed out waiting for a transaction's offsets" in self.node.leat(
            "consume", "t", "-g", "G", "-e", "--timeout", "1s").stderr)
        self.billing.commit()
        self.assertNotIn("transaction", self.leat("explain", "group", "G"))

    def await_metrics(self, **values):
        wanted = {f"leat_transactions_{name}": value for name, value in values.items()}
        until(lambda: wanted.items() <= self.node.metrics().items(), what=str(wanted))

    def test_consume_ends_at_markers_and_at_an_open_transaction(self):
        everything = ["plain", "aborted", "first", "second", "aborted"]
        self.assertEqual(self.consume(), everything)
        self.assertEqual(self.consume("-g", "all"), everything)
        self.assertEqual(self.items("group", "describe", "all")[0]["lag"], 0)
        self.node.restart()
        self.assertEqual(self.consume("-O", "-1"), ["aborted"])
        self.block()
        self.assertEqual(self.consume("-O", "-1", "--isolation", "committed"), ["second"])
        for words in (["--isolation", "committed"], ["-X", "isolation.level=read_committed"],
                      ["--isolation", "read_committed", "-g", "committed"]):
            self.assertEqual(self.consume(*words), ["plain", "first", "second"])
        self.leat("consume", "t", "--isolation", "serializable", code=USAGE)

    def test_consume_says_that_it_stops_at_an_open_transaction(self):
        words = "consume", "t", "-e", "--isolation", "committed"
        self.assertEqual(self.node.leat(*words).stderr, "")
        self.block()
        self.assertIn("in t/0, -e stops at an open transaction", self.node.leat(*words).stderr)

    def test_pages_and_streams_wait_for_the_commit(self):
        api = Api(self, self.node)
        self.block()
        self.assertEqual(len(api.values("t")), 7)
        cursor = ""
        for expected in ["plain"], ["first"], ["second"], []:
            page = api.ok("GET", f"/v1/topics/t/records?limit=1&{COMMITTED}&cursor={cursor}")
            self.assertEqual([record["value"] for record in page["records"]], expected)
            cursor = page["cursor"]
        events = api.follow("t", COMMITTED)
        self.audit.send("t", "aborted")
        self.audit.abort()
        self.billing.send("t", "last")
        self.billing.commit()
        self.assertEqual(events.values(1), ["open"])
        self.assertEqual(api.follow("t", COMMITTED, events.last_id).values(2), ["behind", "last"])

    def test_a_restored_topic_has_the_committed_records_and_no_transaction(self):
        self.block()
        for group, offset in ("early", 3), ("current", 5), ("uncommitted", 11):
            self.leat("group", "reset", group, "--to", str(offset), "-t", "t", "-y")
        done = self.node.leat("backup", "t", "-f", "t.leat", cwd=self.directory, check=True)
        self.assertNotIn("warning", done.stderr)
        self.assertEqual(self.items("restore", "--verify", "-f", "t.leat")[0]["records"], 4)
        self.leat("restore", "-f", "t.leat", "--prefix", "old.")
        for read_committed in True, False:
            self.assertEqual(list(self.client.read("old.t", read_committed=read_committed)),
                             [(0, None, b"plain"), (2, None, b"first"), (4, None, b"second"),
                              (10, None, b"behind")])
            self.assertEqual(self.client.end_offset("old.t", read_committed=read_committed), 11)
        self.assertEqual([self.items("group", "describe", group)[0]["committed"]
                          for group in ("early", "current", "uncommitted")], [3, 5, 11])

    def test_a_restored_topic_may_end_with_offsets_that_have_no_records(self):
        self.billing.send("t", "open")
        self.leat("group", "reset", "current", "--to", "5", "-t", "t", "-y")
        self.leat("backup", "t", "-f", "t.leat")
        self.leat("restore", "-f", "t.leat", "--prefix", "old.")
        self.assertEqual(self.items("group", "describe", "current")[0]["committed"], 10)
        for is_on_disk in False, True:
            if is_on_disk:
                self.node.restart()
            self.assertEqual(self.leat("consume", "old.t", "-e", "-O", "-1"), "second\n")
            self.assertEqual(Api(self, self.node).values("old.t", "offset=-1"), ["second"])

    def test_log_dump_names_markers_and_verify_does_not_count_them(self):
        self.assertEqual(self.node.stop(), 0)
        path, = (str(path) for path in pathlib.Path(self.node.data).glob("logs/*/*.log")
                 if not path.parent.name.startswith("0" * 16))
        dump = self.leat("log", "dump", "--records", path)
        self.assertRegex(dump, rf"3\.\.3 .* abort marker of producer {self.billing.producer_id}\n")
        self.assertRegex(dump, rf"5\.\.5 .* commit marker of producer {self.audit.producer_id}\n")
        self.assertEqual(dump.count('{"offset"'), 5)
        self.assertEqual(json.loads(self.leat("log", "verify", path, "-o", "json"))["records"], 5)


class ThreeBrokers(SystemTest):
    def test_each_broker_answers_for_the_other_leaders_and_coordinators(self):
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        cluster.start().create("t", partitions=1)
        client = self.enterContext(Client(*cluster.addresses.split(",")))
        names = [f"id{n:02}" for n in range(20)]
        producer, *_ = [TransactionalProducer(client, name) for name in names]
        for value, end in ("kept", producer.commit), ("aborted", producer.abort):
            producer.send("t", value)
            end()
        producer.send("t", "open")
        rows = cluster.json("transaction", "list", "--all")["items"]
        self.assertEqual([row["id"] for row in rows], names)
        for api in (Api(self, node) for node in cluster.nodes):
            until(lambda api=api: api.request("GET", "/v1/topics/t").status == 200)
            self.assertEqual(api.values("t", f"offset=-1&{COMMITTED}"), ["kept"])
            row, = until(lambda api=api: api.ok("GET", "/v1/topics/t/transactions")["partitions"])
            found = api.ok("GET", f"/v1/producers/{row['producer_id']}/transaction")
            self.assertEqual((row["stable_offset"], found["transactional_id"]), (4, "id00"))


if __name__ == "__main__":
    main()
