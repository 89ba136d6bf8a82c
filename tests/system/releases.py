# SPDX-License-Identifier: Apache-2.0
"""The programs of earlier releases, built from history, once, into build/first and so on.
LEAT_TEST_FIRST, _SECOND and so on name builds that are there already. Where the history does
not reach back, the tests that need them are skipped with a message."""
import dataclasses
import fcntl
import os
import pathlib
import subprocess
import unittest

from leat_build import PLACES, ROOT

NEWEST_LEVEL = 5  # of this tree


@dataclasses.dataclass(frozen=True)
class Release:
    name: str
    commit: str
    level: int

    def program(self, name):
        """Its `leatd` or `leat`, built by whichever test wants it first."""
        given = os.environ.get("LEAT_TEST_" + self.name.upper())
        source = ROOT / "build" / self.name
        path = pathlib.Path(given or source / "build") / PLACES[name]
        source.mkdir(parents=True, exist_ok=True)
        with open(source / "lock", "w") as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            if given and not path.is_file():
                raise unittest.SkipTest(f"NOT RUN: release {self.commit} is not in {given}")
            if not path.is_file():
                self._build(source, PLACES[name])
        return str(path)

    def _build(self, source, target):
        commands = [["ninja", "-C", "build", target]]
        if not (source / "build/build.ninja").is_file():
            history = subprocess.run(["git", "archive", self.commit], cwd=ROOT, capture_output=True)
            if history.returncode != 0:
                raise unittest.SkipTest(f"NOT RUN: release {self.commit} cannot be had: "
                                        + history.stderr.decode().strip())
            subprocess.run(["tar", "x"], cwd=source, input=history.stdout, check=True)
            commands[:0] = [[ROOT / "deploy/packages", "old"],
                            ["meson", "setup", "build", "-Dtests=disabled", "-Dbuildtype=plain"]]
        for command in commands:
            done = subprocess.run(command, cwd=source, capture_output=True, text=True)
            assert done.returncode == 0, done.stdout[-3000:] + done.stderr[-3000:]


FIRST = Release("first", "e85954f", 1)  # 0.1.0
SECOND = Release("second", "797deb3", 2)  # 0.8.0
THIRD = Release("third", "b74b57b", 3)  # 0.17.0
FOURTH = Release("fourth", "4694910", 4)  # 0.18.0
