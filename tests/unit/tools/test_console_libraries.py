#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The build of the console where npm is missing or fails, and from a folder."""
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

CONSOLE = pathlib.Path(__file__).resolve().parents[3] / "broker/console"
sys.dont_write_bytecode = True
sys.path.insert(0, str(CONSOLE))
import libraries


class Libraries(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def embed(self, given: pathlib.Path | str = "") -> subprocess.CompletedProcess[str]:
        return subprocess.run([sys.executable, "-B", CONSOLE / "embed_files.py",
                               self.folder / "out.c", given, CONSOLE / "index.html"], text=True,
                              env={"PATH": str(self.folder)}, capture_output=True, check=False)

    def page(self) -> str:
        numbers = re.search(r"plain_0\[\] = \{(.*?)\}", (self.folder / "out.c").read_text(), re.S)
        assert numbers
        return bytes(map(int, numbers[1].split(","))).decode()

    def test_without_them_the_page_says_why_and_the_next_build_tries_again(self) -> None:
        for reason in ("npm is not installed", "npm could not download them"):
            self.assertEqual(self.embed().returncode, 0)
            self.assertRegex(self.page(), f"preact [0-9.]+, uplot [0-9.]+, but {reason}")
            self.assertIn("missing", (self.folder / "out.d").read_text())
            (self.folder / "npm").write_text("#!/bin/sh\nexit 1\n")
            (self.folder / "npm").chmod(0o755)

    def test_a_folder_needs_no_npm_but_all_files_of_the_locked_versions(self) -> None:
        self.assertIn("does not have all", self.embed(self.folder).stderr)
        modules = self.folder / "node_modules"
        for source in libraries.FILES.values():
            (modules / source).parent.mkdir(parents=True, exist_ok=True)
            (modules / source).write_text(source)
        for name, version in libraries.versions().items():
            (modules / name / "package.json").write_text(json.dumps({"version": version}))
        self.assertEqual(self.embed(self.folder).returncode, 0)
        self.assertIn("/console/vendor/uplot.js", (self.folder / "out.c").read_text())
        (modules / "htm/package.json").write_text('{"version": "0.1"}')
        self.assertIn("has htm 0.1", self.embed(self.folder).stderr)


if __name__ == "__main__":
    unittest.main()
