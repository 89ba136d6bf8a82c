# SPDX-License-Identifier: Apache-2.0
"""The headline: three replicas and 100 partitions under Kafka's Java client, for minutes."""
import contextlib
import json
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator

import volume
from brokers import BENCH, Broker, Figures, Leat, OtherLeat, TunedKafka, java
from needs import available
from production import IDS, Cluster, ClusterCost
from session import Session

ROUNDS, PARTITIONS = 3, 100
WARM_UP, PHASE = 0.2, 0.4  # of a round
SEGMENT_BYTES = 16 << 20
TOPIC = "sustained"


@contextlib.contextmanager
def fresh_cluster(session: Session, kind: type[Broker], on_volumes: bool
                  ) -> Iterator[tuple[Cluster, list[volume.Volume]]]:
    """The only one on the machine, so that no other compiles, flushes or deletes meanwhile."""
    home = Cluster.home_of(session, kind)
    with contextlib.ExitStack() as stack:
        stack.callback(session.settle)
        stack.callback(shutil.rmtree, home)
        volumes = [stack.enter_context(volume.mounted(home / str(n))) for n in IDS if on_volumes]
        stack.callback(session.end)
        cluster = Cluster(session, kind, None)
        cluster.topic_command(
            "--create", "--if-not-exists", "--topic", TOPIC, "--partitions", str(PARTITIONS),
            "--replication-factor", "3", "--config", "min.insync.replicas=2",
            "--config", f"segment.bytes={SEGMENT_BYTES}",
            "--config", f"retention.ms={round(WARM_UP * session.round_s * 1000)}")
        yield cluster, volumes


@contextlib.contextmanager
def client(cluster: Cluster, volumes: list[volume.Volume]
           ) -> Iterator[Callable[[int, float], Figures]]:
    """Gives a function that runs a load given its rate, or 0, and its seconds."""
    with subprocess.Popen(java("-XX:+UseParallelGC", BENCH / "kafka/SustainedLoad.java",
                               cluster.addresses, TOPIC, heap="1G"),
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.STDOUT,
                          text=True) as process:
        def load(rate: int, seconds: float) -> Figures:
            assert process.stdout
            cost, began = ClusterCost(*cluster.brokers), time.monotonic()
            before = sum(v.written()[1] for v in volumes)
            print(rate, round(seconds), file=process.stdin, flush=True)
            output = []
            for line in process.stdout:
                if line.startswith("{"):
                    break
                output.append(line)
            else:
                raise SystemExit(f"{cluster.label}: {''.join(output)[-2000:]}")
            figures = cluster.with_cost(cost, json.loads(line))
            if volumes:
                figures["disk_mb_per_second"] = (sum(v.written()[1] for v in volumes) - before) / (
                    len(volumes) * 1e6 * (time.monotonic() - began))
            return figures

        try:
            yield load
        finally:
            process.kill()


def measure(session: Session, on_volumes: bool) -> None:
    kinds = available((TunedKafka, Leat, *((OtherLeat,) if OtherLeat.leatd else ())))
    disk, half = "volume" if on_volumes else "disk", 0
    for number in session.rounds(ROUNDS):
        for kind in reversed(kinds) if number % 2 else kinds:
            with fresh_cluster(session, kind, on_volumes) as parts, client(*parts) as load:
                load(0, WARM_UP * session.round_s)
                highest = load(0, PHASE * session.round_s)
                del highest["late_histogram"]  # time in queues
                half = half or round(highest["per_second"] / 2)
                session.note(f"sustained {disk} highest", kind.label, highest)
                load(half, 2)
                session.note(f"sustained {disk} half", kind.label,
                             load(half, PHASE * session.round_s))


def on_disk(session: Session) -> None:
    """three replicas, 100 partitions, Java's clients and retention, for minutes"""
    measure(session, False)


def on_volumes(session: Session) -> None:
    """the same with a cloud volume for each broker"""
    measure(session, True)
