#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka Streams, Kafka Connect and Flink in the scenario of exactly_once.py."""
import contextlib
import json
import pathlib
import sys
import time
import unittest
import urllib.request

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from exactly_once import ExactlyOnceTest
from leat_system import free_port
from programs import HERE, JAVA, Missing, maven_project, run


class ProcessorTest(ExactlyOnceTest):
    project = "processors"

    def setUp(self) -> None:
        try:
            run("kcat", "-V")
            self.built = maven_project(HERE / self.project)
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")
        super().setUp()

    def java(self, *words: object) -> list[object]:
        return [*JAVA, "-Xmx512m", f"-Djava.io.tmpdir={self.folder}", "-cp",
                f"{self.built}:{self.built}/jars/*", *words]


class Streams(ProcessorTest):
    def test_each_input_is_counted_once(self) -> None:
        self.check_exactly_once(
            lambda: self.java("CountOnce", self.servers.addresses, self.folder / "state"))


class Flink(ProcessorTest):
    project = "processors/flink"

    def from_newest_checkpoint(self) -> list[object]:
        complete = [path.parent for path in self.folder.glob("checkpoints/*/chk-*/_metadata")]
        complete.sort(key=lambda path: int(path.name.removeprefix("chk-")))
        return self.java("FlinkCopy", self.servers.addresses, self.folder / "checkpoints",
                         *complete[-1:])

    def test_each_input_is_copied_once(self) -> None:
        self.check_exactly_once(self.from_newest_checkpoint)


class Connect(ProcessorTest):
    has_connector = False
    asked_at = 0.0

    def request(self, method: str, path: str, body: object = None) -> None:
        urllib.request.urlopen(urllib.request.Request(
            f"{self.url}/connectors/copy/{path}", json.dumps(body).encode() if body else None,
            {"Content-Type": "application/json"}, method=method), timeout=10).close()

    def supervise(self) -> None:
        """Also creates the connector, and restarts a failed task, which Connect never does."""
        super().supervise()
        if time.monotonic() < self.asked_at + (20 if self.has_connector else 1):
            return
        self.asked_at = time.monotonic()
        with contextlib.suppress(OSError):  # the worker is starting or rebalancing
            if self.has_connector:
                self.request("POST", "restart?includeTasks=true&onlyFailed=true")
            else:
                self.request("PUT", "config", {
                    "connector.class": "FileStreamSource", "exactly.once.support": "required",
                    "file": str(self.folder / "input"), "topic": "output"})
                self.has_connector = True

    def test_each_line_is_copied_once(self) -> None:
        self.url = f"http://127.0.0.1:{free_port()}"
        settings = {"bootstrap.servers": self.servers.addresses, "group.id": "workers",
                    "listeners": self.url, "exactly.once.source.support": "enabled",
                    "plugin.discovery": "service_load", "scheduled.rebalance.max.delay.ms": 0,
                    "session.timeout.ms": 6000, "heartbeat.interval.ms": 500}
        for name in ("key", "value"):
            settings[f"{name}.converter"] = "org.apache.kafka.connect.storage.StringConverter"
        for name in ("offset", "config", "status"):
            settings[f"{name}.storage.topic"] = f"connect-{name}"
        worker = self.folder / "worker.properties"
        worker.write_text("".join(f"{key}={value}\n" for key, value in settings.items()))
        self.check_exactly_once(
            lambda: self.java("org.apache.kafka.connect.cli.ConnectDistributed", worker),
            self.folder / "input")


if __name__ == "__main__":
    unittest.main(verbosity=2)
