#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Overload under a memory limit that the kernel enforces, on a throttled disk. There is a test for
each limit, number of shards, protocol and transport; each prints a row for each load.

Eight producers keep the disk busy throughout. Their rate alone is the peak, and useful throughput
is what the broker appends and acknowledges for all producers. A probe sends small records."""
import contextlib
import itertools
import ssl
import statistics
import time

import leat_swarm
from leat_certificates import Authority
from leat_cgroup import ConfinedBroker
from leat_gateway import MQTT
from leat_swarm import PARTITIONS, TOPIC, Swarm, never_read, probe, produce, produce_once
from leat_system import SystemTest, main, until

MIB = 1 << 20
DISK_BYTES_PER_S = 40 * MIB
LOAD_S = 5
CONNECTIONS = 10_000
CROWD = 2000
PROTOCOLS = "native", "kafka", "http", "mqtt"
STORED_OFFSETS = 8  # of each partition, before the readers come


def client_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ecdh_curve("prime256v1")  # the same cost on every machine
    return context


class Crowd(SystemTest):
    def test_clients_at_once_take_no_longer_than_in_turn(self):
        node = self.broker(args=[*Authority(self.directory).broker_args("optional"), *MQTT,
                                 "--mqtt.rules", f"#={TOPIC}"])
        node.leat("topic", "create", TOPIC, "-p", str(PARTITIONS), check=True)

        def seconds(*args):
            began = time.monotonic()
            with Swarm(*args, together=CROWD) as swarm:
                counts = swarm.counts
                until(lambda: counts.stored + counts.refused + counts.closed == CROWD)
                self.assertEqual(counts.stored, CROWD)
                return time.monotonic() - began

        for name in PROTOCOLS:
            protocol = getattr(leat_swarm, name.title())(node, client_context())
            with Swarm(protocol, 1, probe) as established:
                in_turn = seconds(protocol, 1, leat_swarm.produce_in_turn, CROWD)
                at_once = seconds(protocol, CROWD, produce_once)
            print(f"\ncrowd {name}: {in_turn:.1f} s in turn, {at_once:.1f} s at once", flush=True)
            self.assertLess(at_once, 1.5 * in_turn)
            self.assertEqual((established.counts.refused, established.counts.closed), (0, 0))


class Overload(SystemTest):
    used = sockets = 0

    def start(self, limit_mib, shards, protocol, transport):
        tls, context = [], None
        if transport == "tls":
            tls, context = Authority(self.directory).broker_args("optional"), client_context()
        self.limit = limit_mib * MIB
        self.node = ConfinedBroker(self, self.limit, [
            "--shards", str(shards), "--connections.max", str(2 * CONNECTIONS), *MQTT,
            "--mqtt.rules", f"#={TOPIC}", *tls]).start()
        self.node.leat("topic", "create", TOPIC, "-p", str(PARTITIONS), check=True)
        self.protocol = getattr(leat_swarm, protocol.title())(self.node, context)
        self.steady = self.enterContext(Swarm(self.protocol, 8, produce, 500_000, 2))
        until(lambda: self.steady.counts.stored > 100 * STORED_OFFSETS)  # the journals have grown
        self.node.limit_writes(DISK_BYTES_PER_S)
        self.probe = self.enterContext(Swarm(self.protocol, 1, probe))

    def loads(self):
        most = self.node.metrics()["leat_memory_request_max_bytes"]
        largest = {leat_swarm.Http: min(8 * MIB, most // 4),
                   leat_swarm.Mqtt: MIB}.get(type(self.protocol), min(100 * MIB, most))
        # Five requests of each are 20 s of the disk's time.
        loads = {"producers": [(200, produce, 900_000, 5)],
                 "connections": [(CONNECTIONS, produce_once)],
                 "readers": [(1000, never_read, STORED_OFFSETS)],
                 "largest": [(16, produce, int(largest) - 20_000, 1)]}
        return {**loads, "all": [swarm for swarms in loads.values() for swarm in swarms]}

    def appended_bytes(self):
        def attempt():
            with contextlib.suppress(OSError):  # a full accept queue drops connections
                return self.node.metrics()["leat_produced_bytes_total"]

        return until(attempt)

    def watch(self, is_over):
        """Samples the memory and the probe's latency."""
        while not is_over():
            self.assertTrue(self.node.running(), f"exit status {self.node.process.returncode}")
            sockets = self.node.socket_bytes()
            self.used = max(self.used, self.node.used_bytes() + sockets)
            self.sockets = max(self.sockets, sockets)
            self.latencies[self.probe.counts.sent_at] = self.probe.counts.latency
            time.sleep(0.01)

    def measure(self, load):
        """Useful bytes per second, and the clients of `produce_once` that were served."""
        self.used, self.sockets, self.latencies = 0, 0, {}
        with contextlib.ExitStack() as stack:
            began, before = time.monotonic(), self.appended_bytes()
            swarms = {args[1]: stack.enter_context(Swarm(self.protocol, *args)).counts
                      for args in load if args[1] is not produce}
            producers = [stack.enter_context(Swarm(self.protocol, *args)).counts
                         for args in load if args[1] is produce]
            crowd = swarms.get(produce_once)
            self.watch(lambda: time.monotonic() > began + LOAD_S and (
                crowd is None or crowd.stored + crowd.refused + crowd.closed == CONNECTIONS
                or time.monotonic() > began + 120))
            appended = self.appended_bytes() - before
            seconds = time.monotonic() - began
            self.assertLess(seconds, 120, "some clients were neither served nor refused")
            stored = sum(counts.stored for counts in producers) + 1
            useful = stored / (stored + sum(counts.refused for counts in producers))
            return useful * appended / seconds, crowd.stored if crowd else ""

    def recover(self, normal_s):
        """Seconds until the probe sends the first of five records in a row with normal latency."""
        began, self.latencies = time.monotonic(), {}

        def first_normal():
            newest = sorted(self.latencies.items())[-5:]
            return len(newest) == 5 and newest[0][0] > began and all(
                latency <= normal_s for _, latency in newest) and newest[0][0]

        self.watch(lambda: first_normal() or time.monotonic() > began + 30)
        return (first_normal() or time.monotonic()) - began

    def check(self, *case):
        self.start(*case)
        self.recover(60)  # what was written before the throttle does not count
        peak, _ = self.measure([])
        normal_s = 2 * statistics.quantiles(self.latencies.values(), n=10, method="inclusive")[-1]
        print(f"\npeak {peak / MIB:.0f} MiB/s, normal latency up to {normal_s:.2f} s")
        for name, load in self.loads().items():
            rate, served = self.measure(load)
            recovery_s = self.recover(normal_s)
            print("row", *case, name, f"memory={self.used / MIB:.0f}",
                  f"sockets={self.sockets / MIB:.0f}", f"throughput={rate / peak:.2f}",
                  f"recovery={recovery_s:.1f}", f"served={served}", flush=True)
            with self.subTest(name):
                self.assertLess(self.used, self.limit)
                self.assertGreater(rate / peak, 0.8)
                self.assertLess(recovery_s, 5)
        for counts in self.steady.counts, self.probe.counts:
            self.assertEqual((counts.refused, counts.closed), (0, 0))


for row in itertools.product((128, 256, 1024), (1, 4), PROTOCOLS, ("plain", "tls")):
    setattr(Overload, "test_{}_{}_{}_{}".format(*row), lambda self, row=row: self.check(*row))


if __name__ == "__main__":
    main()
