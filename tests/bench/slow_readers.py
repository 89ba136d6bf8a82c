#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A live consumer's p99 beside 60 slow readers of another topic, and alone:
slow_readers.py [--shards N] [--rounds N]

The broker has 256 MiB. Like Java with assign(), a reader sends its fetch, works for 3 s, and only
then reads the response. The latency is from the producer to the consumer, at 500 records/s.
"""
import argparse
import concurrent.futures
import json
import pathlib
import socket
import statistics
import struct
import subprocess
import sys
import tempfile
import threading
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_build import built
from leat_system import Broker, kafka_frame

READERS, PARTITIONS, WORK_S, MEASURE_MS = 60, 8, 3, 4000
SCRATCH = bytearray(4 << 20)


def run_load(broker: Broker, action: str, *words: str) -> dict[str, Any]:
    return dict(json.loads(subprocess.check_output(
        [built("tests/bench/load/load"), "kafka", action, str(broker.port), *words])))


def read_slowly(port: int, number: int, stopped: threading.Event) -> int:
    """Two partitions, with Java's default sizes. Returns the bytes that it has received."""
    request = kafka_frame(1, 4, b"".join([
        struct.pack(">iiiibih4si", -1, 500, 1, 50 << 20, 0, 1, 4, b"load", 2),
        *(struct.pack(">iqi", (number + n) % PARTITIONS, 0, 1 << 20) for n in range(2))]))
    received = 0
    stopped.wait(WORK_S * number / READERS)
    while not stopped.is_set():
        with socket.socket() as peer:
            peer.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
            try:
                peer.connect(("127.0.0.1", port))
                peer.sendall(request)
                while not stopped.wait(WORK_S):
                    size = int.from_bytes(peer.recv(4, socket.MSG_WAITALL), "big")
                    received += peer.recv_into(SCRATCH, size, socket.MSG_WAITALL | socket.MSG_TRUNC)
                    peer.sendall(request)
            except ConnectionError:
                continue
    return received


def measure_p99_ms(broker: Broker, readers: int, topic: str) -> float:
    run_load(broker, "create", f"topic={topic}")
    stopped = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(READERS) as pool:
        reads = [pool.submit(read_slowly, broker.port, n, stopped) for n in range(readers)]
        try:
            time.sleep(WORK_S if readers else 0)
            live = run_load(broker, "tail", f"topic={topic}", "rate=500", "in-flight=5",
                            f"ms={MEASURE_MS}")
        finally:
            stopped.set()
    times = sorted(int(us) for us, count in live["late_histogram"].items() for _ in range(count))
    p99_ms = times[len(times) * 99 // 100] / 1000
    print(f"{readers} readers got {sum(read.result() for read in reads) >> 20} MiB; "
          f"p99 {p99_ms:.2f} ms, {live['received']} of {live['records']} records", flush=True)
    return p99_ms


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--shards", default="1")
    parser.add_argument("--rounds", type=int, default=7)
    args = parser.parse_args()
    with tempfile.TemporaryDirectory() as directory:
        broker = Broker(directory, args=["--memory.limit", "256MiB", "--shards", args.shards])
        broker.start()
        try:
            for action in "create", "produce":
                run_load(broker, action, f"partitions={PARTITIONS}", "size=1000", "records=16",
                         "in-flight=5", "total=40000")
            rounds = [[measure_p99_ms(broker, readers, f"live-{n}-{readers}")
                       for readers in (0, READERS)] for n in range(args.rounds)]
            closed = broker.metrics()["leat_connections_refused_total"]
        finally:
            broker.kill()
    alone, beside = map(statistics.median, zip(*rounds, strict=True))
    print(f"median p99: {alone:.2f} ms alone, {beside:.2f} ms beside the readers, "
          f"{beside / alone:.2f} times; the broker closed {closed:.0f} connections")


if __name__ == "__main__":
    main()
