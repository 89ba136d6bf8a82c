#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every way to write and to read, on three brokers whose leader is killed under load."""
import concurrent.futures
import itertools
import pathlib
import struct
import subprocess
import threading

from leat_cluster import Cluster
from leat_gateway import MQTT, Api, address_of
from leat_system import Peer, SystemTest, built, clean_environment, kafka_frame, main, until

TOPIC = "mqtt"  # where MQTT messages go by default
API_VERSIONS, END_TXN = 18, 26


class Protocols(SystemTest):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.directory, 3, args=MQTT)
        self.brokers.extend(self.cluster.nodes)
        self.cluster.start()
        self.cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "50s")

    def writers(self, gateway):
        """Each writes one value, and returns whether it was acknowledged."""
        def command(*words):
            return lambda value: subprocess.run(
                words, input=value + "\n", text=True, env=clean_environment(), timeout=300,
                capture_output=True, check=False).returncode == 0

        def post(value):
            return api.request("POST", f"/v1/topics/{TOPIC}/records", value,
                               {"Idempotency-Key": value}).status == 200

        def publish(value):
            port = str(address_of(gateway, "mqtt")[1])
            return "received PUBACK" in subprocess.run(
                ["mosquitto_pub", "-d", "-h", "127.0.0.1", "-p", port, "-q", "1", "-t", "a", "-m",
                 value], text=True, timeout=300, capture_output=True, check=False).stdout

        api, brokers = Api(self, gateway), self.cluster.addresses
        return {"cli": command(built("tools/leat/leat"), "produce", "-b", brokers, TOPIC),
                "libleat": command(built("client/examples/example_produce"), brokers, TOPIC),
                "kafka": command("kcat", "-P", "-b", brokers, "-t", TOPIC),
                "http": post, "mqtt": publish}

    def read_until_end(self, *command):
        """The last word of each line that a consumer prints."""
        path = pathlib.Path(self.directory, "consumed")
        with open(path, "w") as out, subprocess.Popen(command, stdout=out,
                                                      env=clean_environment()) as consumer:
            try:
                until(lambda: "end\n" in path.read_text() or consumer.poll() is not None)
            finally:
                consumer.kill()
        return [line.split()[-1] for line in path.read_text().splitlines()]

    def test_acknowledged_records_survive_the_loss_of_their_leader(self):
        cluster, stop = self.cluster, threading.Event()
        cluster.create(TOPIC, partitions=1)
        leader = cluster.node(cluster.leaders(TOPIC)[0])
        gateway = next(node for node in cluster.nodes if node is not leader)
        writers = self.writers(gateway)
        acknowledged = {name: [] for name in writers}

        def write(name):
            for n in itertools.takewhile(lambda _: not stop.wait(0.02), itertools.count()):
                if writers[name](f"{name}-{n}"):
                    acknowledged[name].append(f"{name}-{n}")

        def wait_for_writes():
            for name, wanted in [(name, len(done) + 5) for name, done in acknowledged.items()]:
                until(lambda: len(acknowledged[name]) >= wanted, what=f"writes with {name}")

        with concurrent.futures.ThreadPoolExecutor(len(writers)) as pool:
            threads = [pool.submit(write, name) for name in writers]
            try:
                wait_for_writes()
                leader.kill()
                wait_for_writes()
                leader.start()
                until(lambda: cluster.in_sync(TOPIC))
                wait_for_writes()
            finally:
                stop.set()
            for thread in threads:
                thread.result()

        cluster.ask("produce", TOPIC, input="end\n")
        stored = cluster.ask("consume", TOPIC, "-e", "-f", "%v\\n").split()
        for name, values in acknowledged.items():
            # By default kcat is not idempotent, and QoS 1 is at least once.
            found = dict.fromkeys(stored) if name in ("kafka", "mqtt") else stored
            self.assertEqual([value for value in found if value in values], values)
        self.assertEqual(Api(self, leader).values(TOPIC), stored)
        example = ["stdbuf", "-oL", built("client/examples/example_consume"), cluster.addresses]
        self.assertEqual(self.read_until_end(*example, "libleat", TOPIC), stored)
        self.assertEqual(self.read_until_end("kcat", "-u", "-b", cluster.addresses, "-o",
                                             "beginning", "-G", "kafka", TOPIC), stored)

    def test_answered_long_polls_leave_no_fetches_at_idle_leaders(self):
        self.cluster.create("t", partitions=3)
        api, cursor = Api(self, self.cluster.node(1)), ""

        def waiting():
            return sum(node.metrics()["leat_fetches_parked"] for node in self.cluster.nodes)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            before = waiting()
            for _ in range(100):
                page = pool.submit(api.ok, "GET",
                                   f"/v1/topics/t/records?wait_ms=30000&cursor={cursor}")
                self.cluster.ask("produce", "t", "-p", "0", input="x\n")
                cursor = page.result()["cursor"]
        # Abandoned fetches would stay for 30 s, the longest wait_ms. Replicas' fetches wait, too.
        # A fetch outlasts its poll by about the poll's duration, so slower polls leave fewer.
        until(lambda: waiting() < before + 30, 20)

    def test_a_restarted_broker_offers_transactions_without_a_quorum(self):
        node = self.cluster.node(1)
        self.cluster.ask("cluster", "upgrade", "-y")  # in case a voter joined late
        node.event("broker.format")
        for each in self.cluster.nodes:
            each.kill()
        node.launch()

        def connect():
            try:
                return Peer(node, greet=False)
            except ConnectionError:
                return None

        with until(connect) as client:
            client.send(kafka_frame(API_VERSIONS, 0, b""))
            offered = [key for key, _, _ in struct.iter_unpack(">hhh", client.kafka_answer()[10:])]
        self.assertIn(END_TXN, offered)


if __name__ == "__main__":
    main()
