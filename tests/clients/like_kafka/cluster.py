# SPDX-License-Identifier: Apache-2.0
"""The cluster: who is in it, what it can do, where replicas lie."""
from scene import Scene, scene
from wire import APIS, Message


@scene("ApiVersions", "of the broker")
def versions(s: Scene) -> None:
    s.odd({"client_software_name": "test", "client_software_version": "1"})


@scene("ApiVersions", "with the expected ids")
def versions_with_ids(s: Scene) -> None:
    if s.version >= 5:
        cluster = s.do("DescribeCluster", endpoint_type=1)["cluster_id"]
        s.odd({"client_software_name": "test", "client_software_version": "1",
               "cluster_id": cluster, "node_id": 1})


@scene("ApiVersions", "newest version")
def newest_versions(s: Scene) -> None:
    """A request that stops below Kafka's version needs a reason in on_purpose.py."""
    if s.version == 0:
        newest = {row["key"]: row["max"] for row in s.do("ApiVersions", version=0)["apis"]}
        for name, api in APIS.items():
            s.answers[f"{s.title}: {name}"] = {"max": newest.get(api.key)}


@scene("DescribeCluster", "of the broker")
def describe(s: Scene) -> None:
    s.odd({"include_authorized_operations": False, "endpoint_type": 1})


@scene("DescribeLogDirs", "of a topic")
def log_dirs(s: Scene) -> None:
    topic = s.topic()
    s.odd({"topics": [{"name": topic, "partitions": [0]}]})
    s.ask("unknown partition", {"topics": [{"name": topic, "partitions": [1, -1]}]})


@scene("ElectLeaders", "of a topic")
def elect(s: Scene) -> None:
    topic = s.topic()
    s.odd({"topics": [{"name": topic, "partitions": [0]}], "timeout_ms": 5000},
          skip=("timeout_ms",))
    for partition in (-1, 1):
        s.ask(f"partition {partition}", {"topics": [{"name": topic, "partitions": [partition]}]})


@scene("AlterPartitionReassignments", "of a topic")
def reassign(s: Scene) -> None:
    topic = s.topic()
    s.odd({"topics": [{"name": topic, "partitions": [{"partition": 0, "replicas": [1]}]}],
           "timeout_ms": 5000}, skip=("timeout_ms",))
    for replicas in ([9], [1, 1], [-1], [1, 9]):
        s.ask(f"to {replicas}", {"topics": [{"name": topic, "partitions": [
            {"partition": 0, "replicas": replicas}]}]})


@scene("ListPartitionReassignments", "of a topic")
def reassigning(s: Scene) -> None:
    topic = s.topic()
    s.odd({"topics": [{"name": topic, "partitions": [0]}], "timeout_ms": 5000},
          skip=("timeout_ms",))
    s.ask("unknown partition", {"topics": [{"name": topic, "partitions": [1, -1]}]})


@scene("UpdateFeatures", "that nobody has")
def features(s: Scene) -> None:
    s.odd({"features": [{"name": "no.such", "max_level": 1}], "validate_only": True},
          skip=("timeout_ms",))


@scene("DescribeQuorum", "of the metadata")
def quorum(s: Scene) -> None:
    s.by_nature = ("high_watermark", "log_end", "leader_epoch", "last_fetch_ms",
                   "last_caught_up_ms", "directory_id")

    def of(topic: str, partition: int) -> Message:
        return {"topics": [{"name": topic, "partitions": [{"partition": partition}]}]}
    for topic, partition in (("__cluster_metadata", 0), ("__cluster_metadata", 1), ("nobody", 0),
                             ("", 0), ("__cluster_metadata", -1)):
        s.ask(f"{topic} {partition}", of(topic, partition))
    s.ask("nothing", {"topics": []})
