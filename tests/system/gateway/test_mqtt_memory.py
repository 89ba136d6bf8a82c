#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT stays within memory.limit: when subscribers get more than that, all of it in order, and when
many clients disconnect."""
import concurrent.futures
import signal
import socket

from test_mqtt_sessions import MqttTest

from leat_gateway import PUBACK, SUBACK, field, packet
from leat_mqtt import Device, receive_maximum
from leat_system import PRODUCTION_ALLOCATOR, main, until


class Memory(MqttTest):
    settings = ("--shards", "1", "--memory.limit", "64MiB")

    def setUp(self):
        super().setUp()
        self.api.create("mqtt", 1)

    @staticmethod
    def large(number):
        return b"%09d" % number * 100_000

    def assert_receive(self, devices, numbers_of):
        def receive(n):
            return all(devices[n].message().payload == self.large(number)
                       for number in numbers_of(n))

        with concurrent.futures.ThreadPoolExecutor(len(devices)) as pool:
            self.assertTrue(all(pool.map(receive, range(len(devices)))))
        self.assertLess(self.node._stat("VmHWM:"), 56 << 10)  # well within memory.limit

    def leave_backlogs(self, count):
        for n in range(count):
            device = self.device(f"d{n}", keep=True)
            device.subscribe(f"to/{n}", qos=1)
            device.leave()
        self.publish(*((f"to/{n}", self.large(n)) for n in range(count)))

    def test_many_subscribe_to_a_retained_message_at_once(self):
        self.publish(("a", self.large(0)), retain=True)
        devices = [self.device() for _ in range(150)]
        for device in devices:
            device.socket.sendall(packet(0x82, b"\0\1\0" + field("a") + b"\0"))
        for device in devices:
            self.assertEqual(device.receive()[0], SUBACK)
        self.assert_receive(devices, lambda n: [0])

    def test_retained_messages_are_acknowledged_late(self):
        self.publish(("a/0", self.large(0)), ("a/1", self.large(1)), retain=True)
        devices = [self.device() for _ in range(80)]
        ids = []
        for device in devices:
            device.subscribe("a/+", qos=1)
            ids.append(device.message(False).packet_id)
        for device, packet_id in zip(devices, ids, strict=True):
            device.acknowledge(PUBACK, packet_id)
        self.assert_receive(devices, lambda n: [1])

    def test_sessions_return_with_unacknowledged_messages(self):
        devices = [self.device(f"d{n}", keep=True) for n in range(4)]
        for n, device in enumerate(devices):
            device.subscribe(f"to/{n}", qos=1)
            for number in range(40):
                self.publish((f"to/{n}", self.large(number)))
                device.message(False)
            device.leave()
        devices = [self.device(f"d{n}", keep=True) for n in range(4)]
        self.publish(*((f"to/{n}", self.large(40)) for n in range(4)))
        for device in devices:  # the others do not read meanwhile
            self.assert_receive([device], lambda n: range(41))

    def test_filters_are_refused_before_they_fill_the_memory(self):
        def subscribe(device, n):
            return device.subscribe(*(f"site/{n}/device/{k}/set" for k in range(2000)))

        devices = [self.device() for _ in range(100)]
        codes = [code for n, device in enumerate(devices) for code in subscribe(device, n)]
        self.assertEqual(set(codes), {0, 0x97})
        self.assertIn(codes.count(0), range(40_000, 60_000))
        self.assertLess(self.node._stat("VmHWM:"), 56 << 10)
        self.assertEqual(self.device().subscribe("a"), [0])
        for device in devices:
            device.leave()
        until(lambda: set(subscribe(self.device(), 0)) == {0})

    def test_stored_sessions_are_refused_before_they_fill_the_memory_and_are_kept(self):
        for n in range(60):
            device = self.device(f"d{n}", keep=True)
            codes = device.subscribe(*(f"site/{n}/device/{k}/set" for k in range(1000)), qos=1)
            self.assertEqual(set(codes), {1})
            device.leave()
        devices = [Device(self, self.node) for _ in range(60)]
        codes = [device.try_open(f"d{n}", keep=True) for n, device in enumerate(devices)]
        self.assertEqual([codes[0], codes[-1]], [0, 0x88])
        self.publish(("site/59/device/7/set", b"kept"))
        for device in devices[:5]:
            device.leave()
        until(lambda: (devices.append(Device(self, self.node))
                       or devices[-1].try_open("d59", keep=True) == 0))
        self.assertEqual(devices[-1].message().payload, b"kept")

    def test_further_filters_on_a_wide_topic(self):
        self.api.ok("PATCH", "/v1/topics/mqtt", {"partitions": 200})
        devices = [self.device(f"d{n}", keep=True) for n in range(200)]
        for n, device in enumerate(devices):
            device.subscribe(f"{n}")
        for n, device in enumerate(devices):
            device.socket.sendall(packet(0x82, b"\0\1\0" + b"".join(
                field(f"{n}/{k}") + b"\0" for k in range(50))))
        self.assertEqual({device.receive()[0] for device in devices}, {SUBACK})
        self.assertLess(self.node._stat("VmHWM:"), 56 << 10)

    def test_devices_return_to_their_backlogs(self):
        self.leave_backlogs(100)
        devices = [self.device(f"d{n}", keep=True) for n in range(100)]
        self.assertIn("memory is short", self.node.event("connection.refused")["message"])
        for device in devices:  # which have not read
            device.drop()
        self.assert_receive([self.device(f"d{n}", keep=True) for n in range(100)], lambda n: [n])

    def test_devices_that_do_not_read_stop_no_other(self):
        self.leave_backlogs(30)
        for n in range(30):
            self.device(f"d{n}", keep=True)
        until(lambda: self.metric("delivered_total") >= 14)
        device = self.device()
        device.subscribe("a", qos=1)
        self.publish(*(("a", self.large(number)) for number in range(80)))
        self.assert_receive([device], lambda n: range(80))


class FullQueues(MqttTest):
    settings = (*Memory.settings, "--memory.requests", "2MiB")

    def test_subscribers_that_do_not_acknowledge_stop_no_other_client(self):
        self.api.create("mqtt", 1)
        self.api.create("other", 1)
        for n in range(12):
            device = self.device(f"d{n}", properties=receive_maximum(1))
            device.subscribe(f"to/{n}", qos=1)
            self.publish((f"to/{n}", b"unacknowledged"), (f"to/{n}", bytes(200_000)))
        until(lambda: self.metric("delivered_total") == 12)
        lines = ("x" * 900_000 + "\n") * 3
        self.node.leat("produce", "other", input=lines, check=True)
        consumed = self.node.leat("consume", "other", "-O", "earliest", "-c", "3")
        self.assertEqual(consumed.stdout, lines)


class LargeMessageTest(MqttTest):
    settings = ("--shards", "4", "--memory.limit", "128MiB", "--mqtt.packet.bytes.max", "8MiB")

    def setUp(self):
        super().setUp()
        self.api.create("mqtt", 1, config={"max.message.bytes": "8000000"})


class UnreadMessages(LargeMessageTest):
    env = PRODUCTION_ALLOCATOR

    def test_subscribers_that_do_not_read_leave_memory_free(self):
        devices = [self.device(f"d{n}") for n in range(40)]
        for n, device in enumerate(devices):
            device.subscribe(f"to/{n}", qos=1)
        self.publish(*((f"to/{n}", bytes(5_000_000)) for n in range(len(devices))))
        until(lambda: self.metric("sessions") < 30)
        self.assertLess(self.node._stat("VmHWM:"), 116 << 10)


class LargeMessages(LargeMessageTest):
    def await_no_fetches(self):
        until(lambda: len({self.node.metrics()["leat_fetched_bytes_total"]
                           for _ in range(20)}) == 1)

    @staticmethod
    def large(number):
        return b"%03d" % number * 1_000_000

    def test_sessions_that_are_closed_for_not_reading_lose_nothing(self):
        devices = [self.device(f"d{n}", keep=True) for n in range(16)]
        for n, device in enumerate(devices):
            device.subscribe(f"to/{n}", qos=1)
        self.publish(*((f"to/{n}", payload) for n in range(len(devices))
                       for payload in (self.large(n), b"queued")))
        self.assertIn("memory is short", self.node.event("connection.refused")["message"])
        for device in devices:
            device.drop()
        for n in range(len(devices)):
            device = self.device(f"d{n}", keep=True)
            self.assertEqual(device.payloads(2), [self.large(n), b"queued"])

    def test_sessions_that_resume_with_a_full_window_stop_no_other_subscriber(self):
        for n in range(32):
            large = self.large(n)
            device = self.device(f"d{n}", keep=True)
            device.subscribe(f"to/{n}", qos=1)
            self.publish((f"to/{n}", b"small"), (f"to/{n}", large))
            self.assertEqual([device.message(False).payload for _ in range(2)], [b"small", large])
            device.leave()
        resumed = [self.device(f"d{n}", keep=True, properties=receive_maximum(1))
                   for n in range(32)]
        resent = [device.message(False) for device in resumed]
        self.assertEqual({message.payload for message in resent}, {b"small"})
        healthy = self.device()
        healthy.subscribe("other", qos=1)
        self.publish(("other", self.large(32)))
        self.assertEqual(healthy.message().payload, self.large(32))
        self.assertLess(self.node.metrics()['leat_memory_bytes{part="requests"}'], 48 << 20)
        self.await_no_fetches()
        for n, device in enumerate(resumed):
            device.acknowledge(PUBACK, resent[n].packet_id)
            self.assertEqual(device.message().payload, self.large(n))

    def test_a_message_that_waits_for_the_window_is_not_read_without_pause(self):
        device = self.device(properties=receive_maximum(1))
        device.subscribe("to", qos=1)
        self.publish(("to", b"small"), ("to", bytes(3_000_000)))
        self.assertEqual(device.message(False).payload, b"small")
        self.await_no_fetches()


class Disconnects(MqttTest):
    settings = ("--shards", "2", "--memory.limit", "64MiB")

    def test_many_at_once_take_little_memory(self):
        devices = [self.device(f"d{n}") for n in range(900)]
        until(lambda: self.metric("sessions") == len(devices))
        before_kib = self.node._stat("VmHWM:")
        self.node.signal(signal.SIGSTOP)
        for device in devices:
            device.socket.shutdown(socket.SHUT_WR)
        self.node.signal(signal.SIGCONT)
        until(lambda: self.metric("sessions") == 0)
        self.assertLess(self.node._stat("VmHWM:") - before_kib, 6 << 10)


if __name__ == "__main__":
    main()
