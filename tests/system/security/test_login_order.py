#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Logins in any order, in both protocols, against a real broker: right and wrong passwords,
handshakes, parts of SCRAM and ordinary requests, sent in bursts without waiting for answers.

The broker must stay up, each burst must be answered or its connection closed, and a connection
that never sent the right password must not see a topic. LEAT_SEED chooses another sequence."""
import base64
import concurrent.futures
import contextlib
import hashlib
import hmac
import os
import pathlib
import random
import struct

from leat_system import METADATA, Peer, SystemTest, frame, kafka_frame, main

ROUNDS, CONNECTIONS = 12, 24
TOPIC = "visible-after-login"
LOGIN, KAFKA_METADATA, HANDSHAKE, VERSIONS, AUTHENTICATE = 15, 3, 17, 18, 36
MECHANISMS = [b"PLAIN"] * 20 + [b"SCRAM-SHA-256", b"OAUTHBEARER", b""]


def user_line(name):
    salt = os.urandom(16)
    salted = hashlib.pbkdf2_hmac("sha256", b"pw", salt, 4096)
    keys = (salt, hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest(),
            hmac.digest(salted, b"Server Key", "sha256"))
    return "{} SCRAM-SHA-256$4096:{}${}:{}\n".format(
        name, *(base64.b64encode(key).decode() for key in keys))


def draw_frame(chance, is_kafka, plain):
    mechanism = chance.choice(MECHANISMS)
    message = chance.choice([plain] * 20 + [b"\0app\0wrong", b"n,,n=app,r=nonce",
                                            b"c=biws,r=nonce,p=AAAA", b""])
    login = frame(LOGIN, bytes([10, len(mechanism)]) + mechanism
                  + bytes([18, len(message)]) + message)
    if not is_kafka:
        return chance.choice([login, login, frame(METADATA, b"\x10\x01")])
    handshake = kafka_frame(HANDSHAKE, 1, struct.pack(">h", len(mechanism)) + mechanism)
    token = kafka_frame(AUTHENTICATE, 1, struct.pack(">i", len(message)) + message)
    return chance.choice([handshake + token] * 4 + [handshake, token, kafka_frame(VERSIONS, 0, b""),
                                                    kafka_frame(KAFKA_METADATA, 0, bytes(4))])


def count_frames(data):
    return 1 + count_frames(data[4 + int.from_bytes(data[:4], "big"):]) if data else 0


class Client:
    """One connection. It outlives a change of the password, so that it logs in again with one
    that the broker has not cached."""

    def __init__(self, broker, seed):
        self.chance = random.Random(seed)
        self.is_kafka, self.knows_password = seed % 2 == 0, seed % 3 > 0
        self.peer = Peer(broker, greet=not self.is_kafka, timeout=60)
        self.received = b""

    def send_burst(self, password):
        """Returns whether the connection is still open."""
        plain = b"\0app\0" + (password.encode() if self.knows_password else b"guess")
        burst = b"".join(draw_frame(self.chance, self.is_kafka, plain)
                         for _ in range(self.chance.choice([1, 1, 2, 3])))
        with contextlib.suppress(ConnectionError):
            self.peer.send(burst)
            if self.chance.random() < 0.1:
                return False  # closes while the login is being checked
            for _ in range(count_frames(burst)):
                answer = self.peer.kafka_answer()  # both protocols begin with the length
                if not answer:
                    return False
                self.received += answer
            return True
        return False


class Logins(SystemTest):
    def leat(self, *args, **options):
        done = self.server.leat(*args, "-X", "security.protocol=sasl_plaintext", "-X",
                                "sasl.username=admin", "-X", "sasl.password=pw", **options)
        self.assertEqual(done.returncode, 0, done.stderr)

    def test_any_order(self):
        users = pathlib.Path(self.directory) / "users"
        users.write_text(user_line("admin") + user_line("app"))
        users.chmod(0o600)
        self.server = self.broker(args=[
            "--login", "PLAIN,SCRAM-SHA-256", "--login.plain.without.tls", "true", "--shards", "2",
            "--first.users.file", str(users), "--connection.failed.authentication.delay.ms", "5"])
        self.leat("topic", "create", TOPIC)
        first = int(os.environ.get("LEAT_SEED", "1")) * 6000
        clients, connected = [], []
        with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
            for number in range(ROUNDS):
                password = f"password-{number}"
                self.leat("user", "password", "app", input=password + "\n")
                for _ in range(3):
                    while len(connected) < CONNECTIONS:
                        clients.append(Client(self.server, first + len(clients)))
                        connected.append(clients[-1])
                    results = list(pool.map(Client.send_burst, connected, [password] * CONNECTIONS))
                    self.assertTrue(self.server.running(), self.server.log()[-2000:])
                    for client, is_open in zip(list(connected), results, strict=True):
                        if not is_open:
                            client.peer.close()
                            connected.remove(client)
        self.assertEqual({(client.is_kafka, client.knows_password) for client in clients
                          if TOPIC.encode() in client.received}, {(False, True), (True, True)})
        self.assertEqual(self.server.stop(), 0, self.server.log()[-2000:])
        for client in connected:
            client.peer.close()


if __name__ == "__main__":
    main()
