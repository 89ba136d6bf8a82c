#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The cost of metrics and statistics: scrape.py [--brokers N] [--topics N] [--partitions N] ...

Every partition has a record that no group has read. A producer sends one record at a time to the
broker that is asked, which has one shard. For each request to a page the table takes the slowest
produce that overlapped with it, and beside it the slowest one in an equally long time without a
request. The data lie in memory (/dev/shm), so that no disk adds delays of its own.
"""
import argparse
import bisect
import contextlib
import http.client
import json
import multiprocessing
import multiprocessing.connection
import pathlib
import socket
import statistics
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_cluster import Cluster, spread
from leat_system import until

PAGES = ["/metrics", "/metrics/kafka", "/v1/stats/topics", "/v1/stats/groups", "/v1/stats/brokers"]
Span = tuple[float, float]


def call(connection: http.client.HTTPConnection, path: str, body: object,
         content_type: str = "application/json") -> None:
    connection.request("POST", path, body if isinstance(body, str) else json.dumps(body),
                       {"Content-Type": content_type})
    response = connection.getresponse()
    text = response.read()
    assert response.status < 300, text


def fill(address: str, options: argparse.Namespace) -> None:
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        for topic in range(options.topics):
            call(connection, "/v1/topics",
                 {"name": f"topic-{topic}", "partitions": options.partitions})
        for topic in range(options.topics):
            call(connection, f"/v1/topics/topic-{topic}/records", "\n".join(
                json.dumps({"value": "x", "partition": p}) for p in range(options.partitions)),
                "application/vnd.leat.records+json")
        offsets = [{"topic": f"topic-{topic}", "partition": partition, "offset": 0}
                   for topic in range(options.topics) for partition in range(options.partitions)]
        for group in range(options.groups):
            call(connection, f"/v1/groups/group-{group}/offsets",
                 {"offsets": offsets[group::options.groups]})


def produce(address: str, path: str, pipe: multiprocessing.connection.Connection) -> None:
    """Until it is told to stop; then it sends the span of each produce."""
    spans: list[Span] = []
    with contextlib.closing(http.client.HTTPConnection(address, timeout=120)) as connection:
        while not pipe.poll():
            began = time.monotonic()
            call(connection, path, "x", "text/plain")
            spans.append((began, time.monotonic()))
            time.sleep(0.0002)
    pipe.send(spans)


def fetch(address: str, path: str) -> tuple[Span, int]:
    host, port = address.rsplit(":", 1)
    buffer, size, began = bytearray(1 << 18), 0, time.monotonic()
    with socket.create_connection((host, int(port)), timeout=60) as peer:
        peer.sendall(f"GET {path} HTTP/1.1\r\nHost: {host}\r\nConnection: close\r\n\r\n".encode())
        while count := peer.recv_into(buffer):
            assert size > 0 or buffer.startswith(b"HTTP/1.1 200"), buffer[:count]
            size += count
    return (began, time.monotonic()), size


def slowest_ms(produces: list[Span], during: Span) -> float:
    first = bisect.bisect_left(produces, during[0], key=lambda span: span[1])
    last = bisect.bisect_right(produces, during[1], key=lambda span: span[0])
    return 1000 * max((end - began for began, end in produces[first:last]), default=0)


def summary(values: list[float]) -> str:
    return f"{statistics.median(values):.1f} / {max(values):.1f}"


def measure(address: str, produce_path: str, rounds: int) -> None:
    ours, theirs = multiprocessing.Pipe()
    producer = multiprocessing.Process(target=produce, args=(address, produce_path, theirs),
                                       daemon=True)
    producer.start()
    time.sleep(1)
    busy: dict[str, list[Span]] = {path: [] for path in PAGES}
    quiet: dict[str, list[Span]] = {path: [] for path in PAGES}
    sizes = {}
    for _ in range(rounds):
        for path in PAGES:
            (began, end), sizes[path] = fetch(address, path)
            busy[path].append((began, end))
            quiet[path].append((end + 0.02, end + 0.02 + end - began))
            time.sleep(end - began + 0.04)
    ours.send(None)
    produces = ours.recv()
    producer.join()
    print(f"milliseconds, median / largest of {rounds}\n\n"
          "| page | kB | time | slowest produce | without the request |\n|---|---|---|---|---|")
    for path in PAGES:
        print(f"| `{path}` | {sizes[path] / 1000:.0f} | "
              f"{summary([1000 * (end - began) for began, end in busy[path]])} | "
              f"{summary([slowest_ms(produces, span) for span in busy[path]])} | "
              f"{summary([slowest_ms(produces, span) for span in quiet[path]])} |")


def measure_outage(address: str, what: str) -> None:
    spans = {path: fetch(address, path)[0] for path in PAGES}
    print(f"\n{what}: " + ", ".join(f"{path} {1000 * (end - began):.0f} ms"
                                    for path, (began, end) in spans.items()))


def kill_all(cluster: Cluster) -> None:
    for node in cluster.nodes:
        if node.running():
            node.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    for name, default in {"brokers": 1, "topics": 10000, "partitions": 1, "groups": 1000,
                          "rounds": 50}.items():
        parser.add_argument(f"--{name}", type=int, default=default)
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(dir="/dev/shm") as directory, contextlib.ExitStack() as stack:
        cluster = Cluster(directory, options.brokers,
                          args=["--shards", "1", "--broker.session.timeout.ms", "30000",
                                "--disk.reserve", "1MiB"])
        stack.callback(kill_all, cluster)
        cluster.start()
        asked = cluster.nodes[0]
        fill(asked.http_listen, options)
        spread(cluster.ask)
        until(lambda: sum(node.metrics().get("leat_groups_lag_records", 0)
                          for node in cluster.nodes) == options.topics * options.partitions)
        topic, partition = next((f"topic-{n}", p) for n in range(options.topics) for p, leader
                                in cluster.leaders(f"topic-{n}").items() if leader == asked.id)
        before_s = asked.cpu_s()
        time.sleep(10)
        print(f"idle: {(asked.cpu_s() - before_s) * 10:.1f} % of a core")
        measure(asked.http_listen, f"/v1/topics/{topic}/records?partition={partition}",
                options.rounds)
        for other in [node for node in cluster.nodes if node is not asked][:1]:
            other.pause()
            measure_outage(asked.http_listen, "one broker paused")
            other.kill()
            measure_outage(asked.http_listen, "one broker dead")


if __name__ == "__main__":
    main()
