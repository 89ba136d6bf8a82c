#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The documented commands work on a minimal Debian 12 and 13 (leat_root.py), as root, and install
what they need.

One system runs, in this order:
- the README's commands that build, start a broker, and write and read a record;
- deploy/archive/build, which packs that build, and the commands of the archive's README;
- one test in each of the builds asan, tsan and fuzz;
- with the README's build, the system tests that depend most on the versions of OpenSSL and Python,
  and deploy/cluster-demo;
- tests/run and the linters, on Debian 13 only: the other tiers run them on Debian 12.
The packages for Kafka's clients, the benchmarks and the other long tests are resolved, not
installed. A second system runs deploy/debian/build, and installs and uses the packages."""
import pathlib
import re
import unittest

from leat_build import ROOT
from leat_root import SOURCES, Root
from leat_system import main

UNIT_TEST = "tests/unit/proto/test_snappy.c"
SYSTEM_TESTS = ("test_client_certificates.py", "test_secure.py", "test_tls.py Clients",
                "test_token_keys.py")
# In place of the time that a person takes to type the next command.
WAIT = "timeout 60 bash -c 'until : </dev/tcp/127.0.0.1/9092; do sleep 0.1; done' 2>/dev/null"


def blocks(page: pathlib.Path) -> list[list[str]]:
    """The lines of each block of commands, without comments."""
    return [[line.split(" #")[0].strip() for line in block.splitlines()]
            for block in re.findall(r"```sh\n(.*?)```", page.read_text(), re.S)]


def script(*lines: str) -> str:
    return "\n".join(lines)


class CleanDebian:
    """The tests of one release, for a subclass that is a TestCase too."""
    version: int

    def clean(self, name: str) -> Root:
        root = Root(self.version, name)
        self.addCleanup(root.close)
        return root

    def test_from_the_sources(self) -> None:
        root = self.clean("sources")
        self.readme(root)
        for step in (self.archive, self.run_tests, self.system_tests, self.cluster_demo,
                     self.other_packages, *([self.linters] if self.version > 12 else [])):
            with self.subTest(step.__name__):
                step(root)

    def readme(self, root: Root) -> None:
        (build, start), use, *_ = blocks(ROOT / "README.md")
        self.assertNotRegex(root.run(build), r"\bwarning: ")
        told = root.run(script(f"{start} &", WAIT, *use), network=False)
        self.assertIn("ann: two oranges\n", told)

    def archive(self, root: Root) -> None:
        start, *use = blocks(ROOT / "deploy/archive/README.md")[0]
        told = root.run(script("deploy/archive/build --build build --out /tmp",
                               "cd /tmp", "tar xf leat-*.tar.gz", "cd leat-*/", start, WAIT, *use),
                        network=False)
        self.assertIn("hello\n", told)

    def run_tests(self, root: Root) -> None:
        for words in (*([""] if self.version > 12 else []), f"asan {UNIT_TEST}",
                      f"tsan {UNIT_TEST}", "fuzz tests/fuzz/fuzz_frame.c"):
            with self.subTest(f"tests/run {words}"):
                told = root.run(f"LEAT_FUZZ_SECONDS=1 tests/run {words}")
                self.assertRegex(told, r"\n[1-9]\d* passed, 0 failed")

    def system_tests(self, root: Root) -> None:
        for name in SYSTEM_TESTS:
            with self.subTest(name):
                root.run(f"LEAT_TEST_BUILD={SOURCES}/build tests/system/run "
                         f"tests/system/security/{name}",
                         network=False)

    def cluster_demo(self, root: Root) -> None:
        told = root.run(f"LEAT_TEST_LEATD={SOURCES}/build/broker/io/leatd "
                        f"LEAT_TEST_LEAT={SOURCES}/build/tools/leat/leat deploy/cluster-demo",
                        network=False)
        self.assertIn("is disconnected from the network", told)
        self.assertIn("Nothing that was acknowledged is missing.", told)

    def other_packages(self, root: Root) -> None:
        root.run(script("echo 'APT::Get::Simulate true;' >/tmp/simulate",
                        *(f"APT_CONFIG=/tmp/simulate deploy/packages {purpose}"
                          for purpose in ("clients", "bench", "machine", "cross"))))

    def linters(self, root: Root) -> None:
        if not (ROOT / ".git").is_dir():
            self.skipTest("NOT RUN: the linters need the history")
        root.copy(ROOT / ".git")
        root.run("tests/run lint")

    def test_debian_packages(self) -> None:
        root = self.clean("packages")
        # The other system has Python by the time it makes the archive.
        self.assertIn("usage: deploy/archive/build", root.run("deploy/archive/build --help"))
        root.run(script("deploy/debian/build", "apt-get install -qy ./build/debian/*.deb"))
        use = blocks(ROOT / "README.md")[1]
        told = root.run(script("leatd --dev &", WAIT, *use), network=False)
        self.assertIn("ann: two oranges\n", told)


class Debian12(CleanDebian, unittest.TestCase):
    version = 12


class Debian13(CleanDebian, unittest.TestCase):
    version = 13


if __name__ == "__main__":
    main()
