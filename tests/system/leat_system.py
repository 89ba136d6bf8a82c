# SPDX-License-Identifier: Apache-2.0
"""Real processes for system tests: brokers that start, stop, crash and come back.

    class Restart(SystemTest):
        def test_records_survive(self):
            broker = self.broker()          # started, accepting
            ...
            broker.kill()                   # as a power loss would
            broker.start()
            self.assertEqual(broker.stop(), 0)

Nothing sleeps: a broker is ready when it says so through --ready-fd, and `until` polls a
condition with a deadline. Whatever a test starts is ended with it; when it fails, the
logs of its brokers are printed. leat_build.py knows where the programs are.
LEAT_SHARDS is handed on to every broker: the same tests hold for any number.
"""
import collections
import http.client
import json
import os
import pathlib
import random
import select
import shutil
import signal
import socket
import struct
import subprocess
import tempfile
import time
import unittest

from leat_build import ROOT, built, program, sanitized  # noqa: F401

READY_S = 30
STOP_S = 40
SANITIZED = sanitized()
# Somebody's wish, or what meson.build has for the suite; else brokers choose themselves.
SHARDS = os.environ.get("LEAT_SHARDS") or os.environ.get("LEAT_TEST_SHARDS")
SHARDS = {"LEAT_SHARDS": SHARDS} if SHARDS else {}
# tests/run makes glibc fill every allocation, to expose a use after free. That costs CPU time, and
# makes the unused ends of buffers resident, so tests that measure near a limit turn it off.
PRODUCTION_ALLOCATOR = {"MALLOC_PERTURB_": "0"}


def clean_environment(**extra):
    """Ours without the user's LEAT_ settings and profiles."""
    kept = {k: v for k, v in os.environ.items()
            if not k.startswith("LEAT_") or k.startswith("LEAT_TEST_")}
    absent = os.path.join(tempfile.gettempdir(), f"leat-no-profiles-{os.getpid()}")
    return {**kept, "XDG_CONFIG_HOME": absent, **extra}


def has_ipv6():
    """Whether this machine can talk to itself at ::1."""
    interfaces = pathlib.Path("/proc/net/if_inet6")
    return interfaces.exists() and f"{1:032x}" in interfaces.read_text()


RESERVED = collections.deque()  # bound sockets, the newest last
RESERVED_MAX = 200


def free_port():
    """A port that stays reserved, also while its server restarts: the kernel assigns it to no
    other socket, and only a server that names it and sets SO_REUSEADDR can listen on it.
    LEAT_TEST_PORTS=33000-33999 takes all ports from that range, which must hold some hundred."""
    low, high = map(int, os.environ.get("LEAT_TEST_PORTS", "0-0").split("-"))
    if len(RESERVED) == RESERVED_MAX:
        RESERVED.popleft().close()
    holder = socket.socket()
    while True:
        try:
            holder.bind(("127.0.0.1", random.randint(low, high)))
            break
        except OSError:
            continue
    holder.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    RESERVED.append(holder)
    return holder.getsockname()[1]


def until(condition, seconds=120, what="the condition"):
    """Call `condition` until it returns something true; that is the result."""
    deadline = time.monotonic() + seconds
    pause = 0.001
    while True:
        result = condition()
        if result:
            return result
        if time.monotonic() > deadline:
            raise AssertionError(f"{what} did not come true within {seconds} s")
        select.select([], [], [], pause)
        pause = min(pause * 2, 0.05)


class Broker:
    """One leatd and its data directory."""

    def __init__(self, directory, name="broker", args=(), env=None):
        self.directory = pathlib.Path(directory)
        self.data = self.directory / name
        self.log_path = self.directory / f"{name}.log"
        self.args = list(args)
        self.env = env or {}
        self.leatd = None     # another release's program
        self.wrapper = []     # a command that executes the broker's
        self.process = None
        self.listen = f"127.0.0.1:{free_port()}"
        self.address = None   # "127.0.0.1:41234" once it was ready
        self.ready_s = None   # from exec to ready

    def command(self, *more):
        return [self.leatd or program("leatd"), "--data", str(self.data), "--listen", self.listen,
                "--http.listen", "127.0.0.1:0", "--log.format", "json", *self.args, *more]

    def launch(self, *more):
        """Start it without waiting."""
        assert self.process is None or self.process.poll() is not None, "it still runs"
        read_fd, write_fd = os.pipe()
        self.log_start = self.log_path.stat().st_size if self.log_path.exists() else 0
        began = time.monotonic()
        with open(self.log_path, "ab") as log:
            self.process = subprocess.Popen(
                [*self.wrapper, *self.command("--ready-fd", str(write_fd), *more)],
                pass_fds=[write_fd], stdin=subprocess.DEVNULL, stdout=log, stderr=log,
                env=clean_environment(**SHARDS, **self.env))
        os.close(write_fd)
        self.ready_fd = read_fd
        self.began = began
        return self

    def wait_ready(self, seconds=READY_S):
        """Wait until it accepts; the same port is asked for at the next start."""
        try:
            readable, _, _ = select.select([self.ready_fd], [], [], seconds)
            line = os.read(self.ready_fd, 512).decode() if readable else ""
        finally:
            os.close(self.ready_fd)
            self.ready_fd = None
        if not line:
            code = self.process.poll() if not readable else self.process.wait(10)
            raise AssertionError(f"leatd did not become ready (exit status {code}):\n"
                                 + self.log())
        self.ready_s = time.monotonic() - self.began
        self.address = self.listen = line.strip()
        return self

    def start(self, *more):
        return self.launch(*more).wait_ready()

    def signal(self, number):
        self.process.send_signal(number)

    def wait(self, seconds=STOP_S):
        code = self.process.wait(seconds)
        if getattr(self, "ready_fd", None) is not None:
            os.close(self.ready_fd)
            self.ready_fd = None
        return code

    def stop(self):
        """End it gracefully; returns the exit status."""
        self.signal(signal.SIGTERM)
        return self.wait()

    def kill(self):
        """End it as a crash would: no handler runs, nothing is flushed."""
        self.signal(signal.SIGKILL)
        return self.wait()

    def restart(self):
        assert self.stop() == 0, self.log()
        return self.start()

    def running(self):
        return self.process is not None and self.process.poll() is None

    # ---- looking at it ----

    @property
    def port(self):
        return int(self.address.rsplit(":", 1)[1])

    def log(self):
        """What it has logged since its last start."""
        if not self.log_path.exists():
            return ""
        with open(self.log_path, "rb") as f:
            f.seek(self.log_start)
            return f.read().decode(errors="replace")

    def events(self, name=None):
        """Its log lines as dictionaries, all or those of one event."""
        lines = [json.loads(l) for l in self.log().splitlines() if l.startswith("{")]
        return [l for l in lines if name is None or l["event"] == name]

    def event(self, name):
        return until(lambda: self.events(name), what=f"event {name}")[-1]

    def http(self, path, method="GET", body=None):
        """(status, headers, text) from the operators' port."""
        host, port = self.event("broker.ready")["http"].rsplit(":", 1)
        connection = http.client.HTTPConnection(host, int(port), timeout=10)
        try:
            connection.request(method, path, body=body)
            answer = connection.getresponse()
            return answer.status, dict(answer.getheaders()), answer.read().decode()
        finally:
            connection.close()

    def metrics(self):
        """{'name{labels}': value} of /metrics."""
        status, _, text = self.http("/metrics")
        assert status == 200
        rows = (l.rsplit(" ", 1) for l in text.splitlines() if not l.startswith("#"))
        return {name: float(value) for name, value in rows}

    def _stat(self, key):
        text = pathlib.Path(f"/proc/{self.process.pid}/status").read_text()
        return next(int(l.split()[1]) for l in text.splitlines() if l.startswith(key))

    def rss_kib(self):
        return self._stat("VmRSS:")

    def cpu_s(self):
        text = pathlib.Path(f"/proc/{self.process.pid}/stat").read_text()
        fields = text.rsplit(")", 1)[1].split()
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")

    def leat(self, *args, **options):
        """Run the command-line tool against this broker; a CompletedProcess."""
        options.setdefault("timeout", 60)
        return subprocess.run(
            [program("leat"), *args], text=True, capture_output=True,
            env=clean_environment(LEAT_BROKERS=self.address), **options)


# ---- the native protocol, by hand --------------------------------------------------------

HELLO, METADATA, PRODUCE, FETCH, CREATE_TOPIC = 1, 2, 3, 4, 6
RESPONSE, ERROR, ONE_WAY = 1, 2, 4
PREFACE = b"LEAT\x00\x01\r\n"


def frame(api, header=b"", payload=b"", correlation=0, flags=0):
    body = struct.pack(">HHII", api, flags, correlation, len(header)) + header + payload
    return struct.pack(">I", len(body)) + body


def kafka_frame(key, version, body, correlation=1):
    """A request as Kafka's clients frame it, from one without a name."""
    head = struct.pack(">HHIh", key, version, correlation, -1)
    return struct.pack(">I", len(head) + len(body)) + head + body


class Peer:
    """A raw connection, for those who do not keep the rules."""

    def __init__(self, broker, greet=True, timeout=20):
        host, port = broker.address.rsplit(":", 1)
        self.socket = socket.create_connection((host, int(port)), timeout=timeout)
        self.rest = b""
        if greet:
            self.send(PREFACE + frame(HELLO, correlation=1))
            assert self.exactly(8) == PREFACE
            assert self.answer()[1] == 1

    def send(self, data):
        self.socket.sendall(data)

    def exactly(self, n):
        """The next `n` bytes; what there is, if the broker closes before."""
        while len(self.rest) < n:
            piece = self.socket.recv(65536)
            if not piece:
                break
            self.rest += piece
        taken, self.rest = self.rest[:n], self.rest[n:]
        return taken

    def answer(self):
        """(api, correlation, flags, header, payload), or None at the end."""
        head = self.exactly(16)
        if len(head) < 16:
            return None
        length, api, flags, correlation, header = struct.unpack(">IHHII", head)
        body = self.exactly(length - 12)
        return api, correlation, flags, body[:header], body[header:]

    def kafka_answer(self):
        """The next answer in Kafka's protocol, without its length; b"" at the end."""
        head = self.exactly(4)
        return self.exactly(struct.unpack(">I", head)[0]) if len(head) == 4 else b""

    def is_closed(self):
        """Read on; True if the broker closes or resets within the socket's timeout."""
        try:
            while self.socket.recv(65536):
                pass
        except ConnectionError:
            pass
        except socket.timeout:
            return False
        return True

    def close(self):
        self.socket.close()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.close()


def error_code(header):
    """`error` of an ErrorResponse: field 1, a varint."""
    if not header or header[0] != 0x08:
        return 0
    value = shift = 0
    for byte in header[1:]:
        value |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            break
    return value


class SystemTest(unittest.TestCase):
    """A test with a directory and brokers that do not outlive it."""

    def setUp(self):
        self.directory = tempfile.mkdtemp(prefix="leat-test-")
        self.brokers = []
        self.addCleanup(shutil.rmtree, self.directory, True)
        self.addCleanup(self._end_brokers)

    def broker(self, name="broker", args=(), env=None, start=True):
        broker = Broker(self.directory, name, args, env)
        self.brokers.append(broker)
        return broker.start() if start else broker

    def _failed(self):
        result = self._outcome.result
        return any(test is self for test, _ in result.failures + result.errors) or any(
            error for _, error in getattr(self._outcome, "errors", []) if error)

    def _end_brokers(self):
        for broker in self.brokers:
            if broker.running():
                broker.process.kill()
                broker.process.wait()
        if self._failed():
            for broker in self.brokers:
                print(f"---- log of {broker.data.name} ----\n{broker.log()[-8000:]}")


class Part(unittest.TestLoader):
    """Of the tests of a program every third from the second on: LEAT_TEST_PART=2/3. The parts
    run side by side, and together they are all."""

    def __init__(self, which):
        super().__init__()
        self.first, self.step = map(int, which.split("/"))
        self.seen = 0

    def getTestCaseNames(self, case):
        names = super().getTestCaseNames(case)
        self.seen += len(names)
        return [name for number, name in enumerate(names, self.seen - len(names) + 1)
                if number % self.step == self.first % self.step]


def main():
    unittest.main(verbosity=2, testLoader=Part(os.environ.get("LEAT_TEST_PART", "1/1")))
