#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a cluster of three can do: cluster.py [PART...] [--seconds N] [--json]

On loopback, one machine for everything. Measures in one run, so that ratios mean something:
  - durable throughput, replicated three times, against one broker alone (they take turns),
  - how long a record takes to three replicas, alone and beside 10,000 idle partitions,
  - how quickly a broker that was away catches up.
Parts: throughput idle catch-up; without any, all of them.
The programs are those of the newest build, or of
LEAT_TEST_BUILD. A table, or one line of JSON. Nothing is judged here: `tests/run cluster` does.
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
from leat_cluster import Cluster
from leat_system import until

PARTITIONS = 6
IDLE = 10000


class Figures:
    def __init__(self, options):
        self.options = options
        self.rows = {}

    def say(self, text):
        if not self.options.json:
            print(text, flush=True)

    def note(self, name, values, unit):
        values = sorted(values)
        row = {"unit": unit, "n": len(values), "median": statistics.median(values),
               "p99": values[min(len(values) - 1, int(len(values) * 0.99))],
               "max": values[-1], "min": values[0]}
        self.rows[name] = row
        self.say(f"{name:<44} {row['median']:>10.4g} {unit:<10} "
                 f"p99 {row['p99']:.4g}, most {row['max']:.4g}, of {row['n']}")


def a_cluster(size):
    return Cluster(tempfile.mkdtemp(prefix="leat-figures-"), size,
                   args=["--default.replication.factor", str(size)]).start()


def end(cluster):
    for node in cluster.nodes:
        if node.running():
            node.kill()
    subprocess.run(["rm", "-rf", cluster.directory], check=True)


def produce(cluster, topic, seconds, size=100, *more):
    """Records per second, each acknowledged by all."""
    return json.loads(cluster.ask("bench", "produce", "--topic", topic, "-d", f"{seconds}s", "-s",
                                  str(size), "-o", "json", *more, timeout=seconds + 60))


def throughput(figures, rounds=3):
    alone, three = a_cluster(1), a_cluster(3)
    try:
        alone.create("load", PARTITIONS, 1, **{"min.insync.replicas": "1"})
        three.create("load", PARTITIONS, 3)
        rates = {1: [], 3: []}
        for _ in range(rounds):
            for size, cluster in ((1, alone), (3, three)):
                result = produce(cluster, "load", figures.options.seconds)
                rates[size].append(result["records_per_second"])
        figures.note("durable, one broker", rates[1], "records/s")
        figures.note("durable, three replicas", rates[3], "records/s")
        figures.note("three replicas to one", [b / a for a, b in zip(rates[1], rates[3])], "times")
    finally:
        end(alone)
        end(three)


def idle(figures):
    for beside in (0, IDLE):
        cluster = a_cluster(3)
        try:
            cluster.create("load", 1, 3)
            if beside:
                cluster.create("idle", beside, 3)
                until(lambda: cluster.in_sync("idle"), 60, "in sync")
            result = produce(cluster, "load", figures.options.seconds, 100, "--in-flight", "1")
            figures.note(f"one record, beside {beside} idle partitions", [result["p50_us"]], "us")
        finally:
            end(cluster)


def catch_up(figures):
    cluster = a_cluster(3)
    try:
        cluster.create("load", PARTITIONS, 3, **{"segment.bytes": "64M"})
        away = cluster.node(3)
        away.kill()
        produce(cluster, "load", figures.options.seconds, 1000)
        size = sum(row["bytes"] for row in cluster.partitions("load"))
        began = time.monotonic()
        away.start()
        until(lambda: cluster.in_sync("load"), 120, "in sync again")
        took = time.monotonic() - began
        figures.note("catching up, from start to in sync", [size / took / 1e6], "MB/s")
        figures.note("  of so much", [size / 1e6], "MB")
    finally:
        end(cluster)


PARTS = {"throughput": throughput, "idle": idle, "catch-up": catch_up}


def main():
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("parts", nargs="*", metavar="PART", help=" ".join(PARTS))
    parser.add_argument("--seconds", type=int, default=5, help="of each load, default 5")
    parser.add_argument("--json", action="store_true", help="one line of JSON at the end")
    figures = Figures(parser.parse_args())
    unknown = set(figures.options.parts) - set(PARTS)
    if unknown:
        parser.error(f"no such part: {' '.join(sorted(unknown))}")
    for part in figures.options.parts or PARTS:
        PARTS[part](figures)
    if figures.options.json:
        print(json.dumps(figures.rows))


if __name__ == "__main__":
    sys.exit(main())
