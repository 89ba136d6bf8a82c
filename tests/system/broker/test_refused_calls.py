#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker runs where a container or an old kernel refuses system calls: what was acknowledged
there survives a crash. Operations that an io_uring refuses one by one are in
tests/unit/storage/disk/test_disk.c."""
import os
import shutil
import subprocess
import unittest

from leat_system import Broker, SystemTest, clean_environment, main, program

RING = "io_uring_setup,io_uring_enter,io_uring_register"
# What came to Linux after 4.4 and has an older way to do the same.
NEW = ("preadv2,pwritev2,statx,clone3,close_range,faccessat2,openat2,copy_file_range,"
       "renameat2,rseq,membarrier")


def refusing(calls, error):
    """What begins a command for which `calls` fail with `error`."""
    # The search for leaks traces the process itself, which only one can do.
    leaks = f"ASAN_OPTIONS={os.environ.get('ASAN_OPTIONS', '')}:detect_leaks=0"
    return ["env", leaks, "strace", "-D", "-f", "--seccomp-bpf", "-o", "/dev/null",
            "-e", f"trace={calls}", "-e", f"inject={calls}:error={error}"]


class Refused(Broker):
    calls, error = RING, "EPERM"

    def command(self, *more):
        return [*refusing(self.calls, self.error), *super().command(*more)]


@unittest.skipUnless(shutil.which("strace"), "NOT RUN: strace is missing")
class RefusedCalls(SystemTest):
    def survives(self, calls, error, disk):
        broker = Refused(self.directory, f"{calls.partition(',')[0]}-{error}")
        broker.calls, broker.error = calls, error
        self.brokers.append(broker)
        broker.start()
        self.assertEqual(broker.event("broker.ready")["disk"], disk)
        for args, given in ((["topic", "create", "t"], None), (["produce", "t"], "kept\n")):
            done = broker.leat(*args, input=given)
            self.assertEqual(done.returncode, 0, done.stderr)
        broker.kill()
        broker.start()
        self.assertEqual(broker.leat("consume", "t", "-e").stdout, "kept\n")
        self.assertEqual(broker.stop(), 0, broker.log())

    def test_a_container_without_io_uring(self):
        self.survives(RING, "EPERM", "posix")

    def test_a_ring_that_can_be_made_but_not_used(self):
        self.survives("io_uring_enter", "EACCES", "posix")

    def test_an_old_kernel(self):
        self.survives(f"{RING},{NEW}", "ENOSYS", "posix")

    def test_leat_dev_on_an_old_kernel(self):
        """It reads the broker's address to the end, which nobody else may keep open."""
        done = subprocess.run(
            [*refusing(f"{RING},{NEW}", "ENOSYS"), program("leat"), "dev", "--", "echo", "ran"],
            capture_output=True, text=True, timeout=30, check=False, env=clean_environment())
        self.assertEqual(done.stdout, "ran\n", done.stderr)


if __name__ == "__main__":
    main()
