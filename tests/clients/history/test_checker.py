#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The checker finds each kind of anomaly in small histories, and accepts what clients may do."""
import unittest

from checker import Assigned, Marker, Operation, Record, check_history


def operation(number, kind="send", partitions=(0,), outcome="acknowledged", writer="w", **more):
    return Operation(number, writer, kind, partitions, outcome=outcome,
                     **{"during_fault": True, **more})


def log_of(text):
    """Partitions are separated by |. A word is VALUE, VALUE@PRODUCER, commit@PRODUCER,
    abort@PRODUCER, or - for a skipped offset."""
    log = []
    for partition, words in enumerate(text.split("|")):
        for offset, word in enumerate(words.split()):
            value, _, producer = word.partition("@")
            if value in ("commit", "abort"):
                log.append(Marker(partition, offset, value == "commit", int(producer)))
            elif value != "-":
                log.append(Record(partition, offset, value, int(producer) if producer else None))
    return log


TWO_SENDS = [operation(0), operation(1)]
COMMITTED = "0/0@7 commit@7 | 0/1@7 commit@7"
ABORTED = "0/0@7 abort@7 | 0/1@7 abort@7"


class Checker(unittest.TestCase):
    def expect(self, kinds, operations, log, reads=None):
        found = check_history(operations, {"broker": log_of(log)},
                              {} if reads is None else {"reader": reads})
        self.assertEqual({(a.kind, a.where) for a in found},
                         {(k, "broker" if reads is None else "reader") for k in kinds.split()})

    def test_interleaved_transactions_are_valid(self):
        operations = [operation(0, "commit", (0, 1), writer="a"), operation(1, "abort", writer="b"),
                      operation(2, offset=2), operation(3, "commit", writer="b")]
        self.expect("", operations,
                    "0/0@7 1/0@8 2/0 abort@8 3/0@8 commit@7 commit@8 | 0/1@7 commit@7",
                    log_of("0/0 - 2/0 - 3/0 | 0/1"))

    def test_unknown_outcome_may_be_either(self):
        for log in (COMMITTED, ABORTED, ""):
            self.expect("", [operation(0, "commit", (0, 1), "unknown")], log)
        self.expect("", [operation(0, outcome="unknown", next_id=1), operation(1)], "1/0 0/0")

    def test_lost(self):
        self.expect("lost", TWO_SENDS, "0/0")
        self.expect("lost", [operation(0, idempotent=False)], "")
        self.expect("lost", [operation(0, "commit", (0, 1))], ABORTED)

    def test_duplicated(self):
        self.expect("duplicated", [operation(0)], "0/0 0/0")
        self.expect("duplicated", [operation(0, outcome="unknown")], "0/0 0/0")

    def test_reordered_within_a_writer(self):
        self.expect("reordered", TWO_SENDS, "1/0 0/0")
        self.expect("reordered", [operation(0, "commit", (0, 0))], "0/1@7 0/0@7 commit@7")

    def test_reordered_between_writers_unless_concurrent(self):
        other = operation(1, writer="other")
        self.expect("reordered", [operation(0, next_id=1), other], "1/0 0/0")
        self.expect("", [operation(0, next_id=2), other], "1/0 0/0")

    def test_without_idempotence_only_the_acknowledged_copy_is_ordered(self):
        second = operation(1, idempotent=False)
        for kinds, offset, next_id in (("", 0, 1), ("", 2, 2), ("reordered", 2, 1)):
            first = operation(0, idempotent=False, offset=offset, next_id=next_id)
            self.expect(kinds, [first, second], "0/0 1/0 0/0")

    def test_aborted(self):
        for how in (("abort", "acknowledged"), ("abort", "unknown"), ("commit", "failed")):
            self.expect("aborted", [operation(0, how[0], (0, 1), how[1])], COMMITTED)
        self.expect("aborted", [operation(0, outcome="failed")], "0/0")

    def test_torn(self):
        self.expect("torn", [operation(0, "commit", (0, 1), "unknown")],
                    "0/0@7 commit@7 | 0/1@7 abort@7")
        self.expect("torn lost", [operation(0, "commit", (0, 0))], "0/0@7 abort@7 0/1@7 commit@7")

    def test_unfinished(self):
        self.expect("unfinished", [operation(0, "abort")], "0/0@7 abort@8 | abort@7")

    def test_misplaced(self):
        self.expect("misplaced", [operation(0, offset=1)], "0/0")
        self.expect("misplaced", TWO_SENDS, "0/0 - 1/0")

    def test_unwritten(self):
        self.expect("unwritten", [operation(0)], "0/0 garbage")
        self.expect("unwritten", [operation(0)], "0/0 | 0/0")

    def test_every_replica_is_checked(self):
        replicas = {"1": log_of("0/0 1/0"), "2": log_of("0/0"), "3": log_of("0/0 1/0 abort@7")}
        self.assertEqual([anomaly[:2] for anomaly in check_history(TWO_SENDS, replicas, {})],
                         [("lost", "2"), ("diverged", "2"), ("diverged", "3")])

    def test_reader_differs_from_a_valid_log(self):
        unknown = [operation(0, "commit", (0, 1), "unknown")]
        self.expect("lost diverged", TWO_SENDS, "0/0 1/0", log_of("- 1/0"))
        self.expect("aborted diverged", [operation(0, "abort", (0, 1))], ABORTED, log_of("0/0|0/1"))
        self.expect("torn diverged", unknown, COMMITTED, log_of("0/0"))
        self.expect("diverged", unknown, ABORTED, log_of("0/0 | 0/1"))

    def test_reader_rewinds_only_at_an_assignment(self):
        a, b = log_of("0/0 1/0")
        for kinds, reads in (("", [a, b, Assigned(0), a, b]), ("duplicated", [a, b, b]),
                             ("duplicated", [a, b, Assigned(1), a, b]), ("reordered", [b, a]),
                             ("reordered", [b, Assigned(0), a, b])):
            self.expect(kinds, TWO_SENDS, "0/0 1/0", reads)

    def test_unavailable(self):
        for outcome in ("failed", "unknown"):
            operations = [operation(0, outcome=outcome, during_fault=False)]
            found = check_history(operations, {"1": []}, {})
            self.assertEqual([anomaly[:2] for anomaly in found], [("unavailable", "w")])


if __name__ == "__main__":
    unittest.main()
