#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Sentences that people read alone: a setting's description, a metric's, a refusal, a log line.

Each must make sense without the one before it. A machine can tell a few ways in which it does
not: it begins with "it" or "the same", gives a quantity as "so many", or lacks its unit.
"""

import pathlib
import re
import sys
from collections.abc import Iterator

import docs

LONGEST = 200  # characters; the table cells and help lines that show them are one line
POINTS_BACK = re.compile(r"(it|its|they|their|these|those|this one|the same|of (these|those))\b")
VAGUE = re.compile(r"\bin the same way\b|\b(for )?so (long|many|much)\b(?! that)")
UNITS = (  # what a name ends with, what its description then says, unless it is exempt
    (re.compile(r"_bytes(_total)?$"), re.compile(r"\bbytes\b")),
    (re.compile(r"(\.rate|per\.second)$"), re.compile(r"\bper second\b|^no effect")),
)
TABLES = (  # file, macro, how many sentences end its rows
    ("broker/core/settings/config.def", "CONFIG", 1),
    ("broker/core/settings/topic_config.def", "TOPIC_KEY", 1),
    ("broker/core/shard/metrics.def", "METRIC", 1),
    ("broker/core/shard/histograms.def", "HISTOGRAM", 1),
    ("broker/core/stats/series.def", "SERIES", 1),
    ("broker/core/shard/problems.def", "PROBLEM", 2),
    ("proto/base/status.def", "STATUS", 1),
    ("proto/auth/refusal.def", "REFUSAL", 1),
    ("client/runtime/conf.def", "CONF", 1),
    ("tools/leat/verify/verify_tally.def", "TALLY", 1),
)
COMMENT = re.compile(r"/\*.*?\*/|//[^\n]*", re.S)
LITERALS = re.compile(r'(?:"(?:[^"\\\n]|\\.)*"\s*)+')


def faults(name: str, sentence: str) -> Iterator[str]:
    if not sentence:
        yield "says nothing"
    if len(sentence) > LONGEST:
        yield f"has {len(sentence)} characters, at most {LONGEST}"
    if sentence.endswith("."):
        yield "ends with a full stop, unlike all others"
    if POINTS_BACK.match(sentence) or VAGUE.search(sentence):
        yield "needs the line before it"
    yield from ("does not say its unit" for ending, unit in UNITS
                if ending.search(name) and not unit.search(sentence))


def table_faults(root: pathlib.Path) -> Iterator[str]:
    for path, macro, count in TABLES:
        for row in docs.rows(root / path, macro):
            for sentence in row[-count:]:
                for fault in faults(row[1], sentence):
                    yield f"{path}: {row[1]}: {fault}: {sentence}"


def code_faults(root: pathlib.Path) -> Iterator[str]:
    """Texts of refusals and log lines that begin with a pronoun."""
    for folder in ("broker", "client", "storage", "tools"):
        for path in sorted((root / folder).rglob("*.c")):
            code = COMMENT.sub(lambda m: "\n" * m[0].count("\n"), path.read_text())
            for found in LITERALS.finditer(code):
                sentence = re.sub(r'"\s*"', "", found[0]).strip().strip('"')
                if " " in sentence and POINTS_BACK.match(sentence):
                    line = code.count("\n", 0, found.start()) + 1
                    yield f"{path.relative_to(root)}:{line}: needs the line before it: {sentence}"


def main(root: pathlib.Path) -> int:
    found = [*table_faults(root), *code_faults(root)]
    print("\n".join(found))
    print(f"{len(found)} sentences that do not stand alone")
    return 1 if found else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".")))
