#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT sessions, wills and retained messages through an upgrade from 0.18.0 and a rollback.
Before each change of a broker's release, clients leave state that is checked after it."""
import subprocess

from leat_cluster import Cluster, spread
from leat_login import PASSWORD
from leat_mqtt import PUBCOMP, PUBREC, PUBREL, RETAIN_AS_PUBLISHED, SUBSCRIPTIONS, Device
from leat_system import SystemTest, clean_environment, main, until
from releases import FOURTH

RETAINED_WILL = 0x2A  # CONNECT's flags: with QoS 1 and a clean start
IDENTIFIER = b"\x0b\x07"
LEVEL_4_CLUSTER = "00000004" + "ab" * 12
BELOW_LEVEL = "below feature level 5 ('leat cluster upgrade')"


class FourthRelease(SystemTest):
    def start(self, size):
        self.old, self.retained = FOURTH.program("leatd"), {}
        self.cluster = Cluster(self.directory, size,
                               args=[*SUBSCRIPTIONS, "--mqtt.will.grace.ms", "1s"])
        self.brokers.extend(self.cluster.nodes)
        self.cluster.start(self.old).ask("topic", "create", "mqtt", "-p", "1", "-r", str(size))
        self.wait_until_healthy()
        reader = self.connect(self.cluster.nodes[0], "reader", keep=True)
        reader.subscribe("exact/+", qos=2)
        reader.subscribe("backlog/#", qos=1, options=RETAIN_AS_PUBLISHED, properties=IDENTIFIER)
        reader.leave()

    def wait_until_healthy(self):
        self.cluster.ask("cluster", "wait", "--count", str(len(self.cluster.nodes)), "--healthy",
                         "--timeout", "100s")

    def connect(self, node, client_id, **options):
        def attempt():
            device = Device(self, node)
            return device.try_open(client_id, **options) == 0 and device

        return until(attempt)

    def stored(self, name):
        lines = self.cluster.ask("consume", "mqtt", "-e", "-f", "%k=%v\n").split()
        return [line.removeprefix(name + "=") for line in lines if line.startswith(name + "=")]

    def leave_state(self, node, step):
        """Returns the reader's open messages: one before PUBCOMP, one before PUBREC."""
        reader, writer = (self.connect(node, name, keep=True) for name in ("reader", "writer"))
        writer.socket.sendall(writer.publish_packet(f"exact/{step}", b"first", qos=2))
        writer.expect(PUBREC, 1)
        received = reader.message(acknowledge=False)
        reader.acknowledge(PUBREC, received.packet_id)
        reader.expect(PUBREL, received.packet_id)
        writer.publish_once(f"exact/{step}", b"second")
        sent = reader.message(acknowledge=False)
        reader.leave()

        device = self.connect(node, f"device-{step}", flags=RETAINED_WILL,
                              will=(f"state/device-{step}", b"offline"))
        for name, payload in (("backlog/a", b"a%d" % step), ("backlog/b/c", b"b%d" % step),
                              (f"state/device-{step}", b"online"), ("state/step", b"%d" % step),
                              (f"state/only-{step}", b"x"), (f"state/only-{step - 1}", b"")):
            self.assertEqual(device.publish(name, payload, retain=True), 0)
        self.retained.pop(f"state/only-{step - 1}", None)
        self.retained |= {f"state/device-{step}": b"offline", "state/step": b"%d" % step,
                          f"state/only-{step}": b"x"}
        return received, sent

    def check_writer(self, node, step):
        writer = self.connect(node, "writer", keep=True)
        self.assertTrue(writer.present)
        writer.publish_once(f"exact/{step}", b"first")  # with the packet id that is still open
        writer.leave()
        self.assertEqual(self.stored(f"exact/{step}"), ["first", "second"])

    def check_reader(self, node, step, received, sent):
        reader = self.connect(node, "reader", keep=True)
        self.assertTrue(reader.present)
        reader.expect(PUBREL, received.packet_id)
        again = reader.message(acknowledge=False)
        self.assertEqual((again.payload, again.packet_id, again.duplicate),
                         (b"second", sent.packet_id, True))
        for payload in b"a%d" % step, b"b%d" % step:
            message = reader.message()
            self.assertEqual((message.payload, message.qos, message.retain, message.properties),
                             (payload, 1, True, IDENTIFIER))
        reader.acknowledge(PUBCOMP, received.packet_id)
        reader.acknowledge(PUBREC, sent.packet_id)
        reader.expect(PUBREL, sent.packet_id)
        reader.acknowledge(PUBCOMP, sent.packet_id)
        reader.leave()

    def check_retained(self, node):
        watcher = self.connect(node, "")
        watcher.subscribe("state/#")
        messages = [watcher.message() for _ in self.retained]
        self.assertEqual({m.topic: m.payload for m in messages if m.retain}, self.retained)
        watcher.ping()
        watcher.leave()

    def install(self, step, node, leatd, stop):
        open_messages = self.leave_state(node, step)
        stop()
        node.leatd = leatd
        node.start()
        self.wait_until_healthy()
        self.check_writer(node, step)
        self.check_reader(node, step, *open_messages)
        until(lambda: self.stored(f"state/device-{step}") == ["online", "offline"], what="the will")
        for other in self.cluster.nodes:
            self.check_retained(other)

    def test_one_broker_is_upgraded_and_rolled_back_after_a_stop_and_after_a_kill(self):
        self.start(1)
        node = self.cluster.node(1)
        for step, leatd in enumerate([None, self.old] * 2):
            self.install(step, node, leatd, node.stop if step < 2 else node.kill)

    def test_the_sessions_of_two_users_with_one_id_survive_a_rollback(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--listener.mqtt.login", "PLAIN",
                                 "--listener.mqtt.login.plain.without.tls", "true",
                                 "--cluster.id", LEVEL_4_CLUSTER])

        def restart(leatd):
            node.stop()
            node.leatd = leatd
            node.start()

        def visit(user):
            device = self.connect(node, "shared", user=user, password=PASSWORD, keep=True)
            device.leave()
            return device.present

        for user in "al", "bo":
            node.leat("user", "add", user, input=PASSWORD, check=True)
            self.assertFalse(visit(user))
        restart(FOURTH.program("leatd"))
        self.assertTrue(visit("al"))
        self.assertIn("leat-shared-", node.leat("mqtt", "list", check=True).stdout)
        restart(None)
        self.assertEqual([visit("al"), visit("bo")], [True, True])

    def test_backup_and_restore_leave_out_what_an_old_coordinator_has(self):
        self.start(2)
        node, file = self.cluster.node(1), f"{self.directory}/backup"
        self.assertIn(BELOW_LEVEL, node.leat("backup", "-n", check=True).stderr)
        node.stop()
        node.leatd = None
        node.start()
        self.wait_until_healthy()
        self.assertIn(BELOW_LEVEL, node.leat("backup", "-f", file + "-mixed", check=True).stderr)

        source = self.broker("source", args=[*SUBSCRIPTIONS, "--mqtt.rules", "#=state"])
        for number in range(16):
            device = self.connect(source, f"d{number}", keep=True)
            self.assertEqual(device.publish("a", b"x", retain=True), 0)
            device.leave()
        source.leat("backup", "-f", file, check=True)
        self.assertIn("release is too old", node.leat("restore", "-f", file, check=True).stderr)

    def test_a_mixed_cluster_without_mqtt_state_is_backed_up_without_a_warning(self):
        cluster = Cluster(self.directory, 2)
        self.brokers.extend(cluster.nodes)
        self.cluster = cluster.start(FOURTH.program("leatd"))
        for number in range(16):  # some have the old broker as their coordinator
            cluster.ask("topic", "create", f"t{number}", "-p", "1", "-r", "2")
        cluster.node(1).leatd = None
        cluster.node(1).restart()
        self.wait_until_healthy()
        spread(cluster.ask)
        for node in cluster.nodes:
            self.assertNotIn("MQTT", node.leat("backup", "-n", check=True).stderr)

    def test_the_old_tool_reads_backups_until_the_level_is_raised(self):
        def verify(name):
            return subprocess.run([FOURTH.program("leat"), "restore", "--verify", "-f", name],
                                  env=clean_environment(), cwd=self.directory, text=True,
                                  capture_output=True, timeout=60)

        self.start(1)
        node = self.cluster.node(1)
        self.assertEqual(self.connect(node, "").publish("state/a", b"x", retain=True), 0)
        node.leatd = None
        node.restart()
        self.wait_until_healthy()
        said = node.leat("backup", "-f", f"{self.directory}/before", check=True).stderr
        self.assertEqual(said.count(BELOW_LEVEL), 1, said)
        self.assertEqual(verify("before").returncode, 0)

        node.leat("cluster", "upgrade", "-y", check=True)
        until(lambda: "includes 1 MQTT session and 1 retained" in node.leat("backup", "-n").stderr)
        node.leat("backup", "-f", f"{self.directory}/after", check=True)
        self.assertIn("has format version 3", verify("after").stderr)

    def test_a_rolling_upgrade_and_rollback(self):
        self.start(3)
        for step, node in enumerate(self.cluster.nodes * 2):
            self.install(step, node, None if step < 3 else self.old, node.stop)


if __name__ == "__main__":
    main()
