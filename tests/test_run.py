#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""tests/run on a small project: it is green only if every test has run and passed."""
import os
import pathlib
import shutil
import signal
import subprocess
import tempfile
import unittest

from run_results import count_cases

HERE = pathlib.Path(__file__).resolve().parent
TIERS = """
CI = QUICK
LANES = {"compute": [Job("a", long_release("a test_a.py"), minutes=1),
                     Job("b", long_release("b")), Job("more", extra_release("*"))]}
JOBS = {job.name: job for lane in LANES for job in lane_jobs(lane)}
"""


class Counting(unittest.TestCase):
    def test_status_and_output_give_the_counts(self) -> None:
        checks = "100%: Checks: 3, Failures: 0, Errors: 0\n"
        skip = "a ... skipped '{}'\nRan 2 tests in 1s\nOK (skipped=1)\n"
        for status, text, is_strict, expected in [
            (0, checks, False, (3, 0, 0)),
            (-11, checks, False, (3, 1, 0)),
            (None, checks, False, (3, 1, 0)),
            (0, "33%: Checks: 3, Failures: 1, Errors: 1\n", False, (1, 2, 0)),
            (1, "Ran 1 test in 1s\nFAILED (failures=2, errors=1)\n", False, (0, 3, 0)),
            (0, "Running suite(s): test_log\n", False, (0, 1, 0)),
            (0, "Ran 0 tests in 0s\nOK\n", False, (0, 1, 0)),
            (0, "Ran 0 tests in 0s\nOK (skipped=1)\n", False, (0, 1, 0)),
            (0, skip.format("it numbers nothing"), True, (1, 0, 1)),
            (0, skip.format("NOT RUN: go is not installed"), False, (1, 0, 1)),
            (0, skip.format("NOT RUN: go is not installed"), True, (1, 1, 0)),
            (0, skip.format("another reason"), False, (1, 1, 0)),
            (77, "", False, (0, 1, 0)),
        ]:
            with self.subTest(status=status, text=text, is_strict=is_strict):
                got = count_cases(status, text, needs_summary=True, is_strict=is_strict)
                self.assertEqual((got.passed, len(got.failures), len(got.skips)), expected)


class Runner(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.write_script("deploy/packages", "")
        (self.root / "tests").mkdir()
        for path in [*HERE.glob("run*"), HERE / "skips.txt"]:
            shutil.copy(path, self.root / "tests")
        self.append("tests/run_tiers.py", TIERS)
        self.append("meson_options.txt", "option('tests', type: 'feature')")
        self.append("meson.build", "project('small')")
        self.append(".gitignore", "build")
        self.add_test("good", "unit", "")

    def append(self, name: str, text: str) -> None:
        with (self.root / name).open("a") as file:
            print(text, file=file)

    def write_script(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(f"#!/bin/sh\n{text}\n")
        path.chmod(0o755)

    def add_test(self, name: str, suite: str, text: str, more: str = "") -> None:
        self.write_script(name, text)
        self.append("meson.build", f"test('{name}', files('{name}'), suite: '{suite}', {more})")

    def expect(self, words: str, status: int, pattern: str, **env: str) -> None:
        done = subprocess.run(["tests/run", *words.split()], cwd=self.root, text=True, check=False,
                              env={**os.environ, "CI": "", **env}, stdout=subprocess.PIPE,
                              stderr=subprocess.STDOUT)
        self.assertEqual(done.returncode, status, done.stdout)
        self.assertRegex(done.stdout, pattern)

    def commit(self) -> str:
        return subprocess.check_output(
            "git init -q && git add . && git -c user.name=a -c user.email=a@example.org "
            "commit -qm change && git rev-parse HEAD", shell=True, cwd=self.root, text=True,
            env={"PATH": os.environ["PATH"]})[:12]

    def test_a_killed_or_silent_test_fails(self) -> None:
        self.add_test("killed", "unit", "kill -9 $$")
        self.add_test("test_silent", "unit", "")
        self.expect("", 1, "\n1 passed, 2 failed\n$")
        self.expect("good", 0, "\n1 passed, 0 failed\n$")
        self.expect("fuzz unknown", 2, "'unknown' is no file")
        self.expect("sim unit", 1, "no test matches")

    def test_an_exported_filter_applies_only_to_single_files(self) -> None:
        self.add_test("whole", "unit", '[ -z "$LEAT_TEST_PART$LEAT_TEST_LEATD" ]')
        self.expect("", 0, "LEAT_TEST_LEATD is ignored(?s:.*)2 passed", LEAT_TEST_PART="1/2",
                    LEAT_TEST_LEATD="/usr/bin/leatd")
        self.expect("whole", 1, "1 failed", LEAT_TEST_PART="1/2")

    def test_a_hanging_test_is_ended(self) -> None:
        self.add_test("hangs", "quick", "tail -f $(mktemp)", "timeout: 1")
        (self.root / "tmp").mkdir()
        self.expect("", 1, "hangs: timeout", TMPDIR=str(self.root / "tmp"))
        self.assertEqual(list(self.root.glob("tmp/*")), [])

    def test_a_killed_runner_is_not_green(self) -> None:
        self.add_test("killer", "unit", "kill -9 $PPID")
        self.expect("", -signal.SIGKILL, "^(?!(?s:.*)passed)")

    def test_a_failed_build_fails(self) -> None:
        self.add_test("late", "unit", "", "depends: custom_target(output: 'x', command: 'false')")
        self.expect("", 1, "failed: build release\n.*\n0 passed, 1 failed")

    def test_a_test_in_no_tier_fails(self) -> None:
        self.add_test("forgotten", "long", "")
        self.expect("", 1, "forgotten is in no tier")

    def test_a_missing_tool_fails_only_in_ci(self) -> None:
        self.add_test("client", "unit", "echo NOT RUN: go is not installed; exit 77")
        self.expect("", 0, "1 passed, 0 failed, 1 skipped")
        self.expect("", 1, "1 passed, 1 failed", CI="true")
        self.expect("ci", 1, "1 passed, 1 failed")

    def test_long_resumes_and_keeps_results(self) -> None:
        seeds = self.root / "build/seeds"
        self.add_test("a", "search", f'echo $LEAT_TEST_FIRST_SEED$LEAT_SHARDS >>"{seeds}"')
        self.add_test("b", "search", '[ -z "$DIE" ] || kill -9 $PPID')
        first = self.commit()
        self.write_script("a", "false")  # not committed yet, so not tested
        self.expect("long --for 9m", 1,
                    f"a: passed.*\nb: left out(?s:.*)\na +passed +{first}.*\nb +not run +never")
        self.expect("long --for 10m", 1, "\nb +FAILED +never", DIE="1")
        self.expect("long", 1, "1 passed, 1 failed, 0 not run")
        self.assertEqual(len(seeds.read_text().split()), 1)
        self.expect("long a b", 0, f"\nb +passed, 1 failed before +{first}", LEAT_SHARDS="1")
        self.assertRegex(seeds.read_text(), r"^(\d+)\n\1\n$")
        second = self.commit()
        self.expect("long --status", 1, f"\na +not run +{first}")
        self.expect("long", 1, f"all of it: build/long/{second}/a.1.release-a.txt(?s:.*)"
                               f"\na +FAILED +{first}.*\nb +passed +{second}")

    def test_a_result_holds_until_an_input_changes(self) -> None:
        self.add_test("tests/system/test_a.py", "search", "")
        (self.root / "tests/system/test_a.py").write_text(
            "#!/usr/bin/env python3\nimport test_imported\nprint('Ran 1 test in 0s')")
        self.append("tests/system/test_imported.py", "PAGE = 'operate/named.md'")
        self.add_test("tests/sim/b", "search", "")
        self.add_test("further", "extra", "false")
        first = self.commit()
        self.expect("long", 0, "jobs: 2 passed, 0 failed, 0 not run")
        self.expect("long more", 1, "\nmore +FAILED")
        for files, a, b in [
            ("docs/other.md storage/README.md tests/system/test_other.py tests/unit/test_c.c",
             "passed", "passed"),
            ("docs/operate/named.md", "not run", "passed"),
            ("tests/system/test_imported.py", "not run", "passed"),
            ("tests/system/leat_system.py", "not run", "passed"),
            ("tools/leat/main.c", "not run", "passed"),
            ("tests/sim/oracle.c", "passed", "not run"),
            ("storage/log.c", "not run", "not run"),
        ]:
            with self.subTest(files):
                subprocess.run(["git", "reset", "-q", "--hard", first], cwd=self.root, check=True,
                               env={"PATH": os.environ["PATH"]})
                for file in files.split():
                    self.write_script(file, "")
                self.commit()
                self.expect("long --status", int("not run" in (a, b)),
                            f"\na +{a} +{first}.*\nb +{b} +{first}")


if __name__ == "__main__":
    unittest.main(verbosity=2)
