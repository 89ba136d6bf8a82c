#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT, packet by packet, on one broker."""
import struct
import subprocess

from leat_gateway import (CONNACK, DISCONNECT, MQTT, PINGRESP, PUBACK, SUBACK, UNSUBACK, Api, Mqtt,
                          field, packet)
from leat_system import SystemTest, main, program, until

CLOSED = (None, b"")
RULES = "sensors/+/temp=temperatures, alerts/#=alerts, +/a=b=alerts"


class MqttTest(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=[*MQTT, "--mqtt.rules", RULES, "--mqtt.packet.bytes.max",
                                      "64K"])
        self.api = Api(self, self.node)

    def device(self, version=5, **options):
        return Mqtt(self, self.node, version).connect(**options)


class Messages(MqttTest):
    def test_rules_choose_the_topic_and_the_mqtt_topic_is_the_key(self):
        expected = {"temperatures": ["sensors/7/temp", "sensors//temp"],
                    "alerts": ["alerts", "alerts/a/b", "x/a=b"],
                    "mqtt": ["sensors/7/temp/x", "sensors/temp", "$x/a=b", "é"]}
        device = self.device(4)
        for names in expected.values():
            for name in names:
                self.assertEqual(device.publish(name, b"1"), 0)
        for topic, names in expected.items():
            self.assertCountEqual([r["key"] for r in self.api.records(topic)], names)

    def test_properties_and_the_retain_flag_become_headers(self):
        properties = b"\x03" + field("text/csv") + b"\x01\x01\x26" + field("unit") + field("C")
        self.assertEqual(self.device().publish("a", b"", retain=True, properties=properties), 0)
        record, = self.api.records("mqtt")
        self.assertEqual((record["value"], [tuple(h.values()) for h in record["headers"]]),
                         (None,
                          [("content-type", "text/csv"), ("mqtt.payload_format", "1"),
                           ("unit", "C"), ("mqtt.retain", "true")]))

    def test_a_burst_is_acknowledged_and_stored_in_order(self):
        self.api.create("alerts", 4)
        device, count = Mqtt(self, self.node), 3000
        names = ("alerts/1", "alerts/2", "other")
        device.socket.sendall(device.connect_packet() + b"".join(
            device.publish_packet(names[n % 3], b"%d" % n, qos=n % 2) for n in range(count))
            + packet(0xE0))
        self.assertEqual(device.receive()[0], CONNACK)
        for n in range(1, count, 2):
            self.assertEqual(device.receive(), (PUBACK, struct.pack(">H", n + 1)))
        self.assertEqual(device.receive(), CLOSED)
        self.node.kill()
        api = Api(self, self.node.start())
        found = api.records("alerts") + api.records("mqtt")
        for at, name in enumerate(names):
            self.assertEqual([int(r["value"]) for r in found if r["key"] == name],
                             list(range(at, count, 3)))

    def test_a_message_that_cannot_be_stored_is_never_acknowledged_as_stored(self):
        self.api.create("mqtt", config={"max.message.bytes": 1000})
        device = self.device()
        device.socket.sendall(b"".join(device.publish_packet("a", payload)
                                       for payload in (b"1", b"x" * 1000, b"3")))
        acks = [device.receive()[1] for _ in range(3)]
        self.assertEqual([ack[:3] for ack in acks], [b"\0\1", b"\0\2\x83", b"\0\3"])
        self.assertIn(b"max.message.bytes", acks[1])
        device = self.device(4)
        device.socket.sendall(device.publish_packet("a", b"4")
                              + device.publish_packet("a", b"x" * 1000))
        self.assertEqual([device.receive()[1] for _ in range(2)], [b"\0\1", b""])
        self.assertEqual(self.api.values("mqtt"), ["1", "3", "4"])
        self.assertEqual(self.node.metrics()["leat_mqtt_errors_total"], 2)
        self.node.event("mqtt.refused")

    def test_a_will_is_stored_unless_the_client_says_goodbye(self):
        self.api.create("mqtt")
        self.assertEqual(self.device(will=("polite", b"gone")).exchange(packet(0xE0)), CLOSED)
        for _ in range(20):  # it closes with an unread answer, which resets the connection
            hasty = self.device(will=("hasty", b"gone"))
            hasty.socket.sendall(packet(0xC0) * 100 + packet(0xE0))
            hasty.drop()
        self.device(will=("asked", b"gone")).exchange(packet(0xE0, b"\x04"))
        cut = self.device(4, will=("cut", b"gone"))
        cut.socket.sendall(cut.publish_packet("cut", b"last", qos=0))
        cut.drop()
        self.assertEqual(self.device(will=("silent", b"gone"), keep_alive=1).receive(), CLOSED)
        until(lambda: len(self.api.records("mqtt")) >= 4)
        found = self.api.records("mqtt")
        self.assertCountEqual([r["key"] for r in found if "headers" in r],
                              ["asked", "cut", "silent"])
        self.assertEqual([r["value"] for r in found if r["key"] == "cut"], ["last", "gone"])


class Protocol(MqttTest):
    def test_subscriptions_are_refused_and_the_connection_goes_on(self):
        for version, code in (4, 0x80), (5, 0x83):
            device = self.device(version)
            head = b"\0\7" + device.properties()
            kind, body = device.exchange(packet(0x82, head + field("a/#") + b"\1" + field("b")
                                                + b"\0"))
            self.assertEqual((kind, body[:2], body[-2:]), (SUBACK, b"\0\7", bytes([code] * 2)))
            self.assertEqual(device.exchange(packet(0xA2, head + field("b")))[0], UNSUBACK)
            self.assertEqual(device.exchange(packet(0xC0)), (PINGRESP, b""))

    def test_what_ends_a_connection(self):
        too_many = (b"\x26" + field("a") + field("b")) * 251
        for reason, make in (
                (0x82, lambda d: d.publish_packet("a", b"", properties=b"\x08" + field("a/#"))),
                (0x81, lambda d: packet(0x82, b"\0\1\0" + field("a") + b"\xc0")),
                (0x8F, lambda d: packet(0x82, b"\0\1\0" + field("a/#/b") + b"\0")),
                (0x82, lambda d: packet(0xE0, b"\0\5\x11\0\0\0\1")),
                (0x90, lambda d: d.publish_packet("a/+", b"")),
                (0x81, lambda d: d.publish_packet(b"\xff", b"")),
                (0x81, lambda d: b"\x30\xff\xff\xff\xff\x01"),
                (0x82, lambda d: d.connect_packet()),
                (0x95, lambda d: d.publish_packet("a", b"x" * 65536)[:20]),
                (0x94, lambda d: d.publish_packet("a", b"", properties=b"\x23\0\1")),
                (0x83, lambda d: d.publish_packet("a", b"", properties=too_many))):
            with self.subTest(hex(reason)):
                device = self.device()
                kind, body = device.exchange(make(device))
                self.assertEqual((kind, body[0], device.receive()), (DISCONNECT, reason, CLOSED))
        self.assertEqual(self.node.metrics()["leat_mqtt_errors_total"], 6)
        self.assertEqual(self.api.ok("GET", "/topics"), [])
        self.assertEqual(self.device().publish("a", b"x" * (65536 - 10)), 0)

    def test_connect(self):
        self.assertEqual(Mqtt(self, self.node, 3).try_connect(), 1)
        self.assertEqual(Mqtt(self, self.node, 4).try_connect(client_id="", flags=0), 2)
        self.assertEqual(Mqtt(self, self.node).try_connect(properties=b"\x15" + field("X")), 0x8C)
        old = Mqtt(self, self.node, 4)
        self.assertEqual(old.exchange(old.connect_packet(password="without a user")), CLOSED)
        self.assertEqual(Mqtt(self, self.node).exchange(packet(0xC0)), CLOSED)
        device = Mqtt(self, self.node)
        _, body = device.exchange(device.connect_packet(client_id=""))
        for announced in b"\x2a\0", b"\x27\0\1\0\0", b"\x12\0":  # no $share, size, client id
            self.assertIn(announced, body)

    def test_wrong_settings_stop_the_start(self):
        for key, value in (("mqtt.rules", "a/#/b=t"), ("mqtt.rules", "a+=t"), ("mqtt.rules", "a"),
                           ("mqtt.rules", "a=b c"), ("mqtt.rules", "a=__groups"),
                           ("mqtt.listen", "x:y"), ("mqtt.acl", "a"), ("mqtt.acl", "read=a+"),
                           ("http.cors.origins", "https://a/")):
            done = subprocess.run([program("leatd"), "--data", self.directory, f"--{key}", value,
                                   "--check"], capture_output=True, text=True, check=False)
            self.assertEqual(done.returncode, 2, value)
            self.assertIn(key, done.stderr)


if __name__ == "__main__":
    main()
