#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The recipes of deploy/testing as they are printed, with the real Testcontainers of each
language. leat_engine.py stands in for Docker. Also the manual's examples that need a Kafka
client."""
import json
import pathlib
import re
import shutil
import subprocess
import sys
import time

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_engine import Engine
from leat_pages import Page
from leat_system import ROOT, SystemTest, clean_environment, main, until
from programs import DEBIAN_PYTHON, Missing, installed, pip, run

RECIPES = ROOT / "deploy/testing"
VERSION = re.search(r"version: '(.+)'", (ROOT / "meson.build").read_text())[1]

PYTHON = ("testcontainers==4.15.0", "confluent-kafka==2.16.1", "pytest==9.2.0")
NODE = ("testcontainers@11.14.0", "kafkajs@2.2.4")  # 12 needs Node 22
GO = ("github.com/testcontainers/testcontainers-go@v0.45.0", "github.com/twmb/franz-go@v1.22.3")
JAVA = ("org.testcontainers:testcontainers-junit-jupiter:2.0.5",
        "org.apache.kafka:kafka-clients:4.4.0", "org.junit.jupiter:junit-jupiter:5.14.5",
        "org.junit.platform:junit-platform-console:1.14.5")
POM = """<project xmlns="http://maven.apache.org/POM/4.0.0"><modelVersion>4.0.0</modelVersion>
<groupId>leat</groupId><artifactId>recipes</artifactId><version>1</version>
<dependencies>{}</dependencies></project>"""
DEPENDENCY = ("<dependency><groupId>{}</groupId><artifactId>{}</artifactId>"
              "<version>{}</version></dependency>")


def python(folder):
    run(DEBIAN_PYTHON, "-m", "venv", folder)
    run(folder / "bin/pip", "install", "--quiet", *PYTHON)


def node(folder):
    run("npm", "install", "--silent", "--no-audit", "--no-fund", "--prefix", folder, *NODE)


def go(folder):
    run("go", "mod", "init", "example.org/orders", folder=folder)
    run("go", "get", *GO, folder=folder)
    shutil.copy(RECIPES / "orders_test.go", folder)
    run("go", "mod", "tidy", folder=folder)


def java(folder):
    rows = (DEPENDENCY.format(*one.split(":")) for one in JAVA)
    (folder / "pom.xml").write_text(POM.format("".join(rows)))
    run("mvn", "-q", "-B", "dependency:copy-dependencies", f"-DoutputDirectory={folder}/jars",
        folder=folder)


class Recipes(SystemTest):
    def recipe(self, name, install, pins, *commands):
        """The file is copied to where its libraries are, and run as its language does."""
        text = (RECIPES / name).read_text()
        self.assertIn(f'"leat:{VERSION}"', text)
        try:
            folder = installed(f"recipe-{install.__name__}", " ".join(pins), install)
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")
        shutil.copy(RECIPES / name, folder)
        with Engine(self.directory) as engine:
            for command in commands:
                done = subprocess.run(command, cwd=folder, text=True, capture_output=True,
                                      timeout=300, env=clean_environment(**engine.environment))
                said = f"{done.stdout}\n{done.stderr}\nnot answered: {engine.unknown}"
                self.assertEqual(done.returncode, 0, said)
            self.assertEqual([one.broker.running() for one in engine.containers.values()],
                             [False], "one container, and it is gone")

    def test_python(self):
        self.recipe("test_orders.py", python, PYTHON,
                    ["bin/python", "-m", "pytest", "-p", "no:cacheprovider", "test_orders.py"])

    def test_javascript(self):
        self.recipe("orders.test.mjs", node, NODE, ["node", "--test", "orders.test.mjs"])

    def test_go(self):
        self.recipe("orders_test.go", go, GO, ["go", "test", "-count=1", "."])

    def test_java(self):
        self.recipe("OrdersTest.java", java, JAVA,
                    ["javac", "-cp", "jars/*", "-d", ".", "OrdersTest.java"],
                    ["java", "-cp", ".:jars/*", "org.junit.platform.console.ConsoleLauncher",
                     "execute", "--select-class=OrdersTest", "--fail-if-no-tests"])


class Examples(SystemTest):
    def test_kcat_and_kafka_python(self):
        if not shutil.which("kcat") or subprocess.run([DEBIAN_PYTHON, "-c", "import kafka"],
                                                      capture_output=True).returncode:
            self.skipTest("NOT RUN: needs kcat and python3-kafka")
        broker = self.broker(args=["--group.initial.rebalance.delay.ms", "0"])
        page = Page(self, "develop/kafka-clients.md", BROKERS=broker.address)
        self.assertIn("ann two oranges\n", page.run())

        text = (ROOT / "docs" / page.name).read_text()
        script = re.search(r"```python\n(.*?)```", text, re.S)[1]
        self.assertIn("127.0.0.1:9092", script)
        output = pathlib.Path(self.directory) / "output"
        with output.open("w") as file:
            reader = subprocess.Popen(
                [DEBIAN_PYTHON, "-u", "-c", script.replace("127.0.0.1:9092", broker.address)],
                stdout=file)
        self.addCleanup(reader.wait)
        self.addCleanup(reader.kill)
        until(lambda: reader.poll() is not None or output.read_text().count("\n") == 2, 60)
        self.assertEqual(output.read_text(), "b'ann' b'two oranges'\nb'bob' b'one pear'\n")


AWKWARD_RECORDS = r"""
import sys
from confluent_kafka import Producer
producer = Producer({"bootstrap.servers": sys.argv[1], "compression.type": "lz4"})
text = "".join(map(chr, range(0x2100))).encode()
rows = [(b"not wanted", b"v", []), (b"\xff\0", bytes(range(256)), []), (b"tombstone", None, []),
        (None, b"", []), (b"", text, [("h", b"\xfe"), ("h", None), ("\xe4", b"")]),
        *((b"k", b"%d" % n, []) for n in range(250)), (b"not wanted", b"v", [])]
for n, (key, value, headers) in enumerate(rows):
    producer.produce("old", value, key, 1, headers=headers, timestamp=int(sys.argv[2]) + n)
producer.flush()
"""


class Restore(SystemTest):
    def test_dumped_records_are_produced_again_unchanged(self):
        try:
            interpreter, _ = pip(PYTHON[1])("")
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")
        broker = self.broker()

        def dump(topic):
            broker.stop()
            text = broker.leat("log", "dump", "--records",
                               str(broker.data / "logs" / f"{ids[topic]}-1"), check=True).stdout
            broker.start()
            return text

        def records(text):
            return [{**json.loads(line), "offset": None}
                    for line in text.split("\n") if line.startswith("    {")]

        for topic in "old", "new":
            broker.leat("topic", "create", topic, "-p", "2", check=True)
        listed = json.loads(broker.leat("topic", "list", "--ids", "-o", "json").stdout)
        ids = {row["name"]: row["id"] for row in listed["items"]}
        run(interpreter, "-c", AWKWARD_RECORDS, broker.address, str(int(time.time() - 60) * 1000))
        old = dump("old")
        done = broker.leat("log", "salvage", str(broker.data / "logs" / f"{ids['old']}-1"), "new/1",
                           "--from", "1", "--to", "254", check=True)
        self.assertIn("produced 254 records", done.stdout)
        self.assertEqual(records(dump("new")), records(old)[1:-1])


if __name__ == "__main__":
    main()
