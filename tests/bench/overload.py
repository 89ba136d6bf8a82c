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
import test_overload
from leat_swarm import produce, produce_in_turn, produce_once
from leat_system import main
from test_overload import CROWD, MATRIX, MIB, OverloadScene


class Crowd(test_overload.Crowd):  # type: ignore[misc]
    def check(self, protocol: object) -> None:
        for name, swarm in (("in turn", (1, produce_in_turn, CROWD)),
                            ("at once", (CROWD, produce_once))):
            began = time.monotonic()
            self.serve(protocol, *swarm)
            print(f"{type(protocol).__name__}, {CROWD} TLS clients {name}: "
                  f"{time.monotonic() - began:.1f} s", flush=True)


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
