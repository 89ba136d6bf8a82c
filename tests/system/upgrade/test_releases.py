#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The earlier releases against this one: their data directories, mixed clusters, and
programs that were linked against their libleat."""
import os
import pathlib
import struct
import subprocess

import leat_build
import leat_system
from cluster import test_recover
from upgrade import test_group_migration, test_upgrade
from leat_cluster import Cluster, ClusterTest, spread
from leat_gateway import Api
from leat_secure import Secured
from leat_system import SystemTest, until
from releases import FIRST, FOURTH, NEWEST_LEVEL, SECOND, THIRD
from upgrade.test_upgrade import identity, make_level1, wait_for_newest_format


def crc32c(data):
    crc = 0xffffffff
    for byte in data:
        crc ^= byte
        for _ in range(8):
            crc = crc >> 1 ^ (0x82f63b78 if crc & 1 else 0)
    return crc ^ 0xffffffff


def journal_headers():
    """A value with a block of journal group headers for each small generation (storage/FORMAT.md).
    It is aligned for a record that is alone in its group."""
    def header(generation):
        rest = struct.pack(">QQQIII20x", generation, 2, 1, 0, 64, 0)
        return b"LGRP" + struct.pack(">I", crc32c(rest)) + rest
    return b"\0" + b"".join(header(generation) * 64 for generation in range(1, 17))


def journal_versions(broker):
    return {int.from_bytes(path.read_bytes()[8:12], "big")
            for path in broker.data.glob("journal-*/*.journal")}


class MixedWithSecond(test_upgrade.Mixed):
    release = SECOND


class MixedWithThird(test_upgrade.Mixed):
    release = THIRD


class MixedWithFourth(test_upgrade.Mixed):
    release = FOURTH


class RecoverSecond(test_recover.Releases):
    release = SECOND


class RecoverFourth(test_recover.Releases):
    release = FOURTH


class MigrationWithSecond(test_group_migration.Migration):
    release = SECOND


class CursorsWithThird(ClusterTest):
    def test_cursors_work_through_an_upgrade_and_a_rollback(self):
        old, records = THIRD.program("leatd"), "/v1/topics/t/records"
        cluster = self.cluster(3, args=["--http.allow.anonymous", "true"], leatd=old)
        cluster.create("t", 1)
        cluster.ask("produce", "t", input="a\nb\n")
        first, second, third = cluster.nodes

        def install(node, leatd):
            node.stop()
            node.leatd = leatd
            node.start()
            until(lambda: cluster.in_sync("t"))
            spread(cluster.ask)
            return Api(self, node).ok("GET", f"{records}?limit=1")["cursor"]

        released = Api(self, first).ok("GET", f"{records}?limit=1")["cursor"]
        for node, leatd in zip([first, second, third, first, first], [None] * 3 + [old, None],
                               strict=True):
            self.assertEqual(install(node, leatd), released)
        cluster.ask("cluster", "upgrade", "-y")
        api, with_epoch = Api(self, first), f"{released},1000000:1"
        until(lambda: api.ok("GET", f"{records}?limit=1")["cursor"] == with_epoch)
        for cursor in released, with_epoch:
            self.assertEqual(api.follow("t", last_id=cursor).values(1), ["b"])
            api.ok("POST", "/v1/groups/g/offsets", {"topic": "t", "cursor": cursor})
            self.assertEqual(api.values("t", "group=g"), ["b"])


class ForwardedGroupRequests(SystemTest):
    """0.8.0's libleat sends all group requests to one broker, which forwards most of them."""

    def alice(self, *args):
        settings = ("security.protocol=sasl_ssl", f"ssl.ca.location={self.secured.ca}",
                    "sasl.username=alice", "sasl.password=pencil")
        return subprocess.run([SECOND.program("leat"), "-b", self.secured.addresses, *args,
                               *(word for setting in settings for word in ("-X", setting))],
                              env=leat_system.clean_environment(XDG_CONFIG_HOME=self.directory),
                              cwd=self.directory, text=True, capture_output=True, timeout=60)

    def test_the_coordinator_checks_the_principal(self):
        self.secured = Secured(self, size=3).start()
        admin = self.secured.ask
        self.secured.user("alice", "pencil")
        for topic in ("allowed", "hidden"):
            admin("topic", "create", topic, "-p", "1")
            admin("produce", topic, input="one\ntwo\n")
        admin("acl", "add", "alice", "read", "allowed", "group:mine-*")
        spread(admin)
        mine = [f"mine-{n}" for n in range(12)]
        for number, group in enumerate(mine):
            other = f"other-{number}"
            for name in (group, other):
                admin("consume", "hidden", "-g", name, "-O", "earliest", "-c", "1")
            for value in ("one\n", "two\n"):
                done = self.alice("consume", "allowed", "-g", group, "-O", "earliest", "-c", "1")
                self.assertEqual((done.returncode, done.stdout), (0, value), done.stderr)
            described = self.alice("group", "describe", group, "-o", "tsv").stdout
            self.assertIn("allowed", described)
            self.assertNotIn("hidden", described)
            for args in (("consume", "allowed", "-g", other, "-c", "1"),
                         ("group", "describe", other), ("group", "delete", group, "-y")):
                self.assertEqual(self.alice(*args).returncode, 4, args)
        listed = self.alice("group", "list", "-o", "tsv", "--no-header").stdout
        self.assertEqual(sorted(line.split()[0] for line in listed.splitlines()), sorted(mine))


class StatisticsWithOlderBrokers(SystemTest):
    def check(self, release):
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        cluster.start(release.program("leatd")).create("t", 3)
        new = cluster.node(1)
        new.leatd = None
        api = Api(self, new.restart())
        until(lambda: cluster.in_sync("t"))
        answer = api.ok("GET", "/v1/stats/topics")
        self.assertEqual((answer["unreachable"], answer["unsupported"]), ([], [2, 3]))
        self.assertEqual([(t["name"], t["partitions"], t["records"], t["produced_bytes"])
                          for t in answer["topics"]], [("t", 3, None, None)])
        self.assertIsNone(api.ok("GET", "/v1/stats/groups")["groups"])
        self.assertEqual([(b["reachable"], b["log_bytes"] is None)
                          for b in api.ok("GET", "/v1/stats/brokers")["brokers"]],
                         [(True, False), (True, True), (True, True)])
        self.assertIn(b"\nleat_kafka_brokers_missing 2\n", api.ok("GET", "/metrics/kafka"))

    def test_first(self):
        self.check(FIRST)

    def test_second(self):
        self.check(SECOND)


class FirstRelease(SystemTest):
    release = FIRST

    def old_broker(self):
        broker = self.broker(args=make_level1.ARGS, start=False)
        broker.leatd = self.release.program("leatd")
        return broker.start()

    def switch(self, broker, leatd):
        broker.kill()
        broker.leatd = leatd
        broker.start()

    def leat(self, broker, *args, **options):
        done = broker.leat(*args, **options)
        self.assertEqual(done.returncode, 0, f"{args}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def test_directory_goes_there_and_back_and_on(self):
        broker = self.old_broker()
        old = broker.leatd
        make_level1.fill(broker)
        told = make_level1.answers(broker)
        self.switch(broker, None)
        self.assertEqual(make_level1.answers(broker), told)

        # Enough to use every journal file again.
        self.leat(broker, "topic", "create", "filler")
        for _ in range(150):
            self.leat(broker, "produce", "filler", input="x" * 100_000 + "\n")
        self.leat(broker, "produce", "orders", "-K", ":", input="new:of this release\n")
        told = make_level1.answers(broker)
        self.assertIn(f"version = {self.release.level}\n", identity(broker))
        self.assertEqual(journal_versions(broker), {1} if self.release.level < 3 else {2})
        self.switch(broker, old)
        self.assertEqual(make_level1.answers(broker), told)
        self.check_level_is_raised(broker, old, told)

    def check_level_is_raised(self, broker, old, told):
        self.switch(broker, None)
        self.assertIn(f"level {NEWEST_LEVEL}: ", self.leat(broker, "cluster", "upgrade", "-y"))
        wait_for_newest_format(broker)
        self.switch(broker, None)
        self.assertIn(2, journal_versions(broker))
        self.assertEqual(make_level1.answers(broker), told)
        broker.stop()
        broker.leatd = old
        broker.launch()
        self.assertEqual(broker.wait(), 1)
        self.assertIn("a newer broker wrote it", broker.log())

    def test_directory_that_a_record_has_closed_opens(self):
        broker = self.old_broker()
        value = pathlib.Path(self.directory) / "value"
        value.write_bytes(journal_headers())
        self.leat(broker, "topic", "create", "files", "-p", "1")
        self.leat(broker, "produce", "files", "--whole", str(value))
        self.assertEqual(broker.stop(), 0)
        broker.launch()
        self.assertEqual(broker.wait(), 1)
        self.assertIn("a group is damaged", broker.log())
        broker.leatd = None
        broker.start()
        self.assertEqual(self.leat(broker, "consume", "files", "-e", "-q", "-f", "%o\\n"), "0\n")

    def test_its_tool_works_with_either_libleat(self):
        tool = self.release.program("leat")
        broker = self.broker()
        wait_for_newest_format(broker)
        ours = leat_build.built("client")
        for topic, libraries in (("its", ""), ("ours", ours)):
            env = leat_system.clean_environment(LD_LIBRARY_PATH=libraries, LD_BIND_NOW="1",
                                                XDG_CONFIG_HOME=os.fspath(self.directory))

            def run(*command, env=env, **options):
                done = subprocess.run(command, env=env, capture_output=True, text=True, timeout=60,
                                      **options)
                self.assertEqual(done.returncode, 0, f"{command}: {done.stderr}")
                return done.stdout

            at = ("-b", broker.address)
            self.assertEqual(ours + "/libleat" in run("ldd", tool), topic == "ours")
            run(tool, "topic", "create", topic, "-p", "1", *at)
            run(tool, "produce", topic, *at, input="one\ntwo\n")
            self.assertEqual(run(tool, "consume", topic, "-g", topic, "-O", "earliest", "-c", "2",
                                 "-q", *at), "one\ntwo\n")
            self.assertIn(topic, run(tool, "group", "describe", topic, *at))
            run(tool, "cluster", "status", *at)


class SecondRelease(FirstRelease):
    release = SECOND


class ThirdRelease(FirstRelease):
    release = THIRD
    test_directory_that_a_record_has_closed_opens = None  # its journals have a salt


class FourthRelease(ThirdRelease):
    release = FOURTH


if __name__ == "__main__":
    leat_system.main()
