#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""R22: a broker that is killed at its N-th system call, over start-up, load with rolling
segments, and recovery.

A dry run under strace writes down which calls each thread makes; from that, strace kills the
broker at one call after the other, by a stride over the whole story that begins at another
place each day (LEAT_SEED=n to have that day again). It must start again each time, recovering
twice must leave the same logs, and `leat verify`, at work all the time, must find every promise
kept.
"""
import datetime
import os
import pathlib
import re
import select
import shutil
import subprocess
import time
import unittest

from leat_system import Broker, SystemTest, clean_environment, main, program, until
from leat_verify import Verifier

SEED = int(os.environ.get("LEAT_SEED") or datetime.date.today().strftime("%Y%m%d"))
DEATHS = int(os.environ.get("LEAT_DEATHS", "16"))  # of each part of the story
OWN = "0" * 31  # the metadata, the groups
SECONDS, LOAD_S = 45, 1.5
CALLS = ("openat,close,mkdir,mkdirat,unlink,unlinkat,rename,renameat,renameat2,ftruncate,"
         "fallocate,write,writev,pwrite64,pwritev,pwritev2,pread64,preadv,fsync,fdatasync,"
         "sync_file_range,getdents64,io_uring_enter,flock,mmap,clone3")
CALL = re.compile(r"(\d+) +(\w+)\((.*)")


def strace_works():
    """Whether we may trace, and kill at a call."""
    if shutil.which("strace") is None:
        return False
    done = subprocess.run(["strace", "-D", "-f", "-o", "/dev/null", "-e",
                           "inject=openat:signal=KILL:when=1", "true"], capture_output=True)
    return done.returncode == -9


class Traced(Broker):
    """leatd below strace: `inject` is where it is to die, None to write calls to `trace`."""

    ARGS = ["--shards", "1", "--journal.file.bytes", "4M", "--journal.files", "4",
            "--memory.hot", "4M"]

    def __init__(self, directory, name, args=()):
        super().__init__(directory, name, [*self.ARGS, *args])
        self.trace = self.directory / f"{name}.trace"
        self.inject = None

    def command(self, *more):
        """strace is the grandchild (-D), so that what is killed by its id is leatd."""
        death = ["-e", f"inject={self.inject[0]}:signal=KILL:when={self.inject[1]}"] \
            if self.inject else []
        return ["strace", "-D", "-f", "-s", "24", "-e", f"trace={CALLS}",
                *death, "-o", "/dev/null" if death else str(self.trace),
                *super().command(*more)]

    def calls(self):
        """The calls of the dry run before it was ready, and those after that no thread made
        as often before: [(name, N-th of its thread)]."""
        starting, working, counts = [], [], {}
        story, most = starting, {}
        for line in self.trace.read_text(errors="replace").splitlines():
            found = CALL.match(line)
            if not found or "resumed>" in line:
                continue
            thread, name, arguments = found.groups()
            if name not in CALLS.split(","):  # strace prints all that it has no name for
                continue
            counts[thread, name] = counts.get((thread, name), 0) + 1
            if counts[thread, name] > most.get(name, 0) or story is starting:
                story.append((name, counts[thread, name]))
            if name == "write" and '"127.0.0.1:' in arguments:
                story, most = working, dict(sorted((n, c) for (_, n), c in counts.items()))
        return starting, working


def along(calls, count, seed):
    """`count` of them, evenly apart, from a beginning that the seed says."""
    stride = max(1, len(calls) // count)
    return calls[seed % stride::stride][:count]


class Sweep(SystemTest):
    def setUp(self):
        if not strace_works():
            raise unittest.SkipTest("NOT RUN: strace is missing or may not trace here")
        super().setUp()
        print(f"LEAT_SEED={SEED}")

    def traced(self, name, args=()):
        broker = Traced(self.directory, name, args)
        self.brokers.append(broker)
        return broker

    def dies(self, broker, seconds):
        """Start it to die where it should; whether it came to that. `seconds` count from when it
        is ready, so a death during the start may take any time."""
        broker.launch()
        until(lambda: select.select([broker.ready_fd], [], [], 1)[0], what="its start or death")
        try:
            broker.process.wait(seconds if os.read(broker.ready_fd, 512) else None)
            died = True
        except subprocess.TimeoutExpired:
            broker.process.kill()
            died = False
        self.assertEqual(broker.wait(), -9, broker.log())
        return died

    def starts(self, broker):
        plain = Broker(self.directory, broker.data.name, Traced.ARGS)
        self.brokers.append(plain)
        plain.listen = broker.listen
        return plain.start()

    def verified(self, data):
        """What `leat log verify` says of every log below `data`."""
        said = {}
        for log in sorted(pathlib.Path(data).glob("**/*.log")):
            done = subprocess.run([program("leat"), "log", "verify", str(log), "-o", "json"],
                                  capture_output=True, text=True, env=clean_environment())
            said[str(log.relative_to(data))] = done.stdout or done.stderr
        return said

    def test_first_start(self):
        """In an empty directory: whatever is there of a beginning, it begins again."""
        broker = self.traced("new")
        broker.start().kill()
        starting, _ = broker.calls()
        died = 0
        for broker.inject in along(starting, DEATHS, SEED):
            shutil.rmtree(broker.data)
            died += self.dies(broker, 0)
            again = self.starts(broker)
            done = again.leat("topic", "create", "t")
            self.assertEqual(done.returncode, 0, f"{broker.inject}: {done.stderr}")
            self.assertEqual(again.stop(), 0)
        print(f"{len(starting)} calls, {died} deaths")
        self.assertGreater(died, DEATHS / 2)

    def load(self, broker, seconds):
        done = broker.leat("topic", "create", "load", "-p", "3", "-c", "segment.bytes=256K")
        self.assertEqual(done.returncode, 0, done.stderr)
        return Verifier(self, broker.address, "load", seconds)

    def recovers_twice(self, data):
        """Of a copy: a second recovery finds what the first left, and leaves it so."""
        copy = pathlib.Path(self.directory) / "copy"
        shutil.copytree(data, copy)
        seen = []
        for _ in range(2):
            broker = self.broker("copy", Traced.ARGS)
            broker.kill()
            seen.append(self.verified(copy))
            self.assertFalse([log for log, said in seen[-1].items() if '"damaged":0' not in said])
        # The broker's own logs tell of each start; all others are as the first left them.
        self.assertEqual(*({log: said for log, said in each.items() if OWN not in log}
                           for each in seen))
        shutil.rmtree(copy)

    def dry_run(self, broker):
        """The calls of one start on what is there, of recovery, and of a while of load."""
        broker.inject = None
        broker.start()
        end = time.monotonic() + LOAD_S
        until(lambda: time.monotonic() > end, LOAD_S + 5)
        broker.kill()
        return broker.calls()

    def test_start_load_roll_and_recovery(self):
        """Wherever it dies, it starts again, and the client finds everything. A sweep that is too
        slow to reach half of its calls is repeated with more time."""
        self.assertTrue(any(self.sweep(scale) for scale in (1, 3, 8)))

    def sweep(self, scale):
        broker = self.traced(f"broker-{scale}", ["--disk.io", "posix"])
        broker.start()
        client = self.load(broker, SECONDS * scale)
        end = time.monotonic() + LOAD_S
        until(lambda: time.monotonic() > end, LOAD_S + 5)
        broker.kill()
        starting, working = self.dry_run(broker)
        deaths = [call for pair in zip(along(starting, DEATHS, SEED), along(working, DEATHS, SEED))
                  for call in pair]
        tried = died = twice = 0
        for broker.inject in deaths:
            if client.poll() is not None:
                break
            tried += 1
            died += self.dies(broker, 2 * LOAD_S * scale)
            if tried % 4 == 1:
                self.recovers_twice(broker.data)
                twice += 1
            self.starts(broker).kill()
        self.starts(broker)
        print(f"{len(starting)} calls to start, {len(working)} under load, {tried} tried, "
              f"{died} deaths, {twice} recovered twice")
        client.verdict()
        return died > tried / 2


if __name__ == "__main__":
    main()
