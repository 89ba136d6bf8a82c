#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka Streams and Kafka Connect against leatd.

They ask more of a broker than a client does: topics that they make themselves, compacted ones
among them, groups of their own kind, offsets that are looked up and records that are deleted
behind them. The only broker is killed under each and comes back.
"""
import json
import pathlib
import shutil
import subprocess
import sys
import unittest
import urllib.error
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_cluster import ClusterTest
from leat_system import clean_environment, free_port, until
from programs import HERE, Missing, maven_project

LONG = 90  # seconds: a worker of Connect alone takes twenty to start on a small machine


class Processors(ClusterTest):
    def setUp(self):
        super().setUp()
        self.one = self.cluster(1)

    def java(self, name, *words):
        """Its output is printed when the test fails."""
        path = pathlib.Path(self.directory) / f"{name}.out"
        with open(path, "ab") as out:
            process = subprocess.Popen(
                ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{FOLDER}:{FOLDER}/jars/*", name,
                 *map(str, words)], stdout=out, stderr=out, env=clean_environment())

        def end():
            process.kill()
            process.wait()
            if self._failed():
                print(f"---- {name} ----\n{path.read_text(errors='replace')[-4000:]}")

        self.addCleanup(end)
        return process

    def crash(self):
        self.one.node(1).kill()
        self.one.node(1).start()

    def publish(self, lines):
        self.one.ask("produce", "text", "-q", input="".join(f"{line}\n" for line in lines))

    def counts(self):
        """The newest count of each word. A word may be counted twice, but not forgotten."""
        told = self.one.ask("consume", "words", "-e", "-f", "%k %v\\n").splitlines()
        return {word: int(count) for word, count in map(str.split, told)}

    def test_stream_is_counted(self):
        for topic in ("text", "words"):
            self.one.create(topic, partitions=3, replication=1, **{"min.insync.replicas": "1"})
        state = pathlib.Path(self.directory) / "state"
        self.publish(["a stream", "of a leat"] * 100)
        first = self.java("WordCount", self.one.addresses, state)
        until(lambda: self.counts().get("a", 0) >= 200, LONG, "the first words")
        self.crash()
        self.publish(["a mill"] * 100)
        until(lambda: self.counts().get("a", 0) >= 300, LONG, "words after the crash")
        first.terminate()
        first.wait(LONG)

        shutil.rmtree(state)  # what was counted is in a topic
        self.publish(["a mill"])
        self.java("WordCount", self.one.addresses, state)
        for word, count in ("mill", 101), ("a", 301):  # each in its own time
            until(lambda: self.counts().get(word, 0) >= count, LONG, f"{word} after a restart")

    def test_files_are_connected(self):
        port, folder = free_port(), pathlib.Path(self.directory)
        settings = {"bootstrap.servers": self.one.addresses, "group.id": "workers",
                    "listeners": f"http://127.0.0.1:{port}", "offset.flush.interval.ms": 500,
                    "plugin.path": folder / "plugins"}
        for name in ("key", "value"):
            settings[f"{name}.converter"] = "org.apache.kafka.connect.storage.StringConverter"
        for name in ("offset", "config", "status"):
            settings |= {f"{name}.storage.topic": f"connect-{name}",
                         f"{name}.storage.replication.factor": -1}
        (folder / "worker.properties").write_text(
            "".join(f"{key}={value}\n" for key, value in settings.items()))
        (folder / "plugins").mkdir()
        shutil.copy(next(FOLDER.glob("jars/connect-file-*.jar")), folder / "plugins")
        self.java("org.apache.kafka.connect.cli.ConnectDistributed", folder / "worker.properties")

        def ask(connector, **config):
            request = urllib.request.Request(
                f"http://127.0.0.1:{port}/connectors/{connector}/config", method="PUT",
                data=json.dumps({"tasks.max": "1", **config}).encode(),
                headers={"Content-Type": "application/json"})
            try:
                return urllib.request.urlopen(request, timeout=LONG).status in (200, 201)
            except (urllib.error.URLError, ConnectionError):
                return False  # not up yet

        def copied():
            return set(target.read_text().splitlines()) if target.exists() else set()

        source, target = folder / "source.txt", folder / "target.txt"
        lines = [f"line {n}\n" for n in range(2000)]
        source.write_text("".join(lines[:1000]))
        until(lambda: ask("source", file=str(source), topic="lines", **{
            "connector.class": "org.apache.kafka.connect.file.FileStreamSourceConnector"}),
              LONG, "a connector that reads a file")
        until(lambda: ask("sink", file=str(target), topics="lines", **{
            "connector.class": "org.apache.kafka.connect.file.FileStreamSinkConnector"}),
              LONG, "a connector that writes a file")
        until(lambda: len(copied()) >= 1000, LONG, "the first lines")
        self.crash()
        with open(source, "a", encoding="utf-8") as out:
            out.writelines(lines[1000:])
        until(lambda: len(copied()) >= len(lines), LONG, "lines after the crash")
        self.assertEqual(copied(), {line.strip() for line in lines})


if __name__ == "__main__":
    try:
        FOLDER = maven_project(HERE / "processors")
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
