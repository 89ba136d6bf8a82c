# SPDX-License-Identifier: Apache-2.0
"""The clusters and programs of test_migration.py. Each cluster has the files that the manual asks
for in the test's directory, and NAME-app.properties for the applications."""
import json
import os
import pathlib
import re
import shlex
import subprocess
from typing import Any

from console_tools import CLASSES, TOOLS
from leat_build import ROOT, program
from leat_pages import Page
from leat_secure import Secured
from leat_system import SystemTest, clean_environment, until
from like_kafka import SmallKafka
from programs import CLIENTS, HERE, JAVA, installed, run
from real_kafka import brokers, fetch_kafka

FOLDER = HERE / "migration"
PAGE = "operate/migrate.md"
PASSWORD = "pencil"
LONG = 300  # seconds: MirrorMaker takes minutes to start on a busy machine


def mirror_maker() -> list[str]:
    pom = FOLDER / "pom.xml"
    jars = installed("migration", pom.read_text(), lambda folder: run(
        "mvn", "-q", "-B", "-f", pom, "dependency:copy-dependencies",
        f"-DoutputDirectory={folder}"))
    return [*JAVA, "-Xmx384m", "-Dorg.slf4j.simpleLogger.showDateTime=true", "-cp", f"{jars}/*",
            "org.apache.kafka.connect.mirror.MirrorMaker"]


def write_tools(folder: pathlib.Path) -> None:
    """The scripts of Kafka's distribution, which Maven does not have."""
    *java, _ = map(str, CLIENTS["java-4"].ready())
    folder.mkdir()
    for name in ("kafka-acls", "kafka-consumer-groups", "kafka-topics"):
        script = folder / f"{name}.sh"
        script.write_text(f'#!/bin/sh\nexec {shlex.join(java)} {TOOLS}{CLASSES[name]} "$@"\n')
        script.chmod(0o755)


class Manual(Page):
    """The page's commands, a section at a time and as often as needed."""

    def __init__(self, test: SystemTest) -> None:
        tools = pathlib.Path(test.directory) / "bin"
        write_tools(tools)
        super().__init__(test, PAGE, TOPICS=".*", PATH=f"{tools}:{os.environ['PATH']}")
        self.sections = {text.split("\n")[0]: [block for block in self.blocks if block in text]
                         for text in (ROOT / "docs" / PAGE).read_text().split("\n## ")}
        self.unused = set(self.blocks)
        self.blocks: list[str] = []
        self.last = ""

    def open(self, section: str) -> None:
        self.test.assertEqual(self.blocks, [], "not run")
        self.blocks = list(self.sections[section])

    def next(self, **variables: str) -> str:
        self.last = self.blocks[0]
        self.unused.discard(self.last)
        return str(self.run(LONG, **variables))

    def again(self, **variables: str) -> str:
        self.blocks.insert(0, self.last)
        return self.next(**variables)


class Process:
    """A program that runs beside the test, with its output in NAME.out and NAME.log."""

    def __init__(self, test: SystemTest, name: str, command: list[Any]) -> None:
        folder = pathlib.Path(test.directory)
        self.test, self.name, self.log = test, name, folder / f"{name}.log"
        with open(folder / f"{name}.out", "wb") as out, open(self.log, "wb") as log:
            self.process = subprocess.Popen(command, stdout=out, stderr=log, cwd=folder,
                                            env=clean_environment())
        self.output = os.open(folder / f"{name}.out", os.O_RDONLY)
        self.rest = b""
        test.addCleanup(self.end)

    def new_lines(self) -> list[str]:
        *lines, self.rest = (self.rest + os.read(self.output, 1 << 28)).split(b"\n")
        return [line.decode() for line in lines]

    def stop(self) -> None:
        self.process.terminate()
        self.test.assertIn(self.process.wait(LONG), (0, 128 + 15), self.name)

    def kill(self) -> None:
        self.process.kill()
        self.process.wait()

    def end(self) -> None:
        self.kill()
        os.close(self.output)
        if self.test._failed():
            lines = [line[:300] for line in self.log.read_text(errors="replace").splitlines()
                     if re.search("WARN|ERROR|Exception|Error", line)]
            print(f"---- {self.name} ----", *lines[-20:], sep="\n")


class Site:
    def __init__(self, test: SystemTest, name: str) -> None:
        self.test, self.name, self.folder = test, name, pathlib.Path(test.directory)
        self.python = CLIENTS["confluent-kafka"].ready()[0]

    def write(self, suffix: str, text: str) -> None:
        (self.folder / f"{self.name}{suffix}.properties").write_text(text)

    def application(self, *words: str, suffix: str = "-app") -> list[Any]:
        return [self.python, FOLDER / "applications.py",
                self.folder / f"{self.name}{suffix}.properties", *words]

    def ask(self, *words: str) -> str:
        """Runs a command of applications.py as the mirror's user."""
        done = subprocess.run(self.application(*words, suffix=""), capture_output=True, text=True,
                              timeout=LONG, check=False)
        self.test.assertEqual(done.returncode, 0, f"{self.name} {words}: {done.stderr}")
        return done.stdout

    def tool(self, name: str, *words: str) -> str:
        """Runs one of Kafka's tools as an administrator."""
        admin = self.folder / f"{self.name}-admin.properties"
        address = admin.read_text().splitlines()[0].split("=")[1]
        return subprocess.run(
            [self.folder / f"bin/kafka-{name}.sh", "--bootstrap-server", address,
             "--command-config", admin, *words], capture_output=True, text=True, timeout=LONG,
            check=True).stdout


class Broker(SmallKafka):  # type: ignore[misc]
    settings = (*SmallKafka.settings, "auto.create.topics.enable=false",
                "log.cleaner.backoff.ms=1000", "log.cleaner.dedupe.buffer.size=4194304",
                "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
                "super.users=User:ANONYMOUS")

    def command(self) -> list[str]:
        return [*JAVA, "-Xmx384m", "-cp", f"{brokers.JARS}/*", "kafka.Kafka",
                str(self.directory / "server.properties")]


class Kafka(Site):
    """One broker, with ACLs but without logins."""

    def __init__(self, test: SystemTest, name: str) -> None:
        super().__init__(test, name)
        fetch_kafka()
        broker = Broker(self.folder / name)
        test.addCleanup(broker.kill)
        broker.start()
        for suffix in ("", "-java", "-app", "-admin"):
            self.write(suffix, f"bootstrap.servers={broker.address}\n")


class Leat(Site):
    """Three brokers with TLS, SCRAM and ACLs."""

    def __init__(self, test: SystemTest, name: str) -> None:
        super().__init__(test, name)
        self.cluster = Secured(test, 3, ("--shards", "2"), name).start()
        self.cluster.ask("cluster", "wait", "--count", "3", "--timeout", "50s")
        self.cluster.user("app", PASSWORD)
        (self.folder / "mirror.password").write_text(PASSWORD + "\n")
        plain, java = ((self.cluster.folder / f"admin{suffix}.properties").read_text()
                       for suffix in ("", "-java"))
        secret = plain.split("sasl.password=")[1].strip()

        def of(user: str, text: str) -> str:
            return re.sub(r'(username="?)admin', rf"\1{user}", text).replace(secret, PASSWORD)

        for suffix, text in (("", of("mirror", plain)), ("-java", of("mirror", java)),
                             ("-app", of("app", plain)), ("-admin", java)):
            self.write(suffix, text)
        subprocess.run(
            [program("leat"), "profile", "create", name, "--password-file", "/dev/stdin",
             *(line for line in plain.splitlines() if secret not in line)], input=secret, text=True,
            env=clean_environment(XDG_CONFIG_HOME=test.directory), check=True, capture_output=True)

    def leader(self, topic: str) -> Any:
        """Of partition 0."""
        def find() -> int:
            rows = json.loads(self.cluster.ask("topic", "describe", topic, "-o", "json"))["items"]
            return max(int(rows[0]["leader"]), 0)

        return self.cluster.nodes[until(find, LONG, "a leader") - 1]
