# SPDX-License-Identifier: Apache-2.0
"""Loads through Kafka's own clients: librdkafka, and the performance tools that come with Kafka."""
import json
import os
import pathlib
import re
import subprocess
from collections.abc import Callable

from brokers import LOAD_S, Broker, Figures, derive, java
from leat_build import build, built
from session import Cost

TOPIC, BYTES = "load", 100
PRODUCE = ("linger.ms=5", "acks=all", "enable.idempotence=true")


def librdkafka(broker: Broker, what: str, topic: str, records: int, *more: object,
               library: pathlib.Path | None = None) -> Figures:
    """`library` takes the place of the installed librdkafka."""
    program = build() / "tests/bench/kafka/librdkafka_load"
    if not program.exists():
        return {"failed": "librdkafka is not there"}
    cost = Cost(broker)
    ran = subprocess.run([program, what,
                          f"127.0.0.1:{broker.port}", topic, str(records), *map(str, more)],
                         capture_output=True, text=True, timeout=LOAD_S,
                         env={**os.environ, "LD_PRELOAD": str(library)} if library else None)
    if ran.returncode:
        return {"failed": ran.stderr.strip() or ran.stdout.strip()}
    return cost.add_to(json.loads(ran.stdout))


def libleat(broker: Broker, topic: str, records: int) -> Figures:
    ran = subprocess.run([built("tests/bench/libleat_load"), f"127.0.0.1:{broker.port}", topic,
                          str(records)], capture_output=True, text=True, timeout=LOAD_S)
    return {"failed": ran.stderr.strip()} if ran.returncode else derive(json.loads(ran.stdout))


def java_produce(broker: Broker, records: int) -> Figures:
    """The rate leaves out the first half, during which the client is compiled."""
    cost = Cost(broker)
    ran = subprocess.run(
        java("org.apache.kafka.tools.ProducerPerformance", "--topic", TOPIC, "--num-records",
             records, "--warmup-records", records // 2, "--record-size", BYTES, "--throughput", -1,
             "--command-property", f"bootstrap.servers=127.0.0.1:{broker.port}", "acks=all"),
        capture_output=True, text=True, timeout=LOAD_S)
    last = re.findall(r"steady state records sent, ([\d.]+) records/sec", ran.stdout, re.M)
    if ran.returncode or not last:
        return {"failed": ran.stderr.strip()}
    return cost.add_to({"records": records, "seconds": records / float(last[-1])})


def java_consume(broker: Broker, records: int) -> Figures:
    cost = Cost(broker)
    ran = subprocess.run(
        java("org.apache.kafka.tools.ConsumerPerformance", "--bootstrap-server",
             f"127.0.0.1:{broker.port}", "--topic", TOPIC, "--num-records", records, "--timeout",
             30000, "--hide-header"),
        capture_output=True, text=True, timeout=LOAD_S)
    rows = [line.split(", ") for line in ran.stdout.splitlines() if line.count(", ") >= 7]
    if ran.returncode or not rows:
        return {"failed": ran.stderr.strip()}
    return cost.add_to({"records": int(rows[-1][4]), "seconds": int(rows[-1][7]) / 1000})


# Each is given how many records to move.
LOADS: dict[str, Callable[[Broker, int], Figures]] = {
    "librdkafka produces": lambda broker, n: librdkafka(
        broker, "produce", TOPIC, n, BYTES, 0, *PRODUCE),
    "librdkafka produces unbatched": lambda broker, n: librdkafka(
        broker, "produce", TOPIC, n // 100, BYTES, 0, *PRODUCE, "batch.num.messages=1"),
    "librdkafka consumes": lambda broker, n: librdkafka(broker, "consume", TOPIC, n),
    "Java produces": java_produce,
    "Java consumes": java_consume,
}
