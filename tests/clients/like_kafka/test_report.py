#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The comparison with Kafka passes only the stated answers. No broker is started."""
import contextlib
import io
import unittest
from unittest import mock

import like_kafka
from like_kafka import ANSWERS, LEAT_ANSWERS, read
from on_purpose import REASONS, Different

QUESTION = "of two batches: topics.partitions.last_fetched_epoch = 1"


class Report(unittest.TestCase):
    def setUp(self):
        self.ours = {path.stem: read(ANSWERS, path.stem) for path in ANSWERS.glob("*.json")}
        for path in LEAT_ANSWERS.glob("*.json"):
            for question, by_version in read(LEAT_ANSWERS, path.stem).items():
                self.ours[path.stem][question].update(by_version)
        self.partition = self.ours["Fetch"][QUESTION][12]["topics"][0]["partitions"][0]

    def check(self, code, text):
        with contextlib.redirect_stdout(io.StringIO()) as output:
            self.assertEqual(like_kafka.report(self.ours, True), code)
        self.assertIn(text, output.getvalue())

    def test_the_stated_answers_pass(self):
        self.check(0, " 0 failures")

    def test_another_error_fails(self):
        self.partition["error"] = "UNKNOWN_SERVER_ERROR"
        self.check(1, "we 'UNKNOWN_SERVER_ERROR'")

    def test_a_field_that_no_rule_names_is_compared(self):
        self.partition["high_watermark"] = 5
        self.check(1, "high_watermark: stated 6, we 5")

    def test_a_difference_with_a_rule_must_be_stated(self):
        answer = self.ours["Fetch"]["of two batches: as it stands"][12]
        answer["error"] = "INVALID_REQUEST"
        with mock.patch("on_purpose.REASONS", [*REASONS, Different("anything")]):
            self.check(1, "not in leat_answers/")

    def test_an_unused_answer_fails(self):
        self.ours["Fetch"][QUESTION][12] = read(ANSWERS, "Fetch")[QUESTION][12]
        self.check(1, "is unused (versions 12-12)")

    def test_an_unused_file_fails(self):
        del self.ours["SyncGroup"]
        self.check(1, "unused file: leat_answers/SyncGroup.json")

    def test_an_unused_rule_fails(self):
        with mock.patch("like_kafka.REASONS", [*REASONS, Different("obsolete")]):
            self.check(1, "unused rule in on_purpose.py: obsolete")


if __name__ == "__main__":
    unittest.main()
