#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka's newer clients go straight to a partition's leader: a broker that is asked for records of
somebody else's partition says whose it is, and where that broker listens."""
import pathlib
import sys

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tests/clients/like_kafka"))
from leat_cluster import ClusterTest
from leat_system import main, until
from records import batch
from wire import Connection

NOT_LEADER = 6


class Leaders(ClusterTest):
    def test_who_asks_the_wrong_broker_hears_of_the_right_one(self):
        cluster = self.cluster()
        cluster.create("t", partitions=6)
        until(lambda: cluster.in_sync("t"), 90, "all replicas")
        connection = Connection(cluster.node(1).public)
        topic, = connection.ask("Metadata", 12, {"topics": [{"name": "t"}]})["topics"]
        connection.close()
        leaders = {p["partition"]: (p["leader_id"], p["leader_epoch"])
                   for p in topic["partitions"]}
        for node in cluster.nodes:
            connection = Connection(node.public)
            until(lambda c=connection: c.ask("Metadata", 12, {"topics": [{"name": "t"}]})
                  ["topics"][0]["partitions"], 30, "the topic is known there")
            for partition, (leader, epoch) in leaders.items():
                if leader == node.id:
                    continue
                for name, version, asked in (
                        ("Produce", 10, {"acks": 1, "timeout_ms": 5000, "topics": [
                            {"name": "t", "partitions": [
                                {"partition": partition, "records": batch()}]}]}),
                        ("Fetch", 16, {"topics": [
                            {"topic_id": topic["topic_id"], "partitions": [
                                {"partition": partition, "max_bytes": 1000}]}]})):
                    told = connection.ask(name, version, asked)
                    result = told["topics"][0]["partitions"][0]
                    self.assertEqual(result["error"], NOT_LEADER, (name, told))
                    self.assertEqual(result["current_leader"],
                                     {"leader_id": leader, "leader_epoch": epoch})
                    at, = told["endpoints"]
                    self.assertEqual(f"{at['host']}:{at['port']}", cluster.node(leader).public)
            connection.close()


if __name__ == "__main__":
    main()
