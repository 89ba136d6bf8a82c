#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The mutation tool finds what it says, and a mutant changes a program only while it is on."""
import pathlib
import subprocess
import tempfile
import unittest

import mutants
import runner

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


if __name__ == "__main__":
    unittest.main()
