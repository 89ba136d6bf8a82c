#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker that is stopped by a fault of its own says on stderr where that was."""
import ctypes
import os
import pathlib
import signal

from leat_system import SystemTest, main


def thread_of(process, name):
    """The id of its thread of that name."""
    for task in pathlib.Path(f"/proc/{process.pid}/task").iterdir():
        if (task / "comm").read_text().strip() == name:
            return int(task.name)
    raise AssertionError(f"no thread is called {name}")


class Fatal(SystemTest):
    def test_shard_tells_where_it_was(self):
        broker = self.broker()
        libc = ctypes.CDLL(None, use_errno=True)
        self.assertEqual(libc.tgkill(broker.process.pid, thread_of(broker.process, "shard-0"),
                                     signal.SIGABRT), 0, os.strerror(ctypes.get_errno()))
        self.assertEqual(broker.wait(), -signal.SIGABRT)
        log = broker.log()
        self.assertIn(f"leat: stopped by SIGABRT, sent by process {os.getpid()}\n", log)
        self.assertIn(", build id ", log)
        self.assertIn(", thread shard-0\n", log)
        self.assertIn("    shard_main+0x", log)


if __name__ == "__main__":
    main()
