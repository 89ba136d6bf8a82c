#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Who may what, as Kafka's clients meet it: test_access.py CLIENT

A client comes in by each way that there is: it writes, reads in a group, makes a topic. Then it is
refused for each reason, and must say what its people would look for. access/README.md has the
programs. With LEAT_TEST_BROKERS=3 it meets a cluster of three, of which one is killed.
"""
import os
import pathlib
import subprocess
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_login import MECHANISMS, Issuer
from leat_secure import Authority, Secured
from leat_system import SystemTest, clean_environment, until
from programs import ACCESS, Missing

BROKERS = int(os.environ.get("LEAT_TEST_BROKERS", "1"))
LONG = 20  # seconds that a program may take to end

# What is asked for otherwise than usual, and a part of what the client says then. `brokers` is the
# name of one that setUpClass starts.
LOGIN = "the user name or the password is wrong"
REFUSALS = {
    "wrong password": ({"do": "produce", "password": "pen"}, LOGIN),
    "unknown user": ({"do": "produce", "user": "nobody"}, LOGIN),
    "unknown authority": ({"do": "produce", "ca": "another"}, "certificate verify failed"),
    "wrong host name": ({"do": "produce", "brokers": "misnamed"}, "certificate verify failed"),
    "topic to write": ({"do": "produce", "topic": "secret"}, "Topic authorization failed"),
    "topic to read": ({"do": "consume", "topic": "secret"}, "Topic authorization failed"),
    "group": ({"do": "consume", "group": "strangers"}, "Group authorization failed"),
    "topic to make": ({"do": "admin", "topic": "secret-plans"}, "Topic authorization failed"),
}
# Where a client has other words for it.
WORDS = {
    "confluent-kafka": {
        "topic to write": "TOPIC_AUTHORIZATION_FAILED",
        "group": "GROUP_AUTHORIZATION_FAILED",
        "topic to make": "TOPIC_AUTHORIZATION_FAILED"},
    "python3-kafka": {  # it sends its login bare, and no answer says why it was refused
        "wrong password": "NoBrokersAvailable",
        "unknown user": "NoBrokersAvailable",
        "wrong host name": "Hostname mismatch",
        "topic to write": "Failed to update metadata",
        "topic to read": "StopIteration",
        "group": "GroupAuthorizationFailedError",
        "topic to make": "TopicAuthorizationFailedError"},
    "aiokafka": {
        "unknown authority": "CERTIFICATE_VERIFY_FAILED",
        "wrong host name": "Hostname mismatch",
        "topic to write": "TopicAuthorizationFailedError",
        "topic to read": "TopicAuthorizationFailedError",
        "group": "GroupAuthorizationFailedError",
        "topic to make": "TopicAuthorizationFailedError"},
    "kafkajs": {
        "unknown authority": "unable to verify the first certificate",
        "wrong host name": "does not match certificate's altnames",
        "group": "Failed to find group coordinator"},
    "franz-go": {
        "unknown authority": "signed by unknown authority",
        "wrong host name": "valid for elsewhere, not localhost"},
    "sarama": {
        "unknown authority": "signed by unknown authority",
        "wrong host name": "valid for elsewhere, not localhost",
        "topic to write": "not authorized to access this topic",
        "topic to read": "not authorized to access this topic",
        "group": "not authorized to access this group",
        "topic to make": "not authorized to access this topic"},
    "java-4": {
        "unknown authority": "unable to find valid certification path",
        "wrong host name": "No subject alternative DNS name matching localhost",
        "topic to write": "TopicAuthorizationException",
        "topic to read": "TopicAuthorizationException",
        "group": "GroupAuthorizationException",
        "topic to make": "TopicAuthorizationException"},
}


class Program:
    """Reads a line for each thing that it is to try, and answers with a line."""

    def __init__(self, test, command):
        self.errors = pathlib.Path(test.directory) / "errors"
        with open(self.errors, "wb") as errors:
            self.process = subprocess.Popen(
                list(map(str, command)), stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                stderr=errors, text=True, env=clean_environment())
        test.addCleanup(self.end)

    def end(self):
        """It tidies up by itself after the last line."""
        try:
            self.process.communicate(timeout=LONG)
        except subprocess.TimeoutExpired:
            self.process.kill()
            self.process.communicate()

    def ask(self, words):
        print(*(f"{name}={value}" for name, value in words.items()), file=self.process.stdin,
              flush=True)
        return self.process.stdout.readline().strip() or self.errors.read_text()[-2000:]


class Access(SystemTest):
    client = None

    def setUp(self):
        super().setUp()
        try:
            file, install = ACCESS[self.client]
            self.program = Program(self, install(HERE / file))
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")

    def secured(self, name, *args, size=BROKERS):
        return Secured(self, size, ("--group.initial.rebalance.delay.ms", "0", *args), name)

    def lose_one(self, cluster, *how):
        """The controller, which is the first of the addresses that clients begin with."""
        if BROKERS == 1:
            return
        cluster.ask("cluster", "wait", "--count", str(BROKERS), "--healthy", *how)
        victim = next(node for node in cluster.nodes if node.metrics()["leat_controller_active"])
        victim.kill()
        others = [node for node in cluster.nodes if node is not victim]
        cluster.addresses = ",".join(f"localhost:{node.port}" for node in (victim, *others))
        until(lambda: any(node.events("broker_fenced") for node in others), LONG)

    def allow(self, cluster, *how):
        """What alice may. There is more that she may not."""
        for topic in ("orders", "secret"):
            cluster.ask("topic", "create", topic, *how)
        cluster.ask("acl", "add", "alice", "--producer", "orders", "--consumer", "orders",
                    "--group", "readers", *how)
        cluster.ask("acl", "add", "alice", "create,describe", "made-*", *how)
        self.lose_one(cluster, *how)

    def comes_in(self, words):
        """Each of the three is another client, and comes in anew."""
        words = {"topic": "orders", "group": "readers", **words}
        made = f"made-{words.get('mechanism', 'certificate')}"
        for more in ({"do": "produce"}, {"do": "consume"}, {"do": "admin", "topic": made}):
            self.assertEqual(self.program.ask(words | more), "done", words | more)

    def test_logins(self):
        issuer = Issuer(pathlib.Path(self.directory))
        brokers = self.secured("brokers", "--login", ",".join(MECHANISMS), *issuer.trusted())
        brokers.start()
        brokers.user("alice", "pencil")
        self.allow(brokers)
        place = {"brokers": brokers.addresses, "ca": brokers.ca}
        for mechanism in MECHANISMS:
            who = {"token": issuer.token("alice")} if mechanism == "OAUTHBEARER" \
                else {"user": "alice", "password": "pencil"}
            self.comes_in(place | who | {"mechanism": mechanism})

    def test_certificates(self):
        """The broker asks for one, and a rule makes a user of it."""
        brokers = self.secured("certified", "--login", "", "--client.auth", "required",
                               "--ssl.principal.mapping.rules", "RULE:^CN=([a-z]+)$/$1/").start()
        admin = brokers.certificate("admin", "/CN=admin")
        self.allow(brokers, "-X", "security.protocol=ssl",
                   "-X", f"ssl.certificate.location={admin['certificate']}",
                   "-X", f"ssl.key.location={admin['key']}")
        self.comes_in({"brokers": brokers.addresses, "ca": brokers.ca,
                       **brokers.certificate("alice", "/CN=alice")})

    def test_refusals(self):
        brokers = self.secured("brokers").start()
        brokers.user("alice", "pencil")
        self.allow(brokers)
        misnamed = self.secured("misnamed", size=1)
        misnamed.certificate("node-1", "/CN=elsewhere", host="elsewhere")
        misnamed.start()
        another = Authority(pathlib.Path(self.directory) / "another")
        places = {"misnamed": {"brokers": misnamed.addresses, "ca": misnamed.ca},
                  "another": {"ca": another.ca}}

        usual = {"brokers": brokers.addresses, "ca": brokers.ca, "mechanism": "SCRAM-SHA-512",
                 "user": "alice", "password": "pencil", "topic": "orders", "group": "readers"}
        for name, (otherwise, said) in REFUSALS.items():
            words = usual | otherwise
            words |= places.get(otherwise.get("brokers") or otherwise.get("ca"), {})
            with self.subTest(name):
                self.assertIn(WORDS.get(self.client, {}).get(name, said), self.program.ask(words))


if __name__ == "__main__":
    if len(sys.argv) < 2 or sys.argv[1] not in ACCESS:
        sys.exit(f"usage: test_access.py {'|'.join(ACCESS)} [TEST...]")
    Access.client = sys.argv.pop(1)
    unittest.main(verbosity=2)
