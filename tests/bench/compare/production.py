# SPDX-License-Identifier: Apache-2.0
"""Three brokers of Leat beside three of Kafka: three replicas, acks=all, min.insync.replicas=2."""
import concurrent.futures
import functools
import pathlib
import re
import secrets
import subprocess
import time
from collections.abc import Callable, Iterator

import clients
import leat_certificates
import leat_login
from brokers import LOAD_S, Broker, Figures, Kafka, Leat, OtherLeat, TunedKafka, java
from needs import available, current_librdkafka
from replicated import Member
from session import LATENCY_MS, Cost, Session, warm_up

IDS = (1, 2, 3)
BULK_RECORDS, RECORD_BYTES, RATE = 500_000, 1024, 10_000
LARGE_REQUEST = 900  # records: nearly librdkafka's batch.size
CONSUMED_RECORDS = 500_000
MECHANISM = "SCRAM-SHA-256"


class Security:
    """TLS on all connections, also between brokers, and a SCRAM user."""

    def __init__(self, home: pathlib.Path) -> None:
        self.authority = leat_certificates.Authority(home)
        self.leat_flags = [*self.authority.broker_args("required"), *leat_login.secured(home)]
        pair, self.keystore = self.authority.issue("kafka"), home / "keystore.pem"
        key = leat_certificates.openssl("pkcs8", "-topk8", "-nocrypt", "-in", pair.key)
        self.keystore.write_text(key + pair.chain.read_text())
        login = ("", MECHANISM, leat_login.USER, leat_login.PASSWORD)
        self.java = {**leat_login.java(*login), "security.protocol": "SASL_SSL",
                     "ssl.truststore.type": "PEM",
                     "ssl.truststore.location": str(self.authority.chain)}
        self.librdkafka = {**leat_login.librdkafka(*login), "security.protocol": "sasl_ssl",
                           "ssl.ca.location": str(self.authority.chain)}

    def kafka_settings(self) -> dict[str, str]:
        jaas = f"listener.name.brokers.{MECHANISM.lower()}.sasl.jaas.config"
        return {"sasl.enabled.mechanisms": MECHANISM,
                "sasl.mechanism.inter.broker.protocol": MECHANISM,
                jaas: self.java["sasl.jaas.config"], "ssl.keystore.type": "PEM",
                "ssl.keystore.location": str(self.keystore), "ssl.truststore.type": "PEM",
                "ssl.truststore.location": str(self.authority.chain)}


def write_properties(path: pathlib.Path, properties: dict[str, str]) -> pathlib.Path:
    path.write_text("".join(f"{name}={value}\n" for name, value in properties.items()))
    return path


class Cluster:
    @staticmethod
    def home_of(session: Session, kind: type[Broker]) -> pathlib.Path:
        """Broker N is in its subdirectory N."""
        return session.home / re.sub(r"\W+", "-", kind.label)

    def __init__(self, session: Session, kind: type[Broker], security: Security | None) -> None:
        self.label, self.security = kind.label, security
        self.home = self.home_of(session, kind)
        self.brokers: list[Broker] = [
            (kind if issubclass(kind, Kafka) else Member)(self.home / str(n), session.ports)
            for n in IDS]
        session.brokers += self.brokers
        self.tails = 0
        self.addresses = ",".join(f"127.0.0.1:{broker.port}" for broker in self.brokers)
        self.properties = write_properties(self.home / "client.properties", {
            **(security.java if security else {}), "bootstrap.servers": self.addresses})
        for node_id, broker in zip(IDS, self.brokers, strict=True):
            if isinstance(broker, Member):
                broker.leatd = OtherLeat.leatd if kind is OtherLeat else ""
                broker.settings = self.leat_flags(node_id)
            elif isinstance(broker, Kafka):
                self.format_kafka(node_id, broker)
        with concurrent.futures.ThreadPoolExecutor() as pool:  # none is ready without the others
            list(pool.map(Broker.start, self.brokers))

    def leat_flags(self, node_id: int) -> tuple[str, ...]:
        secret = self.home / "secret"
        if not secret.exists():
            secret.write_text(secrets.token_hex(32) + "\n")
            secret.chmod(0o600)
        voters = ",".join(f"{n}@127.0.0.1:{b.port}" for n, b in enumerate(self.brokers, 1))
        return ("--node.id", str(node_id), "--controllers", voters, "--cluster.secret.file",
                str(secret), *(self.security.leat_flags if self.security else ()))

    def format_kafka(self, node_id: int, broker: Kafka) -> None:
        voters = ",".join(f"{n}@127.0.0.1:{b.other_port}" for n, b in enumerate(self.brokers, 1))
        protocol = "SASL_SSL" if self.security else "PLAINTEXT"
        path = write_properties(broker.directory / "server.properties", {
            "process.roles": "broker,controller", "node.id": str(node_id),
            "controller.quorum.voters": voters, "controller.listener.names": "CONTROLLER",
            "listeners": f"BROKERS://127.0.0.1:{broker.port},"
                         f"CONTROLLER://127.0.0.1:{broker.other_port}",
            "listener.security.protocol.map": f"BROKERS:{protocol},CONTROLLER:PLAINTEXT",
            "inter.broker.listener.name": "BROKERS", "log.dirs": f"{broker.directory}/logs",
            "log.segment.delete.delay.ms": "1000",  # retention frees space as soon as in Leat
            "log.retention.check.interval.ms": "5000", "log.initial.task.delay.ms": "5000",
            **dict(setting.split("=") for setting in broker.settings),
            **(self.security.kafka_settings() if self.security else {})})
        user = f"{MECHANISM}=[name={leat_login.USER},password={leat_login.PASSWORD}]"
        subprocess.run(java("kafka.tools.StorageTool", "format", "-t", "A" * 21 + "Q", "-c", path,
                            *(("--add-scram", user) if self.security else ())),
                       check=True, capture_output=True)

    def topic_command(self, *words: str) -> None:
        """Kafka's tool, for both. It is repeated while brokers are still registering."""
        command = java("org.apache.kafka.tools.TopicCommand", "--bootstrap-server", self.addresses,
                       "--command-config", self.properties, *words)
        deadline = time.monotonic() + LOAD_S
        while (ran := subprocess.run(command, capture_output=True, text=True)).returncode:
            if time.monotonic() > deadline:
                raise SystemExit(f"{self.label}: {ran.stdout}{ran.stderr}")

    def create(self, topic: str) -> None:
        """Partition N is led by broker N + 1."""
        self.topic_command("--create", "--if-not-exists", "--topic", topic, "--replica-assignment",
                           "1:2:3,2:3:1,3:1:2", "--config", "min.insync.replicas=2")

    def wait_for_leaders(self, topic: str) -> None:
        deadline = time.monotonic() + LOAD_S
        while "failed" in self.bulk(topic, len(IDS), 1) and time.monotonic() < deadline:
            time.sleep(0.1)

    def with_cost(self, cost: Cost, figures: Figures) -> Figures:
        if "failed" in figures and isinstance(figures["failed"], str):
            return figures
        return {**cost.add_to(figures), "memory_mb": sum(b.memory_mb() for b in self.brokers)}

    def warm_up(self, loads: Callable[["Cluster"], object]) -> None:
        warm_up(self.brokers, lambda: loads(self))

    def bulk(self, topic: str, records: int, per_request: int) -> Figures:
        """A thin client for each leader, with five requests in flight."""
        cost, began = Cost(*self.brokers), time.monotonic()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            parts = list(pool.map(lambda n: self.brokers[n].load(
                "produce", topic=topic, partitions=len(IDS), first=n, own=1, in_flight=5,
                records=per_request, size=RECORD_BYTES, total=records // len(IDS)),
                range(len(IDS))))
        if any("failed" in part or part["refused"] for part in parts):
            return {"failed": str(parts)}
        stored = sum(part["records"] for part in parts)
        return self.with_cost(cost, {"records": stored, "bytes": stored * RECORD_BYTES,
                                     "seconds": time.monotonic() - began})

    def tail(self) -> Figures:
        """From a producer to a consumer of a new topic, on the broker that leads it."""
        self.tails += 1
        topic = f"tail{self.tails}"
        self.create(topic)
        self.wait_for_leaders(topic)
        cost = Cost(*self.brokers)
        row = self.brokers[0].load("tail", topic=topic, ms=LATENCY_MS, size=RECORD_BYTES,
                                   rate=RATE, in_flight=5)
        return self.with_cost(cost, {key.replace("late_", "ack_"): value
                                     for key, value in row.items() if not key.startswith("ack_")})

    def librdkafka(self, topic: str, records: int, rate: int) -> Figures:
        assert self.security
        settings = {**self.security.librdkafka, "bootstrap.servers": self.addresses}
        cost = Cost(*self.brokers)
        return self.with_cost(cost, clients.librdkafka(
            self.brokers[0], "produce", topic, records, RECORD_BYTES, rate, *clients.PRODUCE,
            *(f"{name}={value}" for name, value in settings.items()), library=current_librdkafka()))

    def consume(self, topic: str, records: int) -> Figures:
        assert self.security
        settings = {**self.security.librdkafka, "bootstrap.servers": self.addresses}
        cost = Cost(*self.brokers)
        return self.with_cost(cost, clients.librdkafka(
            self.brokers[0], "consume", topic, records,
            *(f"{name}={value}" for name, value in settings.items()), library=current_librdkafka()))


def start(session: Session, security: Security | None) -> list[Cluster]:
    kinds = (Leat, TunedKafka, *((OtherLeat,) if OtherLeat.leatd else ()))
    return [Cluster(session, kind, security) for kind in available(kinds)]


def turns(session: Session, clusters: list[Cluster]) -> Iterator[Cluster]:
    for cluster in reversed(clusters) if session.round % 2 else clusters:
        session.settle()
        yield cluster


def plaintext(session: Session) -> None:
    """three replicas beside three Kafka brokers: latency at a fixed rate, and bulk"""
    clusters = start(session, None)
    for cluster in clusters:
        cluster.warm_up(Cluster.tail)
    for _ in session.rounds():
        for cluster in turns(session, clusters):
            session.measure("replicated tail", cluster.label, cluster.tail)
    for cluster in clusters:
        cluster.create("bulk")
        cluster.wait_for_leaders("bulk")
        cluster.bulk("bulk", BULK_RECORDS, LARGE_REQUEST)
    for _ in session.rounds():
        for cluster in turns(session, clusters):
            session.measure("replicated bulk", cluster.label,
                            functools.partial(cluster.bulk, "bulk", BULK_RECORDS, LARGE_REQUEST))


def secured(session: Session) -> None:
    """the same with TLS and SCRAM, through librdkafka"""
    clusters = start(session, Security(session.home))
    for cluster in clusters:
        cluster.create("load")
        cluster.create("stored")  # no more than is consumed, or the client would fetch ahead
        cluster.librdkafka("stored", CONSUMED_RECORDS, 0)
        cluster.warm_up(lambda c: (c.librdkafka("load", 50_000, 0),
                                   c.librdkafka("load", 4 * RATE, RATE),
                                   c.consume("stored", CONSUMED_RECORDS)))
    for _ in session.rounds():
        for load, run, words in (("bulk", Cluster.librdkafka, ("load", 200_000, 0)),
                                 ("paced", Cluster.librdkafka, ("load", 6 * RATE, RATE)),
                                 ("consumer", Cluster.consume, ("stored", CONSUMED_RECORDS))):
            for cluster in turns(session, clusters):
                session.measure(f"secured {load}", cluster.label,
                                functools.partial(run, cluster, *words))
