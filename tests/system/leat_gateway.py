# SPDX-License-Identifier: Apache-2.0
"""Small clients of the HTTP API and of MQTT, which can also break the rules.

    api = Api(test, broker)
    api.ok("POST", "/v1/topics/t/records?key=a", b"value")
    device = Mqtt(test, broker).connect()
    device.publish("a/b", b"value")
"""
import collections
import http.client
import json
import socket
import struct

MQTT = ["--mqtt.listen", "127.0.0.1:0"]
JSON_LINES = {"Content-Type": "application/x-ndjson"}
ENVELOPES = {"Content-Type": "application/vnd.leat.records+json"}
PATIENCE_S = 90

Response = collections.namedtuple("Response", "status headers body")


def address_of(broker, listener):
    host, port = broker.event("broker.ready")[listener].rsplit(":", 1)
    return broker.address.rsplit(":", 1)[0] if host == "0.0.0.0" else host, int(port)


def connect(test, address, context=None):
    peer = socket.create_connection(address, timeout=PATIENCE_S)
    peer = context.wrap_socket(peer, server_hostname="localhost") if context else peer
    test.addCleanup(peer.close)
    return peer


class Api:
    """One connection, which is opened again when the broker has closed it."""

    def __init__(self, test, broker, headers=None, context=None):
        self.test, self.headers, self.context = test, headers or {}, context
        self.address = address_of(broker, "http")
        self.connection = self.new_connection()

    def new_connection(self):
        if self.context:
            made = http.client.HTTPSConnection(*self.address, timeout=PATIENCE_S,
                                               context=self.context)
        else:
            made = http.client.HTTPConnection(*self.address, timeout=PATIENCE_S)
        self.test.addCleanup(made.close)
        return made

    def request(self, method, path, body=None, headers=None):
        """A dictionary is sent as JSON, and a JSON response is parsed."""
        headers = {**self.headers, **(headers or {})}
        if isinstance(body, dict):
            body, headers = json.dumps(body), {"Content-Type": "application/json", **headers}
        self.connection.request(method, path, body, headers)
        response = self.connection.getresponse()
        data = response.read()
        is_json = data and "json" in response.headers.get("Content-Type", "")
        return Response(response.status, response.headers, json.loads(data) if is_json else data)

    def ok(self, method, path, body=None, headers=None):
        response = self.request(method, path, body, headers)
        self.test.assertLess(response.status, 300, response.body)
        return response.body

    def fails(self, status, code, method, path, body=None, headers=None):
        response = self.request(method, path, body, headers)
        self.test.assertEqual((response.status, isinstance(response.body, dict)
                               and response.body.get("error")), (status, code), response.body)
        self.test.assertTrue(response.body["message"] and response.body["hint"])
        return response.body

    def create(self, topic, partitions=1, **more):
        self.ok("POST", "/v1/topics", {"name": topic, "partitions": partitions, **more})

    def records(self, topic, query=""):
        """All of them, page by page."""
        found, cursor = [], ""
        while True:
            page = self.ok("GET", f"/v1/topics/{topic}/records?limit=10000&{query}{cursor}")
            if not page["records"]:
                return found
            found += page["records"]
            cursor = f"&cursor={page['cursor']}"

    def values(self, topic, query=""):
        return [record["value"] for record in self.records(topic, query)]

    def follow(self, topic, query="", last_id=None, headers=None):
        connection = self.new_connection()
        connection.request("GET", f"/v1/topics/{topic}/events?{query}", headers={
            **self.headers, **(headers or {}), **({"Last-Event-ID": last_id} if last_id else {})})
        response = connection.getresponse()
        self.test.addCleanup(response.close)
        self.test.assertEqual(response.status, 200)
        self.test.assertEqual(response.headers["Content-Type"], "text/event-stream")
        return Events(response)


class Events:
    def __init__(self, response):
        self.response, self.last_id = response, None

    def block(self):
        """The fields up to the next empty line; None at the end of the stream."""
        fields = {}
        while (line := self.response.readline().decode()) != "\n":
            if not line:
                return None
            name, _, value = line[:-1].partition(": ")
            fields[name] = value
        self.last_id = fields.get("id", self.last_id)
        return fields

    def next(self):
        """(type, data) of the next event, or None."""
        while (fields := self.block()) is not None:
            if "data" in fields:
                return fields.get("event", "message"), json.loads(fields["data"])
        return None

    def values(self, count):
        return [self.next()[1]["value"] for _ in range(count)]


# ---- MQTT ----

CONNACK, PUBACK, SUBACK, UNSUBACK, PINGRESP, DISCONNECT = 2, 4, 9, 11, 13, 14


def varint(number):
    return bytes([number]) if number < 128 else bytes([number & 127 | 128]) + varint(number >> 7)


def field(data):
    data = data.encode() if isinstance(data, str) else data
    return struct.pack(">H", len(data)) + data


def packet(first, body=b""):
    return bytes([first]) + varint(len(body)) + body


class Mqtt:
    def __init__(self, test, broker, version=5, context=None):
        self.test, self.version, self.packet_id = test, version, 0
        self.socket = connect(test, address_of(broker, "mqtt"), context)
        self.input = self.socket.makefile("rb")
        test.addCleanup(self.input.close)

    def properties(self, data=b""):
        return varint(len(data)) + data if self.version == 5 else b""

    def connect_packet(self, client_id="device", user=None, password=None, will=None,
                       keep_alive=0, properties=b"", flags=0x02, will_delay_s=0):
        rest = field(client_id)
        if will:
            delay = b"\x18" + struct.pack(">I", will_delay_s) if will_delay_s else b""
            flags |= 0x04
            rest += self.properties(delay) + field(will[0]) + field(will[1])
        for bit, text in ((0x80, user), (0x40, password)):
            if text is not None:
                flags, rest = flags | bit, rest + field(text)
        return packet(0x10, field("MQTT") + struct.pack(">BBH", self.version, flags, keep_alive)
                      + self.properties(properties) + rest)

    def try_connect(self, **options):
        """The code of CONNACK."""
        self.socket.sendall(self.connect_packet(**options))
        kind, body = self.receive()
        self.test.assertEqual(kind, CONNACK)
        return body[1]

    def connect(self, **options):
        self.test.assertEqual(self.try_connect(**options), 0)
        return self

    def publish_packet(self, topic, payload, qos=1, retain=False, properties=b""):
        self.packet_id = self.packet_id % 65535 + 1
        return packet(0x30 | qos << 1 | retain,
                      field(topic) + (struct.pack(">H", self.packet_id) if qos else b"")
                      + self.properties(properties) + payload)

    def publish(self, topic, payload, **options):
        """With QoS 1. The code of PUBACK; None if the connection is closed instead."""
        kind, body = self.exchange(self.publish_packet(topic, payload, **options))
        if kind != PUBACK:
            return None
        self.test.assertEqual(body[:2], struct.pack(">H", self.packet_id))
        return body[2] if len(body) > 2 else 0

    def exchange(self, data):
        self.socket.sendall(data)
        return self.receive()

    def receive(self):
        """(type, body); (None, b"") once the broker has closed the connection."""
        try:
            first, length, shift = self.input.read(1), 0, 0
            while first and (byte := self.input.read(1)):
                length, shift = length | (byte[0] & 127) << shift, shift + 7
                if byte[0] < 128:
                    return first[0] >> 4, self.input.read(length)
        except ConnectionError:
            pass
        return None, b""

    def drop(self):
        self.input.close()
        self.socket.close()
