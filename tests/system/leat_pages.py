# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of a page in docs/ as they are printed.

A page's ```sh blocks are its procedure. They name what differs between installations by shell
variables ($LEAT_BROKERS, $DATA), which the page explains and the test provides. Steps that
depend on the installation, such as starting a service, stand in prose between the blocks, and
the test does them there:

    page = Page(self, "operate/replace-disk.md", LEAT_BROKERS=cluster.bootstrap)
    page.run()          # the first block
    cluster.start(2)
    said = page.run()   # the second

The test fails if a command does, or if a block has not run by the end of the test.
"""
import os
import re
import signal
import subprocess

from leat_system import ROOT, clean_environment, program


class Page:
    def __init__(self, test, name, **variables):
        self.test = test
        self.name = name
        self.variables = variables
        self.blocks = re.findall(r"^ *```sh\n(.*?)^ *```", (ROOT / "docs" / name).read_text(),
                                 re.DOTALL | re.MULTILINE)
        test.assertTrue(self.blocks, f"{name} has no commands")
        test.addCleanup(lambda: test.assertEqual(self.blocks, [], f"not run of {name}"))

    def run(self, timeout=180, **variables):
        """Runs the next block in the test's directory; returns its stdout and stderr."""
        block = self.blocks.pop(0)
        folders = [os.path.dirname(program(name)) for name in ("leat", "leatd")]
        given = {key: str(value) for key, value in {**self.variables, **variables}.items()}
        environment = clean_environment(**{"XDG_CONFIG_HOME": self.test.directory, **given})
        environment["PATH"] = os.pathsep.join([*folders, environment["PATH"]])
        with subprocess.Popen(["bash", "-eu", "-o", "pipefail", "-c", block], env=environment,
                              cwd=self.test.directory, text=True, stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                              start_new_session=True) as shell:
            try:
                said, _ = shell.communicate(timeout=timeout)
            except subprocess.TimeoutExpired:
                os.killpg(shell.pid, signal.SIGKILL)
                self.test.fail(f"{self.name} hangs in:\n{block}\n{shell.communicate()[0]}")
        self.test.assertEqual(shell.returncode, 0, f"{self.name}:\n{block}\n{said}")
        return said
