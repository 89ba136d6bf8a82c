#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""deploy/release builds all files of a release. Each is used outside the checkout to store records,
lose its broker and read them back; the other architecture's archive runs under qemu."""
import json
import os
import pathlib
import platform
import subprocess
import tempfile
import unittest

import yaml
from test_image import Container, may_isolate

from leat_certificates import Authority
from leat_kubernetes import programs
from leat_root import run
from leat_system import ROOT, Broker, SystemTest, clean_environment, main, program, until

CPUS = {"amd64": "x86_64", "arm64": "aarch64"}
NATIVE = next(arch for arch, cpu in CPUS.items() if cpu == platform.machine())
LINES = "".join(f"{n}\n" for n in range(50000))


class Unpacked(Broker):
    emulator = ()

    def command(self, *more):
        return [*self.emulator, *super().command(*more)]

    def tool(self, *args, **options):
        return subprocess.run([*self.emulator, self.leatd.removesuffix("d"), *args], text=True,
                              capture_output=True, check=True, timeout=600, cwd=self.directory,
                              env=clean_environment(LEAT_BROKERS=self.address, **self.env),
                              **options).stdout


class Release(SystemTest):
    @classmethod
    def setUpClass(cls):
        cls.out = pathlib.Path(cls.enterClassContext(tempfile.TemporaryDirectory("", "leat-test-")))
        run(ROOT / "deploy/release", cls.out)
        cls.version = run(program("leatd"), "--version").split()[1]

    def file(self, suffix):
        return self.out / f"leat-{self.version}{suffix}"

    def stores_records(self, leatd, emulator=(), **env):
        authority = Authority(self.directory)
        broker = Unpacked(self.directory, args=authority.broker_args("optional"), env=env)
        broker.leatd, broker.emulator = leatd, emulator
        self.brokers.append(broker)
        broker.start()
        broker.tool("topic", "create", "t")
        broker.tool("produce", "t", "-X", "security.protocol=ssl", "-X",
                    f"ssl.ca.location={authority.chain}", input=LINES)
        broker.kill()
        broker.start()
        self.assertEqual(broker.tool("consume", "t", "-e"), LINES)
        self.assertEqual(broker.leat("consume", "t", "-e").stdout, LINES)
        self.assertEqual(broker.stop(), 0, broker.log())

    def archive_stores_records(self, arch):
        archive = self.file(f"-linux-{arch}.tar.gz")
        self.assertLess(archive.stat().st_size, 8_000_000)
        run("tar", "-xf", archive, "-C", self.directory, "--strip-components=1")
        listed = json.loads(self.file(f"-linux-{arch}.cdx.json").read_text())["components"]
        openssl = next(part["version"] for part in listed if part["name"] == "libssl-dev")
        self.assertRegex(openssl, r"^3\.5\.")
        self.assertTrue(f"OpenSSL {openssl.partition('-')[0]} ".encode()
                        in pathlib.Path(self.directory, "leat").read_bytes())
        self.stores_records(f"{self.directory}/leatd",
                            () if arch == NATIVE else (f"qemu-{CPUS[arch]}",))

    def test_amd64_archive(self):
        self.archive_stores_records("amd64")

    def test_arm64_archive(self):
        self.archive_stores_records("arm64")

    def test_every_file_has_a_checksum(self):
        checked = run("sh", "-c", 'cd "$0" && sha256sum -c SHA256SUMS', self.out).splitlines()
        self.assertCountEqual([line.removesuffix(": OK") for line in checked],
                              set(os.listdir(self.out)) - {"SHA256SUMS"})

    def test_a_folder_with_files_is_refused(self):
        done = subprocess.run([ROOT / "deploy/release", self.out], capture_output=True, text=True,
                              check=False)
        self.assertEqual((done.returncode, done.stderr),
                         (1, f"deploy/release: {self.out} is not empty\n"))

    def test_debian_packages(self):
        """test_debian.py installs them."""
        for package in ("leatd", "leat", "libleat0"):
            run("dpkg-deb", "-x", next(self.out.glob(f"{package}_*.deb")), self.directory)
        listed = json.loads(self.file(f"-debian-{NATIVE}.cdx.json").read_text())["components"]
        self.assertIn("preact", [part["name"] for part in listed])
        root = pathlib.Path(self.directory)
        self.assertTrue((root / "usr/bin/leatd").samefile(root / "usr/sbin/leatd"))
        self.stores_records(f"{root}/usr/bin/leatd",
                            LD_LIBRARY_PATH=f"{root}/usr/lib/{CPUS[NATIVE]}-linux-gnu")

    @unittest.skipUnless(may_isolate(), "NOT RUN: namespaces need root")
    def test_image(self):
        container = Container(self.file(f"-image-{NATIVE}.tar"), pathlib.Path(self.directory))

        def start():
            container.start()
            self.addCleanup(container.engine.kill)
            until(container.is_healthy, 120, "a healthy container")

        start()
        container.run("leat", "topic", "create", "t", check=True)
        container.run("leat", "produce", "t", input=LINES, check=True)
        os.kill(container.pid, 9)
        container.engine.wait()
        start()
        self.assertEqual(container.run("leat", "consume", "t", "-e").stdout, LINES)
        self.assertEqual(container.stop()[0], 0)

    def test_chart(self):
        """It is the chart from which test_helm.py runs brokers, and names this release's image."""
        packed, source = (run(programs() / "helm", "template", "leat", chart, "--set",
                              "clusterSecret=mine")
                          for chart in (self.file(".tgz"), ROOT / "deploy/helm/leat"))
        self.assertEqual(packed, source)
        brokers = next(o for o in yaml.safe_load_all(packed) if o and o["kind"] == "StatefulSet")
        self.assertEqual(brokers["spec"]["template"]["spec"]["containers"][0]["image"],
                         f"leat:{self.version}")


if __name__ == "__main__":
    main()
