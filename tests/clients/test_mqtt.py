#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Debian's mosquitto clients and paho."""
import pathlib
import re
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_certificates import Authority
from leat_cluster import ClusterTest
from leat_gateway import MQTT, address_of
from leat_login import PASSWORD, USER, secured
from leat_pages import Page
from leat_system import main, until
from programs import DEBIAN_PYTHON

MORE = 200  # acknowledgements before and after the kill


class Publisher:
    """A client that prints its acknowledgements."""

    def __init__(self, test, topic, command):
        self.topic, self.path = topic, pathlib.Path(test.directory) / topic
        with open(self.path, "wb") as out:
            self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=out, text=True)
        test.addCleanup(self.process.communicate)
        test.addCleanup(self.process.kill)

    def acknowledged(self):
        return [int(line) for line in self.path.read_text().split("\n")[:-1]]

    def feed(self):
        pass


class Mosquitto(Publisher):
    def __init__(self, test, host, version):
        topic = f"mosquitto-{version}"
        super().__init__(test, topic,
                         ["stdbuf", "-oL", "mosquitto_pub", "-d", "-l", "-q", "1", "-h",
                                       host, "-V", version, "-t", topic])
        self.sent = 0

    def acknowledged(self):
        return [int(mid) - 1 for mid in re.findall(r"received PUBACK \(Mid: (\d+), RC:0\)",
                                                   self.path.read_text())]

    def feed(self):
        while self.sent < len(self.acknowledged()) + 20:
            self.process.stdin.write("".join(f"{self.sent + n}\n" for n in range(10)))
            self.sent += 10
        self.process.stdin.flush()


class Clients(ClusterTest):
    def test_the_page(self):
        server = self.broker(args=[*MQTT, "--mqtt.rules", "sensors/+/temp=temperatures"])
        said = Page(self, "develop/mqtt.md", MQTT_PORT=address_of(server, "mqtt")[1],
                    LEAT_BROKERS=server.address).run()
        self.assertIn("sensors/7/temp 21.5\n", said)

    def test_tls_passwords_and_refusals(self):
        authority = Authority(self.directory)
        server = self.broker(args=[*MQTT, *authority.broker_args("required"),
                                   *secured(pathlib.Path(self.directory))])

        def run(program, version, *more, password=PASSWORD):
            done = subprocess.run([program, "-p", str(address_of(server, "mqtt")[1]), "--cafile",
                                   authority.chain, "-V", version, "-u", USER, "-P", password, "-t",
                                   "a",
                                   *more], capture_output=True, text=True, timeout=60, check=False)
            return done.returncode, done.stderr

        for version in "311", "5":
            for more in ["-q", "0"], ["-q", "1", "-r", "--will-topic", "w"]:
                self.assertEqual(run("mosquitto_pub", version, "-m", "1", *more), (0, ""))
            self.assertRegex(run("mosquitto_pub", version, "-m", "1", password="x")[1],
                             "(?i)bad user name or password")
            self.assertIn("denied", run("mosquitto_sub", version)[1])
        self.assertIn("QoS not supported", run("mosquitto_pub", "5", "-m", "1", "-q", "2")[1])
        self.assertNotEqual(run("mosquitto_pub", "311", "-m", "1", "-q", "2")[0], 0)
        until(lambda: server.metrics()["leat_produced_records_total"] == 4)

    def test_every_acknowledged_message_survives_a_killed_broker(self):
        cluster = self.cluster(3, args=["--mqtt.listen", "0.0.0.0:1883"], needs_network=True)
        cluster.create("mqtt", 3)
        cluster.ask("produce", "mqtt", "-k", "mosquitto-5", input="-1\n")
        partition = int(cluster.ask("consume", "mqtt", "-e", "-f", "%p"))
        victim = cluster.node(cluster.leaders("mqtt")[partition])
        dead, *alive = (cluster.network.address(node.id) for node in
                        sorted(cluster.nodes, key=lambda node: node is not victim))
        clients = [Mosquitto(self, alive[0], "5"), Mosquitto(self, alive[1], "311")]
        for n, (version,
                hosts) in enumerate(((4, [dead, *alive]), (5, [dead, *alive]), (5, alive))):
            clients.append(Publisher(self, f"paho-{n}", [DEBIAN_PYTHON, HERE / "paho_publish.py",
                                                         ",".join(hosts), str(version),
                                                         f"paho-{n}"]))

        def publish_more():
            wanted = [len(client.acknowledged()) + MORE for client in clients]

            def is_enough():
                for client in clients:
                    client.feed()
                return all(len(c.acknowledged()) >= n for c, n in zip(clients, wanted, strict=True))

            until(is_enough)

        publish_more()
        victim.kill()
        publish_more()
        for client in clients:
            client.process.communicate(timeout=120)
        stored = [line.split()
                  for line in cluster.ask("consume", "mqtt", "-e", "-f", "%k %v\n").splitlines()]
        for client in clients:
            values = [int(value) for key, value in stored if key == client.topic and value != "-1"]
            first_copies = list(dict.fromkeys(values))
            print(client.topic, len(client.acknowledged()), "acknowledged,", len(values), "stored")
            self.assertEqual(first_copies, list(range(len(first_copies))))
            self.assertLessEqual(set(client.acknowledged()), set(values))


if __name__ == "__main__":
    main()
