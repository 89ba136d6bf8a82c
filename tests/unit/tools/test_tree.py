#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""tools/check/tree.py on small trees, with and without Git."""

import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest

CHECK = pathlib.Path(__file__).resolve().parents[3] / "tools/check/tree.py"
LIMIT = 256 * 1024
# Under a Git hook these would point at the project's own repository.
ENVIRONMENT = {key: value for key, value in os.environ.items() if not key.startswith("GIT_")}


class Tree(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(tempfile.mkdtemp(prefix="leat-test-"))
        self.addCleanup(shutil.rmtree, self.root)
        self.write("docs/largest", LIMIT)

    def write(self, name: str, size: int) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_bytes(bytes(size))

    def git(self, *words: str) -> None:
        subprocess.run(["git", *words], cwd=self.root, env=ENVIRONMENT, check=True,
                       capture_output=True)

    def refused(self) -> list[str]:
        done = subprocess.run([sys.executable, CHECK, self.root], env=ENVIRONMENT, text=True,
                              capture_output=True, check=False)
        names = [line.split(":")[0] for line in done.stdout.splitlines()[:-1]]
        self.assertEqual((done.returncode, done.stderr), (1 if names else 0, ""))
        return names

    def test_without_git_all_but_build_output_counts(self) -> None:
        for name in ("build/f", "out/meson-private/f", "tests/__pycache__/f"):
            self.write(name, LIMIT + 1)
        self.assertEqual(self.refused(), [])
        self.write("f", 1)
        self.write("deploy/build/large", LIMIT + 1)
        self.assertEqual(self.refused(), ["f", "deploy/build/large"])

    @unittest.skipUnless(shutil.which("git"), "NOT RUN: git is not installed")
    def test_in_a_checkout_tracked_files_count(self) -> None:
        self.git("init")
        self.git("add", "docs")
        self.write("notes/my file", LIMIT + 1)
        self.assertEqual(self.refused(), [])
        self.git("add", "notes")
        self.assertEqual(self.refused(), ["notes", "notes/my file"])


if __name__ == "__main__":
    unittest.main(verbosity=2)
