#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""client/examples/copy.c is killed at random, and copies each record exactly once.
LEAT_TEST_SEED repeats the choices of a run."""
import os
import random
import subprocess
import time

from leat_build import built
from leat_system import SystemTest, clean_environment, main, until


class Copiers:
    """Instances of the example that copy `from` to `to`, and their input."""

    def __init__(self, test, leat, addresses, *settings):
        seed = int(os.environ.get("LEAT_TEST_SEED", random.randrange(1 << 32)))
        print(f"seed {seed}")
        self.random = random.Random(seed)
        self.test, self.leat, self.addresses, self.settings = test, leat, addresses, settings
        self.processes, self.written = {}, []

    def start(self, name):
        process = self.processes[name] = subprocess.Popen(
            [built("client/examples/example_copy"), self.addresses, "copy", name, "from", "to",
             "partition.fetch.bytes=1K", *self.settings], env=clean_environment())
        self.test.addCleanup(process.wait)
        self.test.addCleanup(process.kill)

    def kill(self, name):
        process = self.processes.pop(name)
        self.test.assertIsNone(process.poll())
        process.kill()
        process.wait()

    def write(self, count):
        lines = [f"{n % 50}:{n}" for n in range(len(self.written), len(self.written) + count)]
        self.leat("produce", "from", "-K", ":", "-X", "batch.bytes=128", check=True,
                  input="\n".join(lines) + "\n")
        self.written += lines

    def output(self, isolation):
        return self.leat("consume", "to", "-O", "earliest", "-e", "-q", "-f", "%k:%v\\n", "-X",
                         f"isolation.level={isolation}", check=True).stdout.split()

    def ends(self):
        return self.leat("topic", "describe", "to", "-o", "json").stdout

    def has_uncommitted(self):
        return len(self.output("read_uncommitted")) > len(self.output("read_committed"))

    def check(self):
        """Each record once, and in the order of its key."""
        def by_key(lines):
            return sorted(lines, key=lambda line: line.split(":")[0])

        self.write(50)  # whatever is repeated comes before these
        until(lambda: set(self.output("read_committed")) >= set(self.written), what="all copies")
        for process in self.processes.values():
            process.terminate()
            self.test.assertEqual(process.wait(120), 0)
        copies = self.output("read_committed")
        print(f"{len(copies)} copies, {len(self.output('read_uncommitted')) - len(copies)} aborted")
        self.test.assertEqual(len(copies), len(self.written))
        self.test.assertTrue(by_key(copies) == by_key(self.written), "the order differs")


class Copy(SystemTest):
    def test_a_record_that_is_always_refused_ends_the_program(self):
        broker = self.broker()
        broker.leat("topic", "create", "from", check=True)
        broker.leat("topic", "create", "to", "-c", "cleanup.policy=compact", check=True)
        broker.leat("produce", "from", input="no key\n", check=True)
        copiers = Copiers(self, broker.leat, broker.address)
        copiers.start("one")
        self.assertEqual(copiers.processes["one"].wait(60), 1)

    def test_each_record_is_copied_once(self):
        broker = self.broker(args=["--group.heartbeat.interval.ms", "100"])
        broker.leat("topic", "create", "from", "to", "-p", "3", check=True)
        copiers = Copiers(self, broker.leat, broker.address, "retry.backoff.max.ms=50")

        def kill_at_work():
            copiers.write(10000)
            before = copiers.ends()
            copiers.start("one")
            until(lambda: copiers.ends() != before, what="the first copies")
            time.sleep(copiers.random.uniform(0, 0.01))
            copiers.kill("one")

        for _ in range(4):
            kill_at_work()
        until(lambda: copiers.has_uncommitted() or kill_at_work(), what="a kill in a transaction")
        copiers.start("one")
        copiers.check()


if __name__ == "__main__":
    main()
