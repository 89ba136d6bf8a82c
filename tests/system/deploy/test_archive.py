#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The archives of both architectures are built, unpacked and used; the foreign one under qemu."""
import platform
import subprocess
import tarfile

from leat_system import ROOT, Broker, SystemTest, clean_environment, main

OUT = ROOT / "build/archive"


class Unpacked(Broker):
    emulator = ()

    def command(self, *more):
        return [*self.emulator, *super().command(*more)]

    def tool(self, *args, **options):
        return subprocess.run([*self.emulator, self.leatd.removesuffix("d"), *args], text=True,
                              capture_output=True, check=True, timeout=60,
                              env=clean_environment(LEAT_BROKERS=self.address), **options).stdout


class Archives(SystemTest):
    def survives(self, arch, cpu):
        subprocess.run([ROOT / "deploy/packages", "cross"], check=True)
        subprocess.run([ROOT / "deploy/archive/build", arch], check=True, stdout=subprocess.DEVNULL)
        archive = max(OUT.glob(f"leat-*-linux-{arch}.tar.gz"), key=lambda f: f.stat().st_mtime)
        self.assertLess(archive.stat().st_size, 8_000_000)
        subprocess.run(["sha256sum", "-c", f"{archive.name}.sha256"], cwd=OUT, check=True)
        with tarfile.open(archive) as packed:
            packed.extractall(self.directory)

        broker = Unpacked(self.directory)
        broker.leatd = f"{self.directory}/{archive.name.removesuffix('.tar.gz')}/leatd"
        broker.emulator = () if platform.machine() == cpu else (f"qemu-{cpu}",)
        self.brokers.append(broker)
        broker.start()
        lines = "".join(f"{n}\n" for n in range(50000))
        broker.tool("topic", "create", "t")
        broker.tool("produce", "t", input=lines)
        broker.kill()
        broker.start()
        self.assertEqual(broker.tool("consume", "t", "-e"), lines)
        self.assertEqual(broker.leat("consume", "t", "-e").stdout, lines)
        self.assertEqual(broker.stop(), 0, broker.log())

    def test_amd64(self):
        self.survives("amd64", "x86_64")

    def test_arm64(self):
        self.survives("arm64", "aarch64")


if __name__ == "__main__":
    main()
