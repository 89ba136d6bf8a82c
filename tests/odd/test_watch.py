#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""The latency check discounts time in the scheduler's run queue, and nothing else."""
import pathlib
import sys
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))

from watch import longest_run_delay


class RunDelay(unittest.TestCase):
    def test_a_thread_counts_although_another_has_a_higher_total(self) -> None:
        self.assertEqual(longest_run_delay({1: 9, 2: 1}, {1: 9, 2: 3}), 2)

    def test_concurrent_delays_are_not_added(self) -> None:
        self.assertEqual(longest_run_delay({1: 0, 2: 0}, {1: 2, 2: 3}), 3)

    def test_earlier_delays_do_not_count(self) -> None:
        self.assertEqual(longest_run_delay({1: 9, 2: 1}, {1: 9, 2: 1}), 0)

    def test_threads_start_and_end(self) -> None:
        self.assertEqual(longest_run_delay({1: 9}, {2: 1}), 1)
        self.assertEqual(longest_run_delay({1: 9}, {}), 0)


if __name__ == "__main__":
    unittest.main()
