# SPDX-License-Identifier: Apache-2.0
"""The copy of the source tree in which the mutants are compiled."""
import json
import os
import pathlib
import subprocess
import sys

import mutants
from mutants import Mutant
from subjects import EXCLUDED_TESTS, Subject

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent


class Scratch:
    def __init__(self, folder: pathlib.Path, sources: dict[str, str], jobs: int) -> None:
        """Copies and configures the tree, and generates its headers."""
        self.sources, self.jobs = sources, jobs
        self.tree = folder / "tree"
        self.build = self.tree / "build/release"
        self.simulator = str(self.build / "tests/sim/leat-sim")
        self.copy_tree()
        if not (self.build / "build.ninja").exists():
            self.run("meson", "setup", str(self.build), "-Dwerror=true", "-Dtests=enabled")
        self.make([str(self.build / "build.ninja")])
        targets = json.loads((self.build / "meson-info/intro-targets.json").read_text())
        self.headers = [file for t in targets for file in t["filename"] if file.endswith(".h")]
        self.make(self.headers)

    def run(self, *command: str) -> None:
        compilers = {"CC": str(self.tree / "tests/mutate/cc"),
                     "MUTANT_CC": os.environ.get("CC", "cc")}
        done = subprocess.run(command, cwd=self.tree, env=os.environ | compilers, check=False,
                              text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
        if done.returncode != 0:
            sys.exit(f"{done.stdout[-8000:]}\nmutate: {command[0]} failed")

    def make(self, files: list[str]) -> None:
        self.run("ninja", "-C", str(self.build), f"-j{self.jobs}",
                 *(os.path.relpath(file, self.build) for file in files))

    def write(self, name: str, data: bytes) -> None:
        """An unchanged file keeps its time, so that a second run builds little."""
        copy = self.tree / name
        if not copy.exists() or copy.read_bytes() != data:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(data)
            copy.chmod((ROOT / name).stat().st_mode)

    def copy_tree(self) -> None:
        for top in ROOT.iterdir():
            if top.name.startswith((".", "build")):
                continue
            for file in top.rglob("*") if top.is_dir() else [top]:
                name = str(file.relative_to(ROOT))
                if file.is_file() and not (name in self.sources and (self.tree / name).exists()):
                    self.write(name, file.read_bytes())

    def compiles(self, text: str, chosen: list[Mutant]) -> bool:
        includes = {ROOT, self.build, *map(os.path.dirname, self.headers)}
        return subprocess.run(
            ["cc", "-fsyntax-only", "-w", "-std=gnu17", "-D_GNU_SOURCE",
             *(f"-I{folder}" for folder in includes), "-include", str(HERE / "runtime.h"),
             "-xc", "-"], check=False, text=True, stderr=subprocess.DEVNULL,
            input=mutants.instrument(text, dict(enumerate(chosen)))).returncode == 0

    def choose(self, candidates: list[Mutant], count: int) -> list[Mutant]:
        """The first `count` that compile."""
        chosen: list[Mutant] = []
        while len(chosen) < count and candidates:
            missing = count - len(chosen)
            drawn, candidates = candidates[:missing], candidates[missing:]
            for file, text in self.sources.items():
                own = [m for m in drawn if m.file == file]
                if own and not self.compiles(text, own):
                    if not self.compiles(text, []):
                        sys.exit(f"mutate: {file} does not compile")
                    own = [m for m in own if self.compiles(text, [m])]
                chosen += own
        return sorted(chosen, key=lambda m: (m.file, m.start))

    def build_tests(self, chosen: list[Mutant], subject: Subject) -> dict[str, str]:
        """Builds the subject's tests. Returns the source file of each unit test's program."""
        for file, text in self.sources.items():
            self.write(file, mutants.instrument(
                text, {n: m for n, m in enumerate(chosen) if m.file == file}).encode())
        self.run("cc", "-O1", "-fPIC", "-I.", "-c", "tests/mutate/runtime.c", "-o",
                 str(self.build / "mutant_runtime.o"))
        programs = {
            test["cmd"][0]: test["name"]
            for test in json.loads((self.build / "meson-info/intro-tests.json").read_text())
            if test["name"].startswith(subject.tests) and test["name"].endswith(".c")
            and test["name"] not in EXCLUDED_TESTS}
        self.make([self.simulator, *programs] if subject.simulator_seeds else [*programs])
        return programs
