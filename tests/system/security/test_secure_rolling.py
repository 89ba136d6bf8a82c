#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An open cluster of the first release becomes a secured one, in the steps of
docs/secure/running-cluster.md, while records go in and out: first by the open listener, then by the
one that wants a login. Nobody who keeps to the steps is refused anything."""
import pathlib
import re
import subprocess

import leat_system
from leat_cluster import Cluster, ClusterTest, free_port, spread
from leat_pages import Page
from leat_system import ROOT, clean_environment, program
from leat_verify import Verifier
from upgrade.test_upgrade import first_release

DONE, UNREACHABLE = 0, 3


def settings_of(step):
    """What the page says that brokers are given in this step."""
    page = (ROOT / "docs/secure/running-cluster.md").read_text(encoding="utf-8")
    block = re.search(rf"```ini\n# {step}\n(.*?)```", page, re.S)
    return dict(re.split(r" = ", line, maxsplit=1) for line in block[1].splitlines())


class Rolling(ClusterTest):
    def setUp(self):
        super().setUp()
        self.files = pathlib.Path(self.directory) / "secure"
        self.environment = clean_environment(XDG_CONFIG_HOME=self.directory)
        self.all = Cluster(self.directory, 3)
        self.brokers.extend(self.all.nodes)
        self.doors = {node.id: f"127.0.0.1:{free_port()}" for node in self.all.nodes}

    def leat(self, *args, code=DONE, **options):
        done = subprocess.run([program("leat"), *args], text=True, capture_output=True, timeout=60,
                              env=self.environment, check=False, **options)
        self.assertEqual(done.returncode, code, f"{args}: {done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def roll(self, settings, *how):
        """Each broker in turn begins anew with these; the next follows when all is well."""
        for node in self.all.nodes:
            places = {"/etc/leatd/leatd.": self.files / f"node-{node.id}.",
                      "/etc/leatd": self.files, "0.0.0.0:9092": node.public,
                      "0.0.0.0:9093": self.doors[node.id], "HOST:9092": node.public,
                      "HOST:9093": self.doors[node.id]}
            self.assertEqual(node.stop(), 0, node.log())
            node.leatd, node.args = None, []
            for name, value in settings.items():
                for there, here in places.items():
                    value = value.replace(there, str(here))
                node.args += [f"--{name}", value]
            node.start()
            self.leat("cluster", "wait", "--healthy", *how)

    def test_without_an_outage(self):
        self.all.start(first_release())
        self.all.create("orders")
        self.all.create("load")
        self.all.ask("produce", "orders", input="of the first release\n")
        load = Verifier(self, self.all.addresses, "load", 20, 1000, ["--calm"])
        openly = ("-b", self.all.addresses)
        self.roll({}, *openly)
        self.leat("cluster", "upgrade", "-y", *openly)

        page = Page(self, "secure/running-cluster.md",
                    **{f"NODE{node.id}": node.public for node in self.all.nodes})
        page.run()
        both = settings_of("during the migration")
        self.roll(both, *openly)
        page.run()
        load.verdict()
        spread(lambda *words: self.leat(*words, *openly))
        warned = [event["message"] for node in self.all.nodes for event in
                  node.events("would_deny")]
        self.assertTrue(any("User:ANONYMOUS" in message for message in warned), warned)

        by_login = ("-P", "secure", "-b", ",".join(self.doors.values()))
        self.leat("user", "add", "app", *by_login, input="pencil\n")
        self.leat("acl", "add", "app", "--producer", "load", "--consumer", "load", "--consumer",
                  "orders", "--group", "*", *by_login)
        spread(lambda *words: self.leat(*words, *by_login))
        secured = ["-X", "security.protocol=sasl_ssl", "-X", "sasl.username=app", "-X",
                   "sasl.password=pencil", "-X", f"ssl.ca.location={self.files / 'ca.crt'}"]
        load = Verifier(self, ",".join(self.doors.values()), "load", 15, 1000,
                        ["--calm", *secured])
        self.roll(both | settings_of("after the migration"), *by_login)
        load.verdict()

        self.leat("topic", "list", *openly, "--timeout", "2s", code=UNREACHABLE)
        self.assertEqual("of the first release\n", self.leat(
            "consume", "orders", "-e", "-q", *openly, *secured))
        for node in self.all.nodes:
            self.assertEqual(node.events("peer.not_encrypted"), [])


if __name__ == "__main__":
    leat_system.main()
