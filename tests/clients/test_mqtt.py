#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Debian's Mosquitto, as clients and as a bridge, and paho."""
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_certificates import Authority
from leat_gateway import MQTT, address_of
from leat_login import PASSWORD, USER, secured
from leat_mqtt import SUBSCRIPTIONS
from leat_pages import Page
from leat_system import main, until
from mosquitto_server import start_mosquitto
from mqtt_failover import FailoverTest, Flow, program_flow
from programs import DEBIAN_PYTHON


class MosquittoFlow(Flow):
    """From mosquitto_pub to mosquitto_sub. Each reconnects only to the host that it was given."""

    def __init__(self, test, name, version, qos, source, target):
        super().__init__(test, f"{name}-v{version}-q{qos}", qos)

        def start(program, address, *more):
            return self.start("stdbuf", "-oL", program, "-h", address[0], "-p", address[1],
                              "-V", version, "-q", qos, "-t", self.name, *more)

        start("mosquitto_sub", target, "-d", "-F", "received %p")
        self.input = start("mosquitto_pub", source, "-l")


class Clients(FailoverTest):
    def test_the_page(self):
        server = self.broker(args=[*SUBSCRIPTIONS, "--mqtt.rules",
                                   "sensors/+/temp=temperatures, commands/#=commands"])
        page = Page(self, "develop/mqtt.md", MQTT_PORT=address_of(server, "mqtt")[1],
                    LEAT_BROKERS=server.address)
        said = page.run()
        self.assertIn("sensors/7/temp 21.5\n", said)
        self.assertIn("open\n", said)
        self.assertIn("commands/valve", page.run())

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
            for more in ["-q", "0"], ["-q", "1", "-r", "--will-topic", "w"], ["-q", "2"]:
                self.assertEqual(run("mosquitto_pub", version, "-m", "1", *more), (0, ""))
            self.assertRegex(run("mosquitto_pub", version, "-m", "1", password="x")[1],
                             "(?i)bad user name or password")
            self.assertIn("denied", run("mosquitto_sub", version)[1])
        until(lambda: server.metrics()["leat_produced_records_total"] == 6)

    def test_clients_lose_nothing_when_a_broker_is_killed(self):
        hosts = self.start_cluster()
        paho = DEBIAN_PYTHON, HERE / "mqtt/python_paho.py"
        flows = []
        for qos in 1, 2:
            flows += [MosquittoFlow(self, "mosquitto", version, qos, (hosts[1], 1883),
                                    (hosts[2], 1883)) for version in ("311", "5")]
            flows += [program_flow(self, "paho", paho, hosts, version, qos) for version in (4, 5)]
        self.check_failover(flows)

    def test_a_two_way_bridge_loses_nothing_when_a_broker_is_killed(self):
        hosts = self.start_cluster()
        leat = hosts[1], 1883
        edge = start_mosquitto(self, "max_inflight_messages 0", "connection leat", "topic # both 2",
                               "addresses " + " ".join(f"{host}:1883" for host in hosts))
        subprocess.run(["mosquitto_pub", "-h", hosts[1], "-q", "1", "-r", "-t", "ready", "-m", "1"],
                       check=True, timeout=60)
        # The message shows that the bridge has subscribed.
        subprocess.run(["mosquitto_sub", "-h", edge[0], "-p", str(edge[1]), "-t", "ready",
                        "-C", "1"], check=True, timeout=120, stdout=subprocess.DEVNULL)
        self.check_failover([MosquittoFlow(self, name, "311", qos, *ends) for qos in (1, 2)
                             for name, ends in (("up", (edge, leat)), ("down", (leat, edge)))])


if __name__ == "__main__":
    main()
