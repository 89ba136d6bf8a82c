# SPDX-License-Identifier: Apache-2.0
"""The brokers that are compared, each behind the same face, on loopback.

Leat acknowledges what is on disk, and so do those that are called "syncing"; the others, as they
come, acknowledge what is in memory.
"""
import contextlib
import json
import os
import pathlib
import re
import signal
import socket
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from typing import Any

from leat_build import ROOT, built, program

BENCH = pathlib.Path(__file__).resolve().parents[1]
PEERS = ROOT / "build/peers"  # what is no Debian package
JARS = ROOT / "build/kafka"
START_S, LOAD_S = 120, 120
# Those of Kafka's start script.
KAFKA_JVM = ("-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
             "-XX:InitiatingHeapOccupancyPercent=35", "-XX:+ExplicitGCInvokesConcurrent",
             "-XX:MaxInlineLevel=15")
PERCENTILES = {"p50": 0.5, "p99": 0.99, "p999": 0.999, "max": 1.0}

Figures = dict[str, Any]


def clean_environment(**extra: str) -> dict[str, str]:
    """Ours without anybody's settings for Leat."""
    return {**{name: value for name, value in os.environ.items()
               if not name.startswith("LEAT_")}, **extra}


def say(text: str) -> None:
    print(text, file=sys.stderr, flush=True)


def java(*command: object, heap: str = "256M") -> list[str]:
    return ["java", f"-Xms{heap}", f"-Xmx{heap}", "-cp", f"{JARS}/*", *map(str, command)]


class Broker:
    """One process with a directory of its own, which stays when it is killed."""
    label = ""
    protocol = "kafka"
    in_flight = 5  # requests that one producer may have under way
    load_options: tuple[str, ...] = ()

    def __init__(self, home: pathlib.Path, ports: Iterator[int]) -> None:
        self.directory = home / re.sub(r"\W+", "-", self.label.lower())
        self.port, self.other_port = next(ports), next(ports)
        self.process: subprocess.Popen[bytes] | None = None
        self.start_ms = 0.0
        self.directory.mkdir(parents=True)

    def command(self) -> list[str]:
        raise NotImplementedError

    def prepare(self) -> None:
        """Whatever must be there before the first start."""

    def start(self) -> "Broker":
        for port in (self.port, self.other_port):
            with socket.socket() as probe:  # nobody else may get our load
                probe.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
                probe.bind(("127.0.0.1", port))
        began = time.monotonic()
        with open(self.directory / "log", "ab") as log:
            self.process = subprocess.Popen(self.command(), stdin=subprocess.DEVNULL, stdout=log,
                                            stderr=log, env=clean_environment())
        while not self.accepts():
            if self.process.poll() is not None or time.monotonic() - began > START_S:
                text = (self.directory / "log").read_text(errors="replace")
                sys.exit(f"{self.label} does not start:\n{text[-2000:]}")
            time.sleep(0.0005)
        self.start_ms = (time.monotonic() - began) * 1000
        return self

    def accepts(self) -> bool:
        try:
            socket.create_connection(("127.0.0.1", self.port), 1).close()
        except OSError:
            return False
        return True

    def kill(self) -> None:
        if self.process:
            self.process.send_signal(signal.SIGKILL)
            self.process.wait()
            self.process = None

    @property
    def pid(self) -> int:
        assert self.process
        return self.process.pid

    def memory_mb(self, field: str = "VmRSS") -> float:
        status = pathlib.Path(f"/proc/{self.pid}/status").read_text()
        return int(status.split(f"{field}:")[1].split()[0]) / 1024

    def compiler_s(self) -> float:
        """CPU time of a JVM's compiler threads so far."""
        return 0

    def with_peak_memory(self, load: Callable[[], Figures]) -> Figures:
        """The load's figures, and the most resident memory meanwhile."""
        pathlib.Path(f"/proc/{self.pid}/clear_refs").write_text("5")
        return {**load(), "memory_mb": self.memory_mb("VmHWM")}

    def load_command(self, what: str, **numbers: object) -> list[str]:
        return [built("tests/bench/load/load"), self.protocol, what, str(self.port),
                f"broker={self.pid}", *self.load_options,
                *(f"{name.replace('_', '-')}={value}" for name, value in numbers.items())]

    def load(self, what: str, **numbers: object) -> Figures:
        """Run load/load against it; what that prints, and figures for each record."""
        compiled_s = self.compiler_s()
        try:
            ran = subprocess.run(self.load_command(what, **numbers), capture_output=True,
                                 text=True, timeout=LOAD_S)
            problem = ran.stderr.strip() if ran.returncode else ""
        except subprocess.TimeoutExpired:
            problem = f"not done within {LOAD_S} s"
        if problem:
            say(f"{self.label}: {what} {numbers}: {problem}")
            return {"failed": problem}
        return derive({**json.loads(ran.stdout), "compiler_s": self.compiler_s() - compiled_s})

    def create(self, topic: str, partitions: int = 1) -> None:
        self.load("create", topic=topic, partitions=partitions)


def percentile(histograms: list[dict[str, int]], share: float) -> float:
    """Of all their samples together."""
    counts = sorted((int(us), count) for one in histograms for us, count in one.items())
    left = share * sum(count for _, count in counts)
    for us, count in counts:
        if (left := left - count) <= 0:
            return us
    return counts[-1][0]


def derive(figures: Figures) -> Figures:
    """Rates, costs and percentiles of one load."""
    for name in ("ack", "late"):
        for suffix, share in PERCENTILES.items() if figures.get(f"{name}_histogram") else ():
            figures[f"{name}_{suffix}_us"] = percentile([figures[f"{name}_histogram"]], share)
    records, seconds = figures.get("records"), figures.get("seconds")
    if records and seconds:
        figures["per_second"] = records / seconds
        if "bytes" in figures:
            figures["mb_per_second"] = figures["bytes"] / seconds / 1e6
        if "broker_cpu_s" in figures:
            figures["cpu_us"] = figures["broker_cpu_s"] * 1e6 / records
            figures["processors"] = figures["broker_cpu_s"] / seconds
        if figures.get("compiler_s") and figures.get("broker_cpu_s"):
            figures["compiler_percent"] = 100 * figures["compiler_s"] / figures["broker_cpu_s"]
        if "client_cpu_s" in figures:
            figures["client_cpu_us"] = figures["client_cpu_s"] * 1e6 / records
            figures["client_processors"] = figures["client_cpu_s"] / seconds
    return figures


class Leat(Broker):
    label = "Leat"
    leatd = ""  # another build's program

    def command(self) -> list[str]:
        return [self.leatd or program("leatd"), "--data", str(self.directory / "data"),
                "--listen", f"127.0.0.1:{self.port}",
                "--http.listen", f"127.0.0.1:{self.other_port}"]


class OtherLeat(Leat):
    label = "Leat, other"


class Kafka(Broker):
    """Broker and controller in one process, with a heap of 1 GB."""
    label = "Kafka"
    settings: tuple[str, ...] = ()

    def prepare(self) -> None:
        (self.directory / "server.properties").write_text("\n".join([
            "process.roles=broker,controller", "node.id=1",
            f"controller.quorum.voters=1@127.0.0.1:{self.other_port}",
            f"listeners=PLAINTEXT://127.0.0.1:{self.port},"
            f"CONTROLLER://127.0.0.1:{self.other_port}",
            "controller.listener.names=CONTROLLER", f"log.dirs={self.directory}/logs",
            "offsets.topic.replication.factor=1", "group.initial.rebalance.delay.ms=0",
            *self.settings, ""]))
        subprocess.run(java("kafka.tools.StorageTool", "format", "-t", "AAAAAAAAAAAAAAAAAAAAAQ",
                            "-c", self.directory / "server.properties"),
                       check=True, capture_output=True)

    def command(self) -> list[str]:
        return java(*KAFKA_JVM, "kafka.Kafka", self.directory / "server.properties", heap="1G")

    def compiler_s(self) -> float:
        ns = 0
        for task in pathlib.Path(f"/proc/{self.pid}/task").iterdir():
            with contextlib.suppress(OSError):  # a thread may end meanwhile
                if "Compiler" in (task / "comm").read_text():
                    ns += int((task / "schedstat").read_text().split()[0])
        return ns / 1e9


class TunedKafka(Kafka):
    label = "Kafka, tuned"
    settings: tuple[str, ...] = (
        "socket.send.buffer.bytes=-1", "socket.receive.buffer.bytes=-1",
        "replica.socket.receive.buffer.bytes=-1", "replica.fetch.max.bytes=8388608",
        "replica.fetch.response.max.bytes=33554432")


class SyncingKafka(Kafka):
    label = "Kafka, syncing"
    settings = (*TunedKafka.settings, "log.flush.interval.messages=1")


class Nats(Broker):
    """JetStream: a stream of files."""
    label = "NATS"
    protocol = "nats"
    in_flight = 60
    sync = ""

    def prepare(self) -> None:
        (self.directory / "nats.conf").write_text(
            f'host: "127.0.0.1"\nport: {self.port}\njetstream {{\n'
            f'  store_dir: "{self.directory}/streams"\n  max_file_store: 30G\n{self.sync}}}\n')

    def command(self) -> list[str]:
        return [str(PEERS / "nats-server"), "-c", str(self.directory / "nats.conf")]


class SyncingNats(Nats):
    label = "NATS, syncing"
    sync = "  sync_interval: always\n"
    in_flight = 5  # it syncs one batch after the other
    load_options = ("atomic=1",)


class Redis(Broker):
    """Streams in memory, with an append-only file that is synced every second."""
    label = "Redis"
    protocol = "redis"
    in_flight = 60
    sync = "everysec"

    def command(self) -> list[str]:
        return ["redis-server", "--port", str(self.port), "--bind", "127.0.0.1", "--dir",
                str(self.directory), "--appendonly", "yes", "--appendfsync", self.sync,
                "--auto-aof-rewrite-percentage", "0",  # it would run in another broker's turn
                "--save", "", "--daemonize", "no"]


class SyncingRedis(Redis):
    label = "Redis, syncing"
    sync = "always"


ALL = (Leat, TunedKafka, SyncingKafka, Nats, SyncingNats, Redis, SyncingRedis)
