# SPDX-License-Identifier: Apache-2.0
"""The headline: three replicas and 100 partitions under Kafka's Java client, for minutes."""
import contextlib
import json
import math
import subprocess
import time
from collections.abc import Callable, Iterator

import volume
from brokers import BENCH, Broker, Figures, Leat, OtherLeat, TunedKafka, java
from needs import available
from production import IDS, Cluster
from session import Cost, Session, process_cpu_s

ROUNDS, PARTITIONS = 3, 100
JIT_WARM_UP, WARM_UP, PHASE = 0.05, 0.2, 0.4  # of a round
SEGMENT_BYTES, RETENTION_S = 16 << 20, 30
TOPIC = "sustained"

Load = Callable[[int, float], Figures]  # of a rate, or 0 for the highest, and seconds


def start_cluster(session: Session, kind: type[Broker]) -> Cluster:
    cluster = Cluster(session, kind, None)
    cluster.topic_command(
        "--create", "--if-not-exists", "--topic", TOPIC, "--partitions", str(PARTITIONS),
        "--replication-factor", "3", "--config", "min.insync.replicas=2",
        "--config", f"segment.bytes={SEGMENT_BYTES}",
        "--config", f"retention.ms={RETENTION_S * 1000}")
    return cluster


@contextlib.contextmanager
def client(cluster: Cluster, volumes: list[volume.Volume]) -> Iterator[Load]:
    with subprocess.Popen(java("-XX:+UseParallelGC", BENCH / "kafka/SustainedLoad.java",
                               cluster.addresses, TOPIC, heap="1G"),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        def load(rate: int, seconds: float) -> Figures:
            assert process.stdout
            cost, began = Cost(*cluster.brokers), time.monotonic()
            client_began = process_cpu_s(process.pid)
            before = sum(v.written()[1] for v in volumes)
            print(rate, math.ceil(seconds), file=process.stdin, flush=True)
            output = []
            for line in process.stdout:
                if line.startswith("{"):
                    break
                output.append(line)
            else:
                raise SystemExit(f"{cluster.label}: {''.join(output)[-2000:]}")
            figures = cluster.with_cost(cost, {
                **json.loads(line), "client_cpu_s": process_cpu_s(process.pid) - client_began})
            if volumes:
                figures["disk_mb_per_second"] = (sum(v.written()[1] for v in volumes) - before) / (
                    len(volumes) * 1e6 * (time.monotonic() - began))
            return figures

        try:
            yield load
        finally:
            process.kill()


def warm_up(cluster: Cluster, load: Load, seconds: float) -> None:
    """At both rates, which take different paths through a broker."""
    cluster.warm_up(lambda _: load(round(load(0, seconds)["per_second"] / 2), seconds))


def measure(session: Session, on_volumes: bool) -> None:
    """The clusters stay for all rounds, because Kafka's JIT compiler needs minutes. The idle one
    flushes and deletes its records while the other is not yet measured."""
    kinds = available((TunedKafka, Leat, *((OtherLeat,) if OtherLeat.leatd else ())))
    disk, half, loads = "volume" if on_volumes else "disk", 0, []
    with contextlib.ExitStack() as stack:
        volumes = {kind: [
            stack.enter_context(volume.mounted(Cluster.home_of(session, kind) / str(n)))
            for n in IDS if on_volumes] for kind in kinds}
        stack.callback(session.end)
        for kind in kinds:
            cluster = start_cluster(session, kind)
            load = stack.enter_context(client(cluster, volumes[kind]))
            warm_up(cluster, load, JIT_WARM_UP * session.round_s)
            loads.append((kind.label, load))
        for number in session.rounds(ROUNDS):
            for label, load in reversed(loads) if number % 2 else loads:
                load(0, WARM_UP * session.round_s)
                highest = {name: value for name, value in load(0, PHASE * session.round_s).items()
                           if not name.startswith("late_")}  # time in queues
                half = half or round(highest["per_second"] / 2)
                session.note(f"sustained {disk} highest", label, highest)
                load(half, 2)
                session.note(f"sustained {disk} half", label, load(half, PHASE * session.round_s))


def on_disk(session: Session) -> None:
    """three replicas, 100 partitions, Java's clients and retention, for minutes"""
    measure(session, False)


def on_volumes(session: Session) -> None:
    """the same with a cloud volume for each broker"""
    measure(session, True)
