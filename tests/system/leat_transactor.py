# SPDX-License-Identifier: Apache-2.0
"""libleat's transactions, one call at a time. The commands are in transactor.c."""
import subprocess

from leat_system import clean_environment, program, until


class Transactor:
    """Settings are written with _ for each dot."""

    def __init__(self, test, addresses, **settings):
        settings = {"bootstrap_servers": addresses, "transactional_id": "id", "group_id": "g",
                    "enable_auto_commit": "false", "isolation_level": "read_committed", **settings}
        words = [word for key, value in settings.items() for word in (key.replace("_", "."), value)]
        self.test, self.text = test, ""
        self.process = subprocess.Popen([program("transactor"), *words], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE, text=True, env=clean_environment())
        test.addCleanup(self.close)

    def close(self):
        self.process.stdin.close()
        self.process.stdout.close()
        self.test.assertEqual(self.process.wait(120), 0)

    def call(self, command):
        """The name of its code, after "fatal " if the error is."""
        print(command, file=self.process.stdin, flush=True)
        code, self.text = self.process.stdout.readline().rstrip("\n").split("\t")
        return code

    def expect(self, command, code):
        self.test.assertEqual(self.call(command), code, f"{command}: {self.text}")
        return self.text

    def do(self, *commands):
        """All must succeed; returns the result of the last."""
        return [self.expect(command, "OK") for command in commands][-1]

    def read(self, count=1):
        return [until(lambda: self.do("next"), what="a record") for _ in range(count)]
