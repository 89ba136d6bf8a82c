#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The commands of docs/develop/schema-registry.md, with confluent-kafka's serializers and its
mock registry. Karapace is not started: PyPI, Debian and conda-forge do not have it."""
import base64
import json
import os
import pathlib
import sys
from unittest import mock

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_pages import Page
from leat_system import SystemTest, main
from programs import DEBIAN_PYTHON, Missing, installed, run

PIN = "confluent-kafka[avro,protobuf]==2.16.1"


def install(folder):
    run(DEBIAN_PYTHON, "-m", "venv", folder)
    run(folder / "bin/pip", "install", "--quiet", PIN)


class SchemaRegistry(SystemTest):
    def test_the_page(self):
        try:
            run("protoc", "--version")
            folder = installed("schema-registry", PIN, install)
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")
        self.enterContext(mock.patch.dict(os.environ, PATH=f"{folder}/bin:{os.environ['PATH']}"))
        server = self.broker()
        page = Page(self, "develop/schema-registry.md", LEAT_BROKERS=server.address,
                    REGISTRY="mock://")
        page.run()
        page.run()
        self.assertIn("{'item': 'pear', 'count': 100}", page.run())
        self.assertIn('item: "pear"\ncount: 200\n', page.run())
        self.assertEqual(page.run(), 'item: "pear"\ncount: 200\n')
        page.run()
        copy = server.leat("consume", "orders-avro-copy", "-e", "-o", "json", check=True).stdout
        self.assertEqual(base64.b64decode(json.loads(copy)["value_base64"]),
                         b"\0" + (1).to_bytes(4, "big") + b"\x08pear\xc8\x01")


if __name__ == "__main__":
    main()
