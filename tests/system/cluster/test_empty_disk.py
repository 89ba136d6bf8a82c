#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker needs no edit of its configuration to start on an empty disk."""
import pathlib
import secrets

from leat_cluster import ClusterTest
from leat_system import main


class RotatedSecret(ClusterTest):
    def test_an_empty_directory_takes_the_id_of_the_others(self):
        cluster = self.cluster(3)
        healthy = ("cluster", "wait", "--count", "3", "--healthy", "--timeout", "50s")
        cluster.ask(*healthy)
        node, new, newer = cluster.node(3), secrets.token_hex(32), secrets.token_hex(32)
        identity = node.data / "identity"

        def cluster_id():
            lines = identity.read_text().splitlines()
            return next(line for line in lines if line.startswith("cluster"))

        before = cluster_id()
        for lines in ([new], [new, newer]):  # after one rotation, and during the next
            for each in cluster.nodes:
                each.stop()
            pathlib.Path(cluster.secret).write_text("\n".join(lines) + "\n")
            cluster.start().ask(*healthy)
            node.stop()
            node.wipe()
            node.start()
            cluster.ask(*healthy)
            self.assertEqual(cluster_id(), before)

    def test_brokers_with_another_secret_are_not_believed(self):
        cluster = self.cluster(3)
        node = cluster.node(3)
        node.stop()
        before = (node.data / "identity").read_text().splitlines()
        node.wipe()
        other = pathlib.Path(self.directory) / "other.secret"
        other.touch(0o600)
        other.write_text(secrets.token_hex(32))
        node.launch("--cluster.secret.file", str(other)).event("peer.lost")
        after = (node.data / "identity").read_text().splitlines()
        self.assertFalse([line for line in after if line.startswith("cluster") and line in before])


if __name__ == "__main__":
    main()
