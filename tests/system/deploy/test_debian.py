#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The Debian packages, built from this tree and taken to a machine with systemd: installed,
started, used, replaced by newer ones, removed and purged. LEAT_TEST_DEBS names a folder with
packages that are there already."""
import functools
import json
import os
import pathlib
import subprocess
import unittest

import leat_machine
from leat_build import ROOT
from leat_machine import Machine
from leat_system import SystemTest, until
from releases import NEWEST_LEVEL

from data import make_level1

AT = {"leatd": 34001, "leatd@second": 34003}
CONF, DATA = "etc/leatd/leatd.conf", "var/lib/leatd"


@functools.cache
def packages() -> list[pathlib.Path]:
    folder = pathlib.Path(os.environ.get("LEAT_TEST_DEBS", ROOT / "build/debian"))
    if "LEAT_TEST_DEBS" not in os.environ:
        leat_machine.run(ROOT / "deploy/debian/build", folder)
    return [deb for deb in sorted(folder.glob("*.deb")) if "-dbgsym" not in deb.name]


def settings(unit: str) -> str:
    port = AT[unit]
    return f"listen = 127.0.0.1:{port}\nhttp.listen = 127.0.0.1:{port + 1}\n"


class Packages(SystemTest):
    machine: Machine

    def setUp(self) -> None:
        super().setUp()
        self.machine = Machine(leat_machine.base(packages()), pathlib.Path(self.directory))
        self.addCleanup(self.machine.stop)
        for deb in packages():
            (self.machine.root / "root" / deb.name).write_bytes(deb.read_bytes())

    def install(self, *options: str) -> None:
        self.machine.run("apt-get", "install", "-y", *options,
                         *(f"/root/{deb.name}" for deb in packages()))

    def leat(self, *args: str, unit: str = "leatd",
             say: str = "") -> subprocess.CompletedProcess[str]:
        told = self.machine.run("leat", "-b", f"127.0.0.1:{AT[unit]}", *args, say=say)
        return subprocess.CompletedProcess(args, 0, told, "")

    def property(self, unit: str, name: str) -> str:
        return self.machine.run("systemctl", "show", "-P", name, unit).strip()

    def write(self, path: str, text: str) -> pathlib.Path:
        file = self.machine.root / path
        file.parent.mkdir(exist_ok=True)
        file.write_text(text)
        return file

    def test_from_installation_to_purge(self) -> None:
        self.machine.start()
        self.install()
        example = (ROOT / "deploy/leatd.conf.example").read_text()
        self.assertEqual((self.machine.root / CONF).read_text(), example)
        for unit in AT:  # a broker that starts before it has its settings founds a cluster
            self.assertEqual(self.property(unit, "ActiveState"), "inactive")

        conf = self.write(CONF, settings("leatd"))
        self.write("etc/leatd/second.conf", settings("leatd@second"))
        before = {}
        for unit in AT:
            self.machine.run("systemctl", "enable", "--now", unit)
            self.leat("topic", "create", "orders", unit=unit)
            self.leat("produce", "orders", unit=unit, say=f"kept by {unit}\n")
            before[unit] = self.property(unit, "MainPID")

        self.install("--reinstall")
        self.assertEqual(conf.read_text(), settings("leatd"))
        for unit in AT:
            self.assertEqual(self.property(unit, "ActiveState"), "active")
            self.assertNotEqual(self.property(unit, "MainPID"), before[unit])
            self.assertEqual(self.leat("consume", "orders", "-e", "-q", unit=unit).stdout,
                             f"kept by {unit}\n")

        self.machine.run("apt-get", "remove", "-y", "leatd")
        for unit in AT:
            self.assertEqual(self.property(unit, "ActiveState"), "inactive")
        self.assertEqual(conf.read_text(), settings("leatd"))
        conf.unlink()
        self.install()
        self.assertFalse(conf.exists())  # whoever removes it does not want it back
        self.write(CONF, settings("leatd"))
        self.machine.run("systemctl", "start", "leatd")
        self.assertEqual(self.leat("consume", "orders", "-e", "-q").stdout, "kept by leatd\n")

        self.machine.run("apt-get", "purge", "-y", "leatd", "leat", "libleat0",
                         "libleat-mock0", "libleat-dev")
        for path in ("etc/leatd", DATA, "usr/share/leat", "usr/include/leat"):
            self.assertFalse((self.machine.root / path).exists(), path)

    def test_data_and_settings_of_the_first_release(self) -> None:
        data = self.machine.root / DATA
        subprocess.run(["tar", "xf", make_level1.ARCHIVE, "-C", self.directory], check=True)
        data.parent.mkdir(exist_ok=True)
        (pathlib.Path(self.directory) / "level1").rename(data)
        told = make_level1.expected(
            json.loads((pathlib.Path(self.directory) / "level1.json").read_text()))
        # Where its `meson install` had them; flags are lines of the file here.
        flags = zip(make_level1.ARGS[::2], make_level1.ARGS[1::2], strict=True)
        text = settings("leatd") + "".join(f"{key[2:]} = {value}\n" for key, value in flags)
        self.write("usr/local/etc/leatd/leatd.conf", text)

        self.machine.start()
        self.install()
        self.assertEqual((self.machine.root / CONF).read_text(), text)
        self.machine.run("systemctl", "start", "leatd")
        self.assertEqual(make_level1.answers(self), told)
        self.leat("cluster", "upgrade", "-y")
        until(lambda: f"version = {NEWEST_LEVEL}\n" in (data / "identity").read_text(),
              what="the newest format")
        self.machine.run("systemctl", "restart", "leatd")
        self.assertEqual(make_level1.answers(self), told)

    def test_without_systemd(self) -> None:
        """As in containers: the user, the settings and the directory are there."""
        root = self.machine.root
        debs = [f"/root/{deb.name}" for deb in packages()]
        leat_machine.run("chroot", root, "dpkg", "-i", *debs)
        done = leat_machine.run("chroot", "--userspec=leatd:leatd", root, "leatd", "--check",
                                "--config", f"/{CONF}", "--data", f"/{DATA}")
        self.assertEqual(done, "the configuration is valid\n")
        self.assertEqual(leat_machine.run("chroot", root, "stat", "-c", "%U %G %a", f"/{DATA}"),
                         "leatd leatd 750\n")
        leat_machine.run("chroot", root, "bash", "-c",
                         ". /usr/share/bash-completion/completions/leat.bash && complete -p leat")


if __name__ == "__main__":
    unittest.main(verbosity=2)
