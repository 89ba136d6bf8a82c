#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""decode.py [RECORDS]: `leat consume` beside confluent-kafka with fastavro, on one Avro topic.

Each decodes all records; leat also prints them. The Python consumer fetches in batches, and
calls fastavro without Confluent's deserializer, which is slower. Median of 7 alternating rounds."""
import io
import json
import pathlib
import random
import statistics
import subprocess
import sys
import tempfile
import time

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "system"), str(TESTS / "clients")]
import schema_tools

schema_tools.enter()

import fastavro
from confluent_kafka import Consumer, TopicPartition
from leat_registry import Registry
from leat_system import Broker, clean_environment, program

ROUNDS = 7
SCHEMA = {"type": "record", "name": "Reading", "fields": [
    {"name": "device", "type": "string"}, {"name": "sequence", "type": "long"},
    {"name": "at", "type": {"type": "long", "logicalType": "timestamp-millis"}},
    {"name": "celsius", "type": "double"}, {"name": "humidity", "type": "float"},
    {"name": "state", "type": {"type": "enum", "name": "State", "symbols": ["OK", "FAULT"]}},
    {"name": "note", "type": ["null", "string"]},
    {"name": "tags", "type": {"type": "array", "items": "string"}}]}


def reading(r: random.Random, number: int) -> str:
    return json.dumps({"device": f"sensor-{r.randrange(1000)}", "sequence": number,
                       "at": 1795334400000 + number, "celsius": round(r.gauss(20, 5), 2),
                       "humidity": round(r.uniform(30, 70), 1), "state": "OK",
                       "note": "calibrated" if r.random() < 0.1 else None,
                       "tags": ["hall", "north"]}) + "\n"


def run_fastavro(address: str, records: int) -> float:
    schema = fastavro.parse_schema(SCHEMA)
    consumer = Consumer({"bootstrap.servers": address, "group.id": "unused",
                         "enable.auto.commit": False, "fetch.queue.backoff.ms": 1})
    consumer.assign([TopicPartition("t", 0, 0)])
    messages = consumer.consume(1)
    began = time.monotonic()  # its start and its connection do not count
    while records > 0:
        for message in messages:
            fastavro.schemaless_reader(io.BytesIO(message.value()[5:]), schema)
        records -= len(messages)
        messages = consumer.consume(min(records, 10_000))
    seconds = time.monotonic() - began
    consumer.close()
    return seconds


def run_leat(address: str, url: str, records: int) -> float:
    began = time.monotonic()
    subprocess.run([program("leat"), "consume", "t", "-c", str(records), "--registry", url],
                   env=clean_environment(LEAT_BROKERS=address), stdout=subprocess.DEVNULL,
                   check=True)
    return time.monotonic() - began


def main(records: int) -> None:
    with tempfile.TemporaryDirectory() as folder, Registry() as registry:
        registry.add("t-value", SCHEMA)
        broker, r = Broker(folder), random.Random(1)
        broker.start()
        try:
            broker.leat("topic", "create", "t", check=True)
            broker.leat("produce", "t", "--registry", registry.url, check=True,
                        input="".join(reading(r, number) for number in range(records)))
            rounds = [(run_leat(broker.address, registry.url, records),
                       run_fastavro(broker.address, records)) for _ in range(ROUNDS)]
        finally:
            broker.stop()
    medians = []
    for name, seconds in zip(("leat consume", "fastavro"), zip(*rounds, strict=True), strict=True):
        medians.append(statistics.median(seconds))
        print(f"{name:14}{records / medians[-1]:12,.0f} records/s, "
              f"from {records / max(seconds):,.0f} to {records / min(seconds):,.0f}")
    print(f"ratio {medians[1] / medians[0]:.1f}")


if __name__ == "__main__":
    main(int(sys.argv[1]) if len(sys.argv) > 1 else 1_000_000)
