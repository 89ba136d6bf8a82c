# SPDX-License-Identifier: Apache-2.0
"""A broker under observation: whether it lives, what its sanitizers say, how long somebody
waits who asks small questions beside all others, and how much it holds."""
from __future__ import annotations

import contextlib
import multiprocessing
import os
import pathlib
import re
import shutil
import socket
import struct
import tempfile
import time
from types import TracebackType

import native
from leat_system import Broker
from shape import Message

WAIT_S = 20.0  # a hang; tests/bench/odd_latency.py sets a limit on latency instead
NOTABLE_WAIT_S = 0.25
RSS_MB = 1500  # sanitizers keep what was freed for a while, 64 MB here
BAD_WORDS = re.compile(r"ERROR: \w+Sanitizer|.*runtime error: |.*broken invariant: |"
                       r"leat: stopped by ")
LINES = 40  # of what they say
SANITIZERS = {"ASAN_OPTIONS": "quarantine_size_mb=64:detect_leaks=1:allocator_may_return_null=1",
              "UBSAN_OPTIONS": "print_stacktrace=1"}
# Small, so that limits are met.
SETTINGS = {"topics.max": "60", "partitions.max": "400", "memory.requests": "32M",
            "memory.hot": "4M", "journal.file.bytes": "4M", "journal.files": "4",
            "disk.reserve": "0", "log.level": "warn"}


class Failure(Exception):
    pass


def run_delays(pid: int) -> dict[int, float]:
    """The seconds that each thread has waited for a processor since it started."""
    delays = {}
    for stat in pathlib.Path(f"/proc/{pid}/task").glob("*/schedstat"):
        with contextlib.suppress(OSError, IndexError):  # the thread has ended
            delays[int(stat.parent.name)] = int(stat.read_text().split()[1]) / 1e9
    return delays


def longest_run_delay(before: dict[int, float], after: dict[int, float]) -> float:
    """Of any thread between two samples. Threads wait concurrently, so a sum would hide stalls."""
    return max((total - before.get(thread, 0) for thread, total in after.items()), default=0)


class Neighbour:
    """Asks one small question after the other, on some connections in turn, so that each
    shard is asked. It is a process of its own, because a thread would also measure its wait for
    the interpreter. Time in which it or the broker waits for a processor does not count."""

    def __init__(self, address: tuple[str, int], pid: int, count: int) -> None:
        self.address, self.pid, self.count = address, pid, count
        self.longest = multiprocessing.RawValue("d", 0.0)
        self.trouble = multiprocessing.RawArray("c", 200)
        api = next(a for a in native.APIS if a.name == "Metadata")
        self.question = native.frame(api, 1, {"topics": ["t0"]}, {})
        self.process = multiprocessing.get_context("fork").Process(target=self.run, daemon=True)
        self.process.start()

    def stop(self) -> None:
        self.process.kill()
        self.process.join()

    def exactly(self, peer: socket.socket, size: int) -> bytes:
        data = b""
        while len(data) < size:
            piece = peer.recv(size - len(data))
            if not piece:
                raise ConnectionError("closed")
            data += piece
        return data

    def answer(self, peer: socket.socket) -> None:
        self.exactly(peer, struct.unpack(">I", self.exactly(peer, 4))[0])

    def connect(self) -> socket.socket:
        peer = socket.create_connection(self.address, timeout=60)
        peer.sendall(native.hello())
        self.exactly(peer, len(native.PREFACE))
        self.answer(peer)
        return peer

    def run(self) -> None:
        try:
            peers = [self.connect() for _ in range(self.count)]
            while True:
                for peer in peers:
                    self.ask(peer)
                time.sleep(0.01)
        except OSError as e:
            self.trouble.value = f"a small question: {e}".encode()[:199]

    def ask(self, peer: socket.socket) -> None:
        before = {pid: run_delays(pid) for pid in (self.pid, os.getpid())}
        began = time.monotonic()
        peer.sendall(self.question)
        self.answer(peer)
        waited = time.monotonic() - began
        if waited > NOTABLE_WAIT_S:
            waited -= sum(longest_run_delay(before[pid], run_delays(pid)) for pid in before)
        self.longest.value = max(self.longest.value, waited)
        if waited > WAIT_S:
            self.trouble.value = f"a small question waits too long: {waited:.1f} s".encode()


class Watched:
    def __init__(self, shards: int, more: tuple[str, ...] = ()) -> None:
        self.directory = tempfile.mkdtemp(prefix="leat-odd-", dir="/var/tmp")
        secret = pathlib.Path(self.directory) / "secret"
        secret.write_text(native.SECRET)
        secret.chmod(0o600)
        args = [word for key, value in SETTINGS.items() for word in ("--" + key, value)]
        self.broker = Broker(self.directory, args=["--shards", str(shards), "--cluster.secret.file",
                                                   str(secret), *args, *more],
                             env=SANITIZERS)
        self.broker.start()
        host, port = self.broker.address.rsplit(":", 1)
        self.address = host, int(port)
        self.neighbour = Neighbour(self.address, self.broker.process.pid, 2 * shards)
        self.operator = self.neighbour.connect()  # now: a scene may lower connections.max
        self.most_mb = 0

    def __enter__(self) -> Watched:
        return self

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None,
                 trace: TracebackType | None) -> None:
        self.neighbour.stop()
        self.operator.close()
        if self.broker.running():
            self.broker.kill()
        shutil.rmtree(self.directory, ignore_errors=True)

    @property
    def longest(self) -> float:
        return float(self.neighbour.longest.value)

    def said(self) -> str:
        """What a sanitizer or a broken invariant told, from its first line on."""
        log = self.broker.log()
        found = BAD_WORDS.search(log)
        return "\n".join(log[found.start():].splitlines()[:LINES]) if found else ""

    def check(self, thorough: bool = False) -> None:
        if not self.broker.running():
            raise Failure(f"the broker ended ({self.broker.process.wait()}): {self.said()}")
        if self.neighbour.trouble.value:
            raise Failure(self.neighbour.trouble.value.decode(errors="replace"))
        if thorough and (said := self.said()):
            raise Failure(f"a sanitizer speaks: {said}")
        if thorough:
            self.most_mb = max(self.most_mb, int(self.broker.rss_kib()) // 1024)
        if self.most_mb > RSS_MB:
            raise Failure(f"memory: {self.most_mb} MB")

    def tidy(self) -> None:
        """Settings that scenes have changed are as before."""
        try:
            try:
                self.set_back()
            except OSError:  # a scene may have lowered connections.max.idle.ms
                self.operator.close()
                self.operator = self.neighbour.connect()
                self.set_back()
        except OSError as e:
            time.sleep(0.2)  # a process that ends takes a moment
            self.check(thorough=True)
            raise Failure(f"settings cannot be put back: {e}") from e

    def set_back(self) -> None:
        ways: dict[str, Message] = {"AlterConfig": {"replace": True},
                                    "AlterClusterConfig": {"replace": True},
                                    "AlterBroker": {"node_id": 1, "action": 1}}
        for number, (name, message) in enumerate(ways.items(), 1):
            api = next(a for a in native.APIS if a.name == name)
            self.operator.sendall(native.frame(api, number, message, {}))
        for _ in ways:
            self.neighbour.answer(self.operator)

    def end(self) -> None:
        self.neighbour.stop()
        code = self.broker.stop()
        if code != 0 or self.said():
            raise Failure(f"it ends with {code}: {self.said()}")
