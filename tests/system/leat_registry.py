# SPDX-License-Identifier: Apache-2.0
"""A schema registry for tests, with the routes that serializers and Leat call.

It answers as Karapace's source does: Protobuf is serialized only when it is asked for by id.
Like Confluent's registry 7.8.1, it fails if Avro or JSON Schema is asked for in that format."""
import base64
import http.server
import json
import ssl
import threading
import urllib.parse
import uuid
from typing import Any, Self


def varint(number: int) -> bytes:
    """Avro's int and long."""
    rest, out = (number << 1) ^ (number >> 63), bytearray()
    while rest >= 0x80:
        out.append(rest & 0x7f | 0x80)
        rest >>= 7
    return bytes([*out, rest])


def framed(schema_id: int, data: bytes) -> bytes:
    return b"\0" + schema_id.to_bytes(4, "big") + data


class Handler(http.server.BaseHTTPRequestHandler):
    server: "Registry"

    def log_message(self, *_: object) -> None:
        pass

    def do_GET(self) -> None:
        registry, url = self.server, urllib.parse.urlsplit(self.path)
        registry.requests.append(self.path)
        registry.is_answering.wait()
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        parts = [urllib.parse.unquote(part) for part in url.path.split("/")[1:]]
        expected = "Basic " + base64.b64encode(registry.user_info.encode()).decode()
        if registry.user_info and self.headers.get("Authorization") != expected:
            status, answer = 401, {"error_code": 40101, "message": "Unauthorized"}
        elif (found := registry.answer(parts, "format=serialized" in url.query, body)) is None:
            status, answer = 404, {"error_code": 40403, "message": "Not found"}
        elif "format=" in url.query and found.get("schemaType") != "PROTOBUF":
            status, answer = 500, {"error_code": 500, "message": "Internal Server Error"}
        else:
            status, answer = 200, found
        text = json.dumps(answer).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_POST = do_GET


class Registry(http.server.ThreadingHTTPServer):
    def __init__(self, user_info: str = "", tls: ssl.SSLContext | None = None) -> None:
        super().__init__(("127.0.0.1", 0), Handler)
        if tls is not None:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.url = f"http{'s' if tls else ''}://127.0.0.1:{self.server_address[1]}"
        self.user_info = user_info
        self.schemas: list[dict[str, Any]] = []
        self.requests: list[str] = []
        self.is_answering = threading.Event()
        self.is_answering.set()

    def __enter__(self) -> Self:
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()
        return self

    def __exit__(self, *_: object) -> None:
        self.is_answering.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_: object) -> None:
        """Leat closes a connection that takes too long."""

    def add(self, subject: str, schema: object, **more: object) -> dict[str, Any]:
        text = schema if isinstance(schema, str) else json.dumps(schema)
        versions = [row for row in self.schemas if row["subject"] == subject]
        if not versions or versions[-1]["schema"] != text:
            number = len(self.schemas) + 1
            versions.append({**more, "subject": subject, "version": len(versions) + 1, "id": number,
                             "guid": str(uuid.UUID(int=number << 100)), "schema": text})
            self.schemas.append(versions[-1])
        return versions[-1]

    def answer(self, parts: list[str], is_serialized: bool, body: bytes) -> dict[str, Any] | None:
        match parts:
            case ["subjects", subject, *_] if body:
                return self.add(subject, **json.loads(body))
            case ["schemas", "ids" | "guids", name]:
                rows = [row for row in self.schemas if name in (str(row["id"]), row["guid"])]
            case ["subjects", subject, "versions", version]:
                rows = [row for row in self.schemas if row["subject"] == subject
                        and version in (str(row["version"]), "latest", "-1")]
                is_serialized = False
            case _:
                return None
        if rows and rows[-1].get("schemaType") == "PROTOBUF" and not is_serialized:
            return {**rows[-1], "schema": 'syntax = "proto3";'}
        return rows[-1] if rows else None
