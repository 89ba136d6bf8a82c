#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT subscribers that do not read neither fill the memory nor hold up other subscribers."""
import concurrent.futures
import pathlib
import ssl

from test_mqtt_sessions import MqttTest

from leat_certificates import Authority
from leat_gateway import address_of, field
from leat_mqtt import PUBLISH, SUBSCRIPTIONS, Device
from leat_system import PRODUCTION_ALLOCATOR, SystemTest, main, until

MIB = 1 << 20
LARGE = b"".join(b"%09d" % number for number in range(100_000))


def send_queues(port):
    """Bytes in each socket of this local port that waits for its client's window (timer 4). What is
    in transit depends on the machine's speed. The kernel can list a socket twice."""
    rows = (line.split() for line in pathlib.Path("/proc/net/tcp").read_text().splitlines())
    return {row[2]: int(row[4].split(":")[0], 16) for row in rows
            if row[1].endswith(f":{port:04X}") and row[5].startswith("04")}.values()


class SlowReaderTest(MqttTest):
    settings = ("--shards", "1", "--memory.limit", "128MiB")
    env = PRODUCTION_ALLOCATOR

    def setUp(self):
        super().setUp()
        self.api.create("mqtt", 1)

    def subscribers(self, count, *filters):
        devices = [self.device() for _ in range(count)]
        for device in devices:
            device.subscribe(*filters)
        return devices


class Broadcast(SlowReaderTest):
    settings = ("--shards", "2", "--memory.limit", "64MiB")

    def assert_bounded(self, payloads):
        def are_sockets_full():
            queues = send_queues(address_of(self.node, "mqtt")[1])
            self.assertLess(sum(queues), 28 * MIB)
            self.assertLess(sum(queues) + self.node.rss_kib() * 1024, 64 * MIB)
            return received.done() and (len(queues) >= 900
                                        or self.node.events("connection.refused"))

        self.subscribers(900, "all")
        reader, = self.subscribers(1, "all")
        self.produce("mqtt", [{"key": "all", "value": payload.decode()} for payload in payloads])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            received = pool.submit(reader.payloads, len(payloads))
            until(are_sockets_full)
            self.assertEqual(received.result(), payloads)
        self.assertLess(self.node._stat("VmHWM:"), 40 << 10)

    def test_one_large_message(self):
        self.assert_bounded([LARGE])

    def test_many_small_messages(self):
        self.assert_bounded([LARGE[at:at + 900] for at in range(0, len(LARGE), 900)])

    def test_a_long_name_and_large_properties_are_not_copied_for_each_subscriber(self):
        name, properties = "n" * 60_000, (b"\x26" + field("key") + field("v" * 60_000)) * 12
        devices = self.subscribers(450, "#")
        self.publish((name, b"payload"), properties=properties, retain=True)
        body = field(name) + devices[0].properties(properties) + b"payload"
        self.assertEqual(devices[-1].receive(), (PUBLISH, body))
        self.assertEqual(self.subscribers(450, "#")[-1].receive(), (PUBLISH, body))
        self.assertLess(self.node._stat("VmHWM:"), 48 << 10)

    def test_long_names_of_unacknowledged_retained_messages(self):
        self.publish(*((letter * 65_000, b"payload") for letter in "ab"), retain=True)
        reader, *devices = [self.device() for _ in range(700)]
        for device in devices:
            device.subscribe("#", qos=1)
        until(lambda: len({self.metric("delivered_total") for _ in range(50)}) == 1)
        self.assertLess(self.node._stat("VmHWM:"), 64 << 10)
        for device in devices:
            device.drop()
        until(lambda: reader.subscribe("#", qos=1) == [1])
        self.assertEqual(reader.payloads(2), [b"payload"] * 2)


class EncryptedBroadcast(SystemTest):
    def test_throttled_output_arrives_whole(self):
        authority = Authority(self.directory)
        context = ssl.create_default_context(cafile=authority.chain)
        node = self.broker(env=PRODUCTION_ALLOCATOR, args=[
            *SUBSCRIPTIONS, *SlowReaderTest.settings, *authority.broker_args("required")])
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            publisher, *devices = pool.map(lambda _: Device(self, node, 5, context).open(""),
                                           range(700))
        for device in devices:
            device.subscribe("all")
        for payload in LARGE, b"small", LARGE[5:]:
            self.assertEqual(publisher.publish("all", payload), 0)
            self.assertEqual(devices[0].payloads(1) + devices[-1].payloads(1), [payload] * 2)
        self.assertLess(node._stat("VmHWM:"), 68 << 10)


class SharedRetainedMessage(SlowReaderTest):
    def test_paused_subscribers_hold_one_copy_and_delay_nobody(self):
        def held_bytes():
            return self.node.metrics()['leat_memory_bytes{part="requests"}']

        self.publish(("a", LARGE), retain=True)
        devices = self.subscribers(100, "a")
        self.assertEqual(devices[50].payloads(1), [LARGE])
        self.assertLess(held_bytes(), 4 * MIB)
        self.node.leat("topic", "delete", "mqtt", "--yes", check=True)
        self.api.create("mqtt", 1)
        self.publish(("a", LARGE[::-1]), retain=True)  # at the same offset
        self.assertEqual(self.subscribers(1, "a")[0].payloads(1), [LARGE[::-1]])
        for device in devices:
            device.drop()
        until(lambda: held_bytes() < len(LARGE))


class NewSubscription(SlowReaderTest):
    """Paused subscribers hold one copy of each of their 25 messages."""

    def setUp(self):
        super().setUp()
        self.small = [b"%04d" % number * 250 for number in range(50)]
        self.publish(("a/large", LARGE), *((f"p/{n}", LARGE[:500_000]) for n in range(25)),
                     *((f"a/{n:02}", payload) for n, payload in enumerate(self.small)), retain=True)
        self.add_paused_subscribers()

    def add_paused_subscribers(self):
        for n in range(400):
            self.subscribers(1, f"p/{n % 25}")

    def tearDown(self):
        until(lambda: self.metric("delivered_total") >= 100)
        self.assertLess(self.node.metrics()['leat_memory_bytes{part="requests"}'], 20 * MIB)
        super().tearDown()

    def test_with_small_retained_messages_or_none(self):
        device, = self.subscribers(1, "live", *(f"a/{n:02}" for n in range(50)))
        self.add_paused_subscribers()
        self.publish(("live", b"new"))
        self.assertCountEqual(device.payloads(51), [*self.small, b"new"])

    def test_with_a_large_retained_message_behind_small_ones(self):
        device, = self.subscribers(1, "a/#")
        self.assertEqual(device.payloads(51), [*self.small, LARGE])

    def test_with_medium_retained_messages_amid_the_others(self):
        names = [f"b/{n}" for n in range(10)]
        self.publish(*((name, LARGE[:20_000]) for name in names), retain=True)
        device, = self.subscribers(1, *names)
        self.add_paused_subscribers()
        self.assertEqual(device.payloads(10), [LARGE[:20_000]] * 10)

    def test_a_resumed_session_gets_its_unacknowledged_retained_messages(self):
        self.publish(("b/0", self.small[0]), ("b/1", LARGE[:20_000]), retain=True)
        device = self.device("kept", keep=True)
        device.subscribe("b/+", qos=1)
        sent = [device.message(False).payload for _ in range(2)]
        device.leave()
        self.assertEqual(self.device("kept", keep=True).payloads(2), sent)


if __name__ == "__main__":
    main()
