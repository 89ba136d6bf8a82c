# SPDX-License-Identifier: Apache-2.0
"""The runner's child processes. Each has a session of its own, and none outlives the runner."""
import contextlib
import dataclasses
import fcntl
import os
import pathlib
import select
import signal
import subprocess
import sys
import threading
import time
from collections.abc import Iterator, Mapping, Sequence

ROOT = pathlib.Path(__file__).resolve().parents[1]
CORES = len(os.sched_getaffinity(0))
GRACE_S = 10  # between SIGINT, on which tests clean up, and SIGKILL

# Linux shares the processors equally among sessions (autogroups), whatever their processes'
# niceness. So the session gets the niceness too.
WITH_SESSION_NICENESS = ("sh", "-c", '{ nice >/proc/self/autogroup; } 2>/dev/null; exec "$@"', "sh")

interrupted = threading.Event()


@dataclasses.dataclass(frozen=True)
class Exit:
    status: int | None  # negative: a signal; None: ended by the timeout
    seconds: float
    cpu_seconds: float


def stop_on_signals() -> None:
    """From now on a signal makes every call of `execute` end its command and raise."""
    for number in signal.SIGINT, signal.SIGTERM, signal.SIGHUP:
        if number != signal.SIGHUP or signal.getsignal(number) != signal.SIG_IGN:  # nohup
            signal.signal(number, lambda *_: interrupted.set())


def has_exited(pid: int, within_s: float) -> bool:
    """Does not reap the process, so its group's id cannot be reused yet."""
    handle = os.pidfd_open(pid)
    try:
        return bool(select.select([handle], [], [], within_s)[0])
    finally:
        os.close(handle)


def execute(command: Sequence[str | pathlib.Path], log: pathlib.Path, *,
            folder: pathlib.Path = ROOT, env: Mapping[str, str] | None = None,
            timeout_s: float = float("inf"), niceness: int = 0, grace_s: float = GRACE_S) -> Exit:
    """Run a command with its output in `log`, then kill what is left of its process group."""
    if interrupted.is_set():
        raise KeyboardInterrupt
    log.parent.mkdir(parents=True, exist_ok=True)
    began = time.monotonic()
    with log.open("wb") as out:
        process = subprocess.Popen(
            ["nice", "-n", str(niceness), *WITH_SESSION_NICENESS, *command], cwd=folder,
            env={**os.environ, **(env or {})}, stdin=subprocess.DEVNULL, stdout=out, stderr=out,
            start_new_session=True)
    is_cut_short = False
    while not is_cut_short and not has_exited(process.pid, 0.2):
        is_cut_short = interrupted.is_set() or time.monotonic() - began > timeout_s
    if is_cut_short:
        os.killpg(process.pid, signal.SIGINT)
        has_exited(process.pid, grace_s)
    os.killpg(process.pid, signal.SIGKILL)
    _, status, usage = os.wait4(process.pid, 0)
    process.returncode = os.waitstatus_to_exitcode(status)
    if interrupted.is_set():
        raise KeyboardInterrupt
    return Exit(None if is_cut_short else process.returncode, time.monotonic() - began,
                usage.ru_utime + usage.ru_stime)


@contextlib.contextmanager
def locked(path: pathlib.Path) -> Iterator[None]:
    """Excludes other runners in this checkout."""
    path.parent.mkdir(parents=True, exist_ok=True)
    with path.open("w") as lock:
        has_reported = False
        while True:
            with contextlib.suppress(BlockingIOError):
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                break
            if not has_reported:
                report(f"waiting for another tests/run, which holds {path.relative_to(ROOT)}")
                has_reported = True
            if interrupted.wait(1):
                raise KeyboardInterrupt
        yield


def report(text: str) -> None:
    """One write, so that the lines of several threads do not mix."""
    sys.stdout.write(text + "\n")


def log_tail(log: pathlib.Path) -> str:
    lines = log.read_text(errors="replace").splitlines()[-60:]
    return "".join(f"\n    {line[:500]}"
                   for line in [*lines, f"(all of it: {log.relative_to(ROOT)})"])
