#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Rules and quotas on a cluster that is in use: they hold on all brokers, and for clients that
are connected already."""
import pathlib
import random
import subprocess

from leat_cluster import spread
from leat_secure import Secured
from leat_system import SystemTest, main, program, until

DONE, FORBIDDEN = 0, 4
PASSWORD = "pencil"


class Permissions(SystemTest):
    def setUp(self):
        super().setUp()
        self.cluster = Secured(self, size=3).start()
        self.cluster.user("alice", PASSWORD)
        self.cluster.ask("topic", "create", "orders", "--replication", "3")

    def command(self, *args, brokers=None):
        """As alice, of whom all brokers know the same."""
        spread(self.cluster.ask)
        ca = pathlib.Path(self.cluster.folder) / "ca.crt"
        return [program("leat"), "-b", brokers or self.cluster.addresses, *args,
                *(word for setting in ("security.protocol=sasl_ssl", f"ssl.ca.location={ca}",
                                       "sasl.username=alice", f"sasl.password={PASSWORD}")
                  for word in ("-X", setting))]

    def alice(self, *args, code=DONE, **options):
        brokers = options.pop("brokers", None)
        done = subprocess.run(self.command(*args, brokers=brokers), text=True, timeout=60,
                              capture_output=True, check=False, env=self.cluster.env, **options)
        self.assertEqual(done.returncode, code, f"{args}\n{done.stdout}{done.stderr}")
        return done.stdout

    def events(self, name):
        return [event for node in self.cluster.nodes for event in node.events(name)]

    def test_a_rule_that_goes_stops_who_is_connected(self):
        self.cluster.ask("acl", "add", "alice", "--producer", "orders")
        with subprocess.Popen(self.command("produce", "orders"), stdin=subprocess.PIPE, text=True,
                              stderr=subprocess.PIPE, env=self.cluster.env) as producer:
            self.addCleanup(producer.kill)
            producer.stdin.write("a\n")
            producer.stdin.flush()
            self.assertEqual(self.cluster.ask("consume", "orders", "-c", "1"), "a\n")
            self.cluster.ask("acl", "remove", "alice", "-y")

            def is_refused():
                producer.stdin.write("b\n")
                producer.stdin.flush()
                return self.events("denied")
            until(is_refused, what="a refusal on a connection that is open")
            said = producer.communicate()[1]
            self.assertEqual(producer.returncode, FORBIDDEN, said)
            self.assertIn("not authorized for the topic", said)

    def test_every_broker_knows_who_asks_for_a_change(self):
        for node, address in enumerate(self.cluster.addresses.split(","), 1):
            self.alice("topic", "create", f"mine-{node}", brokers=address, code=FORBIDDEN)
        self.assertEqual(self.alice("topic", "list", "-o", "tsv").strip().count("\n"), 0)
        self.assertTrue(self.events("denied"))
        self.assertNotIn("mine", self.cluster.ask("topic", "list"))

    def test_rules_are_tried_out_before_they_count(self):
        self.cluster.ask("config", "set", "--all", "acl=log")
        self.alice("produce", "orders", input="a\n")
        told = until(lambda: self.events("would_deny"), what="a line in the log")[0]["message"]
        self.assertIn("User:alice from 127.0.0.1 would not be allowed to", told)
        self.cluster.ask("config", "set", "--all", "acl=enforce")
        self.alice("produce", "orders", input="a\n", code=FORBIDDEN)

    def test_the_log_tells_who_changed_what(self):
        self.cluster.ask("acl", "add", "alice", "read", "orders")
        self.cluster.ask("acl", "remove", "alice", "-y")
        self.cluster.ask("quota", "set", "--user", "alice", "producer_byte_rate=10000000")
        self.cluster.ask("user", "remove", "alice", "-y")
        wanted = {f"User:admin from 127.0.0.1 {what}" for what in (
            "may create topic orders (create_topic): super user",
            "asks to set a password of user alice",
            "asks to add the ACL: allow User:alice read on topic orders",
            "removed the ACL: allow User:alice read on topic orders",
            "asks to set the quota producer_byte_rate of user alice to 10000000",
            "asks to remove user alice")}
        names = ("allowed", "change_requested", "rule_removed")
        until(lambda: wanted <= {event["message"] for name in names for event in self.events(name)},
              what="a line for each change")

    def test_quotas_hold(self):
        self.cluster.ask("acl", "add", "alice", "--producer", "orders")
        self.cluster.ask("quota", "set", "--user", "alice", "producer_byte_rate=10000")
        text = "".join(f"{random.randbytes(500).hex()}\n" for _ in range(120))

        def is_throttled():
            self.alice("produce", "orders", input=text)  # 100 kB are saved up
            return any(node.metrics()["leat_connections_throttled_total"]
                       for node in self.cluster.nodes)

        until(is_throttled)


if __name__ == "__main__":
    main()
