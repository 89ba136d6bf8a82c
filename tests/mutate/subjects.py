# SPDX-License-Identifier: Apache-2.0
"""What is mutated, which tests run against it, and how many mutants they must kill."""
import dataclasses
import pathlib
import re


@dataclasses.dataclass(frozen=True)
class Subject:
    paths: tuple[str, ...]  # folders or files
    tests: tuple[str, ...]  # folders of unit tests
    count: int  # mutants in a sample
    killed_min_percent: int  # of the whole sample
    simulator_seeds: range = range(1, 13)


SUBJECTS = {
    "storage": Subject(("storage",), ("tests/unit/storage/",), 300, 90),
    "broker": Subject(
        ("broker/core/replication", "broker/core/records", "broker/core/metadata/elect.c"),
        tuple(f"tests/unit/broker/core/{folder}/" for folder in (
            "cluster", "kafka", "metadata", "node", "records", "replication", "shard", "stats",
            "transaction")), 300, 85),
    "mqtt": Subject(("broker/core/mqtt",), ("tests/unit/broker/core/mqtt/",), 100, 85,
                    simulator_seeds=range(0)),
}
EXCLUDED_TESTS = {"tests/unit/storage/store/test_large_files.c"}  # needs 1 GiB of memory


def read_sources(root: pathlib.Path, subject: Subject) -> dict[str, str]:
    """The text of each file to mutate. Invariants are assertions, and are left out."""
    sources = {}
    for path in (root / name for name in subject.paths):
        for file in sorted(path.rglob("*.c")) or [path]:  # a path that is gone raises an error
            if "invariant" not in file.name:
                sources[str(file.relative_to(root))] = file.read_text()
    return sources


def invariant_names(root: pathlib.Path) -> frozenset[str]:
    """The functions and macros that the invariant files export."""
    return frozenset(
        name for module in ("proto", "storage", "broker")
        for file in (root / module).rglob("*invariant*.[ch]")
        for name in re.findall(
            r"^(?:#define |\w[\w *]*[ *])(\w+)\(" if file.suffix == ".h"
            else r"^(?!static)\w[\w *]*[ *](\w+)\(", file.read_text(), re.M))
