#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The leader is damaged, and the only other copy is down for longer than readers wait."""

from leat_cluster import ClusterTest
from leat_system import main, until


class AbsentReplica(ClusterTest):
    def test_a_backup_fails_until_the_replica_is_back(self):
        cluster = self.cluster()
        cluster.create("t", partitions=1, replication=2, **{"min.insync.replicas": "1"})
        until(lambda: cluster.in_sync("t", 2))
        for value in "first", "damaged", "last":
            cluster.ask("produce", "t", input=value + "\n")
        (row,) = cluster.partitions("t")
        leader = cluster.node(row["leader"])
        (follower,) = (cluster.node(n) for n in row["replicas"] if n != leader.id)
        follower.stop()
        leader.stop()
        (path,) = (p for p in leader.data.glob("logs/*/*.log") if b"damaged" in p.read_bytes())
        path.write_bytes(path.read_bytes().replace(b"damaged", b"DAMAGED"))
        leader.start()

        def consume():
            return cluster.leat("consume", "t", "-e", "--timeout", "5s").stdout

        until(lambda: "last" in consume(), 240, "the skip")

        def back_up(name, *flags):
            return cluster.leat("backup", "-f", f"{self.directory}/{name}", *flags)

        refused = back_up("refused")
        self.assertEqual(refused.returncode, 1)
        self.assertRegex(refused.stderr, "(?s)t/0: .* lost offsets 1 to 1 .*--accept-loss")
        accepted = back_up("accepted", "--accept-loss")
        self.assertEqual(accepted.returncode, 0, accepted.stderr)
        self.assertIn("lost offsets 1 to 1", accepted.stderr)
        follower.start()
        until(lambda: "damaged" in consume(), 120, "the repair")
        whole = back_up("whole")
        self.assertEqual(whole.returncode, 0, whole.stderr)
        self.assertNotIn("lost", whole.stderr)


if __name__ == "__main__":
    main()
