# SPDX-License-Identifier: Apache-2.0
"""A real terminal for a test: a tmux server of its own, with one shell."""
import os
import pathlib
import re
import shutil
import subprocess
import tempfile
import unittest

from leat_system import SystemTest, program, until

PATIENCE_S = 60


class Terminal:
    """`leat` is on the shell's PATH. The server ends with the test."""

    def __init__(self, test: SystemTest, shell: list[str], env: dict[str, str],
                 columns: int = 80) -> None:
        for needed in ("tmux", shell[0]):
            if not shutil.which(needed):
                raise unittest.SkipTest(f"NOT RUN: {needed} is not installed")
        self.home = pathlib.Path(tempfile.mkdtemp(dir=test.directory))
        tools = pathlib.Path(program("leat")).parent
        self.env = {**env, "HOME": str(self.home), "LC_ALL": "C.UTF-8",
                    "PATH": f"{tools}:{os.environ['PATH']}"}
        self.tmux("new-session", "-d", "-x", str(columns), "-y", "24", "-c", str(self.home),
                  *shell)
        test.addCleanup(self.tmux, "kill-server")

    def tmux(self, *words: str) -> str:
        return subprocess.run(["tmux", "-S", str(self.home / "socket"), "-f", "/dev/null", *words],
                              env=self.env, capture_output=True, text=True, check=True,
                              timeout=PATIENCE_S).stdout

    def type(self, text: str) -> None:
        self.tmux("send-keys", "-H", *(f"{byte:02x}" for byte in text.encode()))

    def press(self, *keys: str) -> None:
        """Keys by tmux's names: Enter, C-z, PageDown."""
        self.tmux("send-keys", *keys)

    def resize(self, columns: int, rows: int) -> None:
        self.tmux("resize-window", "-x", str(columns), "-y", str(rows))

    def state(self, name: str) -> str:
        """One of tmux's format variables, such as alternate_on."""
        return self.tmux("display-message", "-p", f"#{{{name}}}").strip()

    def screen(self) -> str:
        return self.tmux("capture-pane", "-p")

    def wait_for(self, pattern: str, absent: str = "(?!)") -> str:
        """The screen, once it has `pattern` and lacks `absent`."""
        def matching() -> str:
            text = self.screen()
            return text if re.search(pattern, text, re.M) and not re.search(absent, text) else ""

        try:
            return str(until(matching, PATIENCE_S, pattern))
        except AssertionError as error:
            raise AssertionError(f"{error}; the screen:\n{self.screen()}") from None
