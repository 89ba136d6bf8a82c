# SPDX-License-Identifier: Apache-2.0
"""A broker whose memory and disk the kernel limits. Needs root and version 1 of control groups.
The broker's groups are created below the test's own, so the test's limits still apply."""
import os
import pathlib
import tempfile
import unittest

from leat_system import PRODUCTION_ALLOCATOR


def create_group(test, controller):
    own = next((line.split(":")[2] for line in pathlib.Path("/proc/self/cgroup").read_text().split()
                if line.split(":")[1] == controller), None)
    parent = pathlib.Path(f"/sys/fs/cgroup/{controller}{own}")
    if own is None or not os.access(parent, os.W_OK):
        raise unittest.SkipTest(f"it needs root and a version 1 control group for {controller}")
    group = pathlib.Path(tempfile.mkdtemp(prefix="leat-", dir=parent))
    test.addCleanup(group.rmdir)
    return group


def whole_disk(path):
    """ "MAJOR:MINOR" of the disk that has this file."""
    number = os.stat(path).st_dev
    device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
    if not device.exists():
        raise unittest.SkipTest(f"{path} is on no block device")
    disk = device.parent if (device / "partition").exists() else device
    return (disk / "dev").read_text().strip()


class ControlGroups:
    """The groups of one broker, which joins them when it starts."""

    def __init__(self, test, broker, memory_bytes):
        self.broker = broker
        self.memory, self.disk = create_group(test, "memory"), create_group(test, "blkio")
        (self.memory / "memory.limit_in_bytes").write_text(str(memory_bytes))
        (self.memory / "memory.swappiness").write_text("0")
        # Sockets are counted only once they have a limit.
        (self.memory / "memory.kmem.tcp.limit_in_bytes").write_text(str(1 << 40))
        broker.env = {**broker.env, **PRODUCTION_ALLOCATOR}
        broker.wrapper = ["sh", "-c", 'echo $$ >"$0/cgroup.procs" && echo $$ >"$1/cgroup.procs" && '
                          'shift && exec "$@"', self.memory, self.disk]
        test.addCleanup(lambda: broker.running() and broker.kill())

    def limit_writes(self, bytes_per_second):
        (self.disk / "blkio.throttle.write_bps_device").write_text(
            f"{whole_disk(self.broker.data)} {bytes_per_second}")

    def used_bytes(self):
        """Anonymous memory, and the kernel's structures."""
        stat = dict(line.split() for line in (self.memory / "memory.stat").read_text().splitlines())
        return int(stat["rss"]) + int((self.memory / "memory.kmem.usage_in_bytes").read_text())

    def socket_bytes(self):
        """Only version 2 of control groups counts these against the limit."""
        return int((self.memory / "memory.kmem.tcp.usage_in_bytes").read_text())
