#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""One thread of a broker hangs, not the one that speaks to the controller: others lead what
the broker led, everybody is told, by this broker, too, and once the thread goes on it is back."""
import contextlib
import ctypes
import os
import pathlib

from leat_cluster import ClusterTest
from leat_system import main, until

SEIZE, INTERRUPT, DETACH = 0x4206, 0x4207, 17
SHARDS = 3


@contextlib.contextmanager
def stopped(pid, name):
    """The thread of that name stands still; the rest of its process does not notice."""
    libc = ctypes.CDLL(None, use_errno=True)
    thread = next(int(task.name) for task in pathlib.Path(f"/proc/{pid}/task").iterdir()
                  if (task / "comm").read_text().strip() == name)

    def ask(what):
        if libc.ptrace(what, thread, None, None) != 0:
            raise OSError(ctypes.get_errno(), "ptrace")

    ask(SEIZE)
    ask(INTERRUPT)
    os.waitpid(thread, 0x40000000)  # __WALL
    try:
        yield
    finally:
        ask(DETACH)


class Stall(ClusterTest):
    def test_others_lead_what_a_hanging_shard_led(self):
        cluster = self.cluster(3, ["--shards", str(SHARDS)])
        cluster.create("orders", partitions=12)
        until(lambda: cluster.in_sync("orders"), 60, "every replica in sync")
        node = next(n for n in cluster.nodes if n is not cluster.controller())

        def is_told():
            return "shard_stalled" in cluster.ask("cluster", "problems", "-o", "json")

        def leads():
            return node.id in cluster.leaders("orders").values()

        until(leads, 60, "each broker leads something")
        with stopped(node.process.pid, "shard-2"):
            until(lambda: not leads(), 90, "others lead")
            until(is_told, 90, "everybody is told")
            for _ in range(2 * SHARDS):
                cluster.ask("cluster", "problems", "-b", node.public, "--timeout", "1h",
                            "-X", "request.timeout.ms=1h",
                            "-X", "socket.connection.setup.timeout.ms=1h")
        until(lambda: cluster.in_sync("orders"), 60, "the broker is back")
        until(lambda: not is_told(), 90, "the problem is over")

    def test_a_broker_is_not_ready_while_its_first_shard_hangs(self):
        node = self.broker()
        until(lambda: node.http("/readyz")[0] == 200)
        with stopped(node.process.pid, "shard-0"):
            until(lambda: node.http("/healthz")[0] == 503)
            self.assertEqual(node.http("/readyz")[0], 503)
        until(lambda: node.http("/readyz")[0] == 200)


if __name__ == "__main__":
    main()
