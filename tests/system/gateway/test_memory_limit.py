#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""HTTP readers and MQTT subscribers stay within memory.limit, which a sanitizer would exceed."""
import itertools
import json

from leat_gateway import ENVELOPES, Api, connect, field, packet
from leat_mqtt import SUBACK, SUBSCRIPTIONS, Device, receive_maximum
from leat_system import SystemTest, main, until

RECORDS = "/v1/topics/t/records"


class Readers(SystemTest):
    def test_idle_long_polls_stop_no_producer(self):
        node = self.broker(args=["--shards", "1", "--memory.requests", "4M"])
        api = Api(self, node)
        api.create("t")
        api.create("idle")
        peers = [connect(self, api.address) for _ in range(900)]
        for peer in peers:
            peer.sendall(b"GET /v1/topics/idle/records?wait_ms=30000&contains=" + b"x" * 1000
                         + b" HTTP/1.1\r\nHost: localhost\r\n\r\n")
        until(lambda: node.metrics()["leat_fetches_parked"] >= len(peers))
        api.ok("POST", RECORDS, "x")

    def test_wide_ones_are_refused_before_they_fill_the_memory(self):
        node = self.broker(args=["--shards", "1", "--memory.limit", "64MiB"])
        api = Api(self, node)
        api.create("t", 500)

        def stream(query=""):
            peer = connect(self, api.address)
            peer.sendall(f"GET /v1/topics/t/events?{query} HTTP/1.1\r\nHost: localhost\r\n\r\n"
                         .encode())
            return peer

        peers = [stream(f"key=k{n}") for n in range(300)]
        statuses = [peer.recv(12)[9:] for peer in peers]
        self.assertIn(statuses.count(b"200"), range(44, (24 << 20) // (500 * 600)))
        self.assertEqual(set(statuses), {b"200", b"503"})
        api.ok("GET", f"{RECORDS}?partition=7")
        api.ok("POST", RECORDS, "x" * 200_000)
        self.assertLess(node._stat("VmHWM:"), 64 << 10)
        for peer in peers:
            peer.close()
        until(lambda: stream().recv(12)[9:] == b"200")


class LargeItems(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=[*SUBSCRIPTIONS, "--shards", "2", "--memory.limit", "64MiB",
                                      "--mqtt.packet.bytes.max", "64MiB"])
        self.api = Api(self, self.node)

    def test_a_body_is_refused_only_if_it_cannot_fit(self):
        self.api.create("t")
        self.api.ok("POST", f"{RECORDS}?lines=true", (b"x" * 99_999 + b"\n") * 80)
        self.assertIn("memory.limit", str(self.api.fails(
            413, "BODY_TOO_LARGE", "POST", f"{RECORDS}?lines=true",
            (b"x" * 79 + b"\n") * 100_000)))
        self.assertLess(self.node._stat("VmHWM:"), 64 << 10)

    def test_a_packet_that_cannot_fit_is_refused(self):
        _, body = Device(self, self.node).open("").exchange(b"\x30\x80\x80\x80\x10")  # 32 MiB
        self.assertEqual(body[0], 0x95)

    def test_a_compressed_batch_of_a_tenth_of_the_limit_is_read(self):
        self.api.create("mqtt", 1)
        device = Device(self, self.node).open("")
        device.subscribe("a")
        value = "x" * 6_700_000
        self.node.leat("produce", "mqtt", "--key", "a", "-z", "gzip", input=value, check=True)
        self.assertTrue(device.payloads(1) == [value.encode()])
        self.assertTrue(self.api.values("mqtt") == [value])
        self.assertLess(self.node._stat("VmHWM:"), 64 << 10)


class Subscribers(SystemTest):
    def test_mqtt_clients_that_take_nothing_hold_little_memory_and_miss_nothing(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--memory.limit", "256M", "--shards", "1"])
        api = Api(self, node)
        devices = [Device(self, node).open("", properties=receive_maximum(1)) for _ in range(200)]
        for n, device in enumerate(devices):
            device.subscribe(str(n), qos=1)
        for n in range(len(devices)):
            api.ok("POST", f"/v1/topics/mqtt/records?lines=true&key={n}",
                   "\n".join(f"{k:020000}" for k in range(50)))
        self.assertLess(node.rss_kib(), 150 << 10)  # their messages have 200 MB
        for device in devices[::-50]:
            self.assertEqual([int(text[-2:]) for text in device.payloads(50)], list(range(50)))

    def test_mqtt_subscription_identifiers_count(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--memory.limit", "256M", "--shards", "1"])
        device = Device(self, node).open("", properties=receive_maximum(1))
        device.subscribe(*map("/".join, itertools.product("a+", repeat=10)), qos=1,
                         properties=b"\x0b\xff\xff\xff\x7f")
        witness = Device(self, node).open("")
        witness.subscribe("#")
        Api(self, node).ok("POST", "/v1/topics/mqtt/records?lines=true&key=" + "/".join("a" * 10),
                           "x\n" * 8000)
        witness.payloads(8000)
        self.assertLess(node.rss_kib(), 40 << 10)  # the identifiers alone have 40 MB

    def test_retained_records_of_other_producers_leave_room_for_groups(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--memory.limit", "128M", "--shards", "1"])
        api, device = Api(self, node), Device(self, node).open()
        device.subscribe("x")
        for n in range(120):
            api.ok("POST", "/v1/topics/mqtt/records", json.dumps(
                [{"key": str(n), "value": "x" * 500000,
                  "headers": [{"name": "mqtt.retain", "value": "true"}]}]), ENVELOPES)
            until(lambda n=n: node.metrics()['leat_memory_bytes{part="groups"}'] > n // 4 * 2e6
                  or node.metrics()["leat_mqtt_retained_dropped_total"])
        self.assertGreater(node.metrics()["leat_mqtt_retained_dropped_total"], 0)
        self.assertEqual(node.leat("consume", "mqtt", "-g", "g", "-c", "1").returncode, 0)

    def test_mqtt_sessions_stop_growing_before_groups_are_refused(self):
        node = self.broker(args=[*SUBSCRIPTIONS, "--memory.limit", "128M", "--shards", "1"])
        api = Api(self, node)
        api.ok("POST", "/v1/topics/mqtt/records", "x")
        for n in range(400):
            Device(self, node).open(f"d{n}", keep=True).leave()
        filters = b"".join(field(f"{k:01024}") + b"\1" for k in range(200))
        for n in range(400):
            device = Device(self, node).open(f"d{n}", keep=True)
            kind, body = device.exchange(packet(0x82, b"\0\1\0" + filters))
            if kind != SUBACK:
                break
            device.leave()
            until(lambda n=n: node.metrics()['leat_memory_bytes{part="groups"}'] > n // 20 * 4e6)
        self.assertEqual(body[0], 0x97)
        self.assertTrue(Device(self, node).open(f"d{n}", keep=True).present)
        self.assertEqual(node.leat("consume", "mqtt", "-g", "g", "-c", "1").returncode, 0)


if __name__ == "__main__":
    main()
