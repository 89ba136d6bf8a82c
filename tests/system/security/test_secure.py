#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A secured cluster in one command: `leat cluster format --secure` writes all that brokers and
clients need, and from then on everybody has a user, and does what rules allow."""
import json
import os
import pathlib
import pty
import shutil
import signal
import ssl
import subprocess

from leat_cluster import free_port
from leat_login import MECHANISMS, PASSWORD, USER, Issuer, secured, with_short_logins
from leat_system import SystemTest, clean_environment, main, program, until

DONE, REFUSED, USAGE, FORBIDDEN, NOT_FOUND, UNMET = 0, 1, 2, 4, 5, 6


class Secure(SystemTest):
    """Of `size` brokers, which run with the files where they were written."""
    size = 1

    def setUp(self):
        super().setUp()
        self.files = pathlib.Path(self.directory) / "cluster"
        self.environment = clean_environment(XDG_CONFIG_HOME=self.directory)
        nodes = {n: f"127.0.0.1:{free_port()}" for n in range(1, self.size + 1)}
        self.said = self.leat("cluster", "format", "--secure", "--out", str(self.files),
                              *(w for n, a in nodes.items() for w in ("--node", f"{n}@{a}")),
                              profile=None)
        for n, address in nodes.items():
            broker = self.broker(f"broker-{n}", start=False,
                                 args=["--config", str(self.files / f"node-{n}.conf")])
            broker.listen = address
            broker.launch()
        for broker in self.brokers:
            broker.wait_ready()
        self.b = self.brokers[0]

    def leat(self, *args, code=DONE, says="", profile="secure", **options):
        done = subprocess.run(
            [program("leat"), *(("-P", profile) if profile else ()), *args], text=True,
            capture_output=True, env=self.environment, timeout=60, **options)
        self.assertEqual(done.returncode, code, f"{args}\n{done.stdout}\n{done.stderr}")
        self.assertIn(says, done.stdout + done.stderr)
        return done.stdout

    def items(self, *args):
        return json.loads(self.leat(*args, "-o", "json"))["items"]

    def add(self, user, password):
        """A user, and a profile for them."""
        self.leat("user", "add", user, "--password-file", "-", input=password + "\n")
        settings = {"bootstrap.servers": self.b.address, "security.protocol": "sasl_ssl",
                    "ssl.ca.location": self.files / "ca.crt", "sasl.username": user}
        self.leat("profile", "create", user, *(f"{k}={v}" for k, v in settings.items()),
                  "--password-file", "-", input=password + "\n", profile=None)


class Administrator(Secure):
    def test_what_was_written_is_enough(self):
        self.leat("cluster", "status", says="healthy")
        self.leat("topic", "create", "t")
        self.leat("produce", "t", input="a\nb\n")
        self.assertEqual(self.leat("consume", "t", "-e"), "a\nb\n")
        self.b.restart()
        self.leat("topic", "list", says="t")
        self.leat("cluster", "format", "--secure", "--out", str(self.files), profile=None,
                  code=REFUSED, says="--save-as")

    def served_subject(self):
        host, port = self.b.address.rsplit(":", 1)
        return subprocess.run(["openssl", "x509", "-noout", "-subject"], text=True, check=True,
                              capture_output=True,
                              input=ssl.get_server_certificate((host, int(port)))).stdout

    def test_a_new_certificate_is_taken_over(self):
        self.leat("cluster", "certificate", "other.example", "--out", self.directory, profile=None,
                  code=NOT_FOUND, says="--authority")
        self.leat("cluster", "certificate", "other.example", "--authority", str(self.files),
                  "--out", self.directory, profile=None)
        for kind in ("key", "crt"):
            (pathlib.Path(self.directory) / f"other.example.{kind}").replace(
                self.files / f"node-1.{kind}")
        self.b.signal(signal.SIGHUP)
        until(lambda: "other.example" in self.served_subject(), what="the new certificate")
        self.leat("topic", "list")  # it holds for this machine as well

    def test_secrets_are_for_their_owner(self):
        files = {path.name: path for path in self.files.iterdir()}
        files["profiles"] = pathlib.Path(self.directory) / "leat/profiles.conf"
        for name in ("ca.key", "node-1.key", "cluster.secret", "first.users", "profiles",
                     "admin.properties", "admin-java.properties"):
            self.assertEqual(files[name].stat().st_mode & 0o077, 0, name)
        password = next(line.split("=", 1)[1] for line in
                        (self.files / "admin.properties").read_text().splitlines()
                        if line.startswith("sasl.password"))
        shown = self.said + self.leat("profile", "show") + self.leat("config", "list") + \
            self.b.log()
        self.assertNotIn(password, shown)

    def test_strangers_are_told_what_is_missing(self):
        ca = f"ssl.ca.location={self.files / 'ca.crt'}"
        self.leat("topic", "list", "-b", self.b.address, "--timeout", "1s", profile=None, code=3,
                  says="security.protocol=ssl")
        self.leat("topic", "list", "-b", self.b.address, "-X", "security.protocol=ssl",
                  profile=None, code=FORBIDDEN, says="ssl.ca.location")
        self.leat("topic", "list", "-b", self.b.address, "-X", "security.protocol=ssl", "-X", ca,
                  profile=None, code=FORBIDDEN, says="sasl.username")
        self.leat("topic", "list", "-X", "sasl.password=wrong", code=FORBIDDEN,
                  says="password is wrong")

    def test_kcat_connects_with_its_file(self):
        if shutil.which("kcat") is None:
            self.skipTest("kcat is not installed")
        done = subprocess.run(["kcat", "-F", self.files / "admin.properties", "-L"], text=True,
                              capture_output=True, timeout=60, check=False)
        self.assertIn(f"broker 1 at {self.b.address}", done.stdout, done.stderr)


    def on_terminal(self, *args, answers):
        """(exit code, what was shown) of somebody who types these answers."""
        pid, terminal = pty.fork()
        if pid == 0:
            os.execve(program("leat"), ["leat", *args], self.environment)
        shown, left = b"", list(answers)
        try:
            while piece := os.read(terminal, 4096):
                shown += piece
                if left and shown.endswith(b": "):
                    os.write(terminal, left.pop(0).encode() + b"\n")
        except OSError:  # the end of a terminal
            pass
        os.close(terminal)
        return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]), shown.decode()

    def test_a_terminal_is_asked_and_shows_no_password(self):
        add = ("-P", "secure", "user", "add", "ann")
        code, shown = self.on_terminal(*add, answers=("hush", "hash"))
        self.assertEqual(code, USAGE)
        self.assertIn("differ", shown)
        code, shown = self.on_terminal(*add, answers=("hush", "hush"))
        self.assertEqual(code, DONE, shown)
        self.assertNotIn("hush", shown)
        self.leat("profile", "create", "ann", f"bootstrap.servers={self.b.address}",
                  "security.protocol=sasl_ssl", f"ssl.ca.location={self.files / 'ca.crt'}",
                  "sasl.username=ann", profile=None)
        look = ("-P", "ann", "topic", "list")
        self.assertEqual(self.on_terminal(*look, answers=("hush",))[0], DONE)
        self.assertEqual(self.on_terminal(*look, answers=("hash",))[0], FORBIDDEN)
        self.leat("topic", "list", profile="ann", code=FORBIDDEN, says="sasl.password")


class Users(Secure):
    def test_a_user_may_do_what_rules_allow(self):
        self.add("app", "first")
        self.leat("topic", "create", "orders", "other")
        self.leat("produce", "orders", input="x\n", profile="app", code=FORBIDDEN)
        self.leat("acl", "check", "app", "write", "orders", code=UNMET, says="no: ")
        self.leat("acl", "add", "app", "--producer", "orders", "--consumer", "orders",
                  "--group", "billing")
        self.leat("acl", "check", "app", "write", "orders", says="yes: ")
        self.assertEqual({(r["operation"], r["resource"], r["name"])
                          for r in self.items("acl", "list", "app")},
                         {("write", "topic", "orders"), ("create", "topic", "orders"),
                          ("read", "topic", "orders"), ("read", "group", "billing")})
        self.leat("produce", "orders", input="x\n", profile="app")
        self.assertEqual(self.leat("consume", "orders", "-g", "billing", "-c", "1",
                                   profile="app"), "x\n")
        self.leat("produce", "other", input="x\n", profile="app", code=FORBIDDEN)
        self.leat("user", "add", "eve", profile="app", input="x\n", code=FORBIDDEN)
        self.leat("acl", "remove", "app", "write", "orders")
        self.leat("produce", "orders", input="x\n", profile="app", code=FORBIDDEN)
        self.leat("acl", "remove", "app", "write", "orders", code=NOT_FOUND)

    def test_passwords_change_and_users_go(self):
        self.add("app", "first")
        self.assertEqual({(r["user"], r["mechanism"]) for r in self.items("user", "list", "app")},
                         {("app", "SCRAM-SHA-256"), ("app", "SCRAM-SHA-512")})
        self.leat("user", "add", "app", input="x\n", code=REFUSED, says="leat user password")
        self.leat("topic", "list", profile="app")
        file = pathlib.Path(self.directory) / "new"
        for encoding in ("utf-16", "utf-16-le"):  # PowerShell's: it would end at the first NUL
            file.write_text("second\r\n", encoding=encoding)
            self.leat("user", "password", "app", "--password-file", str(file), code=USAGE,
                      says="UTF-8")
        file.write_text("second\r\n", encoding="utf-8-sig")  # Notepad's
        self.leat("user", "password", "app", "--password-file", str(file))
        self.leat("topic", "list", profile="app", code=FORBIDDEN, says="password is wrong")
        self.leat("topic", "list", "-X", "sasl.password=second", profile="app")
        self.leat("user", "password", "nobody", input="x\n", code=NOT_FOUND)
        self.leat("user", "remove", "app", code=USAGE)
        self.leat("user", "remove", "app", "-y")
        self.leat("topic", "list", "-X", "sasl.password=second", profile="app", code=FORBIDDEN)
        self.leat("user", "remove", "app", "-y", code=NOT_FOUND)

    def test_quotas_are_kept(self):
        self.leat("quota", "set", "--user", "app", "producer_byte_rate=1M",
                  "request_percentage=12.5")
        self.leat("quota", "set", "--client-id", "*", "consumer_byte_rate=5")
        self.assertEqual({(r["user"], r["client_id"], r["key"], r["value"])
                          for r in self.items("quota", "list")},
                         {("app", None, "producer_byte_rate", 1 << 20),
                          ("app", None, "request_percentage", 12.5),
                          (None, "*", "consumer_byte_rate", 5)})
        self.leat("quota", "unset", "--user", "app", "producer_byte_rate", "request_percentage")
        self.assertEqual(len(self.items("quota", "list")), 1)
        self.leat("quota", "set", "producer_byte_rate=1M", code=USAGE, says="--user")
        self.leat("quota", "set", "--user", "app", "producer_rate=1M", code=REFUSED)


class Three(Secure):
    size = 3

    def test_a_cluster_begins_and_loses_a_broker(self):
        """Whoever comes in the first moment is let in, too."""
        self.leat("topic", "create", "t", "-p", "6")
        self.leat("produce", "t", input="a\n" * 1000)
        self.leat("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        self.brokers[1].kill()
        self.leat("produce", "t", input="b\n" * 1000)
        self.assertEqual(sorted(self.leat("consume", "t", "-e").split()),
                         ["a"] * 1000 + ["b"] * 1000)
        self.brokers[1].start()
        self.leat("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        for broker in self.brokers:
            self.assertEqual(broker.events("login.refused"), [])


class Logins(SystemTest):
    """Whatever a broker offers, with logins that last two seconds."""

    @with_short_logins
    def test_every_mechanism_and_its_renewal(self, scale):
        directory = pathlib.Path(self.directory)
        issuer = Issuer(directory)
        (directory / "token").write_text(issuer.token(USER))
        broker = self.broker(args=secured(directory, issuer,
                                          "--connections.max.reauth.ms", f"{2 * scale}s"))
        self.assertEqual(broker.leat("topic", "list").returncode, FORBIDDEN)
        password = ("-X", f"sasl.username={USER}", "-X", f"sasl.password={PASSWORD}")
        token = ("-X", f"sasl.oauthbearer.token.location={directory / 'token'}")
        tries = {m: subprocess.Popen(
            [program("leat"), "-b", broker.address, "-X", "security.protocol=sasl_plaintext",
             "-X", f"sasl.mechanism={m}", *(token if m == "OAUTHBEARER" else password),
             "bench", "e2e", "-d", f"{5 * scale}s", "--rate", "100", "-o", "json"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_environment())
            for m in MECHANISMS}
        said = {m: process.communicate(timeout=120 * scale)[1] for m, process in tries.items()}
        for mechanism, process in tries.items():
            self.assertEqual(process.returncode, DONE, said)
            self.assertNotIn("lost", said[mechanism], mechanism)
        self.assertEqual(broker.events("login.refused"), [])
        metrics = broker.metrics()
        renewed = metrics["leat_logins_total"] - metrics["leat_connections_accepted_total"]
        self.assertGreaterEqual(renewed, 2 * len(MECHANISMS), metrics)


if __name__ == "__main__":
    main()
