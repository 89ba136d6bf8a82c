#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT sessions while brokers are paused, killed and upgraded."""
import json
import pathlib
import subprocess
import threading

from leat_cluster import Cluster
from leat_gateway import Api
from leat_mqtt import PUBCOMP, PUBREC, PUBREL, SUBSCRIPTIONS, Device
from leat_system import SystemTest, main, until

TAKEOVER_S = 2  # after which the coordinator no longer waits for the old connection


class Failures(SystemTest):
    def setUp(self):
        super().setUp()
        self.cluster = Cluster(self.directory, 3, args=SUBSCRIPTIONS)
        self.brokers.extend(self.cluster.nodes)
        self.cluster.start()
        self.cluster.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "100s")

    def connect(self, node, client_id, **options):
        """As a device does, it tries again while the broker is not available."""
        def attempt():
            device = Device(self, node)
            return device.try_open(client_id, **options) == 0 and device

        return until(attempt)

    def values(self):
        return self.cluster.ask("consume", "mqtt", "-e", "-f", "%v\n").split()

    def test_a_paused_broker_stores_nothing_behind_the_next_connection(self):
        self.cluster.create("mqtt", 1)
        leader = self.cluster.node(self.cluster.leaders("mqtt")[0])
        paused = next(node for node in self.cluster.nodes if node is not leader)
        old = self.connect(paused, "d", will=("state", b"will"))
        self.assertEqual(old.publish("state", b"first"), 0)
        paused.pause()
        old.socket.sendall(old.publish_packet("state", b"late"))
        self.assertEqual(self.connect(leader, "d").publish("state", b"second"), 0)
        paused.resume()
        self.assertIn(old.reason(), (0x8E, 0x98))
        self.assertEqual([value for value in self.values() if value != "will"], ["first", "second"])
        self.assertEqual(self.values()[-1], "second")

    def test_a_connection_with_unread_input_is_closed_by_a_delayed_takeover(self):
        self.cluster.create("mqtt", 1)
        coordinator = self.cluster.coordinator("d")
        node = next(node for node in self.cluster.nodes if node is not coordinator)
        old = self.connect(node, "d")
        old.socket.sendall(old.publish_packet("state", b"incomplete")[:-1])
        coordinator.pause()
        resume = threading.Timer(TAKEOVER_S + 0.5, coordinator.resume)
        resume.start()
        self.addCleanup(resume.join)
        self.connect(node, "d")
        self.assertIn(old.reason(), (0x8E, 0x98))

    def test_the_will_and_the_backlog_outlive_their_broker(self):
        self.cluster.create("mqtt", 3)
        victim = self.cluster.coordinator("d")
        other = next(node for node in self.cluster.nodes if node is not victim)
        watcher = self.connect(other, "watcher", keep=True)
        watcher.subscribe("will", qos=1)
        watcher.leave()
        self.connect(victim, "d", keep=True, will=("will", b"gone"), flags=0x08).subscribe(
            "command", qos=1)
        victim.kill()
        self.assertEqual(self.connect(other, "watcher", keep=True).payloads(1), [b"gone"])
        self.cluster.ask("produce", "mqtt", "-k", "command", input="1\n2\n")
        self.assertEqual(self.connect(other, "d", keep=True).payloads(2), [b"1", b"2"])

    def test_sessions_are_listed_while_a_subscribed_partition_has_no_leader(self):
        self.cluster.create("mqtt", 1, replication=1, **{"min.insync.replicas": "1"})
        leader = self.cluster.node(self.cluster.leaders("mqtt")[0])
        for n in range(40):
            device = self.connect(leader, f"d{n}", keep=True)
            device.subscribe("a", qos=1)
            device.leave()
        leader.kill()

        def listed_backlogs():
            done = self.cluster.leat("mqtt", "list", "-o", "json")
            return done.returncode or [row["backlog"] for row in json.loads(done.stdout)["items"]]

        until(lambda: listed_backlogs() == [None] * 40)

    def test_a_stop_of_the_whole_cluster_publishes_no_will(self):
        self.cluster.create("mqtt", 1)
        devices = [self.connect(self.cluster.nodes[-1], f"d{n}", will=("will", b"gone"))
                   for n in range(8)]
        for node in self.cluster.nodes:
            node.args = [*node.args, "--mqtt.will.grace.ms", "1h"]
            node.stop()
        self.cluster.start()
        for n in range(len(devices)):
            self.assertEqual(self.connect(self.cluster.nodes[0], f"d{n}").publish("a", b"x"), 0)
        self.assertEqual(set(self.values()), {"x"})

    def test_a_qos_2_message_that_was_under_way_is_stored_once_and_readers_pass_its_seal(self):
        self.cluster.ask("topic", "create", "mqtt", "-p", "1", "-r", "1")
        leader = self.cluster.node(self.cluster.leaders("mqtt")[0])
        gateway = next(node for node in self.cluster.nodes if node is not leader)
        device = self.connect(gateway, "d", keep=True)
        device.socket.sendall(device.publish_packet("a", b"1", qos=2))
        device.expect(PUBREC, 1)
        leader.stop()
        message = device.publish_packet("a", b"2", qos=2)
        device.socket.sendall(message)
        device.acknowledge(PUBREL, 1)  # its PUBCOMP follows a save, which has the intent too
        device.expect(PUBCOMP, 1)
        gateway.kill()
        leader.start()
        gateway.start()
        device = self.connect(leader, "d", keep=True)
        self.assertEqual(self.values(), ["1"])
        self.assertEqual(subprocess.check_output(
            ["kcat", "-C", "-b", leader.address, "-t", "mqtt", "-e", "-q"], timeout=100), b"1\n")
        backup = str(pathlib.Path(self.directory, "backup"))
        self.cluster.ask("backup", "mqtt", "-f", backup)
        device.socket.sendall(message)
        device.expect(PUBREC, 2)
        device.acknowledge(PUBREL, 2)
        device.expect(PUBCOMP, 2)
        self.assertEqual(self.cluster.ask("consume", "mqtt", "-e", "-f", "%o:%v "), "0:1 2:2 ")
        self.cluster.ask("topic", "delete", "mqtt", "-y")
        self.cluster.ask("restore", "-f", backup, "-y")
        self.assertEqual(self.values(), ["1"])


class Levels(SystemTest):
    def test_sessions_begin_with_level_4(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--cluster.id", "00000003" + "ab" * 12])
        for _ in range(2):
            device = Device(self, node).open("d", keep=True, will=("a", b"will"))
            self.assertEqual((device.present, device.subscribe("a")), (False, [0x83]))
        device.publish_once("a", b"1")
        device.drop()
        until(lambda: Api(self, node).values("mqtt") == ["1", "will"])
        node.leat("cluster", "upgrade", "--yes", check=True)
        until(lambda: Device(self, node).open("e", keep=True).present)


if __name__ == "__main__":
    main()
