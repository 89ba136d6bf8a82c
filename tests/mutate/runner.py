# SPDX-License-Identifier: Apache-2.0
"""Runs one test function or one simulation, with limits that end a mutant that hangs."""
import dataclasses
import os
import pathlib
import select
import signal
import subprocess
import tempfile
import time

POLL_S = 0.2
ASLEEP_S = 15  # without any CPU time: it waits for something that never comes
WALL_S = 900  # depends on the load of the machine, so it never kills a mutant
MEMORY_BYTES = 3 << 30
LEAK_STATUS = 23


class Inconclusive(Exception):
    """The run cannot give a score."""


@dataclasses.dataclass
class Trial:
    stage: str
    command: list[str]
    environment: dict[str, str]
    cpu_s: float = 0  # without a mutant
    notices: frozenset[int] = frozenset()  # the mutants that would change what it does

    def __str__(self) -> str:
        return " ".join([os.path.basename(self.command[0]), *self.command[1:],
                         *self.environment.values()])


@dataclasses.dataclass
class Outcome:
    failure: str | None  # "failure", "leak" or "hang"
    cpu_s: float
    output: str


def watch(pid: int) -> str | None:
    """Waits for the process to end. Returns "hang" or "timeout" if it must be killed."""
    started = busy = time.monotonic()
    ticks = ""
    ended = os.pidfd_open(pid)
    try:
        while not select.select([ended], [], [], POLL_S)[0]:
            fields = pathlib.Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
            now, used = time.monotonic(), " ".join(fields[11:13])
            if fields[0] != "S" or used != ticks:
                busy, ticks = now, used
            if (now - busy > ASLEEP_S
                    or int(fields[21]) * os.sysconf("SC_PAGESIZE") > MEMORY_BYTES):
                return "hang"
            if now - started > WALL_S:
                return "timeout"
        return None
    finally:
        os.close(ended)


def run(trial: Trial, scratch: pathlib.Path, environment: dict[str, str]) -> Outcome:
    with tempfile.TemporaryDirectory(dir=scratch) as folder, tempfile.TemporaryFile() as output:
        process = subprocess.Popen(
            trial.command, cwd=folder, stdin=subprocess.DEVNULL, stdout=output, stderr=output,
            env={**os.environ, **trial.environment, **environment, "TMPDIR": folder,
                 "LSAN_OPTIONS": f"exitcode={LEAK_STATUS}:symbolize=0:malloc_context_size=2"})
        exceeded = watch(process.pid)
        if exceeded:
            os.kill(process.pid, signal.SIGKILL)
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = code = os.waitstatus_to_exitcode(status)
        output.seek(max(0, output.tell() - 20000))
        text = output.read().decode(errors="replace")
    if exceeded == "timeout":
        raise Inconclusive(f"{trial} did not end in {WALL_S} s; the machine may be overloaded")
    failure = ("hang" if exceeded or code == -signal.SIGXCPU
               else "leak" if code == LEAK_STATUS and "detected memory leaks" in text
               else "failure" if code != 0 else None)
    return Outcome(failure, usage.ru_utime + usage.ru_stime, text)
