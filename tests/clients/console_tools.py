#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Kafka's console tools against Leat: console_tools.py [--record | --write]

tools.txt has the commands. Each tool of Kafka's distribution runs once against a leatd, and what
it prints is compared with what it printed of a real Kafka. Where it differs, DIFFERENT says
why; README.md has the table, which --write brings up to date. --record asks Kafka anew.
"""
import argparse
import json
import pathlib
import re
import subprocess
import sys
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE.parent / "system"), str(HERE / "like_kafka")]
from leat_system import Broker
from like_kafka import LIKE, SmallKafka, settle
from programs import CLIENTS, Missing, installed, run
from real_kafka import fetch_kafka

README = HERE / "README.md"
NOISE = re.compile(r"SLF4J|KIP-848|^\s+at |^load$|^\S*Exception: |^null\t|^Caused by")
SAID = HERE / "tools.json"
PATIENCE_S = 60  # that a tool may take; with Kafka one goes on for ever
TOOLS = "org.apache.kafka.tools."
CLASSES = {
    "kafka-topics": "TopicCommand", "kafka-console-producer": "ConsoleProducer",
    "kafka-console-consumer": "consumer.ConsoleConsumer", "kafka-get-offsets": "GetOffsetShell",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand", "kafka-groups": "GroupsCommand",
    "kafka-configs": "ConfigCommand", "kafka-delete-records": "DeleteRecordsCommand",
    "kafka-log-dirs": "LogDirsCommand", "kafka-leader-election": "LeaderElectionCommand",
    "kafka-reassign-partitions": "reassign.ReassignPartitionsCommand",
    "kafka-broker-api-versions": "BrokerApiVersionsCommand", "kafka-cluster": "ClusterTool",
    "kafka-features": "FeatureCommand", "kafka-metadata-quorum": "MetadataQuorumCommand",
    "kafka-producer-perf-test": "ProducerPerformance",
    "kafka-consumer-perf-test": "ConsumerPerformance", "kafka-e2e-latency": "EndToEndLatency",
    "kafka-verifiable-producer": "VerifiableProducer",
    "kafka-verifiable-consumer": "VerifiableConsumer",
    "kafka-replica-verification": "ReplicaVerificationTool", "kafka-dump-log": "DumpLogSegments",
    "kafka-transactions": "TransactionsCommand",
    "kafka-streams-application-reset": "StreamsResetter", "kafka-acls": "AclCommand",
    "kafka-delegation-tokens": "DelegationTokenCommand",
    "kafka-client-metrics": "ClientMetricsCommand",
    "kafka-share-groups": "consumer.group.ShareGroupCommand",
    "kafka-console-share-consumer": "consumer.ConsoleShareConsumer",
    "kafka-share-consumer-perf-test": "ShareConsumerPerformance",
    "kafka-verifiable-share-consumer": "VerifiableShareConsumer",
    "kafka-streams-groups": "streams.StreamsGroupCommand",
}

DIFFERENT = {
    "kafka-configs --alter --entity-type groups --entity-name sharers":
        "groups have no settings for share consumers",
    "kafka-broker-api-versions": "shows that share groups are missing",
    "kafka-features": "shows the cluster's level, `group.version` and `transaction.version`",
    "kafka-metadata-quorum $B describe --status": "the controllers' listener is called PLAINTEXT",
    "kafka-dump-log": "shows every record, then stumbles over the room that a running broker keeps "
                      "behind the last one",
    "kafka-acls": "works where access control is on (`acl`)",
    "kafka-client-metrics --alter": "clients are not asked for their metrics",
    "kafka-share-consumer-perf-test": "there are no share groups",
    "kafka-verifiable-share-consumer": "there are no share groups",
    "kafka-console-share-consumer": "there are no share groups",
    "kafka-share-groups": "there are no share groups",
    "kafka-streams-groups": "there are no groups of streams; Kafka Streams works with plain ones",
}
SILENT = "kafka-console-share-consumer"  # it finds nothing, and does not say why


def commands() -> list[tuple[str, str]]:
    """(words, input) of each line of tools.txt."""
    lines = [line for line in (HERE / "tools.txt").read_text().splitlines()
             if line and not line.startswith("#")]
    return [(words, text) for words, _, text in (line.partition(" < ") for line in lines)]


def java(patience_s: int) -> list[str]:
    """The command that takes lines of tools."""
    *command, classes, _ = map(str, CLIENTS["java-4"].ready())
    source = HERE / "java/Tools.java"

    def install(folder: pathlib.Path) -> None:
        run("javac", "-nowarn", "-d", folder, "-cp", classes, source)
    tools = installed("java-tools", source.read_text(), install)
    return [*command, f"{classes}:{tools}", "Tools", str(patience_s * 1000)]


def line(words: str, text: str, address: str, folder: pathlib.Path, log: pathlib.Path) -> str:
    """What Tools.java is told."""
    script, *rest = words.split()
    option = "--broker-list" if script == "kafka-replica-verification" else "--bootstrap-server"
    if script != "kafka-dump-log":
        where = rest.index("$B") if "$B" in rest else len(rest)
        rest[where:where + 1] = [option, address]
    if "$FILE" in rest:
        file = folder / f"{abs(hash(text))}.json"
        file.write_text(text)
        rest[rest.index("$FILE")] = str(file)
        text = ""
    rest = [str(log) if word == "$LOG" else word for word in rest]
    return "\t".join([TOOLS + CLASSES[script], *rest, text])


def shape(line: str) -> str:
    """A line without what differs each time: numbers, ids, files, records, defaults."""
    for what, instead in (
            (r"/tmp/[^ ,\"]*", "FILE"), (r"(?<![\w-])[\w-]{22}(?![\w-])", "ID"),
            (r"[A-Z]{50,}", "RECORD"), (r"\bmin\.insync\.replicas=1( .*|,|$)", ""),
            (r", DEFAULT_CONFIG:[^}]*", ""), (r"\d[\d.]*(E-?\d+)?", "#"), (r"\s+", " ")):
        line = re.sub(what, instead, line)
    return line.strip()


def shapes(said: str) -> list[str]:
    """Its lines; the same one after the other counts once, as do records and their order."""
    lines = [shape(line) for line in said.splitlines() if not NOISE.search(line)]
    return list(dict.fromkeys(line for line in lines if line))


def log_file(data: pathlib.Path) -> pathlib.Path:
    """One with records: of Kafka's folders those of topics, of ours not the groups' own."""
    return next((path for path in data.glob("**/*.log") if path.stat().st_size > 0
                 and re.search("/orders-|/(?!0{16})[0-9a-f]{32}-", str(path))), data)


def play(command: list[str], broker: Broker, folder: pathlib.Path) -> dict[str, list[str]]:
    """{command: [status, lines...]}"""
    found: dict[str, list[str]] = {}
    left = commands()
    while left:
        log = log_file(folder)
        size = next((n for n, row in enumerate(left) if "$LOG" in row[0] and n), len(left))
        now = left[:size]
        done = subprocess.run(command, text=True, capture_output=True, check=False, input="".join(
            line(*row, broker.address, folder, log) + "\n" for row in now))
        told = re.findall(r"(.*?)\n\x01([^\n]*)\n", done.stdout, re.S)
        assert told, done.stderr
        for (words, text), (said, status) in zip(now, told, strict=False):
            status = str(done.returncode) if status == "exit" else status
            found[f"{words} {text}".strip()] = [status, *shapes(said)]
        left = left[len(told):]
    return found


def why(command: str, kafka: list[str], ours: list[str]) -> str | None:
    """What a tool lacks here: nothing, a sentence, or None if nobody has said it. Which partition's
    records come first is chance."""
    said = next((text for start, text in DIFFERENT.items() if command.startswith(start)), None)
    if sorted(kafka) == sorted(ours) and not command.startswith(SILENT):
        return None if said else ""
    return said


def table(told: dict[str, list[str]], kafka: dict[str, list[str]]) -> tuple[list[str], list[str]]:
    """Its lines, and the commands that should not be as they are."""
    rows: dict[str, list[str]] = {}
    wrong = []
    for command, ours in told.items():
        script = command.split()[0]
        text = why(command, kafka.get(command, []), ours)
        if text is None:
            wrong.append(f"{command}\n    Kafka: {kafka.get(command)}\n    here:  {ours}")
        texts = rows.setdefault(script, [])
        if text and text not in texts:
            texts.append(text)
    return [f"| `{script}` | {'; '.join(texts) or 'as with Kafka'} |"
            for script, texts in sorted(rows.items())], wrong


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    parser.add_argument("--record", action="store_true", help="ask Kafka, and keep what is said")
    parser.add_argument("--write", action="store_true", help="bring README.md's table up to date")
    options = parser.parse_args()
    try:
        command = java(10 if options.record else PATIENCE_S)
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        return 77
    if options.record:
        fetch_kafka()
    with tempfile.TemporaryDirectory(prefix="kafka-tools-") as name:
        folder = pathlib.Path(name)
        broker = SmallKafka(folder) if options.record else Broker(
            folder, args=[w for k, v in LIKE.items() for w in (f"--{k}", v)])
        try:
            broker.start()
            settle(broker.address)
            told = play(command, broker, folder)
        finally:
            if broker.process is not None:
                broker.kill()
    if options.record:
        SAID.write_text(json.dumps(told, indent=1) + "\n")
        return 0
    lines, wrong = table(told, json.loads(SAID.read_text()))
    page = README.read_text()
    new = re.sub(r"(<!-- table: tools -->\n).*?(<!-- end -->)",
                 lambda m: m[1] + "\n".join(["| tool | with Leat |", "|---|---|", *lines, m[2]]),
                 page, flags=re.S)
    if options.write:
        README.write_text(new)
    elif new != page:
        wrong.append("README.md's table is not what was found: use --write")
    print("\n".join(wrong))
    return 1 if wrong else 0


if __name__ == "__main__":
    sys.exit(main())
