#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT sessions and retained messages in backups."""
import json
import pathlib

from leat_login import PASSWORD, USER, login, secured
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import SystemTest, main

REFUSED, FORBIDDEN = 1, 4
SETTINGS = [*SUBSCRIPTIONS, "--mqtt.rules", "commands/#=commands"]
LARGE = {f"state/large{n}": bytes([n]) * 100_000 for n in range(3)}  # more than one page
RETAINED = {"state/valve": b"closed", **LARGE}
LEVEL_4_CLUSTER = "00000004" + "ab" * 12
BELOW_LEVEL = ("leat: the backup lacks MQTT sessions and retained messages: the cluster is below "
               "feature level 5 ('leat cluster upgrade')")


class MqttBackup(SystemTest):
    def setUp(self):
        super().setUp()
        self.file = pathlib.Path(self.directory) / "backup"
        self.source = self.start("source")
        for name, pattern in ("valve", "commands/valve"), ("panel", "state/#"):
            device = Device(self, self.source).open(name, keep=True)
            device.subscribe(pattern, qos=1)
            device.leave()
        for name, payload in RETAINED.items():
            self.publish(self.source, name, payload, retain=True)
        self.publish(self.source, "commands/valve", b"old")
        self.source.leat("backup", "-f", str(self.file), check=True)

    def start(self, name, *settings):
        return self.broker(name, args=[*SETTINGS, *settings])

    def publish(self, node, name, payload, **options):
        device = Device(self, node).open("")
        self.assertEqual(device.publish(name, payload, **options), 0)
        device.leave()

    def restore(self, node, *words, code=0):
        done = node.leat("restore", "-f", str(self.file), *words)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stderr

    def sessions(self, node):
        listed = json.loads(node.leat("mqtt", "list", "-o", "json", check=True).stdout)
        return [item["client_id"] for item in listed["items"]]

    def test_a_new_cluster_gets_the_state_and_delivers_only_new_messages(self):
        target = self.start("target")
        self.assertIn("has 2 MQTT sessions and 4 retained", self.restore(target, "-n"))
        self.assertEqual(self.sessions(target), [])
        self.assertIn("restored 2 MQTT sessions and 4 retained", self.restore(target))
        self.publish(target, "commands/valve", b"new")
        self.publish(target, "state/valve", b"open", retain=True)
        self.assertIn("2 MQTT sessions exist", self.restore(target, "--only-mqtt"))
        for name, payload in ("valve", b"new"), ("panel", b"open"):
            device = Device(self, target).open(name, keep=True)
            self.assertEqual((device.present, device.payloads(1)), (True, [payload]))
        reader = Device(self, target).open("")
        reader.subscribe("state/#")
        self.assertEqual(reader.payloads(4), [*LARGE.values(), b"open"])

    def test_sessions_go_with_their_topics_and_can_be_added_later(self):
        target = self.start("target")
        self.assertIn("left out because of --prefix", self.restore(target, "--prefix", "old."))
        self.restore(target, "--no-mqtt")
        self.assertEqual(self.sessions(target), [])
        self.publish(target, "commands/valve", b"before the session")
        self.restore(target, "commands", "--only-mqtt")
        self.assertEqual(self.sessions(target), ["valve"])
        self.publish(target, "commands/valve", b"new")
        self.assertEqual(Device(self, target).open("valve", keep=True).payloads(1), [b"new"])
        self.assertIn("1 MQTT session and 0 retained",
                      self.source.leat("backup", "commands", "-n", check=True).stderr)

    def test_only_a_backup_with_mqtt_state_has_a_new_version(self):
        plain = self.file.with_name("plain")
        self.source.leat("backup", "--no-mqtt", "-f", str(plain), check=True)
        self.assertEqual([path.read_bytes()[11] for path in (plain, self.file)], [1, 3])

    def test_below_level_5_state_is_left_out_with_one_line_and_can_be_restored(self):
        node = self.start("old", "--cluster.id", LEVEL_4_CLUSTER)

        def warnings(name):
            path = self.file.with_name(name)
            said = node.leat("backup", "-f", str(path), check=True).stderr
            self.assertEqual(path.read_bytes()[11], 1)
            return [line for line in said.splitlines() if "MQTT" in line]

        self.restore(node, "--no-mqtt")
        Device(self, node).open("not persistent")
        self.assertEqual(warnings("none"), [])
        self.publish(node, "state/valve", b"open", retain=True)
        self.assertEqual(warnings("retained"), [BELOW_LEVEL])
        self.assertIn("restored 2 MQTT sessions", self.restore(node, "--only-mqtt"))
        self.assertEqual(warnings("both"), [BELOW_LEVEL])

    def test_what_the_target_refuses_fails_only_a_restore_of_mqtt_state(self):
        target = self.start("target", "--mqtt.session.expiry.max.ms", "0")
        self.assertIn("2 MQTT sessions and 0 retained messages are not", self.restore(target))
        self.restore(target, "--only-mqtt", code=REFUSED)

    def test_sessions_need_rights_on_the_cluster_and_retained_messages_on_their_topic(self):
        target = self.start("target", *secured(pathlib.Path(self.directory)), "--acl", "enforce",
                            "--login.plain.without.tls", "true", "--super.users", f"User:{USER}")
        admin, bob = login(USER, PASSWORD), login("bob", PASSWORD)
        target.leat("user", "add", "bob", *admin, input=PASSWORD, check=True)
        target.leat("acl", "add", "bob", "all", "topic:*", *admin, check=True)
        self.assertIn("restored 0 MQTT sessions and 4 retained", self.restore(target, *bob))
        self.restore(target, "--only-mqtt", *bob, code=FORBIDDEN)
        self.restore(target, "--only-mqtt", *admin)
        done = target.leat("backup", "-f", str(self.file.with_name("again")), *bob, check=True)
        self.assertIn("lacks any MQTT sessions", done.stderr)
        self.assertIn("includes 0 MQTT sessions and 4 retained", done.stderr)
        target.leat("acl", "remove", "bob", "all", "topic:*", "-y", *admin, check=True)
        target.leat("acl", "add", "bob", "describe", "topic:*", *admin, check=True)
        target.leat("acl", "add", "bob", "describe-configs", "topic:*", *admin, check=True)
        self.assertIn("0 MQTT sessions and 0 retained",
                      self.restore(target, "--only-mqtt", *bob, code=FORBIDDEN))
        self.assertIn("lacks any retained MQTT messages of mqtt",
                      target.leat("backup", "-n", *bob).stderr)


if __name__ == "__main__":
    main()
