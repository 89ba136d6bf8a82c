# SPDX-License-Identifier: Apache-2.0
"""`leat verify` beside a test: a load that believes nothing, while the test does its worst.

    verifier = Verifier(self, broker.address, "orders", seconds=10)
    ...                               # kill, pause, cut off, fill up
    counts = verifier.verdict()       # fails the test unless every promise held
"""
import json
import subprocess

from leat_system import clean_environment, program


class Verifier:
    """It uses a topic that is there, so that a test can look at it before and after."""

    def __init__(self, test, addresses, topic, seconds, rate=20000, args=()):
        self.test = test
        self.process = subprocess.Popen(
            [program("leat"), "verify", "-b", addresses, "--topic", topic, "-d", f"{seconds}s",
             "--rate", str(rate), "--timeout", "30s", "-o", "json", *args],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, text=True, env=clean_environment())
        test.addCleanup(self.process.kill)

    def poll(self):
        return self.process.poll()

    def verdict(self):
        """{what: how many}, as `leat verify` counted. It fails if nothing was acknowledged."""
        out, err = self.process.communicate(timeout=400)
        counts = {row["name"]: row["count"] for row in json.loads(out or "{}").get("items", [])}
        print({name: count for name, count in counts.items() if count} or err)
        self.test.assertEqual(self.process.returncode, 0, err + out)
        return counts
