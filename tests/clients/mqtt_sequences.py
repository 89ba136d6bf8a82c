# SPDX-License-Identifier: Apache-2.0
"""Seeded sequences of MQTT packets from several clients, and what a broker sends in return.

After each step a further client publishes a marker, and every connected client reads up to it.
This needs a broker that delivers in one order across MQTT topics, as Leat does with one partition.
"""
import collections
import dataclasses
import random
import socket
import struct

from leat_gateway import (
    CONNACK,
    DISCONNECT,
    PINGRESP,
    PUBACK,
    SUBACK,
    UNSUBACK,
    Mqtt,
    connect,
    field,
    packet,
    varint,
)
from leat_mqtt import PUBCOMP, PUBLISH, PUBREC, PUBREL, expiry

TOPICS = ("a", "a/b", "a/b/c", "a/", "b/b", "/b", "é €")
FILTERS = (*TOPICS, "#", "+", "a/#", "a/+", "+/b", "+/+", "a/b/#", "+/b/+")
MESSAGE_EXPIRY, SUBSCRIPTION_ID, REASON_STRING, USER_PROPERTY = 0x02, 0x0B, 0x1F, 0x26
LIFETIME_S = 100000
PROPERTIES = (b"\x01\x01", b"\x02" + struct.pack(">I", LIFETIME_S), b"\x03" + field("text/plain"),
              b"\x08" + field("reply/to"), b"\x09" + field(b"\0\xff"),
              b"".join(b"\x26" + field(k) + field(v) for k, v in ("z1", "a2", "z0", ("e", ""))))
PROPERTY_SIZES = {**dict.fromkeys((0x01, 0x24, 0x25, 0x28, 0x29, 0x2A), 1),
                  **dict.fromkeys((0x13, 0x21, 0x22, 0x23), 2),
                  **dict.fromkeys((0x02, 0x11, 0x27), 4), SUBSCRIPTION_ID: 1}
PING = packet(0xC0)
NAMES = {CONNACK: "CONNACK", PUBACK: "PUBACK", PUBREC: "PUBREC", PUBREL: "PUBREL",
         PUBCOMP: "PUBCOMP", SUBACK: "SUBACK", UNSUBACK: "UNSUBACK", DISCONNECT: "DISCONNECT"}

# `resent`: the client has had this payload under this packet id, and has not acknowledged it.
Message = collections.namedtuple("Message", "topic payload qos retain dup resent ids properties")
Control = collections.namedtuple("Control", "name codes properties", defaults=(b"", ()))
CLOSED = Control("closed")


def invalid_packets(version):
    """By name. Each is a protocol error or malformed, so the broker must close the connection."""
    none = b"\0" * (version == 5)

    def publish(topic=b"x", first=0x30, packet_id=b"", properties=b""):
        return packet(first, field(topic) + packet_id
                      + (varint(len(properties)) + properties if none else b""))

    def subscribe(text=b"x", options=0, first=0x82, packet_id=b"\0\1", properties=none):
        return packet(first, packet_id + properties + field(text) + bytes([options]))

    both = {
        "packet type 0": packet(0x00),
        "second CONNECT": packet(0x10, field("MQTT") + bytes([version, 2, 0, 0]) + none
                                 + field("x")),
        "CONNACK from a client": packet(0x20, b"\0\0" + none),
        "five bytes of length": b"\x30\x80\x80\x80\x80\x01",
        "QoS 3": publish(first=0x36, packet_id=b"\0\1"),
        "PUBLISH with packet id 0": publish(first=0x32, packet_id=b"\0\0"),
        "+ in a topic": publish(b"x/+"),
        "# in a topic": publish(b"x/#"),
        "empty topic": publish(b""),
        "NUL in a topic": publish(b"x\0"),
        "invalid UTF-8": publish(b"x\xc0\x80"),
        "surrogate": publish(b"x\xed\xa0\x80"),
        "topic longer than its packet": packet(0x30, b"\0\x09x"),
        "PUBREL without its flag": packet(0x60, b"\0\1"),
        "SUBSCRIBE without its flag": subscribe(first=0x80),
        "SUBSCRIBE with packet id 0": subscribe(packet_id=b"\0\0"),
        "SUBSCRIBE with QoS 3": subscribe(options=3),
        "SUBSCRIBE without a filter": packet(0x82, b"\0\1" + none),
        "empty filter": subscribe(b""),
        "# inside a filter": subscribe(b"x/#/y"),
        "+ inside a level": subscribe(b"x/y+"),
        "UNSUBSCRIBE without its flag": packet(0xA0, b"\0\1" + none + field("x")),
        "UNSUBSCRIBE without a filter": packet(0xA2, b"\0\1" + none)}
    return both if version == 4 else {
        **both,
        "reserved subscription option": subscribe(options=0x40),
        "retain handling 3": subscribe(options=0x30),
        "subscription id 0": subscribe(properties=b"\2\x0b\0"),
        "content type twice": publish(properties=PROPERTIES[2] * 2),
        "unknown property": publish(properties=b"\x7f\0"),
        "session expiry in PUBLISH": publish(properties=expiry(1)),
        "topic alias 0": publish(properties=b"\x23\0\0")}


def split_properties(data):
    """(properties, rest). The order counts only among user properties."""
    length, start = (data[0], 1) if data[0] < 128 else (data[0] & 127 | data[1] << 7, 2)
    block, found = data[start:start + length], []
    while block:
        size = PROPERTY_SIZES.get(block[0]) or 2 + int.from_bytes(block[1:3], "big")
        if block[0] == USER_PROPERTY:
            size += 2 + int.from_bytes(block[1 + size:3 + size], "big")
        value = block[1:1 + size]
        if block[0] == MESSAGE_EXPIRY and 0 <= LIFETIME_S - int.from_bytes(value, "big") < 3600:
            value = b"the remaining lifetime"
        found.append((block[0], value))
        block = block[1 + size:]
    return tuple(sorted(found, key=lambda one: one[0])), data[start + length:]


@dataclasses.dataclass
class Step:
    action: str  # a method of Player
    client: str
    version: int
    details: dict


def generate(seed, length):
    chance, steps = random.Random(seed), []
    versions = {"p": 4, "q": 5, "r": chance.choice((4, 5))}
    connected = {}  # client: whether its session outlasts the connection
    # No Local and Retain As Published, by client and filter. Against [MQTT-3.8.4-3], Mosquitto
    # 2.0.11 keeps the first values when a subscription is replaced.
    fixed = {}

    def message(number):
        properties = b"".join(one for one in PROPERTIES if chance.random() < 0.3)
        return {"topic": chance.choice(TOPICS), "payload": b"%d" % number,
                "qos": chance.randrange(3), "retain": chance.random() < 0.3,
                "properties": properties}

    for number in range(length):
        client = chance.choice("pqr")
        version, details = versions[client], {}
        action = "connect" if client not in connected else chance.choices(
            ("publish", "subscribe", "unsubscribe", "withhold", "connect", "end", "interrupt"),
            (14, 7, 2, 2, 2, 4, connected[client]))[0]
        if action == "connect":
            clean = chance.random() < 0.25
            connected[client] = chance.random() < 0.8 if version == 5 else not clean
            will = message(number) if chance.random() < 0.5 else None
            if will and connected[client]:
                will["retain"] = False  # Mosquitto omits some, which would change later steps
            details = {"clean": clean, "keep": connected[client], "will": will}
        elif action == "publish":
            details = message(number)
            if chance.random() < 0.1:
                details.update(payload=b"", retain=True, properties=PROPERTIES[2][:1]
                               + field(str(number)))
        elif action == "interrupt":
            details = {"topic": chance.choice(TOPICS), "payload": b"%d" % number}
        elif action == "subscribe":
            text, options = chance.choice(FILTERS), chance.randrange(3)
            if version == 5:
                options |= fixed.setdefault((client, text), chance.choice((0, 0, 4, 8, 12)))
                options |= chance.choice((0, 0, 16, 32))
            details = {"text": text, "options": options,
                       "identifier": chance.choice((0, 1 + number % 127))}
        elif action == "unsubscribe":
            earlier = [s.details["text"] for s in steps
                       if (s.action, s.client) == ("subscribe", client)]
            details = {"text": chance.choice(earlier or FILTERS)}
        elif action == "withhold":
            details = {"kinds": chance.choice(((PUBACK, PUBREC), (PUBCOMP,)))}
        else:
            del connected[client]
            details = {"how": chance.choice(("DISCONNECT", "close", "QoS 3",
                                             *["DISCONNECT with will"] * (version == 5)))}
        steps.append(Step(action, client, version, details))
    return steps


class Connection(Mqtt):
    """Appends what it receives to `events`, and acknowledges it."""

    def __init__(self, test, address, version, events, unacknowledged):
        self.test, self.version, self.packet_id = test, version, 0
        self.socket = connect(test, address)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self.input = self.socket.makefile("rb")
        test.addCleanup(self.input.close)
        self.events, self.unacknowledged = events, unacknowledged
        self.withheld, self.awaited, self.will, self.marker = (), set(), None, None

    def acknowledge(self, kind, packet_id):
        if kind in self.withheld:
            return
        self.unacknowledged.pop(packet_id, None)
        if kind == PUBREC:
            self.awaited.add(packet_id)
        self.socket.sendall(packet(kind << 4, packet_id))

    def take_message(self, flags, body):
        qos, end = flags >> 1 & 3, 2 + int.from_bytes(body[:2], "big")
        root, topic = body[2:end].decode().split("/", 1)
        packet_id, rest = body[end:end + 2 * (qos > 0)], body[end + 2 * (qos > 0):]
        properties, payload = split_properties(rest) if self.version == 5 else ((), rest)
        if root == "marker":
            self.marker = payload
            return
        self.events.append(Message(
            topic, payload, qos, bool(flags & 1), bool(flags & 8),
            self.unacknowledged.get(packet_id) == payload,
            tuple(sorted(value[0] for key, value in properties if key == SUBSCRIPTION_ID)),
            tuple(one for one in properties if one[0] != SUBSCRIPTION_ID)))
        if qos:
            self.unacknowledged[packet_id] = payload
            self.acknowledge(PUBACK if qos == 1 else PUBREC, packet_id)

    def take(self):
        """One packet. Returns its type, or None at the end of the connection."""
        try:
            first = self.input.peek(1)[:1]
        except ConnectionError:
            first = b""
        kind, body = self.receive()
        properties = ()
        if kind is None:
            self.events.append(CLOSED)
        elif kind == PUBLISH:
            self.take_message(first[0], body)
        elif kind == PUBREL:
            if body[:2] not in self.awaited:
                self.events.append(Control("PUBREL"))
            self.awaited.discard(body[:2])
            self.acknowledge(PUBCOMP, body[:2])
        elif kind in (SUBACK, UNSUBACK):
            properties, codes = split_properties(body[2:]) if self.version == 5 else ((), body[2:])
            self.events.append(Control(NAMES[kind], body[:2] + codes, properties))
        elif kind != PINGRESP:
            size = {CONNACK: 2, DISCONNECT: 1}.get(kind, 3)
            if body[size:]:
                properties = split_properties(body[size:])[0]
            self.events.append(Control(NAMES[kind], body[:size].ljust(size, b"\0"), properties))
        return kind

    def take_until(self, condition):
        while not condition():
            self.test.assertIsNotNone(self.take(), self.events)

    def ask(self, data, wanted):
        self.socket.sendall(data)
        while (kind := self.take()) != wanted:
            self.test.assertIsNotNone(kind, self.events)

    def take_rest(self):
        while self.take() not in (None, PINGRESP):
            pass
        self.drop()


class Player:
    """Runs steps against one broker. `name` keeps its client ids and topics apart from others."""

    def __init__(self, test, address, name):
        self.test, self.address, self.name, self.markers = test, address, name, 0
        self.connections = {}
        self.events = collections.defaultdict(list)
        self.unacknowledged = collections.defaultdict(dict)
        self.play(Step("connect", "observer", 5, {"clean": True, "keep": False, "will": None}))
        self.play(Step("subscribe", "observer", 5, {"text": "#", "options": 9, "identifier": 0}))
        observer = self.connections["observer"]
        observer.ask(packet(0x82, b"\0\1\0" + field(f"once/{name}/#") + b"\1"), SUBACK)
        observer.events.clear()

    def play(self, step):
        """{client: what it has received}"""
        getattr(self, step.action)(step, **step.details)
        self.markers += 1
        marker, observer = b"%d" % self.markers, self.connections["observer"]
        observer.socket.sendall(observer.publish_packet(f"marker/{self.name}", marker, qos=0))
        for one in self.connections.values():
            one.take_until(lambda one=one: one.marker == marker and not one.awaited)
            one.ask(PING, PINGRESP)  # the broker has read the acknowledgements
        received = {client: list(events) for client, events in self.events.items()}
        for events in self.events.values():
            events.clear()
        return received

    def close(self):
        for one in self.connections.values():
            one.drop()

    def connect(self, step, clean, keep, will):
        old = self.connections.get(step.client)
        new = self.connections[step.client] = Connection(
            self.test, self.address, step.version, self.events[step.client],
            self.unacknowledged[step.client])
        flags, rest, new.will = 2 * clean, field(f"{self.name}-{step.client}"), will
        if will:
            flags |= 4 | will["qos"] << 3 | will["retain"] << 5
            rest += (new.properties(will["properties"]) + field(f"{self.name}/{will['topic']}")
                     + field(will["payload"]))
        new.ask(packet(0x10, field("MQTT") + struct.pack(">BBH", step.version, flags, 3600)
                       + new.properties(expiry(3600) * keep) + rest), CONNACK)
        if not new.events[-1].codes[0]:
            new.unacknowledged.clear()
        if old:
            old.events = self.events[f"{step.client}, taken over"]
            old.withheld = PUBACK, PUBREC, PUBCOMP
            old.take_rest()
        new.ask(packet(0x82, b"\0\1" + new.properties() + field(f"marker/{self.name}") + b"\0"),
                SUBACK)

    def publish(self, step, topic, payload, qos, **options):
        one = self.connections[step.client]
        data = one.publish_packet(f"{self.name}/{topic}", payload, qos=qos, **options)
        if qos == 0:
            seen = self.events["observer"]
            one.socket.sendall(data)
            self.connections["observer"].take_until(lambda: seen)
        else:
            one.ask(data, PUBACK if qos == 1 else PUBREC)
        if qos == 2:
            one.ask(packet(0x62, struct.pack(">H", one.packet_id)), PUBCOMP)

    def interrupt(self, step, topic, payload):
        """A QoS 2 message is sent again on a new connection, and only then released. Brokers may
        deliver it at either time, so its topic is one that only the observer subscribes to."""
        one = self.connections[step.client]
        data = one.publish_packet(f"once/{self.name}/{topic}", payload, qos=2)
        one.ask(data, PUBREC)
        self.end(step, "DISCONNECT")
        self.connect(step, clean=False, keep=True, will=None)
        new = self.connections[step.client]
        new.ask(bytes([data[0] | 8]) + data[1:], PUBREC)
        new.ask(packet(0x62, struct.pack(">H", one.packet_id)), PUBCOMP)

    def subscribe(self, step, text, options, identifier):
        one = self.connections[step.client]
        properties = one.properties(bytes([SUBSCRIPTION_ID, identifier]) if identifier else b"")
        one.ask(packet(0x82, b"\0\2" + properties + field(f"{self.name}/{text}")
                       + bytes([options])), SUBACK)

    def unsubscribe(self, step, text):
        one = self.connections[step.client]
        one.ask(packet(0xA2, b"\0\3" + one.properties() + field(f"{self.name}/{text}")), UNSUBACK)

    def withhold(self, step, kinds):
        """The connection sends no more acknowledgements of these types."""
        self.connections[step.client].withheld = kinds

    def end(self, step, how):
        one = self.connections.pop(step.client)
        if how == "close":
            one.socket.shutdown(socket.SHUT_WR)
        elif how.startswith("DISCONNECT"):
            one.socket.sendall(packet(0xE0, b"" if how == "DISCONNECT" else b"\4"))
        else:
            one.socket.sendall(invalid_packets(step.version)[how] + PING)
        one.take_rest()
        if one.will and how != "DISCONNECT":
            self.connections["observer"].take_until(lambda: self.events["observer"])
