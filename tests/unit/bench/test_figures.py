#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What `tests/bench/run` makes of its measurements."""
import json
import pathlib
import subprocess
import sys
import tempfile
import unittest
import unittest.mock

TESTS = pathlib.Path(__file__).resolve().parents[2]
sys.path[:0] = [str(TESTS / "bench/compare"), str(TESTS / "system")]
import goals
import pages
from session import Results, Session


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

    def test_a_broker_that_loses_a_round_has_not_won(self) -> None:
        seen = results(*(rate(broker, turn, value) for broker, values in (
            ("Leat", (99, 100, 101)), ("Kafka", (60, 90, 130)))
            for turn, value in enumerate(values)))
        self.assertEqual(pages.leaders(seen, "produce bulk 100", pages.RATE), ["Leat", "Kafka"])

    def test_leat_loses_if_it_is_behind_in_every_round(self) -> None:
        seen = results(*(rate(broker, turn, value) for broker, values in (
            ("Kafka", (100, 120)), ("Leat", (90, 110))) for turn, value in enumerate(values)))
        self.assertEqual(pages.leaders(seen, "produce bulk 100", pages.RATE), ["Kafka"])

    def test_one_good_round_does_not_pass_a_better_broker(self) -> None:
        seen = results(*(rate(broker, turn, value) for broker, values in (
            ("Redis", (99, 100, 101)), ("Kafka", (59, 60, 61)), ("Leat", (10, 20, 130)))
            for turn, value in enumerate(values)))
        self.assertEqual(pages.leaders(seen, "produce bulk 100", pages.RATE), ["Redis"])

    def test_a_stall_in_one_round_shows_in_the_percentile(self) -> None:
        seen = results(*({**rate("Leat", turn, 1), "late_histogram": counts} for turn, counts in
                         enumerate(({"5": 100}, {"5": 90, "7000": 10}, {"5": 100}))))
        self.assertEqual([seen.median("produce bulk 100", "Leat", f"late_{name}_us")
                          for name in ("p50", "p99")], [5, 7000])

    def test_three_digits(self) -> None:
        self.assertEqual([pages.rounded(x) for x in (1234567, 99.96, 0.03456, 12, 0)],
                         ["1,230,000", "100", "0.0346", "12", "0"])


@unittest.mock.patch("session.versions", dict)
class Resume(unittest.TestCase):
    def setUp(self) -> None:
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.enterContext(unittest.mock.patch("session.ROOT", self.home))
        self.source = self.home / "broker/main.c"
        self.source.parent.mkdir()
        self.source.write_text("first")
        for words in ("init", "add broker", "-c user.name=t -c user.email=t commit -m first"):
            subprocess.run(["git", "-C", self.home, *words.split()], check=True,
                           capture_output=True)

    def session(self, rounds: int = 7) -> Session:
        return Session(self.home, 0, self.home / "results", rounds)

    def interrupt_second_suite(self) -> None:
        run = self.session()
        run.open_results(False)
        for suite in "produce", "reads":
            run.begin(suite)
            run.note("load", "Leat", {})
            if suite == "produce":
                run.note_complete()

    def test_only_complete_suites_stay(self) -> None:
        self.interrupt_second_suite()
        self.assertEqual(self.session().open_results(True), {"produce"})
        self.assertEqual({row["suite"] for row in Results(self.home / "results").rows}, {"produce"})
        self.assertEqual(self.session().open_results(True, ["produce"]), set())

    def test_other_rounds_or_changed_code_are_refused(self) -> None:
        self.interrupt_second_suite()
        with self.assertRaisesRegex(SystemExit, "it had rounds 7"):
            self.session(1).open_results(True)
        self.source.write_text("second")
        with self.assertRaisesRegex(SystemExit, "Leat differs"):
            self.session().open_results(True)


if __name__ == "__main__":
    unittest.main()
