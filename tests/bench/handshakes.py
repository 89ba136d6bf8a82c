#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What those who knock cost those who are in: handshakes.py [--rate N] [--seconds N]

A broker of its own, on loopback, with its data in memory so that no disk blurs the figures.
`leat bench e2e` measures how long records take, alone and beside strangers, by turns. Each
stranger begins a TLS handshake and never goes on with it; so many come each second, and the
broker gives each ten seconds at most.
"""
import argparse
import contextlib
import json
import os
import pathlib
import selectors
import socket
import ssl
import statistics
import subprocess
import sys
import tempfile
import threading
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parent.parent / "system"))
from leat_certificates import Authority
from leat_system import Broker, clean_environment, program


def hello() -> bytes:
    """What a client says first."""
    heard, said = ssl.MemoryBIO(), ssl.MemoryBIO()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(heard, said, server_hostname="localhost").do_handshake()
    return said.read()


class Strangers(threading.Thread):
    def __init__(self, address: str, rate: int) -> None:
        super().__init__(daemon=True)
        host, port = address.rsplit(":", 1)
        self.address, self.rate, self.over = (host, int(port)), rate, False
        self.hello, self.most, self.count = hello(), 0, 0

    def run(self) -> None:
        os.setpriority(os.PRIO_PROCESS, threading.get_native_id(), 10)  # they are elsewhere
        waiting = selectors.DefaultSelector()
        sockets: dict[int, socket.socket] = {}
        began = time.monotonic()
        while not self.over:
            while self.count < (time.monotonic() - began) * self.rate:
                s = socket.create_connection(self.address)
                s.sendall(self.hello)
                waiting.register(s, selectors.EVENT_READ)
                sockets[s.fileno()] = s
                self.count += 1
            self.most = max(self.most, len(sockets))
            for key, _ in waiting.select(0.01):
                try:
                    more = sockets[key.fd].recv(65536)
                except ConnectionError:
                    more = b""
                if not more:
                    waiting.unregister(key.fd)
                    sockets.pop(key.fd).close()
        for s in sockets.values():
            s.close()


def p99(broker: Broker, seconds: int) -> float:
    done = subprocess.run(
        [program("leat"), "bench", "e2e", "-b", broker.address, "-d", f"{seconds}s",
         "--topic", "t", "-o", "json"],
        capture_output=True, text=True, check=True, env=clean_environment())
    return float(json.loads(done.stdout)["p99_us"])


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--rate", type=int, default=200, help="strangers per second")
    options.add_argument("--seconds", type=int, default=12, help="of each turn")
    options.add_argument("--turns", type=int, default=7)
    options.add_argument("--listen", default="127.0.0.1:0")
    o = options.parse_args()
    rows: dict[str, list[float]] = {"alone": [], "beside strangers": []}
    with tempfile.TemporaryDirectory(prefix="leat-bench-", dir="/dev/shm") as directory:
        settings = Authority(directory).broker_args("optional")
        broker = Broker(directory, args=[*settings, "--log.level", "error"])
        broker.listen = o.listen
        broker.start()
        try:
            assert broker.leat("topic", "create", "t").returncode == 0
            for _ in range(o.turns):
                rows["alone"].append(p99(broker, o.seconds))
                before_kib, before_s = broker.rss_kib(), broker.cpu_s()
                strangers = Strangers(broker.address, o.rate)
                strangers.start()
                rows["beside strangers"].append(p99(broker, o.seconds))
                memory, cpu = broker.rss_kib() - before_kib, broker.cpu_s() - before_s
                strangers.over = True
                strangers.join()
                print(f"{strangers.count} strangers, {strangers.most} of them at a time: "
                      f"{memory / 1024:.0f} MiB more, {cpu:.1f} s of processor time", flush=True)
        finally:
            broker.stop()
    for name, row in rows.items():
        print(f"p99 {name:17} {statistics.median(row):6.0f} us   of {row}")
    ratios = [b / a for a, b in zip(rows["alone"], rows["beside strangers"], strict=True)]
    print(f"ratio                 {statistics.median(ratios):6.2f}")


if __name__ == "__main__":
    main()
