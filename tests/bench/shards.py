#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Instructions per produced and fetched batch with 1, 2 and 8 shards, counted by callgrind:
shards.py [--shards N...] [--rounds N] [--other LEATD]

One client writes to 64 partitions, or reads one. Only the broker's own instructions count.
valgrind runs one thread at a time, and has no io_uring, so the data is in memory.
"""
import argparse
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
REPEATS = 20  # of cheap batches, so that the broker's periodic work does not dominate
SHARDS = (1, 2, 8)
# Batches per request (Java sends many, librdkafka one), records of 100 bytes per batch, and
# requests in flight.
LOADS = {f"{spread} batches per request, {records} records per batch, {in_flight} in flight":
         (spread, records, in_flight) for spread, records, in_flight
         in ((PARTITIONS, 1, 5), (1, 100, 5), (1, 1, 1), (1, 1, 5))}
# Bytes per fetch, from batches of 100 such records.
FETCHES = {"1 batch per fetch": 12_000, "1 MiB per fetch": 1 << 20}


class CountedBroker(Broker):  # type: ignore[misc]
    def command(self, *more: str) -> list[str]:
        return ["valgrind", "-q", "--tool=callgrind", "--fair-sched=yes",
                f"--callgrind-out-file={self.directory}/counts", *super().command(*more)]

    def load(self, *words: str) -> int:
        """Returns the number of records."""
        ran = subprocess.run([built("tests/bench/load/load"), "kafka", words[0], str(self.port),
                              f"partitions={PARTITIONS}", *words[1:]], check=True,
                             capture_output=True, text=True)
        assert json.loads(ran.stdout).get("refused", 0) == 0
        return int(json.loads(ran.stdout).get("records", 0))

    def instructions(self) -> int:
        """Since the last call."""
        subprocess.run(["callgrind_control", "--dump", str(self.process.pid)], check=True,
                       capture_output=True)
        dump, = self.directory.glob("counts.*")
        total, = re.findall(r"^totals: (\d+)", dump.read_text(), re.M)
        dump.unlink()
        return int(total)


def measure(shards: int, rounds: int, leatd: str | None = None) -> dict[str, list[float]]:
    counts: dict[str, list[float]] = {name: [] for name in (*LOADS, *FETCHES)}
    with tempfile.TemporaryDirectory() as directory:
        broker = CountedBroker(directory, args=["--data", ":memory:", "--shards", str(shards),
                                                "--disk.io", "posix"])
        broker.leatd = leatd
        broker.launch().wait_ready(120)
        try:
            broker.load("create")
            stored = "topic=stored", "partitions=1", f"total={BATCHES * 100}"
            broker.load("create", *stored)
            broker.load("produce", "records=100", *stored)
            for _ in range(rounds + 1):
                for name, (spread, records, in_flight) in LOADS.items():
                    batches = BATCHES * (REPEATS if spread > 1 else 1)
                    broker.load("produce", f"spread={spread}", f"records={records}",
                                f"in-flight={in_flight}", f"total={batches * records}")
                    counts[name].append(broker.instructions() / batches)
                for name, size in FETCHES.items():
                    read = sum(broker.load("read", f"fetch-bytes={size}", *stored)
                               for _ in range(REPEATS if size >= 1 << 20 else 1))
                    counts[name].append(broker.instructions() / (read / 100))
        finally:
            broker.kill()
    return {name: values[1:] for name, values in counts.items()}  # the first includes the start


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shards", type=int, nargs="+", default=SHARDS)
    parser.add_argument("--rounds", type=int, default=ROUNDS)
    parser.add_argument("--other", help="compare with this leatd instead of the first shard count")
    args = parser.parse_args()
    counts = {shards: measure(shards, args.rounds) for shards in args.shards}
    bases = {shards: measure(shards, args.rounds, args.other) if args.other
             else counts[args.shards[0]] for shards in args.shards}
    for name in *LOADS, *FETCHES:
        print(name)
        for shards in args.shards:
            values, base = counts[shards][name], statistics.median(bases[shards][name])
            print(f"  {shards} shards: {statistics.median(values):,.0f} ({min(values):,.0f} to "
                  f"{max(values):,.0f}), {statistics.median(values) / base:.3f} times {base:,.0f}")


if __name__ == "__main__":
    main()
