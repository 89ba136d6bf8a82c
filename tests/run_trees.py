# SPDX-License-Identifier: Apache-2.0
"""The build trees under build/, and the tests that meson lists for each."""
import collections
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import threading
from collections.abc import Iterable
from typing import Any

from run_process import ROOT, execute, locked, log_tail, report

LOGS = ROOT / "build/log"
PROGRESS_S = 20

# Half the build time of -O2; reports keep their lines.
SANITIZED = ("-Doptimization=1", "-Ddebug=false", "-Dc_args=-g1 -fno-sanitize-recover=all")
ASAN = (*SANITIZED, "-Db_sanitize=address,undefined")
TREES = {
    "release": ("gcc", ()),
    "asan": ("gcc", ASAN),
    "tsan": ("clang", (*SANITIZED, "-Db_sanitize=thread", "-Db_lundef=false")),
    "fuzz": ("clang", (*ASAN, "-Dfuzz=true", "-Db_lundef=false")),
    "plants": ("gcc", ("-Dbuildtype=debugoptimized", "-Dplants=true")),
    "clang": ("clang", ("-Dbuildtype=plain",)),  # only compiled, for its warnings
}


class StepFailed(Exception):
    """An installation or a build has failed; the argument is its name."""


@dataclasses.dataclass(frozen=True, eq=False)
class Test:
    tree: str
    file: str
    number: int  # among the tree's tests of this file, from 1
    suites: frozenset[str]
    command: list[str]
    env: dict[str, str]
    timeout_s: int
    priority: int
    target_ids: list[str]

    @property
    def name(self) -> str:
        return f"{self.tree}: {self.file}" + (f" #{self.number}" if self.number > 1 else "")

    @property
    def source_files(self) -> set[str]:
        """Its file, and the scripts of its command."""
        scripts = (tree_folder(self.tree) / word for word in self.command if word.endswith(".py"))
        return {self.file, *(os.path.relpath(script.resolve(), ROOT) for script in scripts)}


def tree_folder(tree: str) -> pathlib.Path:
    return ROOT / "build" / tree


def log_path(name: str) -> pathlib.Path:
    return LOGS / (re.sub(r"[^\w.]+", "-", name) + ".txt")


def run_step(name: str, *command: str | pathlib.Path, env: dict[str, str] | None = None) -> None:
    """Reports ninja's counter from time to time, and the output only on failure."""
    log, is_over = log_path(name), threading.Event()

    def report_progress() -> None:
        while not is_over.wait(PROGRESS_S):
            counters = re.findall(r"^\[(\d+/\d+)\]", log.read_text(errors="replace"), re.M)
            report(f"{name}: {counters[-1] if counters else 'running'}")

    threading.Thread(target=report_progress, daemon=True).start()
    try:
        done = execute(command, log, env=env)
    finally:
        is_over.set()
    if done.status != 0:
        report(f"{name}: FAILED{log_tail(log)}")
        raise StepFailed(name)
    if done.seconds >= 1:
        report(f"{name}: {done.seconds:.0f} s, CPU {done.cpu_seconds:.0f} s")


def install_packages(purpose: str) -> None:
    """In the foreground: sudo may ask for a password."""
    if subprocess.run([ROOT / "deploy/packages", purpose], check=False).returncode != 0:
        raise StepFailed(f"deploy/packages {purpose}")


def meson_info(tree: str, subject: str) -> Any:
    return json.loads((tree_folder(tree) / f"meson-info/intro-{subject}.json").read_text())


def configure_tree(tree: str) -> list[Test]:
    """Create the tree or bring it up to date. Returns all its tests."""
    compiler, options = TREES[tree]
    folder = tree_folder(tree)
    if compiler == "clang":
        install_packages("clang")
    with locked(folder.with_suffix(".lock")):
        if (folder / "build.ninja").exists():
            run_step(f"configure {tree}", "ninja", "-C", folder, "build.ninja")
        else:
            run_step(f"configure {tree}", "meson", "setup", folder, "-Dwerror=true",
                     "-Dtests=enabled", *options, env={"CC": compiler})
        rows = meson_info(tree, "tests")
    tests = []
    seen: collections.Counter[str] = collections.Counter()
    for row in rows:
        seen[row["name"]] += 1
        suites = frozenset(suite.split(":")[-1] for suite in row["suite"])
        tests.append(Test(tree, row["name"], seen[row["name"]], suites, row["cmd"], row["env"],
                          row["timeout"], row["priority"], row["depends"]))
    return tests


def needed_targets(tree: str, tests: Iterable[Test]) -> list[str]:
    """The linters also need the generated headers; `plain` and `long` what is installed."""
    folder = tree_folder(tree).resolve()
    if tree == "clang":
        return subprocess.run(["ninja", "-t", "targets", "rule", "c_COMPILER"], cwd=folder,
                              check=True, capture_output=True, text=True).stdout.splitlines()
    ids = {target for test in tests for target in test.target_ids}
    suites = {suite for test in tests for suite in test.suites}
    return [os.path.relpath(file, folder)
            for target in meson_info(tree, "targets") for file in target["filename"]
            if target["id"] in ids or (suites & {"lint", "lint_all"} and file.endswith(".h"))
            or (tree == "release" and suites & {"plain", "long", "extra"}
                and (target["installed"] or target["name"] == "leat-static"))]


def build_tree(tree: str, tests: list[Test]) -> None:
    with locked(tree_folder(tree).with_suffix(".lock")):
        if targets := needed_targets(tree, tests):
            run_step(f"build {tree}", "ninja", "-C", tree_folder(tree), *targets)
