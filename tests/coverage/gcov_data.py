# SPDX-License-Identifier: Apache-2.0
"""Reads the counters of a coverage tree through gcov's JSON."""
import dataclasses
import json
import pathlib
import subprocess
import sys
from collections.abc import Iterator

MEASURED = ("storage/", "broker/core/")


@dataclasses.dataclass
class Line:
    file: str  # relative to the root of the tree
    number: int
    function: str
    text: str  # without indentation
    count: int = 0
    branches: dict[int, int] = dataclasses.field(default_factory=dict)  # index: times taken


def current_notes(build: pathlib.Path) -> Iterator[pathlib.Path]:
    """The .gcno files of the measured sources. Those of deleted sources are left out."""
    for command in json.loads((build / "compile_commands.json").read_text()):
        if command["file"].removeprefix("../../").startswith(MEASURED):
            notes = (build / command["output"]).with_suffix(".gcno")
            if notes.exists():
                yield notes


def reset_counters(build: pathlib.Path, *, only_outdated: bool) -> None:
    for counters in build.rglob("*.gcda"):
        notes = counters.with_suffix(".gcno")
        if not only_outdated or counters.stat().st_mtime < notes.stat().st_mtime:
            counters.unlink()


def read_lines(root: pathlib.Path, build: pathlib.Path) -> list[Line]:
    """Every executable line. The counts of a header's line are summed over its users."""
    done = subprocess.run(
        ["gcov", "--json-format", "--stdout", "--branch-probabilities", *current_notes(build)],
        cwd=build, check=False, text=True, capture_output=True)
    if done.returncode != 0:
        sys.exit(f"{done.stderr[-2000:]}\ncoverage: gcov failed")
    lines: dict[tuple[str, int], Line] = {}
    for unit in done.stdout.splitlines():
        for source in json.loads(unit)["files"]:
            file = source["file"].removeprefix("../../")
            if not file.startswith(MEASURED) or not file.endswith((".c", ".h")):
                continue
            texts = (root / file).read_text().splitlines()
            for found in source["lines"]:
                number = found["line_number"]
                line = lines.setdefault((file, number), Line(
                    file, number, found.get("function_name", "?"), texts[number - 1].strip()))
                line.count += found["count"]
                for index, branch in enumerate(found["branches"]):
                    line.branches[index] = line.branches.get(index, 0) + branch["count"]
    return [lines[place] for place in sorted(lines)]
