#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Overload under a memory limit that the kernel enforces, on a throttled disk: brokers stay within
the limit, and recover. Eight producers keep the disk busy throughout; a probe sends small records.

LEAT_TEST_MATRIX=1 runs all combinations of limit, shards, protocol and transport.
tests/bench/overload.py measures throughput and recovery time in the same scenes."""
import contextlib
import itertools
import os
import ssl
import time

import leat_swarm
from leat_certificates import Authority
from leat_cgroup import ControlGroups
from leat_cluster import Cluster
from leat_mqtt import SUBSCRIPTIONS
from leat_swarm import PARTITIONS, TOPIC, Swarm, never_read, probe, produce, produce_once
from leat_system import SystemTest, main, until

MIB = 1 << 20
DISK_BYTES_PER_S = 40 * MIB
LOAD_BYTES = 5 * DISK_BYTES_PER_S  # acknowledged under each load
HANG_S = 200  # without progress
STEADY_PRODUCERS, STEADY_BYTES, STEADY_IN_FLIGHT = 8, 500_000, 2
CONNECTIONS = 10_000
STORED_OFFSETS = 8  # of each partition, before the readers come
MQTT = [*SUBSCRIPTIONS, "--mqtt.rules", f"#={TOPIC}"]

LIMITS_MIB, SHARDS, TRANSPORTS = (128, 256, 1024), (1, 4), ("plain", "tls")
PROTOCOLS = "native", "kafka", "http", "mqtt"
MATRIX = list(itertools.product(LIMITS_MIB, SHARDS, PROTOCOLS, TRANSPORTS))
# Any two values of different columns occur together in some case.
PAIRWISE = [(limit, SHARDS[(i + j) % 2], protocol, TRANSPORTS[(i // 2 + j // 2) % 2])
            for i, limit in enumerate(LIMITS_MIB) for j, protocol in enumerate(PROTOCOLS)]


def client_context():
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    context.set_ecdh_curve("prime256v1")  # the same cost on every machine
    return context


def finished_clients(counts):
    """Of a swarm whose clients send one request each."""
    return counts.stored + counts.refused + counts.asked + counts.closed


class OverloadScene(SystemTest):
    used = sockets = 0  # the most bytes of any broker since the load began

    @classmethod
    def add_cases(cls, cases):
        for case in cases:
            setattr(cls, "test_{}_{}_{}_{}".format(*case), lambda self, c=case: self.check(*c))

    def start(self, limit_mib, shards, protocol, transport, brokers=1):
        """All clients connect to the first broker."""
        tls, context = [], None
        if transport == "tls":
            tls, context = Authority(self.directory).broker_args("optional"), client_context()
        self.limit = limit_mib * MIB
        self.cluster = Cluster(self.directory, brokers, args=[
            "--shards", str(shards), "--connections.max", str(2 * CONNECTIONS), *MQTT, *tls])
        self.brokers.extend(self.cluster.nodes)
        self.groups = [ControlGroups(self, node, self.limit) for node in self.brokers]
        self.node = self.cluster.start().node(1)
        self.cluster.create(TOPIC, PARTITIONS, brokers, **{
            "min.insync.replicas": brokers // 2 + 1, "segment.bytes": "1GiB"})
        self.protocol = getattr(leat_swarm, protocol.title())(self.node, context)
        self.steady = self.enterContext(
            Swarm(self.protocol, STEADY_PRODUCERS, produce, STEADY_BYTES, STEADY_IN_FLIGHT))
        self.watch_count(lambda: self.steady.counts.stored, 100 * STORED_OFFSETS, "grown journals")
        for groups in self.groups:
            groups.limit_writes(DISK_BYTES_PER_S)
        self.probe = self.enterContext(Swarm(self.protocol, 1, probe))

    def loads(self):
        # The maximum falls a little with each connection.
        most = self.node.metrics()["leat_memory_request_max_bytes"] - MIB
        largest = {leat_swarm.Http: 8 * MIB,
                   leat_swarm.Mqtt: MIB}.get(type(self.protocol), min(100 * MIB, most))
        # Five requests of each producer are 20 s of the disk's time. In "all", the connections
        # come last, since the broker refuses new clients after them.
        loads = {"readers": [(1000, never_read, STORED_OFFSETS)],
                 "producers": [(200, produce, 900_000, 5)],
                 "largest": [(16, produce, int(largest) - 20_000, 1)],
                 "connections": [(CONNECTIONS, produce_once)]}
        return {**loads, "all": [swarm for swarms in loads.values() for swarm in swarms]}

    def metric(self, name):
        def attempt():
            with contextlib.suppress(OSError):  # a full accept queue drops connections
                return self.node.metrics()

        return until(attempt)[name]

    def sample(self):
        for groups in self.groups:
            self.assertIsNone(groups.broker.process.poll(), "a broker has exited")
            sockets = groups.socket_bytes()
            self.used = max(self.used, groups.used_bytes() + sockets)
            self.sockets = max(self.sockets, sockets)

    def watch(self, condition, what):
        """Samples until the condition holds."""
        deadline = time.monotonic() + HANG_S
        while not condition():
            self.assertLess(time.monotonic(), deadline, f"still waiting for {what}")
            self.sample()
            time.sleep(0.01)

    def watch_count(self, count, goal, what):
        while (before := count()) < goal:
            self.watch(lambda: count() > before, what)

    def serves_new_client(self, *behaviour):
        with Swarm(self.protocol, 1, *behaviour) as swarm:
            self.watch(lambda: finished_clients(swarm.counts), "an answer to a new client")
            return swarm.counts.stored + swarm.counts.asked > 0

    def prepare_subscriptions(self):
        """SUBSCRIBE fails while the coordinator of retained messages is far from the topic's end,
        and that may read more slowly than the producers write. So they pause."""
        self.steady.counts.is_paused = True
        self.watch(lambda: self.serves_new_client(never_read, 1), "a first subscription")

    def resume_producers(self):
        self.steady.counts.is_paused = False

    @contextlib.contextmanager
    def loaded(self, load):
        """The block begins once the load has done its work, and its clients stay until the end.
        Yields the behaviour and the counts of each swarm."""
        def await_clients(counts, clients):
            self.watch_count(lambda: finished_clients(counts), clients,
                             "clients that were neither served nor refused")

        def acknowledged_bytes():
            return sum(counts.stored * size for counts, size in producers)

        self.used = self.sockets = 0
        swarms, producers = [], [(self.steady.counts, STEADY_BYTES)]
        with contextlib.ExitStack() as stack:
            for clients, behaviour, *args in load:
                if behaviour is never_read and isinstance(self.protocol, leat_swarm.Mqtt):
                    self.prepare_subscriptions()
                counts = stack.enter_context(Swarm(self.protocol, clients, behaviour, *args)).counts
                swarms.append((behaviour, counts))
                if behaviour is produce:
                    producers.append((counts, args[0]))
                else:
                    await_clients(counts, clients)
                if self.steady.counts.is_paused:
                    self.resume_producers()
            self.watch_count(acknowledged_bytes, acknowledged_bytes() + LOAD_BYTES,
                             "acknowledgements under load")
            yield swarms

    def await_recovery(self):
        self.watch(lambda: self.metric("leat_produces_waiting")
                   <= STEADY_PRODUCERS * STEADY_IN_FLIGHT + 1, "the end of the backlog")
        self.watch(lambda: self.serves_new_client(produce, STEADY_BYTES, 1), "a new producer")
        for counts in self.steady.counts, self.probe.counts:
            self.watch_count(lambda: counts.stored, counts.stored + 5, "established producers")
        self.watch(lambda: self.cluster.in_sync(TOPIC, len(self.brokers)), "replicas in sync")

    def check(self, *case, brokers=1):
        self.start(*case, brokers)
        output = ("leat_mqtt_delivered_total" if isinstance(self.protocol, leat_swarm.Mqtt)
                  else "leat_fetched_bytes_total")
        for name, load in self.loads().items():
            before = self.metric(output)
            with self.loaded(load) as swarms:
                if readers := sum(counts.asked for _, counts in swarms):
                    self.watch(lambda: self.metric(output) > before, "deliveries to the readers")
                if name == "largest":
                    self.watch_count(lambda: swarms[0][1].stored, 2, "the largest requests")
            self.await_recovery()
            print(f"{name}: memory={self.used / MIB:.0f} sockets={self.sockets / MIB:.0f}",
                  f"readers={readers} {output}={self.metric(output) - before:.0f}", flush=True)
            with self.subTest(name):
                self.assertLess(self.used, self.limit)
                self.assertEqual(readers > 0, name in ("readers", "all"))
        for counts in self.steady.counts, self.probe.counts:
            self.assertEqual(counts.closed, 0)
            if brokers == 1:  # overloaded followers may leave the in-sync replicas
                self.assertEqual(counts.refused, 0)


class Overload(OverloadScene):
    def test_three_brokers(self):
        """HTTP is relayed to the leaders, so each broker leads and follows under load."""
        self.check(128, 1, "http", "plain", brokers=3)


Overload.add_cases(MATRIX if os.environ.get("LEAT_TEST_MATRIX") else PAIRWISE)

if __name__ == "__main__":
    main()
