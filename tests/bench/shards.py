#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Instructions per produced batch with 1, 2 and 8 shards, counted by callgrind: shards.py

One client writes to 64 partitions. Only the broker's own instructions count, not the kernel's.
valgrind runs one thread at a time, and has no io_uring, so the data is in memory.
"""
import json
import pathlib
import re
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_build import built
from leat_system import Broker

PARTITIONS, BATCHES, ROUNDS = 64, 1280, 7
SHARDS = (1, 2, 8)
# Batches per request (Java sends many, librdkafka one), records of 100 bytes per batch, and
# requests in flight.
LOADS = {f"{spread} batches per request, {records} records per batch, {in_flight} in flight":
         (spread, records, in_flight) for spread, records, in_flight
         in ((PARTITIONS, 1, 5), (1, 100, 5), (1, 1, 1), (1, 1, 5))}


class CountedBroker(Broker):  # type: ignore[misc]
    def command(self, *more: str) -> list[str]:
        return ["valgrind", "-q", "--tool=callgrind", "--fair-sched=yes",
                f"--callgrind-out-file={self.directory}/counts", *super().command(*more)]

    def load(self, *words: str) -> None:
        ran = subprocess.run([built("tests/bench/load/load"), "kafka", words[0], str(self.port),
                              f"partitions={PARTITIONS}", *words[1:]], check=True,
                             capture_output=True, text=True)
        assert json.loads(ran.stdout).get("refused", 0) == 0

    def instructions(self) -> int:
        """Since the last call."""
        subprocess.run(["callgrind_control", "--dump", str(self.process.pid)], check=True,
                       capture_output=True)
        dump, = self.directory.glob("counts.*")
        total, = re.findall(r"^totals: (\d+)", dump.read_text(), re.M)
        dump.unlink()
        return int(total)


def measure(shards: int) -> dict[str, list[float]]:
    counts: dict[str, list[float]] = {name: [] for name in LOADS}
    with tempfile.TemporaryDirectory() as directory:
        broker = CountedBroker(directory, args=["--data", ":memory:", "--shards", str(shards),
                                                "--disk.io", "posix"]).start()
        try:
            broker.load("create")
            for _ in range(ROUNDS + 1):
                for name, (spread, records, in_flight) in LOADS.items():
                    broker.load("produce", f"spread={spread}", f"records={records}",
                                f"in-flight={in_flight}", f"total={BATCHES * records}")
                    counts[name].append(broker.instructions() / BATCHES)
        finally:
            broker.kill()
    return {name: values[1:] for name, values in counts.items()}  # the first includes the start


def main() -> None:
    counts = {shards: measure(shards) for shards in SHARDS}
    for name in LOADS:
        print(name)
        for shards in SHARDS:
            values = counts[shards][name]
            print(f"  {shards} shards: {statistics.median(values):,.0f} ({min(values):,.0f} to "
                  f"{max(values):,.0f}), "
                  f"{statistics.median(values) / statistics.median(counts[1][name]):.2f} times")


if __name__ == "__main__":
    main()
