# SPDX-License-Identifier: Apache-2.0
"""Runs the clients, submits their operations, and times them.

A client is started as PROGRAM produce|commit TOPIC [KEY VALUE]..., and reads lines of NUMBER
PARTITION. A producer sends NUMBER to that partition without waiting. A committer is the only member
of its group, and repeats a commit until it succeeds. Each prints NUMBER when the operation has
ended, followed by the error if it has failed.
"""
import contextlib
import itertools
import math
import os
import pathlib
import subprocess
import threading
import time
from collections.abc import Iterator

import programs
from brokers import clean_environment
from failover_cluster import BOOTSTRAP, IDLE_TOPIC, PARTITIONS, TOPIC, WAIT_S
from leat_build import built
from leat_system import until

HERE = pathlib.Path(__file__).resolve().parent
LIBRARIES = ("Java", "librdkafka", "libleat")
BACKOFFS = {"default": {}, "short": {"retry.backoff.ms": "10", "retry.backoff.max.ms": "50",
                                     "reconnect.backoff.ms": "10",
                                     "reconnect.backoff.max.ms": "50"}}
RECORDS_PER_TICK = 6  # of each producer, to consecutive partitions: two for each broker
TICKS_PER_CYCLE = math.ceil(PARTITIONS / RECORDS_PER_TICK)


def client_command(library: str) -> list[str]:
    """Installs the library if it is missing."""
    if library == "libleat":
        return [built("tests/bench/failover_libleat")]
    if library == "librdkafka":
        return [*programs.CLIENTS["confluent-kafka"].install(HERE / "failover_librdkafka.py")]
    *java, jars, _ = programs.CLIENTS["java-4"].ready()
    source = HERE / "FailoverClient.java"
    classes = programs.installed("failover", jars + source.read_text(), lambda folder:
                                 programs.build_program("javac", "-d", folder, "-cp", jars, source))
    return [*java, f"{jars}:{classes}", source.stem]


class Client:
    """A committer if it has a group, otherwise a producer."""

    def __init__(self, home: pathlib.Path, library: str, backoff: str, group: str = "") -> None:
        role, topic = ("commit", IDLE_TOPIC) if group else ("produce", TOPIC)
        self.name, self.group = f"{role}-{library}-{backoff}", group
        self.partitions = itertools.cycle(range(PARTITIONS))
        self.pending: dict[int, float] = {}  # when each operation was submitted
        self.acknowledged: set[int] = set()
        self.longest_s = 0.0  # infinite after a failed operation
        self.log_path = home / f"{self.name}.log"
        settings = {"bootstrap.servers": BOOTSTRAP, **BACKOFFS[backoff],
                    **({"group.id": group} if group else {})}
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*client_command(library), role, topic, *itertools.chain(*settings.items())],
                stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log, text=True,
                env=clean_environment())
        threading.Thread(target=self.read_outcomes, daemon=True).start()

    def submit(self, numbers: Iterator[int]) -> None:
        assert self.process.stdin
        count = int(not self.pending) if self.group else RECORDS_PER_TICK
        batch = dict.fromkeys(itertools.islice(numbers, count), time.monotonic())
        self.pending.update(batch)
        os.write(self.process.stdin.fileno(),
                 "".join(f"{number} {next(self.partitions)}\n" for number in batch).encode())

    def read_outcomes(self) -> None:
        assert self.process.stdout
        for line in self.process.stdout:
            number, _, error = line.strip().partition(" ")
            took_s = math.inf if error else time.monotonic() - self.pending[int(number)]
            if took_s > self.longest_s:
                self.longest_s = took_s
                with open(self.log_path, "a") as log:
                    print(f"{time.time():.3f} longest so far: {took_s:.3f} s {error}", file=log)
            if not error:
                self.acknowledged.add(int(number))
            del self.pending[int(number)]

    def has_finished(self, submitted_before: float) -> bool:
        assert self.process.poll() is None, f"{self.name} has ended"
        return min(self.pending.copy().values(), default=math.inf) >= submitted_before


class Load:
    def __init__(self, clients: list[Client], tick_s: float) -> None:
        self.clients, self.tick_s = clients, tick_s
        self.numbers = itertools.count()
        self.lock = threading.Lock()

    def tick(self) -> None:
        with self.lock:
            for client in self.clients:
                client.submit(self.numbers)

    @contextlib.contextmanager
    def running(self) -> Iterator[None]:
        def tick_until_stopped() -> None:
            while not stopped.wait(self.tick_s):
                self.tick()

        stopped, thread = threading.Event(), threading.Thread(target=tick_until_stopped)
        thread.start()
        try:
            yield
        finally:
            stopped.set()
            thread.join()

    def write_to_all_partitions(self) -> None:
        """Waits for all operations, which do not count as pauses."""
        for _ in range(TICKS_PER_CYCLE):
            self.tick()
        for client in self.clients:
            until(lambda: client.has_finished(math.inf), WAIT_S, f"the end of {client.name}'s work")
            client.longest_s = 0

    def take_pauses(self, deadline: float) -> dict[str, float]:
        """Waits until every partition has taken another record of each producer. Returns each
        client's longest operation since the last call: infinite if it misses the deadline."""
        time.sleep((TICKS_PER_CYCLE + 1) * self.tick_s)
        end = time.monotonic()
        until(lambda: all(client.has_finished(end) for client in self.clients)
              or time.monotonic() > deadline, math.inf)
        pauses = {}
        for client in self.clients:
            pauses[client.name] = client.longest_s if client.has_finished(end) else math.inf
            client.longest_s = 0
        return pauses

    def check_records(self) -> int:
        """The topic must have all acknowledged records. Returns their number."""
        stored = subprocess.check_output(
            [*client_command("librdkafka"), "read", TOPIC, "bootstrap.servers", BOOTSTRAP],
            timeout=WAIT_S)
        acknowledged = {n for client in self.clients if not client.group
                        for n in client.acknowledged}
        missing = acknowledged - set(map(int, stored.split()))
        assert not missing, f"{len(missing)} acknowledged records are missing"
        return len(acknowledged)
