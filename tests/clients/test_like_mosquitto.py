#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Leat and Debian's Mosquitto get the same MQTT packets. Each difference in what they send back
needs a rule, which cites the specification (MQTT 5.0, unless it says 3.1.1).

LEAT_TEST_SEEDS=100-199 runs other sequences. A short range can leave a rule unused.
"""
import collections
import dataclasses
import os
import pathlib
import sys

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_gateway import address_of
from leat_mqtt import SUBSCRIPTIONS
from leat_system import SystemTest, main
from mosquitto_server import start_mosquitto
from mqtt_sequences import (
    CLOSED,
    REASON_STRING,
    Control,
    Message,
    Player,
    Step,
    generate,
    invalid_packets,
)

SEEDS, STEPS = "1-30", 60
MOSQUITTO = ("set_tcp_nodelay true", "max_inflight_messages 0", "allow_duplicate_messages true")
REASONS = {
    "second CONNECT": 0x82, "CONNACK from a client": 0x82, "five bytes of length": 0x81,
    "PUBLISH with packet id 0": 0x81, "+ in a topic": 0x90, "# in a topic": 0x90,
    "empty topic": 0x90, "PUBREL without its flag": 0x81, "empty filter": 0x8F,
    "# inside a filter": 0x8F, "+ inside a level": 0x8F, "subscription id 0": 0x82,
    "content type twice": 0x82, "topic alias 0": 0x94}


@dataclasses.dataclass
class Case:
    """What one client has received in one step. A rule removes the difference that it allows."""
    step: Step
    leat: list
    mosquitto: list
    resumed_wills: set  # payloads of the wills of connections whose session was taken over


def is_control(event, name):
    return isinstance(event, Control) and event.name == name


def messages(events):
    return [event for event in events if isinstance(event, Message)]


def announced_limits(case):
    """3.2.2.3: a server announces its own Receive Maximum, Topic Alias Maximum and Maximum Packet
    Size, and whether it has shared subscriptions."""
    for events in case.leat, case.mosquitto:
        events[:] = [e._replace(properties=tuple(p for p in e.properties
                                                 if p[0] not in (0x21, 0x22, 0x27, 0x2A)))
                     if is_control(e, "CONNACK") else e for e in events]


def reason_strings(case):
    """3.14.2.2.3: DISCONNECT may have a Reason String."""
    case.leat[:] = [e._replace(properties=tuple(p for p in e.properties if p[0] != REASON_STRING))
                    if is_control(e, "DISCONNECT") else e for e in case.leat]


def identity(message):
    """Messages with an empty payload differ only in their properties."""
    return message.topic, message.payload, message.properties


def overlapping_subscriptions(case):
    """3.3.4: a message that matches several subscriptions is delivered with their highest QoS
    [MQTT-3.3.4-2], and the server may send a further copy for each. A single copy has all their
    identifiers [MQTT-3.3.4-4]. Leat sends one, and Mosquitto one for each subscription."""
    merged = {}
    for message in messages(case.mosquitto):
        merged.setdefault(identity(message), []).append(message)
    ours = collections.Counter(map(identity, messages(case.leat)))
    for key, copies in merged.items():
        if len(copies) > 1 and ours[key] == 1:
            case.mosquitto[case.mosquitto.index(copies[0])] = max(
                copies, key=lambda copy: copy.qos)._replace(
                ids=tuple(sorted(n for copy in copies for n in copy.ids)),
                retain=any(copy.retain for copy in copies))
            first = next(e for e in messages(case.mosquitto) if identity(e) == key)
            case.mosquitto[:] = [e for e in case.mosquitto if e is first
                                 or isinstance(e, Control) or identity(e) != key]


def disconnect_at_takeover(case):
    """[MQTT-3.1.4-3]: the old connection gets DISCONNECT with 0x8E. Mosquitto 2.0.11 omits it."""
    if case.leat == [Control("DISCONNECT", b"\x8e"), CLOSED] and case.step.action == "connect":
        del case.leat[0]


def will_at_takeover(case):
    """[MQTT-3.1.2-8] of both versions: the will is published when the connection closes without
    DISCONNECT; 3.1.4 confirms it for a takeover. Mosquitto 2.0.11 omits it if the session is
    resumed."""
    theirs = {message.payload for message in messages(case.mosquitto)}
    case.leat[:] = [e for e in case.leat if isinstance(e, Control)
                    or e.payload not in case.resumed_wills - theirs]


def own_will(case):
    """[MQTT-3.1.2-8]: a will is published after its connection has closed. At a takeover,
    Mosquitto 2.0.11 still delivers it on that connection."""
    if case.step.action == "connect" and CLOSED in case.mosquitto:
        case.mosquitto[:] = [e for e in case.mosquitto if isinstance(e, Control)
                             or e.payload not in case.resumed_wills]


def reason_for_an_invalid_packet(case):
    """4.13.1: the server must close the connection, and should first send DISCONNECT with 0x81
    (malformed), 0x82 (protocol error), or a more specific code. Leat's must be that of REASONS."""
    wanted = REASONS.get(case.step.details.get("how"))
    if wanted and case.leat == [Control("DISCONNECT", bytes([wanted])), CLOSED] and (
            case.mosquitto in ([CLOSED], [Control("DISCONNECT", b"\x81"), CLOSED],
                               [Control("DISCONNECT", b"\x82"), CLOSED])):
        case.leat[:] = case.mosquitto


RULES = (announced_limits, reason_strings, overlapping_subscriptions, disconnect_at_takeover,
         will_at_takeover, own_will, reason_for_an_invalid_packet)


def in_order(events):
    """The order of messages counts within a topic (4.6), and not against other packets."""
    return ([event for event in events if isinstance(event, Control)]
            + sorted(messages(events), key=lambda message: message.topic))


def invalid_sequence(version):
    return [step for name in invalid_packets(version) for step in (
        Step("connect", "p", version, {"clean": True, "keep": False, "will": None}),
        Step("end", "p", version, {"how": name}))]


def own_will_sequence():
    """Too rare among the generated ones: a client subscribes to its will, and is taken over."""
    will = {"topic": "a", "payload": b"will", "qos": 0, "retain": False, "properties": b""}
    return [Step("connect", "p", 4, {"clean": True, "keep": False, "will": will}),
            Step("subscribe", "p", 4, {"text": "a", "options": 0, "identifier": 0}),
            Step("connect", "p", 4, {"clean": False, "keep": True, "will": None})]


class LikeMosquitto(SystemTest):
    def compare(self, addresses, name, steps, used):
        """Describes the differences that no rule allows."""
        players = [Player(self, address, name) for address in addresses]
        wills, resumed_wills, found = {}, set(), []
        for number, step in enumerate(steps):
            if step.action == "connect":
                if (will := wills.get(step.client)) and not step.details["clean"]:
                    resumed_wills.add(will["payload"])
                wills[step.client] = step.details["will"]
            elif step.action in ("end", "interrupt"):
                wills[step.client] = None
            received = []
            for player, broker in zip(players, ("Leat", "Mosquitto"), strict=True):
                try:
                    received.append(player.play(step))
                except (AssertionError, OSError) as error:
                    return [*found, f"{name}, step {number}: {step}\n  {broker}: {error!r}"]
            leat, mosquitto = received
            for client in leat:
                case = Case(step, in_order(leat[client]), in_order(mosquitto[client]),
                            resumed_wills)
                for rule in RULES:
                    before = list(case.leat), list(case.mosquitto)
                    if case.leat != case.mosquitto:
                        rule(case)
                    used[rule.__name__] += before != (case.leat, case.mosquitto)
                if case.leat != case.mosquitto:
                    found.append(f"{name}, step {number}: {step}\n  client {client}\n"
                                 f"  Leat:      {case.leat}\n  Mosquitto: {case.mosquitto}")
        for player in players:
            player.close()
        return found

    def test_every_difference_has_a_rule(self):
        mosquitto = start_mosquitto(self, *MOSQUITTO)
        server = self.broker(args=SUBSCRIPTIONS)
        self.assertEqual(server.leat("topic", "create", "mqtt", "-p", "1").returncode, 0)
        first, last = map(int, os.environ.get("LEAT_TEST_SEEDS", SEEDS).split("-"))
        sequences = {f"invalid{version}": invalid_sequence(version) for version in (4, 5)}
        sequences["will"] = own_will_sequence()
        sequences |= {f"seed{seed}": generate(seed, STEPS) for seed in range(first, last + 1)}
        used = collections.Counter()
        for name, steps in sequences.items():
            with self.subTest(name):
                found = self.compare((address_of(server, "mqtt"), mosquitto), name, steps, used)
                self.assertFalse(bool(found), "\n" + "\n".join(found))
        print(dict(used))
        self.assertEqual([rule.__name__ for rule in RULES if not used[rule.__name__]], [],
                         "unused rules")


if __name__ == "__main__":
    main()
