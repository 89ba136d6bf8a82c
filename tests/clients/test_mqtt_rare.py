#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""mqtt.js, autopaho and telegraf on three brokers, of which one is killed."""
import json
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from leat_system import main
from mqtt_failover import FailoverTest, Flow, program_flow
from programs import Missing, go, npm, telegraf

TELEGRAF = """
[agent]
flush_interval = "200ms"
omit_hostname = true
[[inputs.tail]]
files = ["{source}"]
initial_read_offset = "beginning"
[[outputs.mqtt]]
namepass = ["sent"]
servers = {servers}
topic = "{name}"
qos = {qos}
[[inputs.mqtt_consumer]]
name_override = "received"
servers = {servers}
topics = ["{name}"]
qos = {qos}
client_id = "{name}"
persistent_session = true
[[outputs.file]]
namepass = ["received"]
"""


class TelegrafFlow(Flow):
    """From a file through the mqtt output, and through the mqtt_consumer input to stdout."""

    def __init__(self, test, program, hosts, qos):
        super().__init__(test, f"telegraf-q{qos}", qos)
        self.is_exact = False  # it publishes a failed batch again, as new messages
        source, config = self.path.with_suffix(".in"), self.path.with_suffix(".conf")
        self.input = source.open("w")
        test.addCleanup(self.input.close)
        config.write_text(TELEGRAF.format(
            source=source, name=self.name, qos=qos,
            servers=json.dumps([f"tcp://{host}:1883" for host in hosts])))
        self.start(program, "--quiet", "--config", config)

    def is_subscribed(self):
        """It does not report that, so probes are sent until one returns."""
        self.input.write('sent probe="yes"\n')
        self.input.flush()
        return "probe" in self.path.read_text()

    def line(self, number):
        return f"sent number={number}i\n"

    def received(self):
        return [int(n) for n in re.findall(r"number=(\d+)i", self.path.read_text())]

    def stored(self, records):
        return [int(n) for n in re.findall(rf"^{self.name} .*number=(\d+)i", records, re.M)]


class Clients(FailoverTest):
    def install(self, install, *program):
        try:
            return install(*program)
        except Missing as reason:
            self.skipTest(f"NOT RUN: {reason}")

    def test_mqtt_js(self):
        command, hosts = self.install(npm, HERE / "mqtt/mqttjs/client.js"), self.start_cluster()
        self.check_failover([program_flow(self, "mqttjs", command, hosts, version, qos)
                             for version in (4, 5) for qos in (1, 2)])

    def test_autopaho(self):
        command, hosts = self.install(go, HERE / "mqtt/autopaho/main.go"), self.start_cluster()
        self.check_failover([program_flow(self, "autopaho", command, hosts, 5, qos)
                             for qos in (1, 2)])

    def test_telegraf(self):
        program, hosts = self.install(telegraf), self.start_cluster()
        self.check_failover([TelegrafFlow(self, program, hosts, qos) for qos in (1, 2)])


if __name__ == "__main__":
    main()
