#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""docs/operate/migrate.md with MirrorMaker 2: from Kafka to Leat and back, and between two Leat
clusters. The configuration and the commands are those of the page.

A producer writes to a plain, a compacted and a transactional topic (migration/applications.py).
Each consumer group moves in another state:

    current   has read to the end, and must repeat nothing
    lagging   stops well before the producer
    early     moves while the mirror runs
    idle      has offset 0, for which there is no translation, and first runs on the target
"""
import collections
import itertools
import json
import pathlib
import re
import signal
import sys
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "system"), str(HERE / "like_kafka"), str(HERE / "migration")]
from leat_system import SystemTest, until
from programs import CLIENTS, Missing, run
from sites import LONG, Kafka, Leat, Manual, Process, mirror_maker

GROUPS = ("current", "lagging", "early", "idle")
COPIED = {
    "orders": {"retention.ms": "2592000000", "max.message.bytes": "4194304"},
    "prices": {"cleanup.policy": "compact", "segment.ms": "3000",
               "min.cleanable.dirty.ratio": "0.0001"},
    "payments": {},
}
NOT_COPIED = {"flush.messages": "1000", "message.timestamp.before.max.ms": "1728000000"}
ONLY_IN_LEAT = {"message.downconversion.enable": "false"}
ACLS = (
    "--allow-principal User:app --operation Read --operation Write --topic orders --topic prices "
    "--topic payments --topic cluster",
    "--allow-principal User:app --operation All --group app- --transactional-id app- "
    "--resource-pattern-type prefixed",
    "--deny-principal User:CN=old,O=shop --deny-host 10.1.2.3 --allow-principal User:* "
    "--operation DescribeConfigs --topic * --cluster",
)
# A broker that is killed causes none of these.
REFUSALS = re.compile(r".*(Task threw an uncaught|(InvalidConfiguration|InvalidRequest|Schema|"
                      r"UnsupportedVersion|Authorization|UnknownServer)Exception).*")

Record = collections.namedtuple("Record", "topic partition id key value timestamp headers")


def poll(condition, what):
    """For a condition that starts programs, which would take the mirror's CPU time."""
    return until(lambda: condition() or time.sleep(1), LONG, what)


def records(lines):
    return [Record(*json.loads(line)) for line in lines]


def by_partition(some, topics=("orders", "payments")):
    """Without repeats."""
    result = collections.defaultdict(list)
    for record in dict.fromkeys(some):
        if record.topic in topics:
            result[record.topic, record.partition].append(record)
    return result


def newest_prices(some):
    return {record.key: record for record in some if record.topic == "prices"}


class Migration(SystemTest):
    def setUp(self):
        super().setUp()
        self.page = Manual(self)
        self.numbers = itertools.count()
        self.acknowledged = []
        self.read = {group: collections.Counter() for group in GROUPS}
        self.producer = self.mirror = None
        self.consumers = {}
        self.settings = {topic: dict(settings) for topic, settings in COPIED.items()}

    # ---- the applications ----

    def start(self, name, command):
        return Process(self, f"{next(self.numbers)}-{name}", command)

    def start_producer(self, site, command="produce"):
        self.collect()
        self.producer = self.start(
            command, site.application(command, f"{site.name}-{next(self.numbers)}"))

    def start_consumers(self, site, *groups):
        self.collect()
        for group in groups:
            self.consumers[group] = self.start(group, site.application("consume", f"app-{group}"))

    def stop_consumers(self, *groups):
        for group in groups:
            self.consumers[group].stop()

    def collect(self):
        """Returns the number of acknowledged records."""
        if self.producer:
            self.acknowledged += records(self.producer.new_lines())
            self.assertIn(self.producer.process.poll(), (None, 0, -signal.SIGKILL), "the producer")
        for group, consumer in self.consumers.items():
            self.read[group].update(records(consumer.new_lines()))
        return len(self.acknowledged)

    def wait_for_records(self, count=1000):
        """Returns the newest record of each partition of orders and payments."""
        goal = self.collect() + count
        until(lambda: self.collect() >= goal, LONG, "the producer's progress")
        return [some[-1] for some in by_partition(self.acknowledged).values()]

    def wait_until_read(self, group, wanted):
        missing = set(wanted)

        def is_done():
            self.collect()
            missing.difference_update([record for record in missing if record in self.read[group]])
            return not missing

        try:
            until(is_done, LONG)
        except AssertionError as error:
            self.fail(f"{group} misses {len(missing)} records, as {min(missing)[:3]}: {error}")

    def check_groups(self, *groups):
        """The producer has stopped. Compaction may have removed all but the newest prices."""
        self.collect()
        wanted = [*(r for r in self.acknowledged if r.topic != "prices"),
                  *newest_prices(self.acknowledged).values()]
        for group in groups:
            self.wait_until_read(group, wanted)
            self.assertEqual([r.id for r in self.read[group] if "aborted" in r.id][:3], [], group)

    def check_topics(self, site):
        stored = records(site.ask("dump").splitlines())
        self.assertEqual([r.id for r in stored if "aborted" in r.id][:3], [])
        have = by_partition(stored)
        for partition, wanted in by_partition(self.acknowledged).items():
            for ours, theirs in itertools.zip_longest(wanted, have[partition]):
                self.assertEqual(ours, theirs, f"{partition} on {site.name}")
        self.assertEqual(newest_prices(stored), newest_prices(self.acknowledged))
        self.assertIn(None, [record.value for record in newest_prices(stored).values()])
        counts = collections.Counter(r.id for r in stored if r.id.startswith(site.name))
        self.assertEqual([i for i, count in counts.items() if count > 1][:3], [], "came back")

    # ---- the page's sections ----

    def prepare(self, source, target):
        """Also fills the source, and leaves the applications running on it."""
        self.page.variables |= {"FROM": source.name, "TO": target.name}
        self.page.open("Prepare")
        self.page.next(CLUSTER=target.name)
        if isinstance(source, Leat):
            self.page.again(CLUSTER=source.name)
        self.page.next()

        for words in ACLS:
            source.tool("acls", "--add", *words.split())
        self.page.open("Users and ACLs")
        self.assertNotIn("not copied", self.page.next())
        self.assertEqual(self.acls(target), self.acls(source))

        for topic, settings in COPIED.items():
            source.ask("create", topic, json.dumps(settings | NOT_COPIED))
        source.ask("rewind", "app-idle")
        self.start_consumers(source, "current", "lagging", "early")

        def is_compacted():
            self.start_producer(source)
            self.wait_for_records()
            self.producer.stop()
            self.collect()
            return len(source.ask("dump").splitlines()) < len(self.acknowledged)

        until(is_compacted, LONG, "compaction on the source")
        self.start_producer(source)

    def acls(self, site):
        listed = {(resource.splitlines()[0], acl)
                  for resource in site.tool("acls", "--list").split("Current ACLs for")[1:]
                  for acl in re.findall(r"\(principal=(?!User:mirror).*", resource)}
        self.assertEqual(len(listed), 14, listed)
        return listed

    def start_mirror(self, source, target):
        self.page.variables |= {"FROM": source.name, "TO": target.name}
        self.page.open("Start the mirror")
        self.page.next()
        self.run_mirror()

    def run_mirror(self):
        self.mirror = self.start("mirror", [*MIRROR_MAKER, "mirror.properties"])

    def check_log(self):
        self.assertIsNone(REFUSALS.search(self.mirror.log.read_text(errors="replace")))

    def wait_for_settings(self, site):
        def has_them():
            self.check_log()
            have = json.loads(site.ask("settings").replace("1.0E-4", "0.0001"))  # Kafka's spelling
            return have if all(
                have.get(topic, {}).items() >= {"partitions": 3, **settings}.items()
                for topic, settings in self.settings.items()) else None

        return poll(has_them, f"the topics and their settings on {site.name}")

    def mirror_under_load(self, source, target):
        """A group moves, a topic is added and one changed, and each Leat loses a broker."""
        self.start_mirror(source, target)
        self.wait_for_settings(target)
        self.stop_consumers("early")
        self.start_consumers(target, "early")

        name = f"added-{next(self.numbers)}"
        self.settings[name] = {"cleanup.policy": "compact", "retention.bytes": "1073741824"}
        source.ask("create", name, json.dumps(
            self.settings[name] | NOT_COPIED | (ONLY_IN_LEAT if isinstance(source, Leat) else {})))
        self.settings["payments"]["retention.ms"] = str(10**10 + next(self.numbers))
        source.ask("alter", "payments", "retention.ms", self.settings["payments"]["retention.ms"])

        self.wait_until_read("early", self.wait_for_records())
        killed = [site.leader("orders") for site in (source, target) if isinstance(site, Leat)]
        for broker in killed:
            broker.kill()
        self.wait_until_read("early", self.wait_for_records())
        for broker in killed:
            broker.start()
        self.assertEqual(self.wait_for_settings(target)[name].keys() & NOT_COPIED, set())

    def offsets(self, group):
        """(offset, lag) of each partition that the page's last command shows."""
        rows = re.findall(rf"^app-{group} +\S+ +\d+ +(\d+) +\d+ +(\d+) ", self.page.again(),
                          re.MULTILINE)
        return [(int(offset), int(lag)) for offset, lag in rows]

    def switch(self, source, target):
        """The mirror is paused, so that it is behind when the producer stops."""
        self.page.open("Switch")
        self.page.next()  # the trial, while the producer runs
        self.wait_until_read("lagging", self.wait_for_records())
        self.stop_consumers("lagging")
        self.wait_for_records()
        self.mirror.process.send_signal(signal.SIGSTOP)
        self.wait_for_records()
        self.producer.stop()
        self.assertRegex(self.page.again(), r"(?m)^orders 1 \d+$")
        self.mirror.process.send_signal(signal.SIGCONT)
        poll(lambda: not self.page.again(), "a mirror that has caught up")

        self.start_producer(source, "hold")
        poll(lambda: "payments 1" in self.page.again(), "the open transaction")
        self.producer.stop()
        self.check_groups("current")
        self.stop_consumers("current", *({"idle"} & self.consumers.keys()))
        poll(lambda: not self.page.again(), "a mirror that has caught up")
        self.check_topics(target)

        self.page.next()
        poll(lambda: [lag for _, lag in self.offsets("current")] == [0] * 9, "no lag")
        lagging = self.offsets("lagging")
        self.assertEqual([offset > 1 and lag > 0 for offset, lag in lagging], [True] * 9, lagging)

        self.mirror.stop()
        self.check_log()
        self.page.next()

        self.collect()
        before = self.read["current"].copy()
        self.start_consumers(target, "current", "lagging", "idle")
        self.check_groups(*GROUPS)
        self.start_producer(target)
        self.wait_until_read("current", self.wait_for_records())
        self.assertEqual([r.id for r in before if self.read["current"][r] > before[r]][:3], [])

    def finish(self, site):
        self.wait_for_records()
        self.producer.stop()
        self.check_groups(*GROUPS)
        self.check_topics(site)

    def fail_over(self, primary, standby):
        """The link fails first, so that the standby lacks records. Returns them."""
        self.start_mirror(primary, standby)
        self.stop_consumers("early")
        self.start_consumers(standby, "early")
        self.wait_until_read("lagging", self.wait_for_records())
        self.stop_consumers("lagging")
        self.wait_until_read("early", self.wait_for_records())
        self.mirror.kill()
        self.wait_for_records()
        for process in (*primary.cluster.nodes, self.producer,
                        self.consumers["current"], self.consumers["idle"]):
            process.kill()

        self.collect()
        stored = set(records(standby.ask("dump").splitlines()))
        copied = {(r.topic, r.partition): n for n, r in enumerate(self.acknowledged) if r in stored}
        lost = {r for n, r in enumerate(self.acknowledged) if n > copied[r.topic, r.partition]}
        self.acknowledged = [record for record in self.acknowledged if record not in lost]
        self.start_consumers(standby, "current", "lagging", "idle")
        self.start_producer(standby)
        return lost

    # ---- the tests ----

    def test_from_kafka_and_back(self):
        kafka, leat = Kafka(self, "kafka"), Leat(self, "leat")
        self.prepare(kafka, leat)
        for source, target in (kafka, leat), (leat, kafka):
            self.mirror_under_load(source, target)
            self.switch(source, target)
        self.finish(kafka)

    def test_standby_site(self):
        east, west = Leat(self, "east"), Leat(self, "west")
        self.prepare(east, west)
        self.mirror_under_load(east, west)
        self.switch(east, west)

        self.mirror_under_load(west, east)
        self.check_log()
        self.mirror.kill()
        self.run_mirror()
        self.wait_until_read("early", self.wait_for_records())
        self.switch(west, east)

        lost = self.fail_over(east, west)
        self.finish(west)

        east.cluster.start()
        east.cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "50s")
        poll(lambda: not json.loads(east.cluster.ask("transaction", "list", "-o", "json"))["items"],
             "the end of open transactions")
        self.page.open("A standby site")
        self.page.next()
        saved = (pathlib.Path(self.directory) / "not-mirrored.json").read_text()
        lost = {record.id for record in lost if record.topic != "prices"}
        self.assertTrue(lost)
        self.assertEqual(lost - set(re.findall(r"east-\d+-\d+", saved)), set())
        self.assertEqual(self.page.unused, set())


if __name__ == "__main__":
    try:
        run("kcat", "-V")
        MIRROR_MAKER = mirror_maker()
        for client in ("java-4", "confluent-kafka"):
            CLIENTS[client].ready()
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
