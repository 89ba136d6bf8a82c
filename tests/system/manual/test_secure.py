#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The commands and settings of the pages in docs/secure. Those of acls.md and running-cluster.md
are run by security/test_audit_log.py and security/test_secure_rolling.py."""
import json
import pathlib
import re
import shutil
import signal
import ssl
import subprocess

from leat_cluster import free_port, spread
from leat_pages import Page
from leat_secure import Node, Secured
from leat_system import ROOT, SystemTest, clean_environment, main, program, until
from security.test_token_keys import SigningKey, key_set

DONE, UNREACHABLE, FORBIDDEN = 0, 3, 4


class Pages(SystemTest):
    def setUp(self):
        super().setUp()
        self.here = pathlib.Path(self.directory)
        self.files = self.here / "cluster"

    def leat(self, *args, code=DONE):
        done = subprocess.run([program("leat"), *args], text=True, capture_output=True, timeout=60,
                              env=clean_environment(XDG_CONFIG_HOME=self.directory),
                              cwd=self.directory, stdin=subprocess.DEVNULL, check=False)
        if code is not None:
            self.assertEqual(done.returncode, code, f"{args}: {done.stdout}{done.stderr}")
        return done.stdout


class SecuredCluster(Pages):
    def test_the_pages(self):
        self.overview()
        self.authentication()
        self.quotas()
        self.audit_log()
        self.rotation()
        self.new_authority()

    def overview(self):
        self.addresses = [f"127.0.0.1:{free_port()}" for _ in range(3)]
        page = Page(self, "secure/overview.md",
                    **{f"NODE{n}": at for n, at in enumerate(self.addresses, 1)})
        page.run()
        self.nodes = [Node(self.files, n) for n in (1, 2, 3)]
        self.brokers.extend(self.nodes)
        self.audit = self.here / "audit.log"
        self.nodes[0].args += ["--audit.log.file", str(self.audit)]
        for node in self.nodes:
            node.launch()
        for node in self.nodes:
            node.wait_ready()
        page.run()
        (self.here / "app.password").write_text("pencil\n")
        page.run()
        spread(lambda *words: self.leat("-P", "secure", *words))
        self.assertRegex(page.run(), r"(?m)\bhello$")
        self.leat("-P", "app", "topic", "delete", "orders", "-y", code=FORBIDDEN)

    def authentication(self):
        page = Page(self, "secure/authentication.md", LEAT_PROFILE="secure",
                    LEAT_BROKERS=self.addresses[0])
        self.assertRegex(page.run(PASSWORD="one", NEW_PASSWORD="two"), r"(?m)^alice .*SCRAM")
        until(lambda: "alice" not in self.leat("-P", "secure", "user", "list"))

    def quotas(self):
        Page(self, "secure/quotas.md", LEAT_PROFILE="secure").run()
        for key in ("producer_byte_rate", "request_percentage", "connection_creation_rate"):
            until(lambda key=key: key in self.leat("-P", "secure", "quota", "list"), what=key)

    def audit_log(self):
        Page(self, "secure/audit-log.md", AUDIT_LOG=self.audit, PID=self.nodes[0].process.pid).run()

        def has_a_login():
            self.leat("-P", "secure", "-b", self.addresses[0], "topic", "list")
            return self.audit.exists() and "login.accepted" in self.audit.read_text()

        until(has_a_login, 30)
        self.assertTrue((self.here / "audit.log.1").exists())

    def rotation(self):
        page = Page(self, "secure/rotation.md", HOST="127.0.0.1", BROKERS=",".join(self.addresses))
        first = self.nodes[0]
        page.run()
        for kind in ("key", "crt"):
            (self.here / f"renewed/127.0.0.1.{kind}").replace(self.files / f"node-1.{kind}")
        first.signal(signal.SIGHUP)
        renewed = (self.files / "node-1.crt").read_text()
        until(lambda: ssl.get_server_certificate(("127.0.0.1", first.port)) in renewed, 30)

        page.run()
        for step, accepted in enumerate((2, 2, 1), 1):
            (self.here / f"step{step}.secret").replace(self.files / "cluster.secret")
            for node in self.nodes:
                node.signal(signal.SIGHUP)
                until(lambda node=node, step=step: len(node.events("secret.changed")) == step, 30)
                self.assertEqual(node.event("secret.changed")["accepted"], accepted)
        self.nodes[2].restart().event("broker.cluster")
        self.leat("-P", "secure", "cluster", "wait", "--count", "3", "--healthy", "--timeout=50s")
        self.nodes[2].stop()
        shutil.rmtree(self.nodes[2].data)
        self.nodes[2].start()
        self.leat("-P", "secure", "cluster", "wait", "--count", "3", "--healthy", "--timeout=50s")

        (self.here / "admin.password").write_text("another one\n")
        page.run()
        self.assertIn("another one", (self.here / "leat/profiles.conf").read_text())
        until(lambda: self.leat("-P", "secure", "user", "list", code=None))

    def new_authority(self):
        """The three steps of rotation.md. After each, a restarted broker must rejoin."""
        self.leat("cluster", "format", "--secure", "--save-as", "other", "--out", "new")
        new = self.here / "new"
        trusted = (new / "ca.crt").read_text()
        for files in ({"ca.crt": (self.files / "ca.crt").read_text() + trusted},
                      {f"node-{n}.{kind}": (new / f"node-1.{kind}").read_text()
                       for n in (1, 2, 3) for kind in ("key", "crt")},
                      {"ca.crt": trusted}):
            renewals = [len(node.events("tls.renewed")) for node in self.nodes]
            for name, text in files.items():
                (self.files / name).write_text(text)
            for node, before in zip(self.nodes, renewals, strict=True):
                node.signal(signal.SIGHUP)
                until(lambda node=node, before=before: len(node.events("tls.renewed")) > before, 30)
            self.nodes[2].restart()
            self.leat("-P", "secure", "cluster", "wait", "--count=3", "--healthy", "--timeout=50s")


class OneBroker(Pages):
    """A broker with the settings of tls.md, and with those of one more page."""

    def setUp(self):
        super().setUp()
        self.leat("cluster", "format", "--secure", "--out", "cluster")
        self.b = self.broker(start=False)
        self.configure("tls.md", {"/etc/leatd": self.files})
        self.trust = ("-X", "security.protocol=ssl", "-X", "ssl.ca.location=cluster/ca.crt")

    def configure(self, name, places):
        text = re.search(r"```ini\n(.*?)```", (ROOT / "docs/secure" / name).read_text(), re.S)[1]
        for there, here in places.items():
            self.assertIn(there, text)
            text = text.replace(there, str(here))
        for line in text.splitlines():
            key, value = line.split(" = ", 1)
            self.b.args += [f"--{key}", value]

    def test_tls(self):
        at = self.b.start().address
        self.assertIn(at, Page(self, "secure/tls.md", BROKER=at).run())
        self.leat("-b", at, "topic", "list", "--timeout", "1s", code=UNREACHABLE)

    def test_certificates(self):
        at = self.b.start("--client.auth", "required").address
        self.assertIn(at, Page(self, "secure/certificates.md", BROKER=at).run())
        self.assertIn("CN=app,O=Shop", json.dumps(self.b.event("login.accepted")))
        self.leat("-b", at, *self.trust, "topic", "list", code=FORBIDDEN)

    def test_tokens(self):
        issuer = "https://login.example.org/realms/shop"
        key = SigningKey(self.directory, "one")
        (self.here / "keys.json").write_bytes(key_set(key))
        (self.here / "token.jwt").write_text(key.token(iss=issuer) + "\n")
        self.configure("tokens.md",
                       {f"{issuer}/protocol/openid-connect/certs": self.here / "keys.json"})
        Page(self, "secure/tokens.md", BROKER=self.b.start().address).run()
        self.assertEqual(self.b.event("login.accepted")["user"], "app")

    def test_listeners(self):
        port = free_port()
        self.configure("listeners.md", {"10.0.0.1:9092": self.b.listen,
                                        "0.0.0.0:9093": f"127.0.0.1:{port}",
                                        "leat.example.org:9093": f"localhost:{port}"})
        self.b.start("--tls", "off", "--first.users.file", str(self.files / "first.users"))
        external = ("-b", f"127.0.0.1:{port}", "config", "get", "advertise")
        self.leat(*self.trust, *external, code=FORBIDDEN)
        self.assertIn(f"localhost:{port}", self.leat("-P", "secure", *external))
        Page(self, "secure/listeners.md", BROKER=self.b.address, EXTERNAL=f"127.0.0.1:{port}").run()
        self.assertIn(f"EXTERNAL://127.0.0.1:{port}", self.leat("-P", "secure", *external))


class Migration(Pages):
    """The first step of operate/migrate.md. tests/clients/test_migration.py runs the whole page."""

    def prepare(self, allows_everyone):
        cluster = Secured(self, args=(f"--allow.everyone.if.no.acl.found={allows_everyone}",))
        cluster.start().ask("topic", "create", "orders")
        (self.here / "mirror.password").write_text("pencil\n")
        page = Page(self, "operate/migrate.md", CLUSTER="secure",
                    XDG_CONFIG_HOME=cluster.env["XDG_CONFIG_HOME"])
        del page.blocks[1:]
        page.run()
        return [user for user in ("app", "mirror")
                if cluster.leat("acl", "check", user, "read", "orders").returncode == DONE]

    def test_the_mirror_gets_access(self):
        self.assertEqual(self.prepare("false"), ["mirror"])

    def test_applications_without_acls_keep_their_access(self):
        self.assertEqual(self.prepare("true"), ["app", "mirror"])


if __name__ == "__main__":
    main()
