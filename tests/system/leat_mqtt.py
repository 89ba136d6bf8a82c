# SPDX-License-Identifier: Apache-2.0
"""An MQTT client that takes one packet at a time, for tests of sessions and subscriptions.

    device = Device(test, broker).open("id", keep=True)
    device.subscribe("a/#", qos=1)
    message = device.message()
"""
import dataclasses
import struct

from leat_gateway import CONNACK, DISCONNECT, PINGRESP, PUBACK, SUBACK, Mqtt, field, packet

PUBLISH, PUBREC, PUBREL, PUBCOMP = 3, 5, 6, 7
SUBSCRIPTIONS = ["--mqtt.listen", "127.0.0.1:0", "--mqtt.subscriptions", "true"]
NO_LOCAL, RETAIN_AS_PUBLISHED, RETAINED_IF_NEW, NO_RETAINED = 4, 8, 16, 32


def expiry(seconds):
    return b"\x11" + struct.pack(">I", seconds)


def receive_maximum(count):
    return b"\x21" + struct.pack(">H", count)


@dataclasses.dataclass
class Message:
    topic: str
    payload: bytes
    qos: int
    retain: bool
    duplicate: bool
    packet_id: int
    properties: bytes


class Device(Mqtt):
    present = False

    def try_open(self, client_id="device", keep=False, properties=b"", **options):
        """The code of CONNACK. `keep`: resume the session, and keep it for an hour."""
        options.setdefault("flags", 0 if keep else 2)
        kind, body = self.exchange(self.connect_packet(
            client_id, properties=(expiry(3600) if keep else b"") + properties, **options))
        self.test.assertEqual(kind, CONNACK)
        self.present = bool(body[0])
        return body[1]

    def open(self, client_id="device", **options):
        self.test.assertEqual(self.try_open(client_id, **options), 0)
        return self

    def subscribe(self, *filters, qos=0, options=0, properties=b""):
        """The codes of SUBACK."""
        kind, body = self.exchange(packet(0x82, b"\0\1" + self.properties(properties) + b"".join(
            field(text) + bytes([qos | options]) for text in filters)))
        self.test.assertEqual(kind, SUBACK)
        return list(body[-len(filters):])

    def unsubscribe(self, text):
        return self.exchange(packet(0xA2, b"\0\1" + self.properties() + field(text)))[1][-1]

    def acknowledge(self, kind, packet_id):
        self.socket.sendall(packet(kind << 4 | 2 * (kind == PUBREL), struct.pack(">H", packet_id)))

    def expect(self, kind, packet_id):
        self.test.assertEqual(self.receive(), (kind, struct.pack(">H", packet_id)))

    def publish_once(self, topic, payload, **options):
        """With QoS 2."""
        self.socket.sendall(self.publish_packet(topic, payload, qos=2, **options))
        self.expect(PUBREC, self.packet_id)
        self.acknowledge(PUBREL, self.packet_id)
        self.expect(PUBCOMP, self.packet_id)

    def message(self, acknowledge=True):
        """The next packet, which must be a PUBLISH."""
        flags = self.input.peek(1)[:1]
        kind, body = self.receive()
        self.test.assertEqual(kind, PUBLISH, body)
        qos, end = flags[0] >> 1 & 3, 2 + int.from_bytes(body[:2], "big")
        topic = body[2:end].decode()
        packet_id = int.from_bytes(body[end:end + 2 * (qos > 0)], "big")
        rest, properties = body[end + 2 * (qos > 0):], b""
        if self.version == 5:
            properties, rest = rest[1:1 + rest[0]], rest[1 + rest[0]:]
        if acknowledge and qos == 1:
            self.acknowledge(PUBACK, packet_id)
        elif acknowledge and qos == 2:
            self.acknowledge(PUBREC, packet_id)
            self.expect(PUBREL, packet_id)
            self.acknowledge(PUBCOMP, packet_id)
        return Message(topic, rest, qos, bool(flags[0] & 1), bool(flags[0] & 8), packet_id,
                       properties)

    def payloads(self, count):
        return [self.message().payload for _ in range(count)]

    def ping(self):
        """Also shows that nothing else has come."""
        self.test.assertEqual(self.exchange(packet(0xC0)), (PINGRESP, b""))

    def leave(self, reason=b""):
        self.socket.sendall(packet(0xE0, reason))
        while self.receive()[0] is not None:
            pass

    def reason(self):
        """Of the broker's DISCONNECT."""
        kind, body = self.receive()
        self.test.assertEqual(kind, DISCONNECT)
        return body[0]
