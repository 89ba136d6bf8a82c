# SPDX-License-Identifier: Apache-2.0
"""MQTT over WebSocket frame by frame, also against the rules.

    device = WebSocketDevice(test, broker).open("id")     # a Device of leat_mqtt.py
    device.socket.send_frame(PING, b"data")
"""
import io
import socket
import ssl
import struct
import unittest
from typing import Any

from leat_gateway import address_of, connect
from leat_mqtt import Device

CONTINUATION, TEXT, BINARY, CLOSE, PING, PONG, FINAL = 0, 1, 2, 8, 9, 10, 0x80
# The example of RFC 6455.
KEY, ACCEPT = "dGhlIHNhbXBsZSBub25jZQ==", "s3pPLMBiTxaQ9kYGzzhZRbK+xOo="
MASK = b"\x12\x34\x56\x78"


def frame(first: int, payload: bytes = b"", declared: int | None = None) -> bytes:
    size = len(payload) if declared is None else declared
    length = (bytes([0x80 | size]) if size < 126 else struct.pack(">BH", 0xFE, size)
              if size < 65536 else struct.pack(">BQ", 0xFF, size))
    mask = (MASK * (len(payload) // 4 + 1))[:len(payload)]
    masked = int.from_bytes(payload, "big") ^ int.from_bytes(mask, "big")
    return bytes([first]) + length + MASK + masked.to_bytes(len(payload), "big")


def upgrade_request(line: str = "GET /mqtt HTTP/1.1", **changes: str | None) -> bytes:
    """`changes` are headers, with underscores for hyphens; None leaves one out."""
    headers = {"Host": "localhost:1883", "Upgrade": "websocket", "Connection": "Upgrade",
               "Sec_WebSocket_Key": KEY, "Sec_WebSocket_Version": "13",
               "Sec_WebSocket_Protocol": "mqtt", **changes}
    lines = [f"{name.replace('_', '-')}: {value}" for name, value in headers.items() if value]
    return "\r\n".join([line, *lines, "", ""]).encode()


class WebSocket(io.RawIOBase):
    """Reads as the payload of the binary frames. `control` collects the other frames."""

    def __init__(self, test: unittest.TestCase, broker: Any,
                 context: ssl.SSLContext | None = None) -> None:
        self.tcp: socket.socket = connect(test, address_of(broker, "mqtt"), context)
        self.stream = self.tcp.makefile("rb")
        self.control: list[tuple[int, bytes]] = []
        self.unread = b""
        test.addCleanup(self.close)

    def read_head(self) -> tuple[int, dict[str, str]]:
        status = int(self.stream.readline().split()[1])
        lines = iter(lambda: self.stream.readline().decode().strip(), "")
        return status, dict(line.split(": ", 1) for line in lines)

    def upgrade(self, request: bytes) -> tuple[int, dict[str, str]]:
        self.tcp.sendall(request)
        return self.read_head()

    def send_frame(self, opcode: int, payload: bytes = b"") -> None:
        self.tcp.sendall(frame(FINAL | opcode, payload))

    def sendall(self, data: bytes) -> None:
        self.send_frame(BINARY, data)

    def read_frame(self) -> bool:
        """False at the end of the connection."""
        if not (head := self.stream.read(2)):
            return False
        assert head[0] & 0xF0 == FINAL and head[1] < 128, head
        size = head[1]
        if size >= 126:
            size = int.from_bytes(self.stream.read(2 if size == 126 else 8), "big")
        if head[0] == FINAL | BINARY:
            assert all(opcode != CLOSE for opcode, _ in self.control)
            self.unread += self.stream.read(size)
        else:
            self.control.append((head[0] & 15, self.stream.read(size)))
        return True

    def close_code(self) -> int:
        """Of the close frame with which the broker ends the connection."""
        while self.read_frame():
            pass
        opcode, payload = self.control[-1]
        assert opcode == CLOSE
        return int.from_bytes(payload, "big")

    def readable(self) -> bool:
        return True

    def readinto(self, buffer: Any) -> int:
        while not self.unread and self.read_frame():
            pass
        data, self.unread = self.unread[:len(buffer)], self.unread[len(buffer):]
        buffer[:len(data)] = data
        return len(data)

    def close(self) -> None:
        self.stream.close()
        self.tcp.close()
        super().close()


class WebSocketDevice(Device):
    def __init__(self, test: unittest.TestCase, broker: Any, version: int = 5,
                 context: ssl.SSLContext | None = None) -> None:
        self.test, self.version, self.packet_id = test, version, 0
        self.socket = WebSocket(test, broker, context)
        self.input = io.BufferedReader(self.socket)
        test.assertEqual(self.socket.upgrade(upgrade_request())[0], 101)
