#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What `tests/bench/run` makes of its measurements."""
import json
import pathlib
import sys
import tempfile
import unittest

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS / "bench/compare"), str(TESTS / "system")]
import goals
import pages
from session import Results


def results(*rows: dict[str, object]) -> Results:
    with tempfile.NamedTemporaryFile("w", suffix=".jsonl") as file:
        file.write("\n".join(json.dumps(row) for row in ({"versions": {}}, *rows)))
        file.flush()
        return Results(pathlib.Path(file.name))


def rate(broker: str, turn: int, per_second: float, load: str = "produce bulk 100",
         suite: str = "produce") -> dict[str, object]:
    return {"suite": suite, "load": load, "broker": broker, "round": turn,
            "per_second": per_second}


class Figures(unittest.TestCase):
    def test_ratios_are_taken_within_a_round(self) -> None:
        """The machine slowed down after the first round, for both: that changes nothing."""
        seen = results(rate("Leat", 0, 900), rate("Kafka", 0, 450),
                       rate("Leat", 1, 200), rate("Kafka", 1, 100))
        load = "produce bulk 100"
        self.assertEqual(seen.ratio((load, "Leat", "per_second"), (load, "Kafka", "per_second")), 2)

    def test_a_figure_needs_every_round(self) -> None:
        seen = results(rate("Leat", 0, 900), rate("Kafka", 0, 450), rate("Leat", 1, 200))
        self.assertEqual(seen.median("produce bulk 100", "Leat", "per_second"), 550)
        self.assertIsNone(seen.median("produce bulk 100", "Kafka", "per_second"))
        self.assertEqual(list(goals.verdicts(seen)), [])

    def test_only_goals_with_figures_are_judged(self) -> None:
        seen = results(rate("Leat", 0, 99, "read cold 1"), rate(goals.KAFKA, 0, 100, "read cold 1"))
        self.assertEqual([(v.name, v.measured, v.met) for v in goals.verdicts(seen)],
                         [("catching up, cold, to Kafka", 0.99, False)])

    def test_the_best_is_bold_whoever_it_is(self) -> None:
        failed = rate("Redis", 0, 0)
        del failed["per_second"]
        table = pages.section(results(rate("Leat", 0, 1234.5), rate("Leat", 1, 1234.5),
                                      rate("Kafka", 0, 3000), rate("Kafka", 1, 4000), failed),
                              next(one for one in pages.SECTIONS if one.suite == "produce"))
        self.assertIn("| bulk, 100 B | Leat | 1,230 (1,230–1,230) |", table)
        self.assertIn("|  | Kafka | **3,500** (3,000–4,000) |", table)
        self.assertIn("|  | Redis |  |", table)

    def test_a_difference_within_the_spread_is_a_tie(self) -> None:
        seen = results(*(rate(broker, turn, value) for broker, values in (
            ("Leat", (100, 120)), ("Kafka", (90, 110)), ("NATS", (10, 30)))
            for turn, value in enumerate(values)))
        self.assertEqual([pages.cell(seen, "produce bulk 100", broker, pages.RATE)[:5]
                          for broker in ("Leat", "Kafka", "NATS")], ["≈ 110", "≈ 100", "20 (1"])

    def test_a_stall_in_one_round_shows_in_the_percentile(self) -> None:
        seen = results(*({**rate("Leat", turn, 1), "late_histogram": counts} for turn, counts in
                         enumerate(({"5": 100}, {"5": 90, "7000": 10}, {"5": 100}))))
        self.assertEqual([seen.median("produce bulk 100", "Leat", f"late_{name}_us")
                          for name in ("p50", "p99")], [5, 7000])

    def test_three_digits(self) -> None:
        self.assertEqual([pages.rounded(x) for x in (1234567, 99.96, 0.03456, 12, 0)],
                         ["1,230,000", "100", "0.0346", "12", "0"])


if __name__ == "__main__":
    unittest.main()
