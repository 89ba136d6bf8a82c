#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What users of one client do and those of others do not, each on one broker.

Where something is not offered, the client hears so at once and ends, instead of trying until its
time is over.
"""
import pathlib
import subprocess
import sys
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_system import Broker, SystemTest, clean_environment, until
from programs import CLIENTS, Missing, installed, run

LONG = 60  # seconds
LIBRDKAFKA = {
    "commit_with_metadata": "3 seen by ann",
    "internal_topics": "[]",
    "tutorial_settings": "made",
    "transactions": "begun",
    "consumer_protocol": "first CONSUMER 1",
    "passwords": "_AUTHENTICATION",
}
JAVA = {
    "blame": "KafkaException InvalidRecordException KafkaException InvalidRecordException",
    "pages": "7",
    "members": "UnknownMemberIdException",
    "rules": "SecurityDisabledException",
    "controllers": "MismatchedEndpointTypeException",
}


def program(client: str) -> list[str]:
    """What runs a client's programs, or the test is skipped with the reason."""
    try:
        return [str(word) for word in CLIENTS[client].ready()]
    except Missing as reason:
        raise unittest.SkipTest(f"NOT RUN: {reason}") from None


class Habits(SystemTest):
    def start(self) -> Broker:
        broker = self.broker(args=["--group.initial.rebalance.delay.ms", "0"])
        self.assertEqual(broker.leat("topic", "create", "t").returncode, 0)
        return broker

    def said(self, *command: str) -> dict[str, str]:
        done = subprocess.run(command, text=True, capture_output=True, check=False, timeout=LONG,
                              env=clean_environment())
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return dict(line.split(": ", 1) for line in done.stdout.splitlines())

    def test_librdkafka(self) -> None:
        python, _ = program("confluent-kafka")
        broker = self.start()
        self.assertEqual(self.said(python, str(HERE / "habits_confluent.py"), broker.address),
                         LIBRDKAFKA)

    def test_java(self) -> None:
        *java, classes, _ = program("java-4")
        source = HERE / "java/Habits.java"

        def install(folder: pathlib.Path) -> None:
            run("javac", "-nowarn", "-d", folder, "-cp", classes, source)
        habits = installed("java-habits", source.read_text(), install)
        broker = self.start()
        self.assertEqual(self.said(*java, f"{classes}:{habits}", "Habits", broker.address), JAVA)

    def test_kafkajs_finds_its_way_when_records_are_gone(self) -> None:
        """It commits an offset of -1 then, and asks where that is."""
        command = program("kafkajs")
        broker = self.start()

        def publish(first: int) -> None:
            lines = "".join(f"k {n}\n" for n in range(first, first + 100))
            done = broker.leat("produce", "t", "-K", " ", "-q", input=lines)
            self.assertEqual(done.returncode, 0, done.stderr)

        def read(last: int) -> list[int]:
            with open(f"{self.directory}/{last}", "w+", encoding="ascii") as out:
                reader = subprocess.Popen([*command, "consume", broker.address, "t", "readers"],
                                          stdout=out, stderr=subprocess.DEVNULL)
                self.addCleanup(reader.kill)
                until(lambda: pathlib.Path(out.name).read_text().endswith(f" {last}\n"), LONG,
                      f"record {last}")
                reader.terminate()
                self.assertEqual(reader.wait(LONG), 0)
            lines = pathlib.Path(out.name).read_text().splitlines()
            return [int(line.split()[1]) for line in lines]

        publish(0)
        self.assertEqual(read(99), list(range(100)))
        publish(100)
        trimmed = broker.leat("topic", "trim", "t", "--before", "150", "--yes")
        self.assertEqual(trimmed.returncode, 0, trimmed.stderr)
        self.assertEqual(read(199), list(range(150, 200)))


if __name__ == "__main__":
    unittest.main(verbosity=2)
