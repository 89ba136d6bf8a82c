#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leat backup and leat restore, on single brokers and clusters."""
import json
import os
import pathlib
import random
import signal
import struct
import subprocess
import time

from leat_backup import GZIP, LOG_APPEND_TIME, Partition, Topic, batch, comparable, decode, encode
from leat_cluster import ClusterTest, spread
from leat_pages import Page
from leat_secure import Secured
from leat_system import Peer, clean_environment, kafka_frame, main, program, until

DONE, REFUSED, USAGE, UNREACHABLE, FORBIDDEN, NOT_FOUND, INTERRUPTED = 0, 1, 2, 3, 4, 5, 130
NOW_MS, DAY_MS, MIB = int(time.time() * 1000), 86400000, 1 << 20
OFFSET_COMMIT = 8
EVERYTHING = "%t %p %o %d %k %h %v\\n"


class BackupTest(ClusterTest):
    def start(self, where, *args, **options):
        address = getattr(where, "addresses", None) or where.address
        options = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, **options}
        process = subprocess.Popen([program("leat"), *args], stderr=subprocess.PIPE,
                                   env=clean_environment(LEAT_BROKERS=address),
                                   cwd=self.directory, **options)
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def finish(self, process, data=b"", code=DONE):
        """Its stdout; stderr is in self.said."""
        out, said = process.communicate(data, timeout=180)
        process.stdin = None
        self.said = said.decode()
        self.assertEqual(process.returncode, code, f"{process.args}\n{self.said}")
        return out

    def leat(self, where, *args, data=b"", code=DONE):
        return self.finish(self.start(where, *args), data, code)

    def items(self, where, *args):
        return json.loads(self.leat(where, *args, "-o", "json"))["items"]

    def topics(self, where):
        return sorted(line.split(b"\t")[0].decode()
                      for line in self.leat(where, "topic", "list", "-o", "tsv").splitlines())

    def records(self, where, *topics):
        return sorted(self.leat(where, "consume", *topics, "-e", "-f", EVERYTHING).splitlines())

    def fill(self, where, topic, mib, *args):
        chance = random.Random(mib)
        lines = (b"%d %s\n" % (n, chance.randbytes(2000).hex().encode()) for n in range(mib * 262))
        self.leat(where, "produce", topic, *args, data=b"".join(lines))

    def half_restored(self, target, data):
        """A restore of topic t that has stored records, and waits for the file's second half."""
        process = self.start(target, "restore")
        process.stdin.write(data[:len(data) // 2])
        process.stdin.flush()
        until(lambda: "t" in self.topics(target) and any(
            row["end"] for row in self.items(target, "topic", "describe", "t")), 60)
        return process


class RoundTrip(BackupTest):
    def test_records_settings_and_offsets_come_back_in_another_cluster(self):
        source = self.broker(args=["--retention.ms", "-1"])
        self.leat(source, "topic", "create", "plain", "-p", "4", "-c", "segment.bytes=1M")
        self.leat(source, "topic", "create", "stamped", "-c",
                  "message.timestamp.type=LogAppendTime")
        self.leat(source, "topic", "create", "large", "-c", "max.message.bytes=8M")
        for codec in ("none", "gzip", "snappy", "lz4", "zstd"):
            self.leat(source, "produce", "plain", "-K", ":", "-H", f"codec:{codec}", "-z", codec,
                      data=b"".join(b"%d:%s\n" % (n, b"value " * 20) for n in range(200)))
        self.leat(source, "produce", "stamped", data=b"a\nb\n")
        self.leat(source, "produce", "large", data=b"a\n" + b"x" * 6 * MIB + b"\nb\n")
        self.leat(source, "topic", "set", "large", "max.message.bytes=1M")
        self.leat(source, "consume", "plain", "-g", "billing", "-c", "500")
        self.leat(source, "topic", "trim", "plain", "-p", "0", "--before", "7", "-y")
        self.leat(source, "topic", "trim", "plain", "-p", "1", "--before", "latest", "-y")
        self.leat(source, "backup", "-f", "all.leat")
        before = decode(pathlib.Path(self.directory, "all.leat").read_bytes())
        self.assertEqual(before["plain"].partitions[0].start, 7)
        self.assertTrue(before["plain"].commits)
        for (_, number), (offset, _) in before["plain"].commits.items():
            self.assertGreaterEqual(offset, before["plain"].partitions[number].start)

        target = self.cluster(3, args=["--default.replication.factor", "3"])
        self.leat(target, "restore", "-f", "all.leat")
        self.assertIn("plain: replication factor 3 instead of 1", self.said)
        expected = self.records(source, *before)
        self.assertEqual(self.records(target, *before), expected)
        after = decode(self.leat(target, "backup"))
        for name, topic in before.items():
            self.assertEqual(after[name].partitions, topic.partitions, name)
            self.assertEqual(after[name].commits, topic.commits, name)
            self.assertLessEqual(topic.settings.items(), after[name].settings.items(), name)
            self.assertEqual(after[name].settings["retention.ms"], "-1", name)
            self.assertNotIn("cleanup.policy", after[name].settings)

        for node in target.nodes:
            node.kill()
        target.start()
        until(lambda: all(target.in_sync(name) for name in before), 60)
        target.node(1).stop()
        until(lambda: all(n > 1 for name in before for n in target.leaders(name).values()), 60)
        self.assertEqual(self.records(target, *before), expected)

    def test_gaps_and_high_offsets_survive_restart_and_compaction(self):
        high = 5 * 2 ** 31 + 3
        sparse = [batch(high, [0, 4], NOW_MS, span=9),
                  batch(high + 20, [2, 3], NOW_MS, attributes=GZIP),
                  batch(high + 2 ** 32, [1], NOW_MS, attributes=LOG_APPEND_TIME)]
        many = [batch(2 * n, [0], NOW_MS) for n in range(2100)]  # more than one request takes
        topic = Topic([Partition(high + 1, high + 2 ** 32 + 10, sparse), Partition(77, 77),
                       Partition(0, 0), Partition(0, 4200, many)], replication=3,
                      settings={"cleanup.policy": "compact", "min.insync.replicas": "2",
                                "max.compaction.lag.ms": "1s"},
                      commits={("g", 0): (high + 4, b"\xff\0"), ("g", 1): (99, b"")})
        target = self.broker()
        self.leat(target, "restore", data=encode({"t": topic}, brokers=3))
        self.assertIn("group g: offset 99 is beyond the end of t/1; 77 is committed", self.said)
        topic.commits["g", 1] = (77, b"")
        for p in topic.partitions:
            p.batches = [comparable(b) for b in p.batches]
        after = decode(self.leat(target, "backup"))["t"]
        self.assertEqual((after.partitions, after.commits), (topic.partitions, topic.commits))
        self.assertEqual(after.settings, {**topic.settings, "min.insync.replicas": "1"})
        target.kill()
        target.start()

        def offsets():
            return [int(n) - high for n in
                    self.leat(target, "consume", "t", "-p", "0", "-e", "-f", "%o ").split()]

        self.assertEqual(offsets(), [4, 22, 23, 2 ** 32 + 1])
        self.leat(target, "produce", "t", "-p", "0", "-k", f"k{high + 22}", data=b"new\n")
        until(lambda: offsets() == [4, 23, 2 ** 32 + 1, 2 ** 32 + 10], 90, "compaction")
        target.stop()
        self.leat(target, "log", "verify", str(target.data))

    def test_producer_ids_of_the_source_do_not_collide(self):
        target = self.broker()
        batches = [batch(n, [0], NOW_MS, producer=n) for n in range(50)]
        self.leat(target, "restore", data=encode({"t": Topic([Partition(0, 50, batches)])}))
        self.leat(target, "produce", "t", data=b"new\n")
        self.assertEqual(self.leat(target, "consume", "t", "-e", "-O", "50"), b"new\n")

    def test_many_partitions_through_small_frames(self):
        partitions = [Partition(n, n + 1, [batch(n, [0], NOW_MS)]) for n in range(1100)]
        partitions[0] = Partition(0, 1000, [batch(n, [0], NOW_MS) for n in range(1000)])
        target = self.broker(args=["--frame.bytes.max", "64K"])
        self.leat(target, "restore", data=encode({"t": Topic(partitions)}))
        self.leat(target, "group", "reset", "g", "-t", "t", "--to", "latest", "-y")
        after = decode(self.leat(target, "backup"))["t"]
        self.assertEqual([(p.start, p.end, len(p.batches)) for p in after.partitions],
                         [(p.start, p.end, len(p.batches)) for p in partitions])
        self.assertEqual(after.commits,
                         {("g", n): (p.end, b"") for n, p in enumerate(partitions)})

    def test_retention_is_raised_for_records_that_it_would_delete(self):
        def topic(age_ms, **settings):
            return Topic([Partition(0, 1, [batch(0, [0], NOW_MS - age_ms)])],
                         settings={"retention.ms": "7d", **settings})

        target = self.broker()
        data = encode({"old": topic(30 * DAY_MS), "young": topic(DAY_MS),
                       "compacted": topic(30 * DAY_MS, **{"cleanup.policy": "compact"})})
        self.leat(target, "restore", data=data)
        self.assertIn("leat topic set old retention.ms=7d", self.said)
        self.leat(target, "restore", "old", "--keep-retention", "--prefix", "x.", data=data)
        self.assertEqual({name: t.settings["retention.ms"]
                          for name, t in decode(self.leat(target, "backup")).items()},
                         {"old": "32d", "young": "7d", "compacted": "7d", "x.old": "7d"})

    def test_the_page(self):
        source, target = self.broker("source"), self.broker("target")
        self.leat(source, "topic", "create", "orders", "payments")
        self.leat(source, "produce", "orders", data=b"a\nb\nc\n")
        self.leat(source, "consume", "orders", "-g", "billing", "-c", "2")
        page = Page(self, "operate/backup.md", SOURCE=source.address, TARGET=target.address)
        while page.blocks:
            page.run()
        self.assertEqual(self.leat(target, "consume", "orders", "-g", "billing", "-e"), b"c\n")
        self.assertEqual(self.topics(source), ["old.orders", "orders", "payments"])


class LiveSource(BackupTest):
    def paused_backup(self, source):
        """It has begun, and is blocked on its pipe with two responses fetched at most."""
        process = self.start(source, "backup", bufsize=0)
        return process, process.stdout.read(4096)

    def commit(self, nodes, group, offset, epoch):
        """For t/0, at whichever broker coordinates the group."""
        request = kafka_frame(OFFSET_COMMIT, 6, struct.pack(
            f">h{len(group)}sihih1siiqih", len(group), group.encode(), -1, 0,
            1, 1, b"t", 1, 0, offset, epoch, 0))

        def accepts(node):
            with Peer(node, greet=False) as peer:
                peer.send(request)
                return peer.kafka_answer()[-2:] == b"\0\0"
        until(lambda: any(accepts(node) for node in nodes if node.running()), 60)

    def test_commits_are_lowered_after_an_unclean_election_only(self):
        cluster = self.cluster(3)
        first, second = cluster.node(1), cluster.node(2)
        cluster.ask("topic", "create", "t", "-r", "2", "-c", "min.insync.replicas=1")
        cluster.ask("partition", "move", "t/0", "--to", "1,2", "-y")
        until(lambda: sorted(cluster.partitions("t")[0]["in_sync"]) == [1, 2], 60)
        until(lambda: cluster.leat("partition", "elect") and cluster.leaders("t") == {0: 1}, 60)
        cluster.ask("produce", "t", input="a\nb\n")
        epoch = cluster.partitions("t")[0]["epoch"]
        second.stop()
        cluster.ask("produce", "t", input="lost\n")
        cluster.ask("consume", "t", "-g", "reader", "-c", "3")
        self.commit(cluster.nodes, "old-epoch", 3, epoch)
        self.commit(cluster.nodes, "no-epoch", 3, -1)
        self.commit(cluster.nodes, "intact", 1, epoch)

        def commits():
            found = decode(self.leat(cluster, "backup"))["t"].commits
            return {group: offset for (group, _), (offset, _) in found.items()}
        self.commit(cluster.nodes, "unknown-epoch", 2, 99)
        self.assertEqual(commits(), {"reader": 3, "old-epoch": 3, "no-epoch": 3, "intact": 1,
                                     "unknown-epoch": 2})
        self.assertIn("warning: group unknown-epoch: offset 2 of t/0", self.said)
        first.kill()
        second.start()
        until(lambda: cluster.leat("partition", "elect", "t/0", "--unclean", "-y")
              and cluster.leaders("t") == {0: 2}, 60)
        first.start()
        cluster.ask("produce", "t", input="c\nd\n")
        after = commits()
        self.assertIn(after.pop("reader"), (0, 2))  # 0 if the lost record had an epoch of its own
        self.assertEqual(after, {"old-epoch": 2, "no-epoch": 3, "intact": 1, "unknown-epoch": 2})
        self.assertIn("group old-epoch: offset 3 of t/0", self.said)

    def test_a_trim_overtakes_the_backup(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t")
        self.fill(source, "t", 8)
        for group, offset in ("behind", "10"), ("ahead", "2010"):
            self.leat(source, "group", "reset", group, "-t", "t", "--to", offset, "-y")
        process, first = self.paused_backup(source)
        self.leat(source, "topic", "trim", "t", "--before", "2000", "-y")
        data = first + self.finish(process)
        self.assertIn("were deleted during the backup", self.said)
        self.leat(source, "restore", "--prefix", "x", data=data)
        self.assertEqual([line[1:] for line in self.records(source, "xt")],
                         self.records(source, "t"))
        self.assertEqual(decode(self.leat(source, "backup", "xt"))["xt"].commits,
                         {("behind", 0): (2000, b""), ("ahead", 0): (2010, b"")})

    def test_a_trim_past_the_first_end_leaves_commits_in_the_log(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t")
        self.fill(source, "t", 8)
        self.commit([source], "ahead", 3000, -1)
        process, first = self.paused_backup(source)
        self.fill(source, "t", 4)
        self.leat(source, "topic", "trim", "t", "--before", "2500", "-y")
        self.leat(source, "restore", "--prefix", "x", data=first + self.finish(process))
        self.assertEqual(decode(self.leat(source, "backup", "xt"))["xt"].commits,
                         {("ahead", 0): (2500, b"")})

    def test_a_deleted_topic_fails_only_a_backup_that_names_it(self):
        source = self.broker()
        for name in "tu":
            self.leat(source, "topic", "create", name)
            self.fill(source, name, 8)
        every, named = (self.start(source, "backup", *names, "--timeout", "2s", bufsize=0)
                        for names in ([], ["u"]))
        first = every.stdout.read(4096)
        named.stdout.read(4096)
        self.leat(source, "topic", "delete", "u", "-y")
        data = first + self.finish(every)
        self.assertIn("u was deleted during the backup", self.said)
        self.finish(named, code=NOT_FOUND)
        self.leat(source, "restore", "--prefix", "x", data=data)
        self.assertIn("u is left out", self.said)
        self.assertEqual([line[1:] for line in self.records(source, "xt")],
                         self.records(source, "t"))
        self.leat(source, "restore", "u", data=data, code=NOT_FOUND)
        self.assertEqual(self.topics(source), ["t", "xt"])
        self.assertEqual([row["topic"] for row in json.loads(self.leat(
            source, "restore", "--verify", "-o", "json", data=data))["items"]], ["t"])

    def test_the_minimum_in_sync_is_restored_and_a_backup_below_it_warns(self):
        cluster = self.cluster(3)
        self.leat(cluster, "config", "set", "--all", "min.insync.replicas=2")
        self.leat(cluster, "topic", "create", "t", "-r", "2")
        spread(cluster.ask)
        data = self.leat(cluster, "backup")
        self.assertNotIn("in sync", self.said)
        self.assertEqual(decode(data)["t"].inherited["min.insync.replicas"], "2")
        for prefix, default, factor, expected in ("a", 1, 2, 2), ("b", 1, 1, 1), ("c", 3, 3, 3):
            self.leat(cluster, "config", "set", "--all", f"min.insync.replicas={default}")
            self.leat(cluster, "restore", "--prefix", prefix, "-r", str(factor), data=data)
            row, = (row for row in self.items(cluster, "partition", "list")
                    if row["topic"] == f"{prefix}t")
            self.assertEqual(row["min_in_sync"], expected)
        cluster.node(3).stop()
        until(lambda: len(cluster.partitions("ct")[0]["in_sync"]) == 2, 60)
        self.leat(cluster, "backup", "ct")
        self.assertIn("ct: 1 partition has fewer replicas in sync", self.said)

    def test_a_key_that_is_compacted_away_meanwhile_is_not_lost(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t", "-c", "cleanup.policy=compact", "-c",
                  "max.compaction.lag.ms=1s")
        self.fill(source, "t", 8, "-K", " ")
        process, first = self.paused_backup(source)
        self.leat(source, "produce", "t", "-k", "2000", data=b"new\n")
        until(lambda: self.leat(source, "consume", "t", "-O", "2000", "-c", "1", "-f", "%o")
              == b"2001", 90, "compaction")
        self.leat(source, "restore", "--prefix", "x", data=first + self.finish(process))
        self.assertEqual([line[1:] for line in self.records(source, "xt")],
                         self.records(source, "t"))

    def test_a_tombstone_that_is_removed_meanwhile_fails_the_backup(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t", "-c", "cleanup.policy=compact", "-c",
                  "max.compaction.lag.ms=1s", "-c", "delete.retention.ms=1s")
        self.fill(source, "t", 8, "-K", " ")
        process, _ = self.paused_backup(source)
        self.leat(source, "produce", "t", "-i", "json",
                  data=b'{"key":"0","value":null}\n{"key":"2000","value":"new"}\n')
        self.leat(source, "produce", "t", "-k", "last", data=b"last\n")
        until(lambda: self.leat(source, "consume", "t", "-O", "2096", "-c", "1", "-f", "%o")
              == b"2097", 120, "the tombstone's removal")
        self.finish(process, code=REFUSED)
        self.assertIn("deleted keys could return", self.said)
        self.leat(source, "backup")

    def test_records_that_every_replica_has_lost_are_left_out_with_a_warning(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t")
        for value in b"first", b"damaged", b"last":
            self.leat(source, "produce", "t", data=value + b"\n")
        source.stop()
        path, = (p for p in source.data.glob("logs/*/*.log") if b"damaged" in p.read_bytes())
        path.write_bytes(path.read_bytes().replace(b"damaged", b"DAMAGED"))
        source.start()
        data = self.leat(source, "backup", "-q")
        self.assertIn("lost offsets 1 to 1", self.said)
        self.assertEqual(len(decode(data)["t"].partitions[0].batches), 2)

    def test_a_failed_backup_has_no_end_and_leaves_no_file(self):
        source = self.broker()
        self.leat(source, "topic", "create", "t")
        self.fill(source, "t", 8)
        self.leat(source, "backup", "-f", "/dev/full", code=REFUSED)
        self.assertIn("No space left", self.said)
        self.leat(source, "backup", "nothing", "-f", "b", code=NOT_FOUND)
        self.leat(source, "backup", "-f", "b")
        self.leat(source, "backup", "-f", "b", code=REFUSED)
        self.assertEqual([p.name for p in pathlib.Path(self.directory).glob("b*")
                          if "broker" not in p.name], ["b"])
        self.assertEqual(os.stat(f"{self.directory}/b").st_mode & 0o077, 0)
        process, first = self.paused_backup(source)
        process.send_signal(signal.SIGINT)
        data = first + self.finish(process, code=INTERRUPTED)
        self.leat(source, "restore", "--verify", data=data, code=REFUSED)
        self.assertIn("is truncated", self.said)


class Failures(BackupTest):
    def backup_of(self, mib):
        self.source = self.broker("source")
        self.leat(self.source, "topic", "create", "t", "-p", "2")
        self.fill(self.source, "t", mib, "-K", " ")
        return self.leat(self.source, "backup")

    def test_a_damaged_backup_leaves_nothing(self):
        data, target = self.backup_of(1), self.broker()
        damaged = data[:-200] + bytes([data[-200] ^ 1]) + data[-199:]
        for bad, why in ((data[:-1], "is truncated"), (data[:-17], "is truncated"),
                         (damaged, "fails its checksum"), (data + data, "more bytes follow")):
            self.leat(target, "restore", data=bad, code=REFUSED)
            self.assertIn(why, self.said)
            self.assertIn("t was incomplete, and has been deleted", self.said)
            self.leat(target, "restore", "-n", data=bad, code=REFUSED)
        self.leat(target, "restore", "-n", data=data)
        self.leat(target, "restore", "other", data=data, code=NOT_FOUND)
        self.leat(target, "restore", data=b"text\n", code=REFUSED)
        self.assertEqual(self.topics(target), [])

    def test_existing_topics_and_running_groups_are_not_touched(self):
        target = self.broker()
        self.leat(target, "topic", "create", "b", "c")
        self.leat(target, "produce", "b", data=b"mine\n")
        data = encode({name: Topic([Partition(0, 1, [batch(0, [0], NOW_MS)])],
                                   commits={("g", 0): (1, b"")}) for name in "abc"})
        self.leat(target, "restore", data=data, code=REFUSED)
        self.assertRegex(self.said, "(?s)topic b exists.*topic c exists")
        member = self.start(target, "consume", "b", "-g", "g")
        self.assertEqual(member.stdout.readline(), b"mine\n")
        self.leat(target, "restore", "a", data=data, code=REFUSED)
        self.assertRegex(self.said, "group g .*--no-groups.*has members")
        self.assertEqual(self.topics(target), ["b", "c"])
        self.leat(target, "restore", "a", "--no-groups", data=data)

    def test_an_interrupted_restore_is_undone_and_a_killed_one_is_named(self):
        data, target = self.backup_of(8), self.broker()
        process = self.half_restored(target, data)
        process.send_signal(signal.SIGTERM)
        self.finish(process, code=INTERRUPTED)
        self.assertEqual(self.topics(target), [])

        process = self.half_restored(target, data)
        process.kill()
        self.finish(process, code=-signal.SIGKILL)
        target.restart()
        self.leat(target, "produce", "t", data=b"x\n", code=REFUSED)
        self.assertIn("'leat restore' has not completed this topic", self.said)
        self.assertEqual(self.leat(target, "consume", "t", "-e", code=REFUSED), b"")
        self.leat(target, "backup", "t", code=REFUSED)
        self.assertEqual(decode(self.leat(target, "backup")), {})
        self.assertIn("t is left out", self.said)
        self.leat(target, "restore", data=data, code=REFUSED)
        self.assertRegex(self.said, "topic t is incomplete.*'leat topic delete t'")
        self.leat(target, "topic", "delete", "t", "-y")
        self.leat(target, "restore", data=data)

    def test_what_cannot_be_deleted_is_named(self):
        data, target = self.backup_of(8), self.broker()
        process = self.start(target, "restore", "--timeout", "3s")
        process.stdin.write(data[:len(data) // 2])
        process.stdin.flush()
        target.kill()
        self.finish(process, data[len(data) // 2:], code=UNREACHABLE)
        self.assertRegex(self.said, "t is incomplete, and could not be deleted.*topic delete t")

    def test_leaders_fail_during_restore_and_backup(self):
        data, target = self.backup_of(16), self.cluster(3)
        process = self.start(target, "restore", "-r", "3")
        process.stdin.write(data[:len(data) // 2])
        process.stdin.flush()
        victim = target.node(target.leaders("t")[0])
        victim.kill()
        self.finish(process, data[len(data) // 2:])
        victim.start()
        until(lambda: target.in_sync("t"), 60)
        process = self.start(target, "backup", bufsize=0)
        first = process.stdout.read(4096)
        target.node(target.leaders("t")[0]).kill()
        self.assertEqual(decode(first + self.finish(process))["t"].partitions,
                         decode(data)["t"].partitions)

    def test_restore_needs_level_3(self):
        target = self.broker(args=["--cluster.id", "00000002" + "ab" * 12])
        data = encode({"t": Topic([Partition(0, 0)])})
        self.leat(target, "restore", data=data, code=REFUSED)
        self.assertIn("'leat cluster upgrade'", self.said)
        self.leat(target, "topic", "create", "t", "-c", "restore.started.ms=1", code=REFUSED)
        self.leat(target, "config", "set", "restore.started.ms=1", code=REFUSED)
        self.leat(target, "config", "set", "--all", "restore.started.ms=1", code=REFUSED)
        self.leat(target, "cluster", "upgrade", "-y")
        self.leat(target, "config", "set", "--all", "restore.started.ms=1")  # marks no topic
        self.leat(target, "topic", "create", "other")
        self.leat(target, "produce", "other", data=b"x\n")
        self.leat(target, "restore", data=data)

    def test_the_permissions_of_the_page_are_needed_and_enough(self):
        cluster = Secured(self, size=1).start()
        cluster.user("alice", "pencil")
        login = [
            word for setting in ("security.protocol=sasl_ssl", "sasl.username=alice",
                                 "sasl.password=pencil", f"ssl.ca.location={cluster.folder}/ca.crt")
            for word in ("-X", setting)]
        data = encode({"t": Topic([Partition(1, 2, [batch(1, [0], NOW_MS)])],
                                  commits={("g", 0): (1, b"")})})

        def alice(*args, **options):
            spread(cluster.ask)
            return self.leat(cluster, *args, *login, **options)

        alice("restore", data=data, code=FORBIDDEN)
        for operation in ("create", "write", "read", "delete", "alter-configs"):
            cluster.ask("acl", "add", "alice", operation, "t")
        alice("restore", data=data, code=FORBIDDEN)
        self.assertIn("has been deleted", self.said)
        cluster.ask("acl", "add", "alice", "read", "group:g")
        alice("restore", data=data)
        self.assertEqual(decode(alice("backup"))["t"].commits, {("g", 0): (1, b"")})
        cluster.ask("acl", "remove", "alice", "read", "t")
        alice("backup", "t", code=FORBIDDEN)


class Security(BackupTest):
    def test_users_acls_and_quotas_are_copied_on_request(self):
        source, target = (Secured(self, name=name).start() for name in ("source", "target"))

        def as_user(cluster, name, password, *args, **options):
            settings = ("security.protocol=sasl_ssl", f"sasl.username={name}",
                        f"sasl.password={password}", f"ssl.ca.location={cluster.folder}/ca.crt")
            spread(cluster.ask)
            return self.leat(cluster, *args, *(w for s in settings for w in ("-X", s)), **options)

        source.ask("topic", "create", "t")
        for name in "alice", "bob":
            source.user(name, "pencil")
            source.ask("quota", "set", "--user", name, "producer_byte_rate=1M")
        for operation in "describe", "describe-configs", "alter-configs":
            source.ask("acl", "add", "alice", operation, "cluster")
        for n in range(30):  # more ACLs than one request takes
            source.ask("acl", "add", "alice", "--producer", f"t{n}")
        as_user(source, "alice", "pencil", "backup", "--security", code=FORBIDDEN)
        plain, secret = (f"{self.directory}/{name}" for name in ("plain", "secret"))
        source.ask("backup", "-f", plain)
        source.ask("backup", "--security", "-f", secret)
        self.assertNotIn(b"alice", pathlib.Path(plain).read_bytes())
        self.assertEqual(target.leat("restore", "--security", "-f", plain).returncode, NOT_FOUND)

        target.user("bob", "other")
        target.ask("quota", "set", "--user", "bob", "producer_byte_rate=2M")
        as_user(target, "bob", "other", "restore", "--security", "-f", secret, code=FORBIDDEN)
        self.assertIn("--security restores them", target.leat("restore", "-f", secret).stderr)
        target.ask("restore", "--security", "--no-topics", "-n", "-f", secret)
        self.assertNotIn("alice", target.ask("user", "list"))
        for _ in range(2):
            target.ask("restore", "--security", "--no-topics", "-f", secret)
        as_user(target, "alice", "pencil", "acl", "list")
        as_user(target, "bob", "other", "topic", "list")
        source.ask("quota", "set", "--user", "bob", "producer_byte_rate=2M")
        for noun in "user", "acl", "quota":
            self.assertEqual(*(sorted(cluster.ask(noun, "list", "-o", "tsv").splitlines())
                               for cluster in (source, target)))


if __name__ == "__main__":
    main()
