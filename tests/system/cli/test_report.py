#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat cluster report`: what the file holds, what it must not hold, and what it lacks."""
import base64
import json
import pathlib
import re
import subprocess

from leat_cluster import ClusterTest, free_port
from leat_secure import Secured, openssl
from leat_system import clean_environment, main, program, until

CLUSTER_PARTS = ["missing", "status", "problems", "brokers", "quorum", "topics", "groups",
                 "partitions"]


def sections(text: str) -> dict[str, str]:
    """By their titles, without the brokers' addresses."""
    _, *parts = re.split(r"(?m)^== (.*?)(?: \(.*\))? ==\n", text)
    assert len(set(parts[::2])) == len(parts[::2]), parts[::2]
    return dict(zip(parts[::2], parts[1::2], strict=True))


def broker_parts(*ids: int) -> list[str]:
    return [f"{part} of broker {n}" for n in ids for part in ("settings", "metrics", "log")]


class Report(ClusterTest):
    def test_one_new_private_file_has_every_part(self) -> None:
        server = self.broker()
        server.leat("topic", "create", "orders", check=True)
        server.leat("produce", "orders", input="a-private-record\n" * 3, check=True)
        server.leat("consume", "orders", "-g", "billing\u202e", "-c", "1", check=True)
        done = server.leat("cluster", "report", "-o", "json", "-b", f"localhost:{server.port}",
                           cwd=self.directory, umask=0, check=True)
        self.assertEqual((json.loads(done.stdout)["result"], done.stderr), ("written", ""))
        path = pathlib.Path(self.directory, json.loads(done.stdout)["name"])
        self.assertEqual(path.stat().st_mode & 0o777, 0o600)
        text = path.read_text()
        parts = sections(text)
        self.assertEqual(list(parts), CLUSTER_PARTS + broker_parts(1))
        self.assertRegex(parts["groups"], r"\nbilling\\u202e +empty +0 +2 +orders\n")
        self.assertIn(f"\nlisten = {server.address}  (flag)\n", parts["settings of broker 1"])
        self.assertRegex(parts["metrics of broker 1"], r"(?m)^leat_controller_active\S* 1$")
        self.assertIn("broker.ready",
                      [json.loads(line)["event"] for line in parts["log of broker 1"].splitlines()])
        self.assertNotIn("a-private-record", text)
        few = sections(server.leat("cluster", "report", "-f", "-", "--log-lines", "2").stdout)
        self.assertEqual(len(few["log of broker 1"].splitlines()), 2)

        link = pathlib.Path(self.directory, "link")
        link.symlink_to("elsewhere")
        for taken in (path, link):
            again = server.leat("cluster", "report", "-y", "-f", str(taken))
            self.assertEqual(again.returncode, 1)
            self.assertIn("exists already", again.stderr)
        self.assertEqual((path.read_text(), link.exists()), (text, False))

    def test_it_goes_on_without_brokers_and_controller(self) -> None:
        cluster = self.cluster(3)
        cluster.create("orders", partitions=1)
        self.assertEqual(list(sections(cluster.ask("cluster", "report", "-f", "-"))),
                         CLUSTER_PARTS + broker_parts(1, 2, 3))
        cluster.node(1).kill()
        cluster.node(2).kill()

        def without_controller() -> subprocess.CompletedProcess[str] | None:
            done = cluster.leat("cluster", "report", "-f", "-", "--timeout", "1s")
            return done if "no controller" in done.stdout and "log of broker 3 (" in done.stdout \
                and "broker 3 (" not in done.stderr else None

        done = until(without_controller, what="a report without a controller")
        parts = sections(done.stdout)
        self.assertEqual(done.returncode, 0)
        self.assertRegex(parts["status"], "^unhealthy")
        self.assertIn("node.id = 3 ", parts["settings of broker 3"])
        for dead in (1, 2):
            self.assertIn(f"settings, metrics and log of broker {dead} ", parts["missing"])
            self.assertIn(f"missing: settings, metrics and log of broker {dead} ", done.stderr)
        cluster.node(3).kill()
        done = cluster.leat("cluster", "report", "-f", "none", "--timeout", "200ms",
                            cwd=self.directory)
        self.assertEqual(done.returncode, 3)
        self.assertFalse(pathlib.Path(self.directory, "none").exists())

    def test_a_broker_that_does_not_know_the_request(self) -> None:
        """The liar answers only the requests of earlier releases."""
        with subprocess.Popen([program("liar")], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as liar:
            assert liar.stdout is not None
            done = subprocess.run([program("leat"), "cluster", "report", "-f", "-"], check=True,
                                  env=clean_environment(LEAT_BROKERS=liar.stdout.readline().strip()),
                                  capture_output=True, text=True, timeout=60)
        parts = sections(done.stdout)
        self.assertIn("release cannot send its metrics and log", parts["missing"])
        self.assertIn("\\nFORGED", parts["settings of broker 1"])
        self.assertNotRegex(done.stdout, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")

    def test_secrets_stay_out_and_acls_limit_the_rest(self) -> None:
        secured = Secured(self)
        node = secured.nodes[0]
        key = re.findall(r"(?m)^ssl.keystore.key *= *(.*)$", node.config.read_text())[0]
        locked = secured.folder / "locked.key"
        openssl("pkey", "-in", secured.folder / key, "-aes128", "-passout", "pass:SECRET-key",
                "-out", locked)
        token = ".".join(base64.urlsafe_b64encode(part).decode().rstrip("=") for part in (
            b'{"alg":"RS256"}', b'{"sub":"ann","iss":"here"}', b"signature of the token"))
        node.args += [
            "--ssl.keystore.key", str(locked), "--ssl.key.password", "SECRET-key",
            "--ssl.truststore.password", "SECRET-trust", "--login", "SCRAM-SHA-512,OAUTHBEARER",
            "--sasl.oauthbearer.expected.issuer", "here", "--sasl.oauthbearer.expected.audience",
            "leat", "--sasl.oauthbearer.jwks.endpoint.url",
            f"https://127.0.0.1:{free_port()}/keys?access=SECRET-query"]
        secured.start()
        secured.ask("topic", "create", "orders", "private")
        secured.user("ann", "SECRET-ann")
        secured.ask("acl", "add", "ann", "read", "orders")
        for login in (["-X", "sasl.username=ann", "-X", "sasl.password=SECRET-wrong"],
                      ["-X", f"sasl.username={token}"],
                      ["-X", "sasl.mechanism=OAUTHBEARER",
                       "-X", f"sasl.oauthbearer.token={token}"]):
            refused = secured.leat("topic", "list", "--timeout", "1s", *login)
            self.assertNotEqual(refused.returncode, 0)
        until(lambda: "/keys" in node.log(), 30, "a log line with the URL")
        secured.leat("config", "set", "ssl.key.pasword=SECRET-mistyped")

        text = secured.ask("cluster", "report", "-f", "-")
        profile = next(pathlib.Path(secured.env["XDG_CONFIG_HOME"]).rglob("profiles.conf"))
        secrets = ["SECRET", token, re.findall(r"sasl.password *= *(.*)", profile.read_text())[0],
                   (secured.folder / "cluster.secret").read_text().strip(),
                   *(path.read_text().splitlines()[1] for path in secured.folder.rglob("*.key"))]
        self.assertEqual([secret for secret in secrets if secret in text], [])
        parts = sections(text)
        self.assertIn("ssl.key.password = [hidden]", parts["settings of broker 1"])
        self.assertIn("/keys?[hidden]", parts["settings of broker 1"])
        self.assertIn("ann", parts["log of broker 1"])

        parts = sections(secured.ask("cluster", "report", "-f", "-", "-X", "sasl.username=ann",
                                     "-X", "sasl.password=SECRET-ann"))
        self.assertEqual(list(parts), ["missing", "brokers", "topics", "groups", "partitions"])
        self.assertRegex(parts["missing"], "^health: .*\nquorum: .*\nsettings, metrics and log ")
        self.assertNotIn("private", parts["topics"])


if __name__ == "__main__":
    main()
