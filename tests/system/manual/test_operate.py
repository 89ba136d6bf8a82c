#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Pages of docs/deploy, docs/operate and docs/troubleshoot, run as printed. The other procedures
are run by the tests of their features, in cluster/ and cli/."""
import json
import pathlib
import re
import subprocess
import unittest

from leat_pages import Page
from leat_system import ROOT, Broker, SystemTest, clean_environment, free_port, main, program, until

DOCS = ROOT / "docs"
RECORDS = "".join(f"{n}:{n}\n" for n in range(100))


def sections(page):
    """{anchor: text up to the next heading}"""
    parts = re.split(r"(?m)^#+ (.*)\n", page.read_text())
    return {re.sub(r"[^\w -]", "", title.lower()).replace(" ", "-"): text
            for title, text in zip(parts[1::2], parts[2::2], strict=True)}


class Troubleshooting(unittest.TestCase):
    def test_the_index_leads_to_a_section_on_each_kind_of_problem(self):
        table = (ROOT / "broker/core/shard/problems.def").read_text()
        index = (DOCS / "troubleshoot/README.md").read_text()
        listed = []
        for page, anchor, kinds in re.findall(r"(?m)^\| \[.*\]\((.+)#(.+)\) \|(.*)\|$", index):
            section = sections(DOCS / "troubleshoot" / page)[anchor]
            for kind in re.findall(r"`(\w+)`", kinds):
                self.assertIn(f"`{kind}`", section)
                listed.append(kind)
        self.assertCountEqual(listed, re.findall(r'(?m)^PROBLEM\(\w+,\s*"(\w+)"', table))


class Configured(Broker):
    """A broker that is started with its file, as the systemd unit does."""

    def __init__(self, directory, config):
        super().__init__(directory, config.stem)
        self.config = config

    def command(self, *more):
        return [program("leatd"), "--config", str(self.config), "--data", str(self.data),
                "--cluster.secret.file", str(self.config.with_name("cluster.secret")),
                "--http.listen", "127.0.0.1:0", "--log.format", "json", *more]


class Procedures(SystemTest):
    def leat(self, line, text=""):
        done = subprocess.run(
            [program("leat"), *line.split()], input=text, text=True, capture_output=True,
            timeout=120, cwd=self.directory,
            env=clean_environment(XDG_CONFIG_HOME=self.directory, LEAT_BROKERS=self.bootstrap))
        self.assertEqual(done.returncode, 0, f"{line}: {done.stdout}{done.stderr}")
        return done.stdout

    def rows(self, line):
        return json.loads(self.leat(line + " -o json"))["items"]

    def page(self, name, **variables):
        return Page(self, name, LEAT_BROKERS=self.bootstrap, **variables)

    def start(self, *ids):
        files = pathlib.Path(self.directory) / "cluster"
        started = [Configured(self.directory, files / f"node-{n}.conf").launch() for n in ids]
        self.brokers.extend(started)
        return [broker.wait_ready() for broker in started]

    def lag(self):
        return sum(row["records"] for row in self.rows("group lag billing"))

    def test_one_broker(self):
        broker = self.broker(args=("--group.lag.warning.ms", "1s"))
        self.bootstrap = broker.address
        self.leat("topic create orders -p 2")
        self.leat("produce orders -K :", RECORDS)
        self.leat("consume orders -g billing -O earliest -c 100")
        self.page("troubleshoot/clients.md", BOOTSTRAP=broker.address).run()

        offsets = self.page("operate/offsets.md")
        self.assertIn("orders", offsets.run())
        offsets.run()
        self.assertEqual(self.lag(), 100)
        self.assert_lag_alerts(broker)
        undo, = pathlib.Path(self.directory).glob("billing-*")
        offsets.run(UNDO=undo)
        self.assertEqual(self.lag(), 0)
        offsets.run()
        self.assertEqual(self.rows("group list"), [])

        self.assertRegex(self.page("operate/tuning.md", DIR=self.directory).run(), "(?m)^limit")
        broker.stop()
        self.page("troubleshoot/first-compaction.md", DATA=broker.data).run()

    def assert_lag_alerts(self, broker):
        page = sections(DOCS / "operate/monitoring.md")["alert-on-consumer-lag"]
        selectors = re.findall(r"(leat_\w+)\{(.*?)\}", page)
        self.assertTrue(selectors)

        def fires(name, labels):
            return any(line.startswith(name + "{") and float(line.split()[-1]) > 0
                       and all(label in line for label in labels.split(","))
                       for line in broker.http("/metrics")[2].splitlines())

        until(lambda: all(fires(*selector) for selector in selectors), 30, "the alerts")
        self.assertEqual(len(self.rows("group lag --over 99")), 1)
        self.assertEqual(self.rows("group lag --over 100"), [])

    def test_a_cluster_is_deployed_restarted_and_shrunk(self):
        at = {n: f"127.0.0.1:{free_port()}" for n in range(1, 5)}
        self.bootstrap = f"{at[1]},{at[2]}"
        systemd = self.page("deploy/systemd.md", FIRST=at[1], SECOND=at[2], THIRD=at[3])
        systemd.run()
        brokers = self.start(1, 2, 3)
        systemd.run()
        self.leat("topic create orders -p 3")
        self.leat("produce orders -K :", RECORDS)
        self.page("deploy/checklist.md", DURATION="1s").run()

        for broker in brokers:
            self.page("operate/rolling-restart.md", COUNT=3).run()
            broker.restart()
        self.page("operate/rolling-restart.md", COUNT=3).run()
        self.assertEqual(self.rows("partition list --under-replicated"), [])
        self.page("operate/upgrade.md").run()

        self.leat(f"broker add 4@{at[4]} --out cluster")
        self.start(4)
        self.leat("cluster wait --count 4 --timeout 60s")
        decommission = self.page("operate/decommission.md", ID=3, OTHER=4)
        decommission.run()
        decommission.run()
        brokers[2].stop()
        decommission.run()
        self.assertEqual([(row["node"], row["voter"]) for row in self.rows("broker list")],
                         [(1, True), (2, True), (4, True)])
        read = self.leat("consume orders -O earliest -e -f %k:%v\\n")
        self.assertCountEqual(read.splitlines(), RECORDS.splitlines())


if __name__ == "__main__":
    main()
