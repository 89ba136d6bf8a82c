#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leat backup against leat consume, and leat restore against leat produce:
backup.py [--megabytes N] [--size BYTES] [--partitions N] [--rounds N] [--directory DIR]

Each round runs produce, consume, backup and restore on one broker, from and to files in the
same directory. A ratio is the median over the rounds of the other command's time divided by
that of backup or restore: above 1 they are faster. `backup` writes to stdout, as consume does,
and both files are synced within the measured time. Exit code 1 if a ratio is below 0.7 or the
memory reaches 100 MB. The directory needs room for four times the data.
Programs come from the newest build, or from that of LEAT_TEST_BUILD.
"""
import argparse
import os
import pathlib
import random
import statistics
import subprocess
import sys
import tempfile
import time

ROOT = pathlib.Path(__file__).resolve().parent.parent.parent
sys.path.insert(0, str(ROOT / "tests/system"))
from leat_system import Broker, clean_environment, program

RATIO_MIN, MEMORY_MB_MAX = 0.7, 100
Measurement = tuple[float, float]  # seconds, peak resident megabytes


def measure(broker: Broker, *args: str, out: pathlib.Path | None = None) -> Measurement:
    os.sync()
    with open(out or os.devnull, "wb") as stdout:
        began = time.monotonic()
        process = subprocess.Popen([program("leat"), "-q", *args], stdout=stdout,
                                   env=clean_environment(LEAT_BROKERS=broker.address))
        _, status, usage = os.wait4(process.pid, 0)
        process.returncode = os.waitstatus_to_exitcode(status)
        assert process.returncode == 0, args
        if out:
            os.fsync(stdout.fileno())
        return time.monotonic() - began, usage.ru_maxrss * 1024 / 1e6


def one_round(broker: Broker, lines: pathlib.Path, partitions: int) -> dict[str, Measurement]:
    copy = lines.with_name("copy")
    measure(broker, "topic", "create", "t", "-p", str(partitions))
    found = {"produce": measure(broker, "produce", "t", "-f", str(lines)),
             "consume": measure(broker, "consume", "t", "-e", out=copy)}
    assert copy.stat().st_size == lines.stat().st_size
    found["backup"] = measure(broker, "backup", "t", out=copy)
    measure(broker, "topic", "delete", "t", "-y")
    found["restore"] = measure(broker, "restore", "-f", str(copy))
    measure(broker, "topic", "delete", "t", "-y")
    return found


def write_lines(path: pathlib.Path, megabytes: int, size: int) -> None:
    chance = random.Random(1)
    block = b"".join(chance.randbytes(size // 2).hex().encode() + b"\n"
                     for _ in range(max(1, 1000000 // (size + 1))))
    with open(path, "wb") as file:
        for _ in range(max(1, megabytes * 1000000 // len(block))):
            file.write(block)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--megabytes", type=int, default=2000)
    parser.add_argument("--size", type=int, default=1000)
    parser.add_argument("--partitions", type=int, default=6)
    parser.add_argument("--rounds", type=int, default=7)
    parser.add_argument("--directory", default="/var/tmp")
    options = parser.parse_args()
    with tempfile.TemporaryDirectory(prefix="leat-backup-", dir=options.directory) as directory:
        lines = pathlib.Path(directory, "lines")
        write_lines(lines, options.megabytes, options.size)
        megabytes = lines.stat().st_size / 1e6
        broker = Broker(directory).start()
        try:
            rounds = [one_round(broker, lines, options.partitions) for _ in range(options.rounds)]
        finally:
            broker.kill()
    is_met = True
    for ours, other in (("backup", "consume"), ("restore", "produce")):
        ratio = statistics.median(r[other][0] / r[ours][0] for r in rounds)
        memory = max(r[ours][1] for r in rounds)
        rates = [megabytes / statistics.median(r[name][0] for r in rounds)
                 for name in (ours, other)]
        print(f"{ours}: {rates[0]:.0f} MB/s, {other}: {rates[1]:.0f} MB/s, ratio {ratio:.2f}, "
              f"peak memory {memory:.0f} MB")
        is_met = is_met and ratio >= RATIO_MIN and memory < MEMORY_MB_MAX
    return 0 if is_met else 1


if __name__ == "__main__":
    sys.exit(main())
