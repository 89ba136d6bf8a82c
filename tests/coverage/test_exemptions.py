#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The rules by which an uncovered line is exempt."""
import pathlib
import unittest

import exemptions
from gcov_data import Line

ENTRIES = exemptions.parse("# comment\n\nstorage/a.c a_open: a reason\n    return -1;\n")


def line(number: int, *, function: str = "a_open", text: str = "return -1;",
         count: int = 0) -> Line:
    return Line("storage/a.c", number, function, text, count)


class Exemptions(unittest.TestCase):
    def test_an_entry_exempts_one_line(self) -> None:
        self.assertEqual(exemptions.apply([line(1), line(9)], ENTRIES), ([line(9)], []))

    def test_an_entry_does_not_match_another_function_or_text(self) -> None:
        others = [line(1, function="a_close"), line(2, text="return -2;")]
        self.assertEqual(exemptions.apply(others, ENTRIES), (others, ENTRIES))

    def test_the_entry_of_a_covered_line_is_stale(self) -> None:
        self.assertEqual(exemptions.apply([line(1, count=1)], ENTRIES), ([], ENTRIES))

    def test_only_an_unconditional_check_needs_no_entry(self) -> None:
        lines = [line(1, text="CHECK(false);"), line(2, text="CHECK(n > 0);")]
        self.assertEqual(exemptions.apply(lines, []), (lines[1:], []))

    def test_an_entry_needs_a_reason_and_a_line(self) -> None:
        for listing in ("storage/a.c a_open:\n    return -1;", "storage/a.c a_open: a reason"):
            with self.assertRaises(ValueError):
                exemptions.parse(listing)

    def test_the_list_is_well_formed(self) -> None:
        for entry in exemptions.parse(pathlib.Path(__file__).with_name("exempt.txt").read_text()):
            self.assertTrue(entry.file.startswith(exemptions.REQUIRED), entry)


if __name__ == "__main__":
    unittest.main()
