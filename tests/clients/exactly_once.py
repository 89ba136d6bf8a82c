# SPDX-License-Identifier: Apache-2.0
"""The scenario that all transactional programs must pass.

Numbers flow into a program, which writes them to the topic `output` on three brokers. Each broker
is killed in turn, so every leader and coordinator fails over, and the program is killed twice.
Each number must be in the output once, for a consumer that reads all along and for one that reads
afterwards. The consumer is kcat.
"""
import collections
import functools
import pathlib
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Sequence
from typing import IO, Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_cluster import Cluster, ClusterTest
from leat_system import clean_environment, program, until

TIMEOUT_S = 180
BROKER_ARGS = ("--group.initial.rebalance.delay.ms", "0", "--group.session.timeout.ms", "6s",
               "--group.heartbeat.interval.ms", "300")


class ExactlyOnceTest(ClusterTest):  # type: ignore[misc]
    hang_s: float | None = None  # a program without output for this long is restarted

    def setUp(self) -> None:
        super().setUp()
        self.folder = pathlib.Path(self.directory)
        self.servers: Cluster = self.cluster(3, BROKER_ARGS)
        self.sent = 0
        self.input_ends = threading.Event()

    def spawn(self, command: Sequence[object], **options: Any) -> subprocess.Popen[bytes]:
        process = subprocess.Popen(list(map(str, command)), env=clean_environment(), **options)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def consumer(self, *more: str) -> list[str]:
        return ["kcat", "-C", "-b", self.servers.addresses, "-t", "output", "-q", "-u", "-E",
                "-X", "topic.metadata.refresh.interval.ms=500", "-X", "fetch.wait.max.ms=100",
                "-X", "reconnect.backoff.max.ms=500", *more]

    def read_output(self, isolation: str = "read_committed") -> list[str]:
        return subprocess.check_output(self.consumer("-e", "-X", f"isolation.level={isolation}"),
                                       text=True, timeout=TIMEOUT_S).split()

    def input_topic(self) -> IO[bytes]:
        self.servers.create("input", 3)
        pipe = self.spawn([program("leat"), "produce", "input", "-b", self.servers.addresses, "-q",
                           "-K", " ", "--timeout", f"{TIMEOUT_S}s"], stdin=subprocess.PIPE).stdin
        assert pipe is not None
        return pipe

    def feed(self, sink: IO[bytes], line: str) -> None:
        with sink:
            while not self.input_ends.wait(0.03):
                sink.write("".join(line.format(self.sent + n) for n in range(5)).encode())
                sink.flush()
                self.sent += 5

    def start_program(self) -> None:
        with open(self.folder / "program.log", "wb") as log:
            self.process = self.spawn(self.command(), stdout=log, stderr=log)
        self.active_at = time.monotonic()

    def print_log(self, reason: str) -> None:
        log = (self.folder / "program.log").read_text(errors="replace")
        print(f"---- the program {reason} ----\n{log[-1500:]}", flush=True)

    def kill_program(self) -> None:
        self.process.kill()
        self.process.wait()

    def supervise(self) -> None:
        """Called while the test waits for output."""
        if self.process.poll() is not None:
            self.print_log("has exited")
            self.start_program()
        elif self.hang_s and time.monotonic() > self.active_at + self.hang_s:
            self.print_log("hangs")
            self.kill_program()
            self.start_program()

    def await_output(self, when: str, more: int = 20) -> None:
        """Until all input so far, and `more`, has been copied."""
        wanted = set(map(str, range(self.sent + more)))
        self.active_at = time.monotonic()

        def is_copied() -> bool:
            self.supervise()
            if self.reader.poll() is not None:
                self.fail("kcat has exited: " + (self.folder / "reader.log").read_text()[-1500:])
            return wanted <= set((self.folder / "output").read_text().split())
        try:
            until(is_copied, TIMEOUT_S, f"the output {when}")
        except AssertionError:
            self.print_log("has not copied everything")
            raise

    def kill_each_broker(self) -> None:
        for node in self.servers.nodes:
            node.kill()
            if node.id == 2:
                self.kill_program()
                self.start_program()
            self.await_output(f"without broker {node.id}")
            node.start()
            topics = [row["name"] for row in self.servers.json("topic", "list")["items"]]
            for topic in (*topics, "__groups"):
                until(functools.partial(self.servers.in_sync, topic), what=f"{topic} in sync")

    def check_exactly_once(self, command: Callable[[], Sequence[object]],
                           file: pathlib.Path | None = None) -> None:
        """The input goes to the file, or else to the topic `input`."""
        self.command = command
        self.servers.create("output", 3)
        feeder = threading.Thread(target=self.feed, args=(
            (file.open("ab"), "{0}\n") if file else (self.input_topic(), "{0} {0}\n")))
        feeder.start()
        self.addCleanup(self.input_ends.set)
        with open(self.folder / "output", "wb") as out, \
                open(self.folder / "reader.log", "wb") as errors:
            self.reader = self.spawn(self.consumer(), stdout=out, stderr=errors)
        self.start_program()
        self.await_output("at the start")
        self.kill_program()
        self.start_program()
        self.await_output("after the program was killed")
        self.kill_each_broker()
        self.input_ends.set()
        feeder.join()
        self.await_output("at the end", more=0)
        expected = collections.Counter(map(str, range(self.sent)))
        for values in (self.read_output(), (self.folder / "output").read_text().split()):
            found = collections.Counter(values)
            self.assertEqual((found - expected, expected - found), ({}, {}), "surplus, missing")
        print(f"{self.sent} records, each once")
