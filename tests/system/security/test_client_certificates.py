#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Certificates as companies have them: revoked ones, subjects with further attributes, PKCS#12
files, and a key that was pasted into the wrong setting."""
import signal
import socket
import ssl
import subprocess

from leat_certificates import Authority, openssl
from leat_system import SystemTest, clean_environment, kafka_frame, main, until

DONE, DENIED = 0, 4


class Certificates(SystemTest):
    def setUp(self):
        super().setUp()
        self.root = Authority(self.directory)

    def showing(self, pair=None):
        told = ["security.protocol=ssl", f"ssl.ca.location={self.root.chain}"]
        if pair:
            told += [f"ssl.certificate.location={pair.chain}", f"ssl.key.location={pair.key}"]
        return [word for setting in told for word in ("-X", setting)]

    def connect(self, broker, pair):
        context = ssl.create_default_context(cafile=self.root.chain)
        context.verify_flags &= ~ssl.VERIFY_X509_STRICT
        context.load_cert_chain(pair.chain, pair.key)
        peer = context.wrap_socket(socket.create_connection(("127.0.0.1", broker.port), 30),
                                   server_hostname="127.0.0.1")
        self.addCleanup(peer.close)
        return peer

    @staticmethod
    def is_served(peer):
        try:
            peer.sendall(kafka_frame(18, 0, b""))
            return peer.recv(65536) != b""
        except (ssl.SSLError, ConnectionError):
            return False

    def test_revocation_closes_connections(self):
        stolen, app = self.root.issue("stolen"), self.root.issue("app")
        broker = self.broker(args=self.root.broker_args(
            "required", client_auth="required", ssl_crl_location=str(self.root.revoke())))
        thief, other = self.connect(broker, stolen), self.connect(broker, app)
        self.assertTrue(self.is_served(thief) and self.is_served(other))
        self.root.revoke(stolen)
        broker.signal(signal.SIGHUP)
        self.assertEqual(thief.recv(1), b"")
        self.assertTrue(self.is_served(other))
        self.assertIn("revoked", broker.leat(*self.showing(stolen), "topic", "list").stderr)
        self.assertEqual(broker.leat(*self.showing(app), "topic", "list").returncode, DONE)

    def test_a_list_that_disappears_is_logged(self):
        lists = self.root.revoke()
        one = lists.read_bytes()
        lists.write_bytes(one + one)
        broker = self.broker(args=self.root.broker_args("required", ssl_crl_location=str(lists)))
        lists.write_bytes(one + b"<html>Not Found</html>")
        broker.signal(signal.SIGHUP)
        self.assertEqual(broker.event("tls.crl_missing")["lists"], 1)

    def test_both_spellings_of_a_subject(self):
        """Super users, rules and quotas match in Kafka's spelling and in that of 0.8.0."""
        admin = self.showing(self.root.issue("admin", subject="/serialNumber=1/CN=admin"))
        app = self.showing(self.root.issue("app", subject="/serialNumber=12/CN=app"))
        kafka, old = "CN=app,2.5.4.5=#13023132", "CN=app,serialNumber=12"
        broker = self.broker(args=self.root.broker_args(
            "required", client_auth="required", acl="enforce",
            super_users="User:CN=admin,serialNumber=1"))

        def administer(*words):
            done = broker.leat(*admin, *words)
            self.assertEqual(done.returncode, DONE, done.stderr)

        for topic, allowed, denied in ("a", old, kafka), ("b", kafka, old):
            administer("topic", "create", topic)
            administer("acl", "add", f"User:{allowed}", "describe", topic)
            self.assertEqual(broker.leat(*app, "topic", "describe", topic).returncode, DONE)
            administer("acl", "add", f"User:{denied}", "describe", topic, "--deny")
            self.assertEqual(broker.leat(*app, "topic", "describe", topic).returncode, DENIED)

        administer("topic", "create", "c")
        administer("acl", "add", f"User:{kafka}", "write", "c")
        administer("quota", "set", "--user", old, "producer_byte_rate=10000")

        def is_throttled():
            broker.leat(*app, "produce", "c", input="x" * 55000 + "\n")
            return broker.metrics()["leat_connections_throttled_total"] > 0

        until(is_throttled, 60, "the quota of the old spelling")

    def test_pkcs12_as_openssl_writes_it(self):
        pair, store = self.root.issue("broker"), self.root.directory / "broker.p12"
        openssl("pkcs12", "-export", "-in", pair.chain, "-inkey", pair.key, "-certfile",
                self.root.chain, "-passout", "pass:sesame", "-out", store)
        broker = self.broker(args=["--tls", "required", "--ssl.keystore.certificate.chain",
                                   str(store), "--ssl.key.password", "sesame"])
        self.assertEqual(broker.leat(*self.showing(), "topic", "list").returncode, DONE)

    def test_a_pasted_key_is_not_shown(self):
        args = self.root.broker_args("required")
        key = (self.root.directory / "broker.key").read_text()
        both, lines = key + (self.root.directory / "broker.pem").read_text(), key.splitlines()
        broker = self.broker(args=[*args, f"--ssl.keystore.certificate.chain={both}"])
        shown = [broker.leat(*self.showing(), "config", "list", "-o", "json").stdout]
        self.assertIn("ssl.keystore.certificate.chain", shown[0])
        self.assertEqual(broker.stop(), 0)
        for more in ("--print-config", f"--ssl.keystore.key={''.join(lines[1:-1])}"):
            done = subprocess.run(broker.command(more), capture_output=True, text=True,
                                  timeout=60, env=clean_environment())
            self.assertIn("ssl.keystore.key", done.stdout + done.stderr)
            shown.append(done.stdout + done.stderr)
        for text in (*shown, broker.log()):
            self.assertNotIn(lines[1][20:], text)


if __name__ == "__main__":
    main()
