#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every interface gives the same records, the same lag and equivalent errors.

Each reader returns the (offset, value) of partition 0 with read_committed, or an error's name.
MQTT has no offsets: a session that has been offline since the topic was empty gets the values."""
import concurrent.futures
import json
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
import leat_backup
from leat_build import built, program
from leat_cluster import ClusterTest
from leat_gateway import Api
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import clean_environment, main, until
from leat_transactions import Client, TransactionalProducer, parse_batches
from programs import CLIENTS, Missing

DENIED = "TOPIC_AUTHORIZATION_FAILED"
MQTT = [*SUBSCRIPTIONS, "--mqtt.rules", "#=t"]


def run(*command):
    return subprocess.run(command, capture_output=True, timeout=120, check=False,
                          env=clean_environment())


def parse_lines(done):
    assert done.returncode == 0, done.stderr
    rows = [line.split(" ", 1) for line in done.stdout.decode().splitlines()]
    if rows and rows[-1][0] == "error":
        return rows[-1][1]
    return [(int(offset), value) for offset, value in rows]


def numbered(first, values):
    return list(enumerate(values, first))


class Interfaces:
    """All begin at one broker. They wait `patience_s` for a partition."""

    def __init__(self, test, node, patience_s=60):
        self.test, self.node, self.patience_s = test, node, patience_s

    def leat(self, *args):
        return run(program("leat"), *args, "-b", self.node.address,
                   "--timeout", f"{self.patience_s}s")

    def librdkafka(self, command, topic, group):
        return run(self.test.python, HERE / "conformance_confluent.py", command,
                   self.node.address, topic, group)

    def read_kafka(self, topic, group):
        return parse_lines(self.librdkafka("read", topic, group or "none"))

    def read_libleat(self, topic, group):
        return parse_lines(run(
            built("tests/system/reader"), topic, "bootstrap.servers", self.node.address,
            "group.id", group or "none", "enable.auto.commit", "false",
            "isolation.level", "read_committed", "request.timeout.ms", f"{self.patience_s}s"))

    def read_cli(self, topic, group):
        done = self.leat("consume", topic, "-e", "--isolation", "committed", "-f", "%o %v\n",
                         *(["-g", group] if group else []))
        return parse_lines(done) if done.returncode == 0 else f"exit {done.returncode}"

    def read_http(self, topic, group):
        api, records = Api(self.test, self.node), []
        query = f"group={group}" if group else "offset=earliest"
        while True:
            response = api.request(
                "GET", f"/v1/topics/{topic}/records?isolation=read_committed&limit=7&{query}")
            if response.status != 200:
                return f"{response.status} {response.body['error']}"
            if not response.body["records"]:
                return records
            records += [(r["offset"], r["value"]) for r in response.body["records"]]
            query = f"cursor={response.body['cursor']}"

    def read_backup(self, topic, _):
        done = self.leat("backup", topic, "--no-groups", "--no-mqtt")
        if done.returncode != 0:
            return f"exit {done.returncode}"
        partition = leat_backup.decode(done.stdout)[topic].partitions[0]
        whole = b"".join(b[:12] + bytes(9) + b[12:34] + bytes(14) + b[34:]
                         for b in partition.batches)
        return [(r.offset, r.value.decode()) for batch in parse_batches(whole)
                for r in batch.records if r.offset >= partition.start]

    def read(self, names, topic, group=None):
        with concurrent.futures.ThreadPoolExecutor(len(names)) as pool:
            results = pool.map(lambda name: getattr(self, f"read_{name}")(topic, group), names)
            return dict(zip(names, results, strict=True))

    def check_records(self, topic, expected):
        names = "libleat", "kafka", "http", "cli", "backup"
        self.test.assertEqual(self.read(names, topic), dict.fromkeys(names, expected))
        self.check_session("unread", expected)

    def check_session(self, client_id, expected):
        device = Device(self.test, self.node).open(client_id, keep=True)
        self.test.assertTrue(device.present)
        self.test.assertEqual(device.payloads(len(expected)), [v.encode() for _, v in expected])
        device.ping()
        device.leave()

    def check_group(self, topic, group, lag, expected):
        """The CLI reads last, because it commits."""
        self.check_lag(group, lag)
        self.test.assertEqual(int(self.librdkafka("lag", topic, group).stdout), lag)
        for names in ("libleat", "kafka", "http"), ("cli",):
            self.test.assertEqual(self.read(names, topic, group), dict.fromkeys(names, expected))

    def check_lag(self, group, expected):
        def items(*args):
            return json.loads(self.leat(*args, "-o", "json").stdout)["items"]

        api = Api(self.test, self.node)
        lags = {"lag": sum(row["records"] for row in items("group", "lag", group)),
                "describe": sum(row["lag"] for row in items("group", "describe", group)),
                "top": next(row["lag"] for row in items("top", "--once", "--interval", "100ms")
                            if row["name"] == group),
                "group": api.ok("GET", f"/v1/groups/{group}")["lag"],
                "offsets": api.ok("GET", f"/v1/groups/{group}/offsets")["lag"],
                "console": api.ok("GET", f"/v1/stats/groups?group={group}")["groups"][0]["lag"]}
        self.test.assertEqual(lags, dict.fromkeys(lags, expected))
        series = f'leat_group_lag_records{{group="{group}",'
        until(lambda: expected == sum(
            value for node in self.test.brokers if node.running()
            for name, value in node.metrics().items() if name.startswith(series)), what="metrics")


class ConformanceTest(ClusterTest):
    def setUp(self):
        super().setUp()
        try:
            self.python = CLIENTS["confluent-kafka"].ready()[0]
        except Missing as why:
            self.skipTest(f"NOT RUN: {why}")

    def begin(self, node, leat):
        self.node, self.leat, self.all = node, leat, Interfaces(self, node)
        self.api = Api(self, node)

    def subscribe(self, client_id):
        device = Device(self, self.node).open(client_id, keep=True)
        self.assertEqual(device.subscribe("#", qos=1), [1])
        device.leave()

    def ask(self, *args, **options):
        done = self.leat(*args, "--timeout", "60s", **options)
        self.assertEqual(done.returncode, 0, done.stderr)

    def produce(self, name, count, *flags):
        values = [f"{name}{n}" for n in range(count)]
        self.ask("produce", "t", "-k", "k", *flags, input="\n".join(values))
        return values

    def commit(self, offset):
        self.api.ok("POST", "/v1/groups/g/offsets",
                    {"offsets": [{"topic": "t", "partition": 0, "offset": offset}]})


class OneBroker(ConformanceTest):
    def setUp(self):
        super().setUp()
        node = self.broker(args=["--group.lag.warning.ms", "1s", *MQTT])
        self.begin(node, node.leat)
        self.api.create("t")
        self.subscribe("unread")

    def test_aborted_records_and_an_open_transaction(self):
        with Client(self.node.address) as client:
            a, b = (TransactionalProducer(client, name) for name in "ab")
            a.send("t", (b"k", b"aborted"))
            expected = [(b.send("t", (b"k", b"committed")), "committed")]
            a.abort()
            expected.append((a.send("t", (b"k", b"next")), "next"))
            b.commit()
            a.commit()
            for _ in range(10):  # more than a page
                b.send("t", (b"k", b"aborted"))
            b.abort()
            expected.append((a.send("t", (b"k", b"last")), "last"))
            a.commit()
            end = b.send("t", (b"k", b"open")) + 1
        self.all.check_records("t", expected)
        self.commit(2)
        self.all.check_group("t", "g", end - 2, expected[1:])
        self.api.create("salvaged")
        self.node.restart()  # the records are in the segment then
        folder = next(path.parent for path in self.node.data.rglob("*.log")
                      if path.parent.name != "journal" and b"committed" in path.read_bytes()
                      and b"aborted" in path.read_bytes())
        self.ask("log", "salvage", str(folder), "salvaged/0")
        self.assertEqual(Api(self, self.node).values("salvaged"), [v for _, v in expected])

    def test_compaction_gaps(self):
        self.ask("topic", "set", "t", "cleanup.policy=compact", "max.compaction.lag.ms=1s")
        for lines in "a 0\nb 1\nc 2", "b 3", "c 4\nb 5\nd 6\nd 7":
            self.ask("produce", "t", "-K", " ", input=lines)
        expected = [(n, str(n)) for n in (0, 4, 5, 7)]
        until(lambda: self.all.read_cli("t", None) == expected, what="compaction")
        self.all.check_records("t", expected)
        self.commit(2)
        self.all.check_group("t", "g", 6, expected[1:])

    def test_a_trimmed_start(self):
        expected = numbered(0, self.produce("v", 20))[12:]
        self.commit(5)
        self.ask("topic", "trim", "t", "--before", "12", "-y")
        self.all.check_records("t", expected)
        self.all.check_group("t", "g", 8, expected)

    def test_a_recreated_topic(self):
        self.produce("old", 10)
        self.commit(5)
        self.ask("topic", "delete", "t", "-y")
        self.api.create("t")
        expected = numbered(0, self.produce("new", 20))
        self.all.check_records("t", expected)
        self.all.check_lag("g", 0)
        for names in ("libleat", "kafka", "http"), ("cli",):
            self.assertEqual(self.all.read(names, "t", "g"), dict.fromkeys(names, expected))

    def test_partitions_without_a_commit(self):
        self.ask("topic", "grow", "t", "-p", "2", "-y")
        self.produce("v", 10, "-p", "0")
        self.produce("v", 1000, "-p", "1")
        self.commit(7)
        self.all.check_lag("g", 1003)
        self.assertEqual(self.api.ok("GET", "/v1/groups/g/offsets")["uncommitted"],
                         [{"topic": "t", "partition": 1, "end_offset": 1000, "lag": 1000}])

    def test_members_that_commit_nothing_in_their_topic(self):
        def is_reported(group):
            self.produce("v", 1)
            return f"group {group}" in [e["message"].split(":")[0]
                                        for e in self.node.events("group_lagging")]

        self.produce("v", 10)
        self.api.create("other")
        for protocol in "classic", "consumer":
            self.api.ok("POST", f"/v1/groups/{protocol}/reset",
                        {"topics": ["other"], "offset": "latest"})
            with subprocess.Popen([self.python, HERE / "conformance_confluent.py", protocol,
                                   self.node.address, "t", protocol],
                                  stdout=subprocess.PIPE) as member:
                try:
                    self.assertEqual(member.stdout.readline(), b"0 v0\n")
                    self.all.check_lag(protocol, len(self.all.read_cli("t", None)))
                    self.assertEqual(self.api.ok(
                        "GET", f"/v1/stats/groups?group={protocol}")["groups"][0]["lag_ms"], 0)
                    until(lambda group=protocol: is_reported(group), what="the alert")
                finally:
                    member.kill()

    def test_a_missing_permission(self):
        self.produce("v", 1)
        self.ask("acl", "add", "ANONYMOUS", "describe,describe-configs", "t")
        self.ask("acl", "add", "ANONYMOUS", "read", "group:*")
        self.ask("acl", "add", "ANONYMOUS", "all", "cluster")
        self.ask("config", "set", "--all", "acl=enforce", "-y")
        self.assertEqual(self.all.read(("libleat", "kafka", "http", "cli", "backup"), "t"),
                         {"libleat": DENIED, "kafka": DENIED, "http": f"403 {DENIED}",
                          "cli": "exit 4", "backup": "exit 4"})
        self.assertEqual(Device(self, self.node).open().subscribe("#"), [0x87])


class ThreeBrokers(ConformanceTest):
    """Brokers 2 and 3 have the replicas of t/0."""

    def setUp(self):
        super().setUp()
        self.c = self.cluster(3, args=["--http.allow.anonymous", "true", *MQTT,
                                       "--mqtt.listen", "0.0.0.0:0"])
        self.c.create("t", 1, 2, **{"min.insync.replicas": "1"})
        self.c.ask("partition", "move", "t/0", "--to", "2,3", "-y")
        self.c.ask("partition", "moves", "--watch")
        self.begin(self.c.node(1), self.c.leat)
        self.subscribe("unread")
        self.leader = self.c.node(self.c.leaders("t")[0])
        self.follower = self.c.node(5 - self.leader.id)

    def test_an_unclean_election(self):
        self.subscribe("behind")
        shared = self.produce("shared", 10)
        self.follower.stop()
        self.all.check_session("behind", numbered(0, shared + self.produce("lost", 10)))
        self.ask("consume", "t", "-g", "g", "-e")
        self.leader.kill()
        self.follower.start()
        until(lambda: self.leat("partition", "elect", "t/0", "--unclean", "-y") and
              self.c.leaders("t") == {0: self.follower.id}, what="the election")
        new = self.produce("new", 30)
        self.all.check_records("t", numbered(0, shared + new))
        self.all.check_group("t", "g", 20, numbered(10, new))
        self.all.check_session("behind", numbered(10, new))

    def test_a_former_leader(self):
        old = self.produce("old", 10)
        self.commit(5)
        self.leader.pause()
        until(lambda: self.c.leaders("t")[0] == self.follower.id, what="the new leader")
        expected = numbered(0, old + self.produce("new", 10))
        self.leader.resume()
        former = Interfaces(self, self.leader)
        former.check_records("t", expected)
        former.check_group("t", "g", 15, expected[5:])

    def test_running_out_of_time_is_not_the_end(self):
        """librdkafka waits for ever, and so is left out."""
        self.produce("v", 10)
        self.follower.stop()
        self.leader.kill()
        results = Interfaces(self, self.node, 2).read(("libleat", "http", "cli", "backup"), "t")
        self.assertRegex(results.pop("libleat"), "^[A-Z_]+$")
        self.assertRegex(results.pop("http"), "^503 ")
        self.assertEqual(results, {"cli": "exit 3", "backup": "exit 3"})


if __name__ == "__main__":
    main()
