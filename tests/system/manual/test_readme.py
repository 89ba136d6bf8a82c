#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The README by copy and paste: what stands between its ```sh lines is run as it is printed,
in a network of its own, where its ports are free."""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import unittest

from leat_cluster import namespaces_work
from leat_system import ROOT, SystemTest, clean_environment, program


PAGE = (ROOT / "README.md").read_text()
BUILD, USE, CLUSTER = re.findall(r"```sh\n(.*?)```", PAGE, re.S)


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

    def test_the_page_in_the_archive_leads_to_a_record(self):
        page = (ROOT / "deploy/archive/README.md").read_text()
        script = re.findall(r"```sh\n(.*?)```", page, re.S)[0]
        said = self.paste(f"ln -s build/broker/io/leatd build/tools/leat/leat .\n"
                          f"trap 'kill $!; wait' EXIT\n{script}")
        self.assertIn("\nhello\n", said)

    def test_a_stranger_reads_the_first_record(self):
        start = BUILD.splitlines()[1].split("#")[0]
        said = self.paste(f"{start} 2>log & broker=$!\n{USE}\nkill $broker; wait $broker\n")
        self.assertIn("\n" + USE.rsplit("# ")[-1], said)

    def test_the_cluster_works(self):
        said = self.paste(f"{CLUSTER}\nkill ${{pid[*]}}; wait\nrm -r $C\n")
        for claim in ("100 000 records acknowledged", "\n100000\n", "broker 2 is fenced",
                      "degraded: ", "0 under-replicated"):
            self.assertIn(claim, said)
        self.assertRegex(said, r"payments +5 .* [123],[123],[123] +[123],[123],[123] ")


if __name__ == "__main__":
    unittest.main(verbosity=2)
