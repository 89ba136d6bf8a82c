#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Encrypted connections, as strangers make them: openssl, librdkafka (kcat) and leat against a
real broker; certificates that are wrong in every way; renewal while clients run; and a cluster
that changes over from plain to encrypted, broker by broker, without losing a record."""
import json
import shutil
import signal
import subprocess
import unittest

from leat_certificates import Authority
from leat_cluster import Cluster
from leat_system import SystemTest, clean_environment, has_ipv6, main, program, until
from leat_verify import Verifier

RECORDS = 2000


def kcat(broker, *args, **settings):
    if shutil.which("kcat") is None:
        raise unittest.SkipTest("NOT RUN: there is no kcat")
    settings = {"security_protocol": "ssl", **settings}
    words = [word for k, v in settings.items() for word in ("-X", f"{k.replace('_', '.')}={v}")]
    return subprocess.run(["kcat", "-b", broker.address, *words, "-m", "5", *args],
                          capture_output=True, text=True, timeout=60)


def s_client(broker, *args):
    """What openssl has to say about the broker's certificate."""
    done = subprocess.run(["openssl", "s_client", "-connect", broker.address, *map(str, args)],
                          stdin=subprocess.DEVNULL, capture_output=True, text=True, timeout=60)
    return done.stdout + done.stderr


def serial(broker):
    text = s_client(broker)
    pem = text[text.index("-----BEGIN"):text.index("-----END")] + "-----END CERTIFICATE-----\n"
    return subprocess.run(["openssl", "x509", "-noout", "-serial"], input=pem,
                          capture_output=True, text=True, check=True).stdout


class Clients(SystemTest):
    def setUp(self):
        super().setUp()
        self.root = Authority(self.directory)

    def trust(self):
        return ["-X", "security.protocol=ssl", "-X", f"ssl.ca.location={self.root.chain}"]

    def refused(self, broker, sentence):
        until(lambda: any(sentence in e["message"] for e in broker.events("connection.refused")),
              what=f"a refusal with '{sentence}'")

    def test_one_port_for_all(self):
        """Records that came in plain go out encrypted, and the other way round."""
        broker = self.broker(args=self.root.broker_args("optional"))
        self.assertEqual(broker.leat("topic", "create", "t").returncode, 0)
        path = self.root.directory / "records"
        path.write_text("".join(f"{i} {'x' * (i % 1500)}\n" for i in range(RECORDS)))
        trust = {"ssl_ca_location": self.root.chain}
        done = kcat(broker, "-P", "-t", "t", "-l", str(path), **trust)
        self.assertEqual(done.returncode, 0, done.stderr)
        for how in (trust, {"security_protocol": "plaintext"}):
            done = kcat(broker, "-C", "-t", "t", "-e", "-q", **how)
            self.assertEqual(done.stdout, path.read_text(), done.stderr)
        done = broker.leat(*self.trust(), "topic", "list")
        self.assertIn("t ", done.stdout, done.stderr)

    def test_wrong_certificates(self):
        """Whoever does not trust the broker, or is not trusted, gets nothing, and is told why."""
        stranger = Authority(self.directory, "stranger")
        broker = self.broker(args=self.root.broker_args("required", client_auth="required"))
        app, old = self.root.issue("app"), self.root.issue("old", days=-1)
        forged = stranger.issue("app")

        def knock(pair, trust=self.root.chain, **more):
            if pair:
                more |= {"ssl_certificate_location": pair.chain, "ssl_key_location": pair.key}
            return kcat(broker, "-L", ssl_ca_location=trust, **more)

        self.assertEqual(knock(app).returncode, 0, knock(app).stderr)
        self.assertNotEqual(knock(app, stranger.chain).returncode, 0)
        self.refused(broker, "does not trust")
        for pair, sentence in ((None, "no certificate"), (old, "expired")):
            self.assertNotEqual(knock(pair).returncode, 0, sentence)
            self.refused(broker, sentence)
        self.assertNotEqual(knock(forged).returncode, 0)
        # Debian 13's librdkafka withholds a certificate whose CA the broker has not named.
        self.assertIn("alert unknown ca",
                      s_client(broker, "-ign_eof", "-cert", forged.chain, "-key", forged.key))
        self.refused(broker, "not signed by a CA")
        self.assertNotEqual(knock(None, security_protocol="plaintext").returncode, 0)
        self.refused(broker, "TLS required")
        self.assertIn("Verify return code: 0", s_client(
            broker, "-CAfile", self.root.chain, "-cert", app.chain, "-key", app.key,
            "-verify_hostname", "localhost"))
        self.assertIn("ostname mismatch", s_client(
            broker, "-CAfile", self.root.chain, "-verify_hostname", "elsewhere"))

    def test_renewal(self):
        """New connections get the new certificate, old ones go on; a bad pair changes nothing."""
        broker = self.broker(args=self.root.broker_args("required"))
        trust = self.trust()
        self.assertEqual(broker.leat(*trust, "topic", "create", "t").returncode, 0)
        client = subprocess.Popen(
            [program("leat"), "bench", "e2e", "--topic", "t", "--rate", "200", "-d", "15s",
             "-b", broker.address, *trust, "-o", "json"], stdout=subprocess.PIPE,
            stderr=subprocess.PIPE, text=True, env=clean_environment())
        self.addCleanup(client.kill)
        until(lambda: broker.metrics()["leat_produced_records_total"] > 0, 30, "the first record")
        first = serial(broker)
        pair = self.root.issue("broker", days=10)
        until(lambda: serial(broker) != first, 30, "the new certificate")
        until(lambda: broker.metrics()['leat_problems{kind="certificate_expires"}'] == 1)
        self.assertEqual(broker.metrics()["leat_tls_certificate_days_left"], 9)
        second = serial(broker)
        pair.key.write_text("nonsense")
        broker.signal(signal.SIGHUP)
        until(lambda: any("ssl.keystore.key" in event["message"]
                          for event in broker.events("tls.not_renewed")), what="a refused key")
        self.assertEqual(serial(broker), second)
        out, err = client.communicate(timeout=120)
        self.assertEqual((client.returncode, json.loads(out or "{}").get("failed")), (0, 0), err)

    def test_secrets_stay_secret(self):
        """No page, no answer and no log line has the key or its password."""
        pair = self.root.issue("broker")
        locked = self.root.directory / "locked.key"
        subprocess.run(["openssl", "pkcs8", "-topk8", "-in", pair.key, "-out", locked, "-passout",
                        "pass:sesame-7"], check=True, capture_output=True)
        args = self.root.broker_args("required", **{"ssl.keystore.key": str(locked),
                                                    "ssl.key.password": "sesame-7"})
        locked.chmod(0o644)
        broker = self.broker(args=args)
        self.assertIn("private key", broker.event("tls.key_readable")["message"])
        shown = broker.leat(*self.trust(), "config", "list", "-o", "json").stdout
        printed = subprocess.run([*broker.command(), "--print-config"], capture_output=True,
                                 text=True)
        self.assertIn("ssl.key.password", shown)
        self.assertIn("ssl.key.password", printed.stdout)
        for text in (shown, printed.stdout, broker.log()):
            self.assertNotIn("sesame-7", text)

    def get(self, scheme, host, port):
        """The status and the text of /healthz."""
        done = subprocess.run(["curl", "-s", "--cacert", str(self.root.chain), "-w",
                               " %{http_code}", f"{scheme}://{host}:{port}/healthz"],
                              capture_output=True, text=True, timeout=30)
        return done.returncode, done.stdout

    def test_operators_port(self):
        """It encrypts for those who ask; with 'required' only this machine may ask in clear."""
        broker = self.broker(args=[*self.root.broker_args("off"), "--http.tls", "required",
                                   "--http.listen", "0.0.0.0:0"])
        port = broker.event("broker.ready")["http"].rsplit(":", 1)[1]
        self.assertEqual(self.get("http", "127.0.0.1", port), (0, "ok\n 200"))
        self.assertEqual(self.get("https", "localhost", port), (0, "ok\n 200"))
        own = subprocess.run(["hostname", "-I"], capture_output=True, text=True).stdout.split()
        if own:
            code, text = self.get("http", own[0], port)
            self.assertEqual((code, text[-3:]), (0, "403"))
            self.assertIn("https://", text)

    @unittest.skipUnless(has_ipv6(), "there is no ::1 here")
    def test_operators_port_ipv6(self):
        """[::1] is this machine as well."""
        broker = self.broker(args=[*self.root.broker_args("off"), "--http.tls", "required",
                                   "--http.listen", "[::1]:0"])
        port = broker.event("broker.ready")["http"].rsplit(":", 1)[1]
        self.assertEqual(self.get("http", "[::1]", port), (0, "ok\n 200"))


class ChangeOver(SystemTest):
    def roll(self, cluster, root, tls, clients):
        """One broker after the other restarts with `tls`, while clients write and read."""
        topic = f"to-{tls}"
        verifier = Verifier(self, cluster.addresses, topic, 25, 2000, ["--calm", *clients])
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
            node.args = root.broker_args(tls, f"node{node.id}")
            node.start()
            until(lambda node=node: node.http("/readyz")[0] == 200, 60, "a whole broker")
        verifier.verdict()

    def test_broker_by_broker(self):
        """From off by optional to required: nothing is lost, and in the end all is encrypted."""
        root = Authority(self.directory)
        trust = ["-X", "security.protocol=ssl", "-X", f"ssl.ca.location={root.chain}"]
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        cluster.start()
        for topic in ("to-optional", "to-required"):
            cluster.create(topic)
        self.roll(cluster, root, "optional", [])
        self.roll(cluster, root, "required", trust)
        for node in cluster.nodes:
            self.assertEqual(node.events("peer.not_encrypted"), [])
        done = cluster.leat("topic", "list", timeout=60)
        self.assertNotEqual(done.returncode, 0)
        self.assertEqual(cluster.leat(*trust, "topic", "list").returncode, 0)


if __name__ == "__main__":
    main()
