#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Groups at the limits: larger than a frame's header (4 MiB), or left by a lost migration."""
import shutil
import sys

from leat_cluster import ClusterTest
from leat_system import ERROR, ROOT, Peer, error_code, frame, main, until
from releases import FIRST

sys.path.append(str(ROOT / "tests/clients/like_kafka"))
import wire

OFFSET_FETCH, FRAME_TOO_LARGE = 24, 1001
GROUPS = [f"g{n}" for n in range(6)]


class LargeGroups(ClusterTest):
    def ask(self, group, name, version, **fields):
        connection = wire.Connection(self.all.coordinator(group).address)
        try:
            return connection.ask(name, version, {"group_id": group, **fields})
        finally:
            connection.close()

    def wait_for(self, group):
        until(lambda: self.ask(group, "OffsetFetch", 7, topics=None)["error"] == 0, what=group)

    def test_large_assignments_migrate(self):
        self.all = self.cluster(leatd=FIRST.program("leatd"))
        self.all.create("t", partitions=1)
        for node in self.all.nodes:
            node.leatd = None
            node.args += ["--group.initial.rebalance.delay.ms", "0"]
            node.restart()
            until(lambda: self.all.in_sync("t"))
        members = {}
        for group in GROUPS:
            self.wait_for(group)
            joined = self.ask(group, "JoinGroup", 3, session_timeout_ms=300_000,
                              rebalance_timeout_ms=10_000, protocol_type="connect",
                              protocols=[{"name": "p", "metadata": b"x"}])
            members[group] = {key: joined[key] for key in ("generation", "member_id")}
            assignment = {"member_id": joined["member_id"],
                          "assignment": group.encode() * 2_500_000}
            self.assertEqual(self.ask(group, "SyncGroup", 3, **members[group],
                                      assignments=[assignment])["error"], 0)
        self.all.ask("cluster", "upgrade", "-y")
        until(lambda: len(self.all.leaders("__groups")) == 16 and self.all.in_sync("__groups"))
        for group in GROUPS:
            self.wait_for(group)
            synced = self.ask(group, "SyncGroup", 3, **members[group], assignments=[])
            self.assertTrue(synced["assignment"] == group * 2_500_000, synced["error"])

    def test_groups_of_a_lost_migration_are_not_revived(self):
        self.all = self.cluster(leatd=FIRST.program("leatd"))
        self.all.create("t", partitions=1)
        first, second, third = self.all.nodes
        for node in self.all.nodes:
            node.leatd = None
            node.restart()
            until(lambda: self.all.in_sync("t"))
        self.wait_for("g")
        first.stop()
        shutil.copytree(first.data, first.directory / "copy")
        first.start()
        until(lambda: self.all.leat("cluster", "upgrade", "-y").returncode == 0)
        until(lambda: len(self.all.leaders("__groups")) == 16 and self.all.in_sync("__groups"))
        for group in GROUPS:
            self.wait_for(group)
        for node in self.all.nodes:
            node.kill()
        first.wipe()
        shutil.copytree(first.directory / "copy", first.data)
        self.all.ask("cluster", "recover", str(first.data), "-y")
        first.start()

        self.all.ask("cluster", "recover", str(second.data), "--join", "--keep-groups", "-y")
        second.launch()
        self.assertNotEqual(second.wait(120), 0)
        self.assertIn("without --keep-groups", second.log())
        self.all.ask("cluster", "recover", str(second.data), "--join", "-y")
        second.start()
        self.all.ask("cluster", "recover", str(third.data), "--join", "-y")
        third.start()
        until(lambda: self.all.leat("cluster", "upgrade", "-y").returncode == 0)
        until(lambda: len(self.all.leaders("__groups")) == 16)
        # A log of the first migration, should a broker still have one, must count as diverged.
        rows = self.all.partitions("__groups")
        self.assertGreater(min(row["epoch"] for row in rows), 1_000_000)

    def test_a_large_forwarded_response_is_refused_and_the_link_stays(self):
        self.all = self.cluster()
        self.all.create("t", partitions=1100)
        self.wait_for("g")
        rows = [{"partition": n, "offset": 7, "metadata": "m" * 4000} for n in range(1100)]
        until(lambda: not any(row["error"] for row in self.ask(
            "g", "OffsetCommit", 8, topics=[{"name": "t", "partitions": rows}]
        )["topics"][0]["partitions"]), what="the commit")

        def is_refused():
            other = next(node for node in self.all.nodes if node is not self.all.coordinator("g"))
            with Peer(other) as peer:
                peer.send(frame(OFFSET_FETCH, b"\x0a\x01g", correlation=2))
                _, _, flags, header, _ = peer.answer()
            return flags & ERROR and error_code(header) == FRAME_TOO_LARGE

        until(is_refused, what="the refusal")
        self.assertFalse([node for node in self.all.nodes if "malformed response" in node.log()])


if __name__ == "__main__":
    main()
