#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What carries MQTT's packets: the WebSocket handshake and frames, unfinished packets, and the
trace that a refusal leaves."""
import json
import pathlib
import socket
import ssl
import struct

from test_mqtt_sessions import MqttTest

from leat_certificates import Authority
from leat_gateway import CONNACK, PUBACK, field, packet
from leat_login import PASSWORD, USER, secured
from leat_mqtt import PUBLISH, SUBSCRIPTIONS, Device
from leat_system import main, until
from leat_websocket import (ACCEPT, BINARY, CLOSE, CONTINUATION, FINAL, PING, PONG, TEXT, WebSocket,
                            WebSocketDevice, frame, upgrade_request)

BROWSER = {"User_Agent": "Mozilla/5.0"}


class TransportTest(MqttTest):
    def web_device(self, client_id="", version=5, **options):
        return WebSocketDevice(self, self.node, version).open(client_id, **options)

    def status(self, context=None, **headers):
        return WebSocket(self, self.node, context).upgrade(upgrade_request(**headers))[0]

    def assert_logged(self, text, client=""):
        until(lambda: [event for event in self.node.events("connection.refused")
                       if text in json.dumps(event) and event.get("client", "") == client],
              what=f"'{text}' in the log")

    def assert_counted(self, count):
        until(lambda: self.node.metrics()["leat_connections_refused_total"] == count,
              what=f"{count} refusals")


class Handshake(TransportTest):
    settings = ("--mqtt.websocket.origins", "https://app.example.com",
                "--http.cors.origins", "https://api.example.com")

    def test_lists_of_tokens_and_frames_directly_behind_the_request(self):
        ws, device = WebSocket(self, self.node), Device(self, self.node)
        request = upgrade_request(
            "GET /mqtt?a=b HTTP/1.1", Connection="keep-alive, upgrade", Upgrade="WebSocket",
            Sec_WebSocket_Protocol="mqttv3.1, mqtt\r\nSec-WebSocket-Protocol: other",
            Sec_WebSocket_Extensions="permessage-deflate")
        self.assertEqual(ws.upgrade(request + frame(FINAL | BINARY, device.connect_packet())),
                         (101, {"Upgrade": "websocket", "Connection": "Upgrade",
                                "Sec-WebSocket-Protocol": "mqtt", "Sec-WebSocket-Accept": ACCEPT}))
        self.assertEqual(ws.read(1)[0] >> 4, CONNACK)

    def test_bad_requests_get_an_http_error(self):
        cases = [(404, "/mqtt", upgrade_request("GET / HTTP/1.1")),
                 (426, "proxy", upgrade_request("GET /mqtt HTTP/1.0")),
                 (426, "proxy", upgrade_request(Upgrade=None)),
                 (426, "proxy", upgrade_request(Connection="close")),
                 (426, "13", upgrade_request(Sec_WebSocket_Version="8")),
                 (400, "GET", upgrade_request("POST /mqtt HTTP/1.1")),
                 (400, "body", upgrade_request(Content_Length="1")),
                 (400, "Key", upgrade_request(Sec_WebSocket_Key=None)),
                 (400, "Key", upgrade_request(Sec_WebSocket_Key="A" * 24)),
                 (400, "subprotocol", upgrade_request(Sec_WebSocket_Protocol="mqttv3.1")),
                 (400, "Host", upgrade_request(Host=None)),
                 (400, "RFC 9112", b"GET \0\r\n\r\n"),
                 (431, "16 KiB", upgrade_request(Cookie="x" * 20_000)[:-2])]
        for status, text, request in cases:
            with self.subTest(request[:200]):
                ws = WebSocket(self, self.node)
                self.assertEqual(ws.upgrade(request)[0], status)
                error = json.loads(ws.stream.read())
                self.assertIn(text, error["message"] + error["hint"])
        self.assert_counted(len(cases))
        self.assert_logged("the HTTP API is on http.listen")

    def test_a_foreign_page_is_refused_and_a_program_is_not(self):
        for status, origin, host in [(403, "https://other.example.com", "localhost:1883"),
                                     (403, "null", "localhost:1883"),
                                     (403, "https://api.example.com", "localhost:1883"),
                                     (403, "http://rebound.example:1883", "rebound.example:1883"),
                                     (101, "http://localhost:1883", "localhost:1883"),
                                     (101, "https://app.example.com", "mqtt.example.com")]:
            with self.subTest(origin):
                self.assertEqual(self.status(Origin=origin, Host=host, **BROWSER), status)
                self.assertEqual(self.status(Origin=origin, Host=host, Pragma="no-cache"), status)
                self.assertEqual(self.status(Origin=origin, Host=host), 101)
                self.assertEqual(self.status(Host=host, **BROWSER), 101)
        self.assert_counted(8)
        self.assert_logged("'https://other.example.com': add that origin to the setting mqtt.")


class Frames(TransportTest):
    settings = ("--mqtt.packet.bytes.max", "512KiB")

    def test_messages_of_each_length_encoding_pass_between_the_transports(self):
        web, plain = self.web_device(version=4), self.device()
        web.subscribe("down", qos=1)
        plain.subscribe("up", qos=1)
        for size in 0, 115, 116, 2000, 65523, 65524, 500_000:
            payload = (bytes(range(251)) * 2000)[:size]
            self.assertEqual((web.publish("up", payload), plain.payloads(1)), (0, [payload]))
            self.assertEqual((plain.publish("down", payload), web.payloads(1)), (0, [payload]))

    def test_packets_need_not_be_aligned_with_frames(self):
        web = self.web_device()
        data = b"".join(web.publish_packet("a", b"%d" % n) for n in range(4))
        web.socket.tcp.sendall(
            frame(FINAL | BINARY, data[:1]) + frame(FINAL | BINARY) + frame(BINARY, data[1:25])
            + frame(FINAL | PONG, b"unasked") + frame(FINAL | PING, b"p" * 125))
        while not web.socket.control:
            self.assertTrue(web.socket.read_frame())
        self.assertEqual(web.socket.control, [(PONG, b"p" * 125)])
        web.socket.tcp.sendall(b"".join(frame(CONTINUATION, bytes([byte])) for byte in data[25:])
                               + frame(FINAL | CONTINUATION))
        self.assertEqual([web.receive()[0] for _ in range(4)], [PUBACK] * 4)
        self.assertEqual(self.api.values("mqtt"), ["0", "1", "2", "3"])

    def test_a_close_frame_is_echoed_after_the_packets_before_it(self):
        watcher = self.device()
        watcher.subscribe("a")
        for last, will in (packet(0xE0), []), (b"", [b"will"]):
            web = self.web_device(will=("a", b"will"))
            web.socket.tcp.sendall(frame(FINAL | BINARY, web.publish_packet("a", b"last") + last)
                                   + frame(FINAL | CLOSE, struct.pack(">H", 4000) + b"reason")
                                   + frame(FINAL | BINARY, web.publish_packet("a", b"ignored")))
            self.assertEqual((web.receive()[0], web.socket.close_code()), (PUBACK, 4000))
            web.drop()
            self.assertEqual(watcher.payloads(1 + len(will)), [b"last", *will])
        self.assertEqual(self.api.values("mqtt"), ["last", "last", "will"])
        self.assert_counted(0)

    def test_bad_frames_close_the_connection_with_a_status_code(self):
        cases = [(1003, frame(FINAL | TEXT, b"text")),
                 (1002, b"\x82\x02\xc0\x00"),
                 (1002, frame(FINAL | 0x40 | BINARY, b"x")),
                 (1002, frame(FINAL | 3)),
                 (1002, frame(FINAL | 11)),
                 (1002, frame(FINAL | CONTINUATION, b"x")),
                 (1002, frame(BINARY) + frame(BINARY)),
                 (1002, frame(PING)),
                 (1002, frame(FINAL | PING, b"x" * 126)),
                 (1002, frame(FINAL | BINARY, declared=1 << 63)),
                 (1002, frame(FINAL | CLOSE, b"x")),
                 (1002, frame(FINAL | CLOSE, struct.pack(">H", 1005))),
                 (1007, frame(FINAL | CLOSE, b"\x03\xe8\xff"))]
        for code, data in cases:
            with self.subTest(data[:8]):
                web = self.web_device("sensor")
                web.socket.tcp.sendall(data)
                self.assertEqual(web.socket.close_code(), code)
                web.drop()
        self.assert_counted(len(cases))
        self.assert_logged("text frame", "sensor")

    def test_the_limit_is_for_packets_whatever_a_frame_declares(self):
        web = self.web_device("sensor")
        data = web.publish_packet("a", b"1") + web.publish_packet("a", b"x" * (512 << 10))[:100]
        web.socket.tcp.sendall(frame(FINAL | BINARY, data, declared=1 << 62))
        self.assertEqual((web.receive()[0], web.reason()), (PUBACK, 0x95))
        self.assertEqual(web.socket.close_code(), 1000)
        self.assert_logged("mqtt.packet.bytes.max", "sensor")


class Secured(TransportTest):
    def setUp(self):
        super(MqttTest, self).setUp()
        self.authority = Authority(self.directory)
        self.node = self.broker(args=[
            *SUBSCRIPTIONS, *self.authority.broker_args("required", client_auth="requested"),
            *secured(pathlib.Path(self.directory)), "--mqtt.acl", "write=%u/#, read=%u/#",
            "--mqtt.websocket.origins", "*"])
        self.context = ssl.create_default_context(cafile=self.authority.chain)

    def test_tls_logins_and_acls_are_the_listeners(self):
        def device():
            return WebSocketDevice(self, self.node, context=self.context)

        self.assertEqual(device().try_open("anonymous"), 0x87)
        self.assertEqual(device().try_open("guess", user=USER, password="wrong"), 0x86)
        self.assert_logged("password", "guess")
        web, payload = device().open(user=USER, password=PASSWORD), bytes(range(251)) * 3000
        self.assertEqual(web.subscribe("other/#", f"{USER}/#"), [0x87, 0])
        web.socket.sendall(web.publish_packet(f"{USER}/a", payload, qos=0))
        self.assertEqual(web.payloads(1), [payload])
        web.socket.send_frame(CLOSE)
        self.assertEqual(web.socket.close_code(), 1000)

        plain = WebSocket(self, self.node)
        plain.tcp.sendall(upgrade_request())
        self.assertEqual(plain.stream.read(), b"")
        self.assert_logged("TLS required")

    def test_a_star_allows_every_page_but_not_with_a_certificate(self):
        page = {"Origin": "https://other.example.com", **BROWSER}
        self.assertEqual(self.status(self.context, **page), 101)
        pair = self.authority.issue("client")
        self.context.load_cert_chain(pair.chain, pair.key)
        self.assertEqual(self.status(self.context, **page), 403)
        self.assertEqual(self.status(self.context, Host="other.example.com", **page), 101)


class UnfinishedPackets(TransportTest):
    def test_half_a_packet_does_not_outlast_the_keep_alive(self):
        """Deliveries keep the connection from being idle."""
        watcher = self.device()
        watcher.subscribe("will")
        for make in self.device, self.web_device:
            device = make(keep_alive=2, will=("will", b"gone"))
            device.subscribe("news")
            device.socket.sendall(device.publish_packet("a", b"x" * 100)[:50])

            def is_disconnected(device=device):
                self.publish(("news", b"1"))
                return device.receive()[0] != PUBLISH

            until(is_disconnected)
            device.drop()
            self.assertEqual(watcher.payloads(1), [b"gone"])
        until(lambda: self.node.log().count("keep-alive") >= 2)
        self.assertNotIn("did not finish a request", self.node.log())


class Refusals(TransportTest):
    def test_a_refused_connect_is_logged_with_its_client_id(self):
        device = Device(self, self.node)
        self.assertEqual(device.try_open("sensor", properties=b"\x15" + field("X")), 0x8C)
        self.assert_logged("enhanced authentication", "sensor")
        self.assert_counted(1)

    def test_a_protocol_error_is_logged_although_the_client_resets_the_connection(self):
        """The quota holds the message before the bad packet back, and with it DISCONNECT."""
        self.node.leat("quota", "set", "--client-id", "sensor", "producer_byte_rate=10000",
                       check=True)
        device = self.device("sensor")
        self.assertEqual(device.publish("a", b"x" * 60_000), 0)
        device.socket.sendall(device.publish_packet("a", b"1") + packet(0xC0) + packet(0x20))
        device.receive()
        device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        device.drop()
        self.assert_logged("unexpected MQTT packet", "sensor")
        self.assert_counted(1)


if __name__ == "__main__":
    main()
