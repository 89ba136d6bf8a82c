# SPDX-License-Identifier: Apache-2.0
"""Answers a confirmation of `leat` on a pseudo-terminal."""
import contextlib
import os
import pty
import subprocess
from collections.abc import Callable, Iterator

from leat_build import program
from leat_system import SystemTest, clean_environment


@contextlib.contextmanager
def question(test: SystemTest, *words: str) -> Iterator[Callable[[str], int]]:
    """Runs the command until it asks. The function gives the answer and returns the exit code."""
    ours, theirs = pty.openpty()
    test.addCleanup(os.close, ours)
    with subprocess.Popen([program("leat"), *words], stdin=theirs, stdout=subprocess.DEVNULL,
                          stderr=theirs, cwd=test.directory, env=clean_environment()) as process:
        os.close(theirs)

        def answer(text: str) -> int:
            os.write(ours, f"{text}\n".encode())
            return process.wait(60)

        try:
            said = b""
            while b"Continue?" not in said:
                said += os.read(ours, 4096)  # fails once the command has exited
            yield answer
        finally:
            process.kill()
