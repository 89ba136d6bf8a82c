#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Clients log in as their documentation says: with each mechanism, right and wrong.

`tests/system/leat_login.py` has the broker and what each client is told.
"""
import json
import pathlib
import subprocess
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_login import MECHANISMS, Issuer, java, kafka_python, librdkafka, secured
from leat_system import Broker, SystemTest, clean_environment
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

    def stays(self, broker: Broker, *command: str) -> str:
        """What a client says that outlives its logins; it keeps its connections."""
        before = broker.metrics()
        said = self.said(*command)
        after = broker.metrics()
        new = {name: after[name] - before[name]
               for name in ("leat_logins_total", "leat_connections_accepted_total")}
        self.assertGreaterEqual(new["leat_logins_total"],
                                new["leat_connections_accepted_total"] + 2, said)
        self.assertEqual(after["leat_logins_refused_total"], before["leat_logins_refused_total"])
        return said

    def test_librdkafka_logs_in_again(self) -> None:
        run = [*program("confluent-kafka"), str(HERE / "login_stays.py")]
        broker = self.start("--connections.max.reauth.ms", "2500")
        told = librdkafka(broker.address, MECHANISMS[0], "alice", "pencil")
        self.assertEqual("180\n", self.stays(broker, *run, json.dumps(told), "[]"))
        told = librdkafka(broker.address, "OAUTHBEARER", "", "")
        tokens = [self.issuer.token("carol", 5 + 2 * n) for n in range(20)]
        self.assertEqual("180\n", self.stays(broker, *run, json.dumps(told), json.dumps(tokens)))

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

    def test_java_logs_in_again(self) -> None:
        """Its 15 seconds include its start, which takes several on a busy machine."""
        run = program("java-4")
        broker = self.start("--connections.max.reauth.ms", "2500")
        settings = pathlib.Path(self.directory) / "client.properties"
        told = java(broker.address, MECHANISMS[0], "alice", "pencil")
        settings.write_text("".join(f"{key}={value}\n" for key, value in told.items()))
        said = self.stays(broker, *run, "org.apache.kafka.tools.VerifiableProducer", "--topic", "t",
                          "--bootstrap-server", broker.address, "--command-config", str(settings),
                          "--max-messages", "300", "--throughput", "20")
        self.assertIn('"acked":300', said.replace(" ", ""))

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
