#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/start, docs/concepts and docs/develop that need at most one broker.
test_readme.py has the pages with fixed ports."""
import json
import pathlib
import re

from leat_login import PASSWORD, USER, secured
from leat_pages import Page
from leat_system import ROOT, SystemTest, main

VERSION = re.search(r"version: '(.+)'", (ROOT / "meson.build").read_text())[1]


class Start(SystemTest):
    def test_install(self):
        said = Page(self, "start/install.md").run()
        self.assertIn(VERSION, said)
        self.assertRegex(said, r"127\.0\.0\.1:\d+")

    def test_testing(self):
        said = Page(self, "start/testing.md").run()
        self.assertRegex(said, r"(?m)^127\.0\.0\.1:\d+$")
        self.assertRegex(said, r"(?m)^orders +3 ")


class WithBroker(SystemTest):
    def setUp(self):
        super().setUp()
        self.server = self.broker()

    def page(self, name):
        return Page(self, name, LEAT_BROKERS=self.server.address)

    def partitions(self):
        listed = self.server.leat("topic", "list", "-o", "json", check=True).stdout
        return {row["name"]: row["partitions"] for row in json.loads(listed)["items"]}

    def test_topics(self):
        page = self.page("concepts/topics.md")
        for expected in ({"payments": 6}, {"payments": 12}, {}):
            page.run()
            self.assertEqual(self.partitions(), expected)

    def test_http(self):
        page = Page(self, "develop/http.md", API="http://"
                    + self.server.event("broker.ready")["http"])
        self.assertIn('"count":2', page.run())
        page.run()
        self.assertIn('"value":{"celsius": 21.5}', page.run())
        self.assertIn('"lag":0}', page.run())
        self.assertIn('"before":', page.run())
        self.assertIn('"error_code":null', page.run())
        self.assertEqual(set(self.partitions()), {"readings", "orders"})

    def test_console(self):
        server = self.broker("acls", ["--acl", "log"])
        page = Page(self, "start/console.md", LEAT_BROKERS=server.address,
                    API="http://" + server.event("broker.ready")["http"])
        self.assertIn('"count":1', page.run())
        page.run()
        for question, code in ("read readings", 0), ("describe group:g", 0), ("write readings", 6):
            self.assertEqual(server.leat("acl", "check", "viewer", *question.split()).returncode,
                             code)

    def test_http_with_a_password(self):
        server = self.broker("secured", secured(pathlib.Path(self.directory)))
        page = Page(self, "secure/http-mqtt.md", USER_NAME=USER, PASSWORD=PASSWORD,
                    API="http://" + server.event("broker.ready")["http"])
        self.assertEqual(page.run(), '{"topics":[]}\n')

    def test_quorum(self):
        self.assertIn(self.server.address, self.page("concepts/quorum.md").run())

    def test_retention(self):
        page = self.page("concepts/retention.md")
        page.run()
        self.server.leat("produce", "clicks", input="recent\n", check=True)
        page.run()
        self.assertEqual(self.server.leat("consume", "clicks", "-e", check=True).stdout, "recent\n")
        page.run()
        lines = self.server.leat("consume", "addresses", "-e", "-o", "json", check=True).stdout
        newest = {row["key"]: row["value"] for row in map(json.loads, lines.splitlines())}
        self.assertEqual(newest, {"ann": "Bath", "bob": None})
        self.assertEqual(self.server.leat("produce", "addresses", input="no key\n").returncode, 1)

    def test_scripts(self):
        """Without LEAT_BROKERS, so that the profile is what finds the broker."""
        page = Page(self, "develop/cli.md", BROKERS=self.server.address)
        self.assertIn(self.server.address, page.run())
        *_, name, record = page.run().splitlines()
        self.assertEqual((name, json.loads(record)["value"]), ("invoices", "paid"))
        self.assertEqual(self.server.leat("topic", "delete", "invoices", input="").returncode, 2)
        page.run()
        self.assertEqual(self.partitions(), {})


if __name__ == "__main__":
    main()
