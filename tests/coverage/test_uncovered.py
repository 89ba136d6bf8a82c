#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The exit status of a whole run, on a tree with one source file and scripts as its tests."""
import contextlib
import io
import pathlib
import shutil
import tempfile
import unittest
from unittest import mock

import uncovered
from gcov_data import Line

UNIT = "tests/unit/test_a.c"
PASSING = {"./unit": "echo '100%: Checks: 3, Failures: 0, Errors: 0'",
           uncovered.SIMULATOR: "echo '10 seeds, 0 with a violation, 1.0 s'",
           uncovered.DISASTERS[0]: "echo '100 seeds, 0 violations'"}


class WholeRun(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.line = Line("storage/a.c", 1, "a_open", "return 0;", count=1)
        self.arguments = ["uncovered.py"]
        for path in (self.line.file, "exempt.txt"):
            self.write(path, "")
        self.write("simulations.txt", "--seeds 1..10")
        for program, script in PASSING.items():
            self.write_program(program, script)
        self.enterContext(mock.patch.multiple(
            uncovered, ROOT=self.root, HERE=self.root, BUILD=self.root, UNIT_TESTS=("tests/unit/",),
            build_step=mock.DEFAULT, configure=lambda: [(UNIT, uncovered.Command(["./unit"], {}))]))
        self.enterContext(mock.patch("exemptions.REQUIRED", ("storage/",)))
        self.enterContext(mock.patch("gcov_data.read_lines", return_value=[self.line]))
        self.enterContext(mock.patch("sys.argv", self.arguments))
        self.assertEqual(self.run_tool()[0], 0)

    def write(self, path: str, text: str) -> None:
        (self.root / path).parent.mkdir(parents=True, exist_ok=True)
        (self.root / path).write_text(text)

    def write_program(self, path: str, script: str) -> None:
        self.write(path, f"#!/bin/sh\n{script}\n")
        (self.root / path).chmod(0o755)

    def run_tool(self) -> tuple[int, str]:
        output = io.StringIO()
        with contextlib.redirect_stdout(output), contextlib.redirect_stderr(output):
            return uncovered.main(), output.getvalue()

    def assert_fails(self, message: str) -> None:
        status, output = self.run_tool()
        self.assertEqual(status, 1)
        self.assertIn(message, output)

    def test_an_uncovered_line_fails(self) -> None:
        self.line.count = 0
        self.assert_fails("1 required lines not run")

    def test_a_program_that_fails_dies_or_tests_nothing_fails(self) -> None:
        for program, passing in PASSING.items():
            for script in (f"{passing}; exit 1", f"{passing}; kill -9 $$", "exit 0",
                           "echo '100%: Checks: 0, Failures: 0'", "echo '0 seeds, 0 violations'"):
                with self.subTest(program=program, script=script):
                    self.write_program(program, script)
                    self.assert_fails("1 failed tests")
            self.write_program(program, passing)

    def test_a_required_file_without_data_fails(self) -> None:
        self.write("storage/disk/b.c", "")
        self.assert_fails("no coverage data: storage/disk/b.c\n")

    def test_a_required_folder_that_is_gone_fails(self) -> None:
        shutil.rmtree(self.root / "storage")
        self.assert_fails("no coverage data: storage/\n")

    def test_a_build_without_unit_tests_fails(self) -> None:
        with mock.patch("uncovered.configure", return_value=[]):
            self.assertRaisesRegex(SystemExit, "no unit test's path", self.run_tool)

    def test_earlier_counters_are_refused(self) -> None:
        self.arguments.append("--add")
        self.assertRaisesRegex(SystemExit, "--add needs", self.run_tool)


if __name__ == "__main__":
    unittest.main()
