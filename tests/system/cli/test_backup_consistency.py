#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Backups of topics on which transactional producers keep running."""
import collections
import concurrent.futures
import itertools
import re
import threading

from cli import test_backup
from leat_backup import decode
from leat_system import main, until
from leat_transactions import Client, TransactionalProducer, build_batch, checked

PARTITIONS = 4


class Application(TransactionalProducer):
    """Transaction n writes to all partitions of "out", and commits offset n of "in"."""

    def __init__(self, client, name, is_version_1=False):
        self.is_version_1, self.name = is_version_1, name
        super().__init__(client, name)

    def identity(self):
        return {**super().identity(), "is_version_1": self.is_version_1}

    def take_epoch(self, response):
        if not (self.is_version_1 and hasattr(self, "epoch")):
            super().take_epoch(response)

    def write(self, n, word="commit"):
        self.client.ask("TRANSACTION_ADD", producer=self.identity(), group=self.name,
                        topics=[{"topic": "out", "partitions": list(range(PARTITIONS))}])
        for partition in range(PARTITIONS):
            batch = build_batch([f"<{self.name} {n} {word}>"], self.producer_id, self.epoch,
                                self.sequences[partition])
            self.client.ask_leader(
                "PRODUCE", "out", {"partition": partition, "batch_bytes": len(batch)},
                payload=batch, acks=-1, timeout_ms=30000, transactional_id=self.name,
                is_version_1=self.is_version_1)
            self.sequences[partition] += 1
        self.client.retry(lambda: checked(self.client.ask(
            "OFFSET_COMMIT", group=self.name, member_epoch=-1, transaction=self.identity(),
            topics=[{"name": "in", "partitions": [{"partition": 0, "offset": n}]}]
        ).topics[0].partitions[0]))


class Consistency(test_backup.BackupTest):
    def prepare(self, source):
        self.leat(source, "topic", "create", "in", "-p", "1")
        self.leat(source, "topic", "create", "out", "-p", str(PARTITIONS))
        self.leat(source, "produce", "in", data=b"x\n" * 100000)

    def client(self, source):
        addresses = getattr(source, "addresses", None) or source.address
        return self.enterContext(Client(*addresses.split(",")))

    def check(self, data):
        """{application: (transactions, committed offset)}; they are whole and in sequence."""
        topics = decode(data)
        found = [re.findall(rb"<(\w+) (\d+) (\w+)>", b"".join(p.batches))
                 for p in topics["out"].partitions]
        for records in found:
            self.assertEqual(sorted(records), sorted(found[0]))
        numbers = collections.defaultdict(list)
        for name, n, word in found[0]:
            self.assertEqual(word, b"commit")
            numbers[name.decode()].append(int(n))
        offsets = {group: offset for (group, _), (offset, _) in topics["in"].commits.items()}
        for name in {*numbers, *offsets}:
            self.assertEqual(numbers[name], list(range(1, len(numbers[name]) + 1)))
            self.assertLessEqual(offsets.get(name, 0), len(numbers[name]))
        return {name: (len(numbers[name]), offsets.get(name, 0)) for name in numbers}

    def commit_behind_an_open_transaction(self, source):
        self.prepare(source)
        client = self.client(source)
        TransactionalProducer(client, "slow").send("out", "<slow 1 open>", partition=1)
        app = Application(client, "app")
        app.write(1)
        app.commit()
        return app

    def test_a_commit_behind_an_open_transaction_is_whole(self):
        source = self.broker()
        self.commit_behind_an_open_transaction(source)
        self.assertEqual(self.check(self.leat(source, "backup")), {"app": (1, 1)})
        self.assertNotIn("warning", self.said)

    def test_a_lower_feature_level_is_backed_up_with_a_warning(self):
        source = self.broker(args=["--cluster.id", "00000003" + "ab" * 12])
        self.commit_behind_an_open_transaction(source)
        data = self.leat(source, "backup")
        self.assertRegex(self.said, "(?s)part of a transaction.*1 partition ends before an open")
        self.assertEqual([len(p.batches) for p in decode(data)["out"].partitions], [1, 0, 1, 1])
        self.leat(source, "backup", "in")
        self.assertNotIn("warning", self.said)
        self.leat(source, "cluster", "upgrade", "-y")
        self.assertEqual(self.check(self.leat(source, "backup")), {"app": (1, 1)})

    def test_the_cut_is_made_at_the_end(self):
        source = self.broker()
        app = self.commit_behind_an_open_transaction(source)
        for change, code, said in (("create", "new"), 0, "new is newer than the backup"), (
                ("grow", "out", "9"), test_backup.REFUSED, "out got more partitions"):
            process = self.start(source, "backup", bufsize=0)
            first = process.stdout.read(4096)
            self.leat(source, "topic", *change)
            if code == 0:
                app.write(2)
                app.commit()
            data = first + self.finish(process, code=code)
            self.assertIn(said, self.said)
            if code == 0:
                self.assertEqual(self.check(data), {"app": (2, 2)})

    def test_a_deletion_after_the_copy_takes_nothing_out(self):
        source = self.broker()
        self.commit_behind_an_open_transaction(source)
        for topic in "deleted", "trimmed":
            self.leat(source, "topic", "create", topic, "-p", "1")
            self.leat(source, "produce", topic, data=f"<{topic}>\n".encode())
        self.fill(source, "in", 12)
        process, data = self.start(source, "backup", "--timeout", "2s", bufsize=0), b""
        while b"<deleted>" not in data or b"<trimmed>" not in data:
            data += process.stdout.read(4096)
        self.leat(source, "topic", "delete", "deleted", "-y")
        for value in b"lost\n", b"new\n":
            self.leat(source, "produce", "trimmed", data=value)
        self.leat(source, "topic", "trim", "trimmed", "--before", "2", "-y")
        data += self.finish(process)
        self.assertIn("its records are kept", self.said)
        self.assertIn("with a gap before offset 2", self.said)
        self.leat(source, "restore", "deleted", "trimmed", "--prefix", "x", data=data)
        self.assertEqual(self.leat(source, "consume", "xdeleted", "-e"), b"<deleted>\n")
        self.assertEqual(self.leat(source, "consume", "xtrimmed", "-e"), b"<trimmed>\nnew\n")

    def test_many_records_behind_an_open_transaction(self):
        source = self.broker()
        self.commit_behind_an_open_transaction(source)
        self.fill(source, "out", 20, "-p", "1")
        self.leat(source, "restore", "out", "--prefix", "x", data=self.leat(source, "backup"))
        self.assertEqual(self.leat(source, "consume", "xout", "-e").count(b"\n"),
                         20 * 262 + PARTITIONS)

    def backup_before_its_cut(self, source, retention):
        """Of a compacted topic with the key k; blocked on its pipe."""
        self.leat(source, "topic", "create", "t", "-c", "cleanup.policy=compact", "-c",
                  "max.compaction.lag.ms=1s", "-c", f"delete.retention.ms={retention}")
        producer, data = TransactionalProducer(self.client(source), "p"), b""
        producer.send("t", ("k", "old"))
        producer.commit()
        process = None
        for word in b"first", b"catch-up", b"last":  # each is read by another pass
            self.leat(source, "produce", "t", "-k", word, data=word * 100000 + b"\n")
            process = process or self.start(source, "backup", bufsize=0)
            while word * 2 not in data:
                piece = process.stdout.read(4096)
                self.assertTrue(piece)
                data += piece
        return producer, process, data

    def test_a_cut_that_compaction_has_passed_is_made_again(self):
        for name, retention, value in ("a", "1d", "new"), ("b", "1s", None):
            source = self.broker(name)
            producer, process, data = self.backup_before_its_cut(source, retention)
            producer.send("t", ("k", "replaced"), ("k", value), ("other", "x"))
            producer.commit()
            until(lambda client=producer.client, value=value:
                  [r.value for r in client.read("t") if r.key == b"k"] == [b"new"] * bool(value),
                  what="compaction")
            if value is None:
                self.finish(process, code=test_backup.REFUSED)
                self.assertIn("deleted keys could return", self.said)
            else:
                self.leat(source, "restore", "--prefix", "x", data=data + self.finish(process))
                self.assertEqual([r.value for r in producer.client.read("xt")][-2:], [b"new", b"x"])

    def test_running_producers_of_both_versions(self):
        cluster, stop = self.cluster(3), threading.Event()
        self.prepare(cluster)
        apps = [Application(self.client(cluster), f"app{n}", n % 2 == 0) for n in range(6)]
        committed = dict.fromkeys((app.name for app in apps), 0)

        def run(app):
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count(1)):
                for word in ("abort", "commit") if n % 4 == 0 else ("commit",):
                    app.write(n, word)
                    app.end(word == "commit", wait=False)
                committed[app.name] = n

        with concurrent.futures.ThreadPoolExecutor(len(apps)) as pool:
            runs = [pool.submit(run, app) for app in apps]
            try:
                until(lambda: all(committed.values()) or any(run.done() for run in runs))
                for _ in range(60):
                    before = dict(committed)
                    found = self.check(self.leat(cluster, "backup"))
                    for name, count in before.items():
                        self.assertGreaterEqual(found[name][0], count)
            finally:
                stop.set()
                for run in runs:
                    run.result()


if __name__ == "__main__":
    main()
