#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What TLS costs in throughput: encrypted.py [--turns N]

One broker with `tls = optional`, and `leat bench` in clear and encrypted by turns. Beside them
stands what one processor encrypts that does nothing else, by `openssl speed`.
"""
import argparse
import json
import pathlib
import statistics
import subprocess
import sys
import tempfile

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
from leat_certificates import Authority
from leat_system import Broker

LOADS = {
    "produce 100 B": ("produce", "-s", "100", "-p", "6", "-d", "700ms"),
    "produce 1 KiB": ("produce", "-s", "1K", "-p", "6", "-d", "700ms"),
    "consume 100 B": ("consume", "-s", "100", "--records", "2000000"),
    "consume 1 KiB": ("consume", "-s", "1K", "--records", "300000"),
}


def megabytes(broker: Broker, *words: str) -> float:
    done = broker.leat("bench", *words, "-o", "json", check=True)
    return float(json.loads(done.stdout)["bytes_per_second"]) / 1e6


def cipher_megabytes() -> float:
    done = subprocess.run(["openssl", "speed", "-evp", "aes-256-gcm", "-bytes", "16384",
                           "-seconds", "1", "-mr"], capture_output=True, text=True, check=True)
    return float(done.stdout.strip().rsplit(":", 1)[1]) / 1e6


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--turns", type=int, default=7)
    turns = options.parse_args().turns
    with tempfile.TemporaryDirectory(prefix="leat-bench-", dir="/var/tmp") as directory:
        authority = Authority(directory)
        tls = ("-X", "security.protocol=ssl", "-X", f"ssl.ca.location={authority.chain}")
        broker = Broker(directory, args=authority.broker_args("optional")).start()
        try:
            for name, load in LOADS.items():
                clear, encrypted = [], []
                for turn in range(2 * turns):
                    if turn % 4 in (0, 3):
                        clear.append(megabytes(broker, *load))
                    else:
                        encrypted.append(megabytes(broker, *load, *tls))
                ratios = [e / c for c, e in zip(clear, encrypted, strict=True)]
                print(f"{name}: in clear {statistics.median(clear):.0f} MB/s, encrypted "
                      f"{statistics.median(encrypted):.0f}, ratio {statistics.median(ratios):.2f} "
                      f"({min(ratios):.2f} to {max(ratios):.2f})", flush=True)
        finally:
            broker.stop()
    print(f"AES-256-GCM on one processor: {cipher_megabytes():.0f} MB/s")


if __name__ == "__main__":
    main()
