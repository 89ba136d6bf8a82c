#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""An hour of `leat verify` on three brokers, of which one is killed every 20 seconds.
LEAT_HOUR_SECONDS makes it shorter."""
import os
import time

from leat_cluster import CHANCE, ClusterTest
from leat_system import main, until

SECONDS = int(os.environ.get("LEAT_HOUR_SECONDS", "3600"))
EVERY = 20


class Hour(ClusterTest):
    def test_brokers_are_killed_all_the_time(self) -> None:
        cluster = self.cluster(3)
        cluster.create("load", **{"retention.ms": "5m", "segment.bytes": "64M"})
        client = self.verify(cluster, "load", SECONDS, rate=10000)
        began, kills = time.monotonic(), 0
        while time.monotonic() - began < SECONDS - EVERY and client.poll() is None:
            kills += 1
            node = CHANCE.choice(cluster.nodes)
            node.kill()
            self.wait_or_end(client, CHANCE.uniform(0, EVERY / 2))
            node.start()
            self.wait_or_end(client, began + kills * EVERY - time.monotonic())
        print(f"{kills} kills")
        client.verdict()
        until(lambda: cluster.in_sync("load"), 90, "every replica in sync again")


if __name__ == "__main__":
    main()
