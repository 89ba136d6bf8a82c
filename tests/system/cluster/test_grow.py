#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The pages on adding, replacing and balancing brokers, run as printed, and what their
commands refuse."""
import json
import os
import pathlib
import pty
import shutil
import subprocess

from leat_cluster import free_port, spread
from leat_pages import Page
from leat_system import Broker, SystemTest, clean_environment, main, program, until

RECORDS = "".join(f"{n}:{n:01000}\n" for n in range(600))


class Configured(Broker):
    """A broker that is started with its file."""

    def __init__(self, directory, config):
        super().__init__(directory, config.stem)
        self.config = config

    def command(self, *more):
        return [program("leatd"), "--config", str(self.config), "--data", str(self.data),
                "--http.listen", "127.0.0.1:0", "--log.format", "json", *more]


class Grow(SystemTest):
    def setUp(self):
        super().setUp()
        self.at = {n: f"127.0.0.1:{free_port()}" for n in range(1, 6)}
        self.files = pathlib.Path(self.directory) / "cluster"
        self.variables = {"LEAT_BROKERS": ",".join(self.at[n] for n in (1, 2, 3))}

    def leat(self, line, code=0, text=""):
        done = subprocess.run(
            [program("leat"), *line.split()], input=text, text=True, capture_output=True,
            timeout=120, cwd=self.directory,
            env=clean_environment(XDG_CONFIG_HOME=self.directory, **self.variables))
        self.assertEqual(done.returncode, code, f"{line}: {done.stdout}{done.stderr}")
        return done.stderr if code else done.stdout

    def rows(self, line):
        return json.loads(self.leat(line + " -o json"))["items"]

    def start(self, *ids):
        started = [Configured(self.directory, self.files / f"node-{n}.conf").launch() for n in ids]
        self.brokers.extend(started)
        return [broker.wait_ready() for broker in started]

    def found(self, flags=""):
        nodes = " ".join(f"--node {n}@{self.at[n]}" for n in (1, 2, 3))
        self.leat(f"cluster format {nodes} --out cluster {flags} "
                  f"--secret-path {self.files}/cluster.secret")
        if flags:
            self.variables["LEAT_PROFILE"] = "secure"
        started = self.start(1, 2, 3)
        self.leat("cluster wait --count 3 --healthy --timeout 60s")
        return started

    def fill(self, flags):
        self.leat(f"topic create orders {flags}")
        self.leat("produce orders -K :", text=RECORDS)

    def assert_all_records(self):
        read = self.leat("consume orders -O earliest -e -f %k:%v\\n")
        self.assertEqual(sorted(read.splitlines()), sorted(RECORDS.splitlines()))

    def assert_even(self, column):
        counts = [row[column] for row in self.rows("broker list")]
        self.assertLessEqual(max(counts) - min(counts), 1, f"{column}: {counts}")

    def voters(self):
        return [row["node"] for row in self.rows("broker list") if row["voter"]]

    def test_a_broker_is_added_to_a_secure_cluster(self):
        self.found("--secure")
        self.fill("-p 11")
        self.assertIn("is running at", self.leat(f"broker add 2@{self.at[4]}", 1))
        self.assertIn("is running at", self.leat(f"broker add 4@{self.at[2]}", 1))
        self.assertIn("cannot reach", self.leat("broker add 4@d.example:9092", 1))
        self.assertIn("--authority", self.leat(f"broker add 4@{self.at[4]} --out elsewhere", 1))
        self.assertIn("KEY=VALUE", self.leat(f"broker add 4@{self.at[4]} -c rack", 1))
        self.leat(f"broker add 4@{self.at[4]} 4@{self.at[5]}", 2)
        page = Page(self, "operate/add-broker.md", NEW=self.at[4], **self.variables)
        page.run()
        self.assertIn("min.insync.replicas = 2\n", (self.files / "node-4.conf").read_text())
        self.assertEqual((self.files / "node-4.key").stat().st_mode & 0o777, 0o600)
        self.start(4)
        page.run()
        self.assertEqual(sorted(row["replicas"] for row in self.rows("broker list")),
                         [20, 20, 20, 21])
        self.assert_even("leaders")
        self.assertEqual(self.voters(), [1, 2, 3])
        self.assert_all_records()

    def test_one_broker_becomes_three_and_may_then_fail(self):
        self.files.mkdir()
        config = self.files / "node-1.conf"
        config.write_text(f"listen = {self.at[1]}\n")
        first, = self.start(1)
        self.fill("-p 6")
        self.leat("consume orders -g billing -O earliest -c 600")
        page = Page(self, "operate/one-to-three.md", LEAT_BROKERS=self.at[1], CONFIG=config,
                    SECOND=self.at[2], THIRD=self.at[3])
        page.run()
        first.restart()
        others = self.start(2, 3)
        said = page.run()
        self.assertEqual(self.voters(), [1, 2, 3])
        until(lambda: {(len(row["in_sync"]), row["min_in_sync"])
                       for row in self.rows("partition list")} == {(3, 2)}, 30,
              "three in-sync replicas and a minimum of two")
        controllers = said[said.index("controllers = "):].splitlines()[0]
        until(lambda: "controllers_outdated" in self.leat("cluster problems -o json"), 30)
        for broker in first, *others:
            lines = broker.config.read_text().splitlines()
            broker.config.write_text("".join(
                (controllers if line.startswith("controllers") else line) + "\n" for line in lines))
        until(lambda: "controllers_outdated" not in self.leat("cluster problems -o json"), 60)
        first.restart()
        self.leat("cluster wait --count 3 --healthy --timeout 60s")
        first.stop()
        shutil.rmtree(first.data)
        first.start()
        self.leat("cluster wait --count 3 --healthy --timeout 60s")
        first.stop()
        self.leat("produce orders", text="last\n")
        self.assertEqual(self.leat("consume orders -g billing -O earliest -c 1"), "last\n")

    def test_a_broker_for_another_host_keeps_paths_and_listeners(self):
        """The tool does not take LOCALHOST for a loopback address. Broker 2 is never started."""
        self.files.mkdir()
        port, outside = self.at[1].split(":")[1], self.at[5].split(":")[1]
        (self.files / "node-1.conf").write_text(
            f"listen = {self.at[1]},OUT://{self.at[5]}\nrack = a\nretention.ms = 3d\n"
            f"advertise = LOCALHOST:{port},OUT://{self.at[5]}\n")
        first, = self.start(1)
        self.variables["LEAT_BROKERS"] = self.at[1]
        self.assertIn("-c rack=NAME", self.leat("broker add 2@b.example:9092 --out new", 1))
        self.leat("broker add 2@b.example:9092 --out new -c rack=b")
        written = (self.files.parent / "new" / "node-2.conf").read_text().splitlines()
        for line in (f"listen = 0.0.0.0:9092,OUT://0.0.0.0:{outside}",
                     f"advertise = b.example:9092,OUT://b.example:{outside}",
                     f"controllers = 1@LOCALHOST:{port}", f"data = {first.data}",
                     "rack = b", "retention.ms = 3d",
                     "cluster.secret.file = /etc/leatd/cluster.secret"):
            self.assertIn(line, written)

    def test_a_lost_machine_is_replaced(self):
        lost = self.found()[2]
        self.fill("-p 6")
        lost.kill()
        until(lambda: self.rows("broker list")[2]["state"] == "fenced", 60, "the fencing")
        self.assertIn("broker 3 is down", self.leat("cluster balance -y", 6))
        page = Page(self, "operate/replace-machine.md", NEW=self.at[4], **self.variables)
        page.run()
        fourth, = self.start(4)
        page.run()
        self.assertEqual(self.voters(), [1, 2, 4])
        self.assertEqual({tuple(sorted(row["in_sync"])) for row in self.rows("partition list")},
                         {(1, 2, 4)})
        fourth.stop()
        until(lambda: self.rows("broker list")[2]["state"] == "fenced", 60, "the fencing")
        page.run(NEW=self.at[5])
        fourth.config = self.files.parent / "moved" / "node-4.conf"
        fourth.start()
        self.leat("cluster wait --count 3 --healthy --timeout 60s")
        until(lambda: self.at[5] in self.leat("cluster quorum"), 60, "the voter's new address")
        self.assert_all_records()

    def test_an_outdated_plan_is_refused_and_a_stuck_drain_names_the_way_out(self):
        three = self.found()[2]
        self.leat("topic create t -p 1 -r 1 -c min.insync.replicas=1")
        ours, theirs = pty.openpty()
        self.addCleanup(os.close, ours)
        with subprocess.Popen([program("leat"), "topic", "replicate", "t", "-r", "2"],
                              stdin=theirs, stdout=theirs, stderr=theirs,
                              env=clean_environment(**self.variables)) as waiting:
            os.close(theirs)
            try:
                said = b""
                while b"Continue?" not in said:
                    said += os.read(ours, 4096)
                self.leat("partition move t/0 --to 1,2,3")
                os.write(ours, b"y\n")
                self.assertEqual(waiting.wait(60), 1)
            finally:
                waiting.kill()
        self.assertIn(b"nothing is moved", os.read(ours, 4096))

        self.leat("partition move t/0 --to 3")
        self.leat("partition moves --watch")
        three.stop()
        until(lambda: self.rows("broker describe 3")[0]["state"] == "fenced", 60)
        stuck = subprocess.run([program("leat"), "broker", "drain", "3"], capture_output=True,
                               text=True, timeout=120, env=clean_environment(**self.variables))
        self.assertEqual(stuck.returncode, 6)
        self.assertIn("'leat partition move t/0 --to BROKER'", stuck.stdout)
        self.leat("partition move t/0 --to 1")
        self.leat("partition elect t/0 --unclean -y")
        until(lambda: self.rows("topic describe t")[0]["replicas"] == [1], 60)

    def test_a_cluster_is_balanced(self):
        self.found()
        self.leat("topic create orders -p 6 -r 1")
        for n in range(6):
            self.leat(f"partition move orders/{n} --to 1")
        self.leat("partition moves --watch")
        for _ in range(10):
            self.leat("produce orders -K :", text=RECORDS)
        before = self.rows("partition list")
        self.assertIn("not a terminal: pass -y", self.leat("cluster balance", 2))
        self.assertEqual(sum(row["copies"] for row in self.rows("cluster balance -n")), 4)
        page = Page(self, "operate/balance.md", **self.variables)
        page.run()
        self.assertEqual(self.rows("partition list"), before)
        self.assertIn("cancelled the move of orders/", page.run())
        self.assertEqual(self.rows("partition moves"), [])
        self.leat("cluster balance --rate 1KiB -y")
        self.assertIn("is being moved", self.leat("topic replicate orders -r 2 -y", 6))
        self.assertIn("nothing new is planned", page.run())
        self.assert_even("replicas")
        self.assert_even("leaders")
        self.assertEqual(self.rows("cluster balance"), [])
        page.run()
        spread(lambda *words: self.leat(" ".join(words)))
        self.assertEqual({len(row["in_sync"]) for row in self.rows("topic describe orders")}, {3})
        self.assertIn("min.insync.replicas=1", self.leat("topic replicate orders -r 1 -y", 1))
        self.assertIn("not possible", self.leat("topic replicate orders -r 4 -y", 1))
        self.assertIn("internal.replication", self.leat("topic replicate __groups -r 2 -y", 1))
        self.leat("topic replicate absent -r 2 -y", 5)
        self.leat("topic replicate -r 2 -y", 2)
        self.leat("cluster balance --rate fast", 2)
        self.leat("topic replicate orders -r 2 -y --watch")
        self.assertEqual({len(row["replicas"]) for row in self.rows("topic describe orders")}, {2})
        self.assertEqual(len(self.leat("consume orders -O earliest -e").splitlines()), 6000)


if __name__ == "__main__":
    main()
