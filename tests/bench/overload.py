#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Throughput and recovery time under overload: overload.py [-k 128_4_mqtt_tls] [-k Crowd]

Prints a row for each case and load of tests/system/broker/test_overload.py;
docs/reference/overload.md explains the figures. Needs root and version 1 of control groups.
"""
import pathlib
import statistics
import sys
import time

SYSTEM = pathlib.Path(__file__).resolve().parent.parent / "system"
sys.path[:0] = [str(SYSTEM), str(SYSTEM / "broker")]
import leat_swarm
from leat_certificates import Authority
from leat_swarm import PARTITIONS, TOPIC, Swarm, probe, produce, produce_in_turn, produce_once
from leat_system import SystemTest, main, until
from test_overload import (
    HANG_S,
    MATRIX,
    MIB,
    MQTT,
    PROTOCOLS,
    OverloadScene,
    client_context,
    finished_clients,
)

CROWD = 2000


class Crowd(SystemTest):  # type: ignore[misc]
    """Fails on a machine that cannot finish all handshakes within the broker's time limit."""

    def measure_crowd(self, name: str, *swarm_args: object) -> None:
        began = time.monotonic()
        with Swarm(*swarm_args, together=CROWD) as swarm:
            until(lambda: finished_clients(swarm.counts) == CROWD, HANG_S)
            self.assertEqual(swarm.counts.stored, CROWD)
        print(f"{CROWD} TLS clients, {name}: {time.monotonic() - began:.1f} s", flush=True)

    def test_clients_that_connect_at_once_are_all_served(self) -> None:
        node = self.broker(args=[*Authority(self.directory).broker_args("optional"), *MQTT])
        node.leat("topic", "create", TOPIC, "-p", str(PARTITIONS), check=True)
        for name in PROTOCOLS:
            protocol = getattr(leat_swarm, name.title())(node, client_context())
            with Swarm(protocol, 1, probe) as established:
                until(lambda counts=established.counts: counts.stored)
                self.measure_crowd(f"{name} in turn", protocol, 1, produce_in_turn, CROWD)
                self.measure_crowd(f"{name} at once", protocol, CROWD, produce_once)
            self.assertEqual((established.counts.refused, established.counts.closed), (0, 0))


class Throughput(OverloadScene):  # type: ignore[misc]
    latencies: dict[float, float] | None = None  # of the probe, by the time of sending

    def sample(self) -> None:
        super().sample()
        if self.latencies is not None:
            self.latencies[self.probe.counts.sent_at] = self.probe.counts.latency

    def start_interval(self) -> None:
        self.began, self.bytes_before = time.monotonic(), self.metric("leat_produced_bytes_total")

    def resume_producers(self) -> None:
        self.start_interval()  # the pause does not count
        super().resume_producers()

    def measure_load(self, load: list[object]) -> tuple[float, int]:
        """Bytes per second that were appended and acknowledged, and new connections served."""
        self.start_interval()
        with self.loaded(load) as swarms:
            appended = self.metric("leat_produced_bytes_total") - self.bytes_before
            rate = appended / (time.monotonic() - self.began)
            producers = [counts for behaviour, counts in swarms if behaviour is produce]
            stored = sum(counts.stored for counts in producers) + 1
            return (rate * stored / (stored + sum(counts.refused for counts in producers)),
                    sum(counts.stored for behaviour, counts in swarms if behaviour is produce_once))

    def measure_recovery(self, normal_s: float) -> float:
        """Seconds until the probe sends the first of five records in a row with normal latency."""
        latencies: dict[float, float] = {}
        began, self.latencies = time.monotonic(), latencies

        def is_normal() -> bool:
            return sum(sent_at > began and latency <= normal_s
                       for sent_at, latency in sorted(latencies.items())[-5:]) == 5

        self.watch(is_normal, "normal latency")
        return sorted(latencies)[-5] - began

    def check(self, *case: object) -> None:
        self.start(*case)
        self.await_recovery()  # what was written before the throttle does not count
        self.latencies = {}
        peak, _ = self.measure_load([])
        normal_s = 2 * statistics.quantiles(self.latencies.values(), n=10, method="inclusive")[-1]
        print(f"\npeak {peak / MIB:.0f} MiB/s, normal latency up to {normal_s:.2f} s")
        for name, load in self.loads().items():
            rate, served = self.measure_load(load)
            recovery_s = self.measure_recovery(normal_s)
            print("row", *case, name, f"memory={self.used / MIB:.0f}",
                  f"sockets={self.sockets / MIB:.0f}", f"throughput={rate / peak:.2f}",
                  f"recovery={recovery_s:.1f}", f"served={served}", flush=True)


Throughput.add_cases(MATRIX)

if __name__ == "__main__":
    main()
