#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clients log in as their documentation says: with each mechanism, right and wrong.

`tests/system/leat_login.py` has the broker and what each client is told.
"""
import json
import pathlib
import subprocess
import sys
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_login import (
    MECHANISMS,
    Issuer,
    java,
    kafka_python,
    librdkafka,
    secured,
    with_short_logins,
)
from leat_system import Broker, SystemTest, clean_environment, until
from programs import CLIENTS, Missing

LONG = 90  # seconds
WRONG = "the user name or the password is wrong"
TOKEN_WRONG = "the token's audience does not match this broker's"


def program(client: str) -> list[str]:
    """What runs a client's programs, or the test is skipped with the reason."""
    try:
        return [str(word) for word in CLIENTS[client].ready()][:-1]
    except Missing as reason:
        raise unittest.SkipTest(f"NOT RUN: {reason}") from None


class Login(SystemTest):
    def start(self, *more: str) -> Broker:
        directory = pathlib.Path(self.directory)
        self.issuer = Issuer(directory)
        return self.broker(args=secured(directory, self.issuer, *more))

    def said(self, *command: str) -> str:
        done = subprocess.run(command, text=True, capture_output=True, check=False, timeout=LONG,
                              env=clean_environment())
        return done.stdout + done.stderr

    def test_librdkafka_of_debian(self) -> None:
        """Before 2.6.1 it writes its half of SCRAM's nonce twice."""
        run = [*program("python3-confluent-kafka"), str(HERE / "login_confluent.py")]
        broker = self.start()
        for mechanism in MECHANISMS[:2]:
            for password, answer in (("pencil", "in\n"), ("pen", WRONG)):
                told = librdkafka(broker.address, mechanism, "alice", password)
                self.assertIn(answer, self.said(*run, json.dumps(told)), mechanism)

    def test_librdkafka(self) -> None:
        run = [*program("confluent-kafka"), str(HERE / "login_confluent.py")]
        broker = self.start()
        for mechanism in MECHANISMS[:3]:
            for password, answer in (("pencil", "in\n"), ("pen", WRONG)):
                told = librdkafka(broker.address, mechanism, "alice", password)
                self.assertIn(answer, self.said(*run, json.dumps(told)), mechanism)
        told = librdkafka(broker.address, "OAUTHBEARER", "", "")
        for audience, answer in (("leat", "in\n"), ("other", TOKEN_WRONG)):
            token = self.issuer.token("carol", audience=audience)
            self.assertIn(answer, self.said(*run, json.dumps(told), token))
        refused = broker.events("login.refused")
        self.assertEqual({line["user"] for line in refused[:2]}, {"alice"})
        self.assertEqual({line["mechanism"] for line in refused}, set(MECHANISMS))

    def stays(self, broker: Broker, scale: int, *command: str) -> str:
        """Gives a producer lines until it has logged in three more times on its connections.
        Returns what it has printed."""
        def new(name: str) -> float:
            return broker.metrics()[f"leat_{name}_total"] - before[f"leat_{name}_total"]

        def write() -> bool:
            nonlocal lines
            lines += 1
            print("x", file=client.stdin, flush=True)
            self.assertEqual(new("logins_refused"), 0)
            return new("logins") >= new("connections_accepted") + 3

        before, lines = broker.metrics(), 0
        client = self.enterContext(subprocess.Popen(
            command, text=True, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, env=clean_environment()))
        self.addCleanup(client.kill)
        until(write, LONG * scale, "three more logins")
        said = client.communicate(timeout=LONG)[0]
        self.assertEqual((client.returncode, new("produced_records"), new("logins_refused")),
                         (0, lines, 0), said)
        return said

    @with_short_logins
    def test_librdkafka_logs_in_again(self, scale: int) -> None:
        run = [*program("confluent-kafka"), str(HERE / "login_stays.py")]
        broker = self.start("--connections.max.reauth.ms", str(2500 * scale))
        told = librdkafka(broker.address, MECHANISMS[0], "alice", "pencil")
        self.assertEqual("\n", self.stays(broker, scale, *run, json.dumps(told), "[]"))
        told = librdkafka(broker.address, "OAUTHBEARER", "", "")
        tokens = [(self.issuer.token("carol", (n + 3) * scale), time.time() + n * scale)
                  for n in (*range(2, 40, 2), 3600)]
        self.assertEqual("\n",
                         self.stays(broker, scale, *run, json.dumps(told), json.dumps(tokens)))

    def test_users_by_kafkas_tool(self) -> None:
        """As Kafka's documentation makes one, for both hashes at once."""
        run = program("java-4")
        broker = self.start()
        settings = pathlib.Path(self.directory) / "client.properties"

        def write(user: str, password: str) -> None:
            told = java(broker.address, MECHANISMS[1], user, password)
            settings.write_text("".join(f"{key}={value}\n" for key, value in told.items()))

        def tool(*words: str) -> str:
            return self.said(*run, "org.apache.kafka.tools.ConfigCommand", "--bootstrap-server",
                             broker.address, "--command-config", str(settings),
                             "--entity-type", "users", *words)

        write("alice", "pencil")
        tool("--entity-name", "bob", "--alter", "--add-config",
             "SCRAM-SHA-256=[iterations=8192,password=secret],SCRAM-SHA-512=[password=secret]")
        self.assertIn("SCRAM-SHA-256=iterations=8192", tool("--entity-name", "bob", "--describe"))
        write("bob", "secret")
        self.assertIn("'alice'", tool("--describe"))
        tool("--entity-name", "bob", "--alter", "--delete-config", "SCRAM-SHA-512")
        self.assertIn(WRONG, tool("--describe"))

    @with_short_logins
    def test_java_logs_in_again(self, scale: int) -> None:
        run = program("java-4")
        broker = self.start("--connections.max.reauth.ms", str(2500 * scale))
        settings = pathlib.Path(self.directory) / "client.properties"
        told = java(broker.address, MECHANISMS[0], "alice", "pencil")
        settings.write_text("".join(f"{key}={value}\n" for key, value in told.items()))
        self.stays(broker, scale, *run, "org.apache.kafka.tools.ConsoleProducer", "--topic", "t",
                   "--bootstrap-server", broker.address, "--command-config", str(settings))

    def test_kafka_python(self) -> None:
        """It sends the messages of a login bare, so no answer says why it was refused."""
        run = [*program("python3-kafka"), str(HERE / "login_kafka.py")]
        broker = self.start()
        for mechanism in MECHANISMS[:3]:
            for password, answer in (("pencil", "in\n"), ("pen", "NoBrokersAvailable\n")):
                told = kafka_python(broker.address, mechanism, "alice", password)
                self.assertIn(answer, self.said(*run, json.dumps(told)), mechanism)

    def test_java(self) -> None:
        """By Kafka's own console tool; a token is read from a file."""
        run = program("java-4")
        broker = self.start()
        settings = pathlib.Path(self.directory) / "client.properties"
        token = pathlib.Path(self.directory) / "token"
        tool = [run[0], f"-Dorg.apache.kafka.sasl.oauthbearer.allowed.urls=file://{token}",
                *run[1:], "org.apache.kafka.tools.TopicCommand", "--bootstrap-server",
                broker.address, "--command-config", str(settings)]

        self.assertEqual("in\n", self.said(
            *program("python3-kafka"), str(HERE / "login_kafka.py"), json.dumps(
                kafka_python(broker.address, "PLAIN", "alice", "pencil")), "orders"))

        def tried(told: dict[str, str]) -> str:
            settings.write_text("".join(f"{key}={value}\n" for key, value in told.items()))
            return self.said(*tool, "--list")

        for mechanism in MECHANISMS[:3]:
            for password, answer in (("pencil", "orders"), ("pen", WRONG)):
                said = tried(java(broker.address, mechanism, "alice", password))
                self.assertIn(answer, said, mechanism)
        for audience, answer in (("leat", "orders"), ("other", TOKEN_WRONG)):
            token.write_text(self.issuer.token("carol", audience=audience))
            said = tried({
                "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "OAUTHBEARER",
                "sasl.oauthbearer.token.endpoint.url": f"file://{token}",
                "sasl.login.callback.handler.class":
                "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginCallbackHandler",
                "sasl.jaas.config": "org.apache.kafka.common.security.oauthbearer."
                "OAuthBearerLoginModule required;"})
            self.assertIn(answer, said)


if __name__ == "__main__":
    unittest.main(verbosity=2)
