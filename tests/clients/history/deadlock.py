# SPDX-License-Identifier: Apache-2.0
"""Recognizes the deadlock of librdkafka's consumer that README.md describes."""
import contextlib
import pathlib
import time

BLOCKED_S = 10  # the thread's timers wake it every second


def sleeping_thread_switches(pid: int, name: str) -> int | None:
    """The thread's voluntary context switches; None unless it exists and is sleeping."""
    with contextlib.suppress(OSError):  # threads may end meanwhile
        for path in pathlib.Path(f"/proc/{pid}/task").glob("*/status"):
            status = dict(line.partition(":\t")[::2] for line in path.read_text().splitlines())
            if status["Name"] == name and status["State"].startswith("S"):
                return int(status["voluntary_ctxt_switches"])
    return None


class DeadlockDetector:
    """librdkafka's main thread never blocks on a broker, and is runnable on an overloaded machine.
    So only a lock in its own process keeps it asleep."""

    def __init__(self, pid: int) -> None:
        self.pid, self.sampled_at = pid, time.monotonic()
        self.switches: int | None = None

    def poll(self) -> bool:
        """True if the thread has slept since the previous sample, at least BLOCKED_S ago."""
        if time.monotonic() < self.sampled_at + BLOCKED_S:
            return False
        before, self.switches = self.switches, sleeping_thread_switches(self.pid, "rdk:main")
        self.sampled_at = time.monotonic()
        return before is not None and before == self.switches
