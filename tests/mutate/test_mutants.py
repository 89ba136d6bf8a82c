#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The mutation tool finds what it says, and a mutant changes a program only while it is on."""
import pathlib
import subprocess
import tempfile
import unittest
import unittest.mock

import mutants
import mutate
import runner
import subjects

HERE = pathlib.Path(__file__).resolve().parent
SOURCE = """#include <stdio.h>
#define CHECK(c) (void)(c)
static int limit = 1 < 2;

static int count(int n)
{
    int sum = 0; /* if (a < b) */

    CHECK(n > 0);
    for (int i = 0; i < n; i++)
        if (i == 1 || !(i > 2 && limit))
            sum += i != 0 ? 10 : 1;
        else
            continue;
    return sum;
}

int main(void)
{
    return printf("%d", count(4)) - 2;
}
"""


class Mutants(unittest.TestCase):
    def setUp(self) -> None:
        self.sites = mutants.find_sites("a.c", SOURCE)
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def test_conditions_and_statements_are_found(self) -> None:
        self.assertEqual([site[0].original for site in self.sites], [
            "i < n", "i == 1", "i > 2", "limit", "sum += i != 0 ? 10 : 1;", "i != 0", "continue;"])

    def test_a_draw_depends_on_the_seed_but_not_on_line_numbers(self) -> None:
        def names(text: str, seed: int) -> list[str]:
            return [m.name for m in mutants.draw(mutants.find_sites("a.c", text), seed)]

        self.assertEqual(names(SOURCE, 1), names("\n\n" + SOURCE, 1))
        self.assertNotEqual(names(SOURCE, 1), names(SOURCE, 2))

    def test_each_mutant_acts_alone_and_a_hang_is_ended(self) -> None:
        every = [m for site in self.sites for m in site]
        numbers = {(m.original, m.operator): n for n, m in enumerate(every)}
        program, report = str(self.folder / "a"), self.folder / "report"
        subprocess.run(["cc", "-w", f"-I{HERE.parent.parent}", "-include", str(HERE / "runtime.h"),
                        str(HERE / "runtime.c"), "-xc", "-", "-o", program], check=True, text=True,
                       input=mutants.instrument(SOURCE, dict(enumerate(every))))

        def run(original: str, operator: str) -> runner.Outcome:
            return runner.run(runner.Trial("unit", [program], {}), self.folder, {
                "MUTANT_ON": str(numbers.get((original, operator), -1)), "MUTANT_CPU_S": "1",
                "MUTANT_REPORT": str(report)})

        self.assertEqual(run("", "").output, "21")
        noticed = set(map(int, report.read_text().split()))
        self.assertIn(numbers["limit", "false"], noticed)
        self.assertNotIn(numbers["limit", "true"], noticed)
        self.assertEqual(run("i > 2", "bound").output, "11")
        self.assertEqual(run("i != 0", "negate").output, "12")
        self.assertIsNone(run("continue;", "delete").failure)
        self.assertEqual(run("sum += i != 0 ? 10 : 1;", "delete").failure, "failure")
        self.assertEqual(run("i < n", "true").failure, "hang")

    def test_invariants_and_their_calls_are_not_mutated(self) -> None:
        (self.folder / "storage").mkdir()
        (self.folder / "storage/log_invariants.c").write_text(
            "static void step(void)\n{\n}\nvoid log_verify(int a)\n{\n}\n")
        (self.folder / "storage/log.c").write_text("""void sane(int a)\n{ CHECK(a); }
            void f(void)\n{
            log_verify(a < b); check_invariant(); sane(a); step();
            if (slow) log_verify(1);
            if (rare) MARK("x"); else n++; }""")
        sources = subjects.read_sources(self.folder, subjects.SUBJECTS["storage"])
        self.assertEqual(list(sources), ["storage/log.c"])
        sites = mutants.find_sites("log.c", sources["storage/log.c"],
                                   subjects.invariant_names(self.folder))
        self.assertEqual([site[0].original for site in sites], ["step();", "rare", "n++;"])

    def test_the_paths_of_each_subject_exist(self) -> None:
        for subject in subjects.SUBJECTS.values():
            for path in (*subject.paths, *subject.tests, *subjects.EXCLUDED_TESTS):
                self.assertTrue((HERE.parent.parent / path).exists(), path)


class Verdicts(unittest.TestCase):
    def setUp(self) -> None:
        self.folder = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))

    def failure_of(self, script: str) -> str | None:
        trial = runner.Trial("unit", ["sh", "-c", script], {})
        return mutate.confirmed_failure(7, trial, self.folder)

    def test_only_a_failure_that_repeats_is_a_kill(self) -> None:
        self.assertEqual(self.failure_of('[ "$MUTANT_ON" != 7 ]'), "failure")
        self.assertIsNone(self.failure_of("! mkdir ../failed-once"))

    def test_a_failure_without_a_mutant_ends_the_run(self) -> None:
        with self.assertRaisesRegex(runner.Inconclusive, "without a mutant"):
            self.failure_of("false")

    def test_a_timeout_ends_the_run(self) -> None:
        with (unittest.mock.patch.object(runner, "WALL_S", 0),
              self.assertRaisesRegex(runner.Inconclusive, "did not end")):
            self.failure_of("exec sleep 1000")

    def test_a_program_without_tests_ends_the_run(self) -> None:
        with self.assertRaisesRegex(runner.Inconclusive, "no test function"):
            mutate.list_trials("true", "", self.folder)

    def test_the_last_part_reports_all_mutants(self) -> None:
        self.assertEqual([mutate.part_numbers(4, part, 3) for part in (1, 2, 3)], [
            {0: False, 3: False}, {1: False}, {0: True, 1: True, 2: False, 3: True}])

    def test_a_result_is_reused_only_under_its_key(self) -> None:
        self.assertEqual(mutate.stored(self.folder, "a", lambda: 1), 1)
        self.assertEqual(mutate.stored(self.folder, "a", lambda: 2), 1)
        self.assertEqual(mutate.stored(self.folder, "b", lambda: 3), 3)
        self.assertEqual(mutate.stored(self.folder, "a", lambda: 4, reuse=False), 4)

    def test_the_threshold_is_exact_and_needs_verdicts(self) -> None:
        killed, survived = [mutate.Verdict(True, "")], [mutate.Verdict(False, "")]
        self.assertTrue(mutate.meets_threshold(killed * 255 + survived * 45, 300, 85))
        self.assertFalse(mutate.meets_threshold(killed * 254 + survived * 46, 300, 85))
        self.assertFalse(mutate.meets_threshold(survived * 46, 300, 85))
        self.assertFalse(mutate.meets_threshold([], 300, 85))


if __name__ == "__main__":
    unittest.main()
