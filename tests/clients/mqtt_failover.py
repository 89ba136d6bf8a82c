# SPDX-License-Identifier: Apache-2.0
"""MQTT clients publish and subscribe on three brokers, of which one is killed: mqtt/README.md."""
import pathlib
import re
import subprocess

from leat_cluster import ClusterTest
from leat_system import until

MORE, IN_FLIGHT = 200, 20  # MORE messages arrive before the kill, and as many after it


class Flow:
    """The numbers 0, 1, 2, ... from a publisher to a subscriber, on the MQTT topic `name`."""

    def __init__(self, test, name, qos):
        self.test, self.name, self.is_exact, self.sent = test, name, qos == 2, 0
        self.path, self.input, self.processes = pathlib.Path(test.directory) / name, None, []

    def start(self, *command):
        """Adds its output to `path`, and returns its input."""
        with open(self.path, "ab") as out:
            process = subprocess.Popen(list(map(str, command)), stdin=subprocess.PIPE, stdout=out,
                                       text=True)
        self.test.addCleanup(process.communicate)
        self.test.addCleanup(process.kill)
        self.processes.append(process)
        return process.stdin

    def numbers(self, word):
        return [int(n) for n in re.findall(rf"^{word} (\d+)\n", self.path.read_text(), re.M)]

    def is_subscribed(self):
        return "subscribed" in self.path.read_text().lower()

    def received(self):
        return self.numbers("received")

    def stored(self, records):
        return [int(n) for n in re.findall(rf"^{self.name} (\d+)", records, re.M)]

    def is_acknowledged(self):
        """Everything, if the client reports acknowledgements."""
        return len(set(self.numbers("acknowledged"))) in (0, self.sent)

    def line(self, number):
        return f"{number}\n"

    def arrived(self):
        """How many numbers there are up to the highest one received."""
        for process in self.processes:
            self.test.assertIsNone(process.poll(), f"{process.args} has ended")
        return max(self.received(), default=-1) + 1

    def send(self, count):
        self.input.write("".join(self.line(self.sent + n) for n in range(count)))
        self.input.flush()
        self.sent += max(count, 0)


def program_flow(test, name, command, hosts, version, qos):
    flow = Flow(test, f"{name}-v{version}-q{qos}", qos)
    flow.input = flow.start(*command, ",".join(hosts), version, qos, flow.name)
    return flow


class FailoverTest(ClusterTest):
    def start_cluster(self):
        """The brokers' addresses. The first leads the only partition, and will be killed."""
        self.three = cluster = self.cluster(
            3, args=["--mqtt.listen", "0.0.0.0:1883", "--mqtt.subscriptions", "true"],
            needs_network=True)
        cluster.create("mqtt", 1)
        self.victim = cluster.node(cluster.leaders("mqtt")[0])
        return [cluster.network.address(node.id)
                for node in sorted(cluster.nodes, key=lambda node: node is not self.victim)]

    def wait_for(self, flows, condition, what):
        def late():
            return [f"{flow.name} (sent {flow.sent}, received {len(flow.received())})"
                    for flow in flows if not condition(flow)]

        try:
            until(lambda: not late())
        except AssertionError as error:
            self.fail(f"{what}: {late()}: {error}")

    def transfer_more(self, flows):
        wanted = {flow: flow.sent + MORE for flow in flows}

        def is_enough(flow):
            arrived = flow.arrived()
            if flow.sent < wanted[flow] + IN_FLIGHT:
                flow.send(arrived + IN_FLIGHT - flow.sent)
            return arrived >= wanted[flow]

        self.wait_for(flows, is_enough, "too few messages have arrived")

    def check_failover(self, flows):
        self.wait_for(flows, lambda flow: flow.is_subscribed(), "not subscribed")
        self.transfer_more(flows)
        self.wait_for(flows, lambda flow: flow.arrived() == flow.sent, "not all have arrived")
        for flow in flows:
            flow.send(IN_FLIGHT)
        # The kill comes while exchanges are open.
        until(lambda: any(flow.arrived() > flow.sent - IN_FLIGHT for flow in flows))
        self.victim.kill()
        self.transfer_more(flows)
        self.wait_for(flows, lambda flow: flow.arrived() == flow.sent and flow.is_acknowledged(),
                      "not all have arrived and are acknowledged")
        records = self.three.ask("consume", "mqtt", "-e", "-f", "%k %v\n")
        for flow in flows:
            stored, received = flow.stored(records), flow.received()
            print(f"{flow.name}: {flow.sent} sent, {len(stored)} stored, {len(received)} received")
            for where, numbers in ("stored", stored), ("received", received):
                with self.subTest(f"{flow.name}, {where}"):
                    self.assertEqual(numbers if flow.is_exact else list(dict.fromkeys(numbers)),
                                     list(range(flow.sent)))
