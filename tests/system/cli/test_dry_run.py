#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Commands change only what their rows declare, nothing with --dry-run, and say beforehand
which cluster and how much."""
import json
import pathlib
import shlex
import shutil
import subprocess
import time

from leat_cluster import Cluster
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import SystemTest, clean_environment, main, program, until
from leat_transactions import Client, TransactionalProducer

USAGE, NOT_FOUND = 2, 5

# Arguments with which each command would change something in the scene below.
CHANGING = {
    "produce": ["t", "new -i csv"], "consume": ["t -g g -e", "t -g new -c 1"],
    "backup": ["-f new.leat"], "restore": ["-f old.leat --prefix new."],
    "topic create": ["new"], "topic set": ["t retention.ms=1d"],
    "topic unset": ["t segment.bytes"], "topic grow": ["t 9"], "topic replicate": ["t -r 3"],
    "topic delete": ["t"], "topic trim": ["t --before latest"],
    "group reset": ["g --to earliest"], "group delete": ["g", "g -t t"],
    "transaction abort": ["open"], "mqtt delete": ["device"],
    "cluster report": [""], "cluster balance": ["", "--cancel"],
    "cluster quorum": ["--remove 1"], "cluster recover": ["stopped"], "cluster upgrade": [""],
    "cluster format": ["--secure --out new"],
    "cluster certificate": ["d --authority formatted --out new"],
    "broker add": ["9@127.0.0.1:9 --out new"], "broker drain": ["1"], "broker undrain": ["1"],
    "broker remove": ["3"],
    "partition move": ["t/0 --to 3,2,1"], "partition cancel": ["--all"],
    "partition elect": ["", "t/0 --unclean"],
    "config set": ["--all retention.ms=1d", "log.level=debug"],
    "config unset": ["--all retention.ms"],
    "user add": ["bob"], "user password": ["ann"], "user remove": ["ann"],
    "acl add": ["bob write t"], "acl remove": ["ann", "ann read t"],
    "quota set": ["--user bob producer_byte_rate=1M"],
    "quota unset": ["--user ann producer_byte_rate"],
    "bench produce": [""], "bench consume": [""], "bench e2e": ["--topic t"],
    "verify": ["", "--compact", "--transactions"], "dev": ["-- touch new"],
    "log salvage": ["segments t/0"],
    "profile create": ["new acks=all"], "profile use": ["p"], "profile delete": ["p"],
}
REFUSED_HERE = {"broker remove 3", "broker drain 1"}  # it is up; no other can take __groups
ARGUMENTS = {
    "top": "--once -d 100ms", "topic describe": "t", "group describe": "g",
    "transaction describe": "open", "broker describe": "1", "config get": "listen",
    "acl check": "ann read t", "explain topic": "t", "explain group": "g",
    "log dump": "segments", "log verify": "segments", "completion": "bash",
    "mqtt describe": "device",
}


class EveryRow(SystemTest):
    def leat(self, line):
        environment = clean_environment(XDG_CONFIG_HOME=str(self.home),
                                        LEAT_BROKERS=self.servers.addresses)
        return subprocess.run([program("leat"), *shlex.split(line)], input="password\n",
                              text=True, capture_output=True, cwd=self.home, env=environment,
                              timeout=120, check=False)

    def ask(self, line):
        done = self.leat(line)
        self.assertEqual(done.returncode, 0, f"{line}: {done.stderr}")
        return done.stdout

    def rows(self, line, *columns):
        return [[row[c] for c in columns]
                for row in json.loads(self.ask(line + " -o json"))["items"]]

    def state(self):
        return {
            "files": {str(path): path.is_file() and path.read_bytes()
                      for path in self.home.rglob("*")},
            "records": sorted(self.ask("consume t -e -f '%p %o\\n'").splitlines()),
            "replicas": self.rows("partition list", "topic", "partition", "replicas"),
            "voters": self.rows("cluster quorum", "node", "voter"),
            "brokers": self.rows("broker list", "node", "state", "draining"),
            "offsets": self.rows("group describe g", "partition", "committed"),
            "groups": self.rows("group list", "name"),
            "transactions": self.rows("transaction list", "state"),
            "sessions": self.rows("mqtt list", "client_id"),
            "settings": [node.leat("config", "list", "--changed").stdout
                         for node in self.servers.nodes],
            **{line: self.ask(line) for line in
               ("topic describe t -c", "user list", "acl list", "quota list")},
        }

    def set_scene(self):
        self.home = pathlib.Path(self.directory, "home")
        self.home.mkdir()
        self.servers = Cluster(self.directory, 3,
                               args=("--group.initial.rebalance.delay.ms", "0", *SUBSCRIPTIONS))
        self.brokers.extend(self.servers.nodes)
        self.servers.start()
        self.servers.create("t", partitions=1, replication=2)
        for line in ("produce t", "consume t -g g -e", "produce t", "backup -f old.leat",
                     "user add ann", "acl add ann read t", "config set --all retention.ms=3d",
                     "quota set --user ann producer_byte_rate=1M", "profile create p acks=all",
                     "cluster format --secure --out formatted"):
            self.ask(line)
        client = self.enterContext(Client(*(node.address for node in self.servers.nodes)))
        TransactionalProducer(client, "open").send("t", "pending")
        Device(self, self.servers.nodes[0]).open("device", keep=True).leave()
        stopped = self.broker("stopped")
        stopped.leat("topic", "create", "s", check=True)
        stopped.leat("produce", "s", input="saved\n", check=True)
        stopped.stop()
        shutil.copytree(stopped.data, self.home / "stopped")
        shutil.copytree(next(self.home.glob("stopped/**/*.log")).parent, self.home / "segments")

    def test_a_dry_run_leaves_the_cluster_and_the_files_unchanged(self):
        self.set_scene()
        table = {" ".join(filter(None, (row["noun"], row["verb"]))): row
                 for row in json.loads(self.ask("help --json"))["commands"]}
        self.assertEqual(set(CHANGING), {name for name, row in table.items()
                                         if row["changes_cluster"] or row["changes_files"]})
        before = self.state()
        for name, row in table.items():
            for arguments in CHANGING.get(name, [ARGUMENTS.get(name, "")]):
                line = f"{name} {arguments}".strip()
                with self.subTest(line):
                    done = self.leat(f"{name} --dry-run -y {arguments}")
                    self.assertEqual(done.returncode == 0, line not in REFUSED_HERE, done.stderr)
                    self.assertNotIn("read.only", done.stderr)
                    self.assertEqual(self.servers.addresses + " (from LEAT_BROKERS)"
                                     in done.stderr, row["changes_cluster"])
        self.assertEqual(self.state(), before)


class Plans(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=("--group.initial.rebalance.delay.ms", "0"))
        self.leat("topic create t other -p 2")
        for topic in ("t", "other"):
            for partition in (0, 1):
                self.leat(f"produce {topic} -p {partition}", text="x\n" * 50)

    def leat(self, line, code=0, text="", **variables):
        environment = clean_environment(**{"XDG_CONFIG_HOME": self.directory,
                                           "LEAT_BROKERS": self.node.address, **variables})
        done = subprocess.run([program("leat"), *shlex.split(line)], input=text, text=True,
                              capture_output=True, env=environment, timeout=120, check=False)
        self.assertEqual(done.returncode, code, f"{line}: {done.stderr}")
        return done.stdout + done.stderr

    def test_a_read_only_client_changes_nothing(self):
        for line in ("topic delete t -y", "produce t", "topic create new", "user add ann"):
            self.assertIn("read.only", self.leat(line + " -X read.only=true", code=1, text="x\n"))
        self.assertEqual(self.leat("consume t -e -X read.only=true"), "x\n" * 100)

    def test_a_question_names_the_cluster_and_the_amount(self):
        self.leat("consume t other -g g -e")
        for line, amount in (("topic delete t other", "t, other with 200 records"),
                             ("topic trim t --before 10", "20 of 100"),
                             ("topic trim t -p 1 --before latest", "all, 50 of 50"),
                             ("group delete g", "4 committed offsets"),
                             ("group delete g -t t:1", "1 committed offset of")):
            said = self.leat(line, code=USAGE)
            self.assertIn(f"{self.node.address} (from LEAT_BROKERS)", said)
            self.assertIn(amount, said)

    def test_a_trim_warns_of_a_time_in_microseconds(self):
        said = self.leat(f"topic trim t -n --before @{int(time.time() * 1e6)}")
        self.assertIn("is in the future", said)
        self.assertIn("all, 100 of 100", said)
        self.assertIn("all, 100 of 100", self.leat("topic trim t -n -y --before latest"))
        self.assertRegex(self.leat("topic trim t -n --before @2020-02-03"),
                         "2020-02-03T00:00:00.000Z .*: 0 of 100")

    def test_a_variable_that_overrides_a_named_profile_is_reported(self):
        self.leat("profile create staging bootstrap.servers=127.0.0.1:1")
        self.assertIn(f"LEAT_BROKERS ({self.node.address})", self.leat("-q -P staging topic list"))
        self.leat("profile use staging")
        self.assertNotIn("LEAT_BROKERS", self.leat("topic list"))

    def test_a_temporary_broker_is_reached_without_the_current_profile(self):
        self.leat("profile create secure security.protocol=ssl")
        self.leat("profile use secure")
        self.leat(f"dev -- {program('leat')} topic create new", LEATD=program("leatd"))

    def test_the_offsets_of_one_topic_are_deleted(self):
        self.leat("consume t other -g g -e")
        self.leat("group delete g -t t -y")
        rows = json.loads(self.leat("group describe g -q -o json"))["items"]
        self.assertEqual({row["topic"] for row in rows}, {"other"})
        self.leat("group delete g -t t -y", code=NOT_FOUND)

    def test_the_offsets_of_a_subscribed_topic_stay(self):
        self.leat("consume t -g g -e")
        member = subprocess.Popen([program("leat"), "consume", "t", "-g", "g"],
                                  env=clean_environment(LEAT_BROKERS=self.node.address))
        self.addCleanup(lambda: (member.kill(), member.wait()))
        until(lambda: "t:0,1" in self.leat("group describe g -m"))
        self.assertIn("subscribe", self.leat("group delete g -t t -y", code=1))

    def test_an_acl_check_accepts_what_requests_accept(self):
        self.leat("acl check bob create new", code=6)
        self.leat("acl add bob create cluster")
        self.assertIn("on cluster", self.leat("acl check bob create new"))


if __name__ == "__main__":
    main()
