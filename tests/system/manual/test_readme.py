#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The pages that use fixed ports, by copy and paste: their ```sh blocks run as printed, in a
network namespace where those ports are free."""
import os
import pathlib
import pty
import re
import shutil
import signal
import subprocess
import unittest
import urllib.request

from leat_cluster import namespaces_work
from leat_system import ROOT, SystemTest, clean_environment, program


def blocks(page):
    return re.findall(r"```sh\n(.*?)```", page.read_text(), re.S)


BUILD, USE = blocks(ROOT / "README.md")
INSTALLED = "export PATH=$PWD/build/broker/io:$PWD/build/tools/leat:$PATH"


class Building(SystemTest):
    def test_it_needs_nothing_that_only_tests_need(self):
        """The first line, up to what the compiler does, without Debian's package `check`."""
        folders = subprocess.run(["pkg-config", "--variable=pc_path", "pkg-config"],
                                 capture_output=True, text=True, check=True).stdout
        packages = pathlib.Path(self.directory) / "packages"
        packages.mkdir()
        for folder in folders.strip().split(":"):
            for file in pathlib.Path(folder).glob("*.pc"):
                if file.name != "check.pc" and not (packages / file.name).exists():
                    (packages / file.name).symlink_to(file)
        clone = pathlib.Path(self.directory) / "clone"
        shutil.copytree(ROOT, clone, ignore=shutil.ignore_patterns("build", ".git"))
        line = BUILD.splitlines()[0]
        self.assertIn("ninja -C build", line)
        done = subprocess.run(line.replace("ninja -C", "ninja -n -C"), shell=True, cwd=clone,
                              capture_output=True, text=True, check=False,
                              env=clean_environment(PKG_CONFIG_LIBDIR=str(packages)))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assertRegex(done.stdout, "dependency check found: .*NO")
        self.assertNotIn(" tests/", done.stdout)
        for program_built in ("broker/io/leatd", "tools/leat/leat"):
            self.assertRegex(done.stdout, f"Linking target {program_built}\\b")


class Readme(SystemTest):
    def clone(self):
        """A directory that looks like a fresh clone after the build."""
        clone = pathlib.Path(self.directory) / "clone"
        for name, folder in (("leatd", "broker/io"), ("leat", "tools/leat")):
            path = clone / "build" / folder / name
            path.parent.mkdir(parents=True)
            path.symlink_to(program(name))
        return clone

    def paste(self, script):
        if not namespaces_work():
            self.skipTest("NOT RUN: network namespaces are not allowed here")
        shell = subprocess.Popen(
            ["unshare", "-n", "bash", "-e", "-c", f"ip link set lo up\n{script}"],
            cwd=self.clone(), text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
            env=clean_environment(XDG_CONFIG_HOME=self.directory), start_new_session=True)
        try:
            said, _ = shell.communicate(timeout=90)
        except subprocess.TimeoutExpired:
            os.killpg(shell.pid, signal.SIGKILL)
            self.fail("it hangs: " + shell.communicate()[0])
        self.assertEqual(shell.returncode, 0, said)
        return said

    def test_the_quickstart_reads_what_it_published(self):
        done = subprocess.run(
            [ROOT / "deploy/quickstart", "--port", "0", "--keep", "--data", f"{self.directory}/d"],
            capture_output=True, text=True, timeout=300, check=False,
            env=clean_environment(LEAT_TEST_LEATD=program("leatd"), LEAT_TEST_LEAT=program("leat"),
                                  TMPDIR=self.directory))
        for pid in re.findall(r"still running \(pid (\d+)", done.stdout):
            self.addCleanup(os.kill, int(pid), signal.SIGKILL)
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        self.assert_events_flow(done.stdout)

    def assert_events_flow(self, said):
        console = re.search(r"(http://\S+/)#/topics/cpu/chart", said)[1]
        with urllib.request.urlopen(console) as page:
            self.assertIn(b"console/app.js", page.read())
        with urllib.request.urlopen(
                f"{console}v1/topics/cpu/records?offset=latest&wait_ms=30000") as page:
            self.assertIn(b"busy_percent", page.read())

    def test_at_a_terminal_the_quickstart_ends_with_events_in_the_console(self):
        ours, terminal = pty.openpty()
        self.addCleanup(os.close, ours)
        with subprocess.Popen(
                [ROOT / "deploy/quickstart", "--port", "0", ROOT / "LICENSE"], stdin=terminal,
                stdout=terminal, stderr=terminal, start_new_session=True,
                env=clean_environment(LEAT_TEST_LEATD=program("leatd"),
                                      LEAT_TEST_LEAT=program("leat"))) as script:
            os.close(terminal)
            said = b""
            try:
                while b"Ctrl-C stops" not in said:
                    said += os.read(ours, 4096)
                self.assert_events_flow(said.decode())
            except OSError as error:
                self.fail(f"{error}: {said.decode()}")
            finally:
                os.killpg(script.pid, signal.SIGINT)
        self.assertEqual(script.returncode, 0)

    def test_the_page_in_the_archive_leads_to_a_record(self):
        script, = blocks(ROOT / "deploy/archive/README.md")
        said = self.paste(f"ln -s build/broker/io/leatd build/tools/leat/leat .\n"
                          f"trap 'kill $!; wait' EXIT\n{script}")
        self.assertIn("\nhello\n", said)

    def test_a_stranger_reads_the_first_record(self):
        start = BUILD.splitlines()[1].split("#")[0]
        said = self.paste(f"{start} 2>log & broker=$!\n{USE}\nkill $broker; wait $broker\n")
        self.assertIn("\n" + USE.rsplit("# ")[-1], said)

    def test_first_records(self):
        page = ROOT / "docs" / "start/first-records.md"
        start, *steps = blocks(page)
        said = self.paste(f"{INSTALLED}\n{start.strip()} 2>log &\ntrap 'kill $!; wait' EXIT\n"
                          + "echo NEXT\n".join(steps))
        _, consumed, in_group = said.split("NEXT\n")
        shown = re.search(r"```text\n(.*?)```", page.read_text(), re.S)[1]
        self.assertCountEqual(consumed.splitlines(), shown.splitlines())
        for value in ("two oranges", "one pear", "a melon", "six eggs"):
            self.assertEqual(in_group.count(value), 1, in_group)

    def test_the_cluster_works(self):
        steps = blocks(ROOT / "docs" / "start/local-cluster.md")
        said = self.paste("\n".join([INSTALLED, *steps, "test ! -e $C"]))
        for claim in ("100 000 records acknowledged", "\n100000\n", "broker 2 is fenced",
                      "degraded: ", "0 under-replicated"):
            self.assertIn(claim, said)
        self.assertRegex(said, r"payments +5 .* [123],[123],[123] +[123],[123],[123] ")


if __name__ == "__main__":
    unittest.main(verbosity=2)
