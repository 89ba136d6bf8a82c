#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The administrative routes, the REST proxy's, and HTTP itself, on one broker."""
import http.client
import json
import re
import subprocess

from leat_gateway import Api, connect
from leat_system import ROOT, SystemTest, clean_environment, main, program, until

PROXY_JSON = {"Content-Type": "application/vnd.kafka.json.v2+json"}
PROXY_BINARY = {"Content-Type": "application/vnd.kafka.binary.v2+json"}


class HttpTest(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=["--http.body.bytes.max", "2M"])
        self.api = Api(self, self.node)


class Administration(HttpTest):
    def test_the_description_has_the_routes_and_their_parameters(self):
        described = self.api.ok("GET", "/v1/openapi.json")

        def query(operation):
            every = (described["components"]["parameters"][p["$ref"].rsplit("/", 1)[1]]
                     if "$ref" in p else p for p in operation.get("parameters", []))
            return {p["name"] for p in every if p["in"] == "query"}

        rows = re.findall(r'^ROUTE\((\w+), "(.*?)", .*"(.*)"\)$',
                          (ROOT / "broker/core/rest/routes.def").read_text(), re.M)
        self.assertEqual({(method.upper(), path): query(operation)
                          for path, item in described["paths"].items()
                          for method, operation in item.items()},
                         {(method, path): set(names.split()) for method, path, names in rows})

    def test_topics(self):
        api = self.api
        created = api.request("POST", "/v1/topics", {
            "name": "t", "partitions": 2, "config": {"retention.ms": 5000, "segment.bytes": "2M"}})
        self.assertEqual((created.status, created.body),
                         (201, {"name": "t", "partitions": 2, "replication_factor": 1}))
        self.assertEqual(api.ok("GET", "/v1/topics"), {"topics": [created.body]})
        api.fails(409, "TOPIC_EXISTS", "POST", "/v1/topics", {"name": "t"})
        api.fails(400, "INVALID_TOPIC", "POST", "/v1/topics", {"name": "a b"})
        api.fails(400, "INVALID_CONFIG", "PATCH", "/v1/topics/t", {"config": {"retention": 1}})
        api.fails(400, "INVALID_PARTITIONS", "PATCH", "/v1/topics/t", {"partitions": 1})
        for body in "", "[]", {"name": "u", "partition": 1}, {"name": "u", "partitions": 2**31}:
            api.fails(400, "INVALID_REQUEST", "POST", "/v1/topics", body)
        api.fails(413, "BODY_TOO_LARGE", "POST", "/v1/topics", " " * ((1 << 20) + 1))
        api.ok("POST", "/v1/topics/t/records?partition=1", "a")
        before = api.ok("GET", "/v1/topics/t")["config"]
        api.ok("PATCH", "/v1/topics/t", {"partitions": 3, "config": {"retention.ms": None}})
        topic = api.ok("GET", "/v1/topics/t")
        self.assertEqual(topic["partitions"][1], {"partition": 1, "leader": 1, "replicas": [1],
                                                  "in_sync": [1], "start_offset": 0,
                                                  "end_offset": 1})
        self.assertEqual([key for key in before if before[key] != topic["config"][key]],
                         ["retention.ms"])
        self.assertEqual(api.request("DELETE", "/v1/topics/t").status, 204)
        api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "GET", "/v1/topics/t")

    def test_groups(self):
        api, group = self.api, "/v1/groups/a%2Fb%20%C3%A9"
        api.create("t")
        api.ok("POST", "/v1/topics/t/records?lines=true", "0\n1\n2\n3\n4")
        api.fails(404, "GROUP_NOT_FOUND", "GET", group)
        page = api.ok("GET", "/v1/topics/t/records?limit=2")
        api.ok("POST", f"{group}/offsets", {"topic": "t", "cursor": page["cursor"]})
        self.assertEqual(api.values("t", "group=a/b+%C3%A9"), ["2", "3", "4"])
        self.assertEqual(api.ok("GET", group), {
            "name": "a/b é", "state": "empty", "members": [], "lag": 3,
            "offsets": [{"topic": "t", "partition": 0, "offset": 2, "end_offset": 5, "lag": 3}]})
        plan = api.ok("POST", f"{group}/reset", {"offset": "latest", "dry_run": True})
        row = {"topic": "t", "topic_id": plan["offsets"][0]["topic_id"], "partition": 0}
        self.assertEqual(plan["offsets"], [{**row, "before": 2, "offset": 5, "leader_epoch": 1}])
        self.assertEqual(api.ok("GET", f"{group}/offsets")["lag"], 3)
        api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "POST", f"{group}/reset",
                  {"offset": "latest", "topics": ["t", "typo"]})
        moved = api.ok("POST", f"{group}/reset", {"timestamp_ms": 0, "topics": ["t", "t"]})
        self.assertEqual(moved["offsets"], [{**row, "before": 2, "offset": 0}])
        planned = {**row, "offset": 5, "leader_epoch": 1}
        self.assertEqual(api.ok("POST", "/v1/groups/other/reset", {"offsets": [planned]}),
                         {"offsets": [{**planned, "before": None}]})
        api.ok("DELETE", "/v1/groups/other")
        api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "POST", f"{group}/reset",
                  {"offsets": [planned | {"topic": ""}]})
        for wrong in {"topic_id": "x"}, {"leader_epoch": -2}:
            api.fails(400, "INVALID_REQUEST", "POST", f"{group}/reset",
                      {"offsets": [planned | wrong]})
        self.assertEqual(api.ok("GET", f"{group}/offsets")["lag"], 5)
        api.fails(400, "INVALID_REQUEST", "POST", f"{group}/reset", {"offset": "first"})
        api.fails(400, "INVALID_GROUP", "GET", "/v1/groups/%FF")
        commit = {"offsets": [{"topic": "t", "partition": 0, "offset": 4}]}
        api.ok("POST", "/v1/groups/g/offsets", commit)
        api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "POST", "/v1/groups/g/offsets",
                  {"offsets": [{"topic": "t", "partition": 1, "offset": 4}]})
        api.ok("DELETE", group)
        self.assertEqual([row["name"] for row in api.ok("GET", "/v1/groups")["groups"]], ["g"])

        with subprocess.Popen([program("leat"), "consume", "t", "-g", "g", "-b", self.node.address],
                              stdout=subprocess.PIPE, env=clean_environment()) as member:
            self.addCleanup(member.kill)
            self.assertEqual(member.stdout.readline(), b"4\n")
            self.assertEqual(api.ok("GET", "/v1/groups/g")["members"][0]["assigned"],
                             [{"topic": "t", "partitions": [0]}])
            self.assertEqual(api.request("POST", "/v1/groups/g/offsets", commit).status, 409)
            member.kill()

    def test_the_rest_proxy(self):
        api = self.api
        api.create("t", 2)
        answer = api.request("POST", "/topics/t", json.dumps({"records": [
            {"key": "k", "value": {"a": 1}, "partition": 1}, {"value": None, "partition": 0},
            {"value": "text", "partition": 1}], "value_schema_id": None}), PROXY_JSON)
        self.assertEqual(answer.headers["Content-Type"], "application/vnd.kafka.v2+json")
        self.assertEqual(answer.body, {"key_schema_id": None, "value_schema_id": None, "offsets": [
            {"partition": p, "offset": o, "error_code": None, "error": None}
            for p, o in ((1, 0), (0, 0), (1, 1))]})
        api.ok("POST", "/topics/t/partitions/1", '{"records":[{"key":"aw==","value":"dg=="}]}',
               PROXY_BINARY)
        self.assertEqual([(r["key"], r["value"]) for r in api.records("t", "partition=1")],
                         [('"k"', '{"a": 1}'), (None, '"text"'), ("k", "v")])
        partition = {"partition": 1, "leader": 1,
                     "replicas": [{"broker": 1, "leader": True, "in_sync": True}]}
        self.assertEqual(api.ok("GET", "/topics/t/partitions/1"), partition)
        self.assertEqual(api.ok("GET", "/topics/t/partitions")[1], partition)
        self.node.leat("topic", "trim", "t", "-p", "1", "--before", "1", "-y", check=True)
        self.assertEqual(api.ok("GET", "/topics/t/partitions/1/offsets"),
                         {"beginning_offset": 1, "end_offset": 3})
        self.assertIn("retention.ms", api.ok("GET", "/topics/t")["configs"])
        self.assertEqual(api.ok("GET", "/brokers"), {"brokers": [1]})
        for code, method, path, headers in (
                (40401, "GET", "/topics/u", {}), (40402, "GET", "/topics/t/partitions/2", {}),
                (40402, "GET", "/topics/t/partitions/2/offsets", {}),
                (40402, "POST", "/topics/t/partitions/2", PROXY_JSON),
            (415, "POST", "/topics/t", {})):
            body = '{"records":[{"value":1}]}' if method == "POST" else None
            self.assertEqual(api.request(method, path, body, headers).body["error_code"], code)

    def test_equal_json_keys_of_the_proxy_share_a_partition(self):
        self.api.create("t", 12)
        records = {"records": [{"key": {"room": f"küche-{n}"}, "value": 1} for n in range(20)]}
        python, javascript = (
            [row["partition"] for row in self.api.ok("POST", "/topics/t",
                                                     json.dumps(records, **style).encode(),
                                                     PROXY_JSON)["offsets"]]
            for style in ({}, {"separators": (",", ":"), "ensure_ascii": False}))
        self.assertEqual(python, javascript)
        self.assertEqual({record["key"] for record in self.api.records("t")},
                         {f'{{"room":"küche-{n}"}}' for n in range(20)})

    def test_brokers_and_problems(self):
        self.assertEqual([(b["id"], b["state"])
                          for b in self.api.ok("GET", "/v1/brokers")["brokers"]],
                         [(1, "active")])
        self.assertEqual(self.api.ok("GET", "/v1/problems"), {"problems": [], "unlisted": 0})


class Transport(HttpTest):
    def exchange(self, *pieces):
        """The first response to raw bytes."""
        peer = connect(self, self.api.address)
        for piece in pieces:
            peer.sendall(piece)
        response = http.client.HTTPResponse(peer)
        self.addCleanup(response.close)
        response.begin()
        return response

    def test_pages_and_api_share_a_connection(self):
        self.assertEqual(self.api.ok("GET", "/healthz"), b"ok\n")
        before = self.api.connection.sock
        self.api.ok("GET", "/v1/topics")
        self.assertIn(b"leat_http_requests_total 1\n", self.api.ok("GET", "/metrics"))
        self.api.fails(404, "NO_SUCH_ROUTE", "GET", "/v1/topic")
        self.assertEqual(self.api.request("PUT", "/v1/topics", "").headers["Allow"], "GET, POST")
        self.assertEqual(self.api.request("HEAD", "/v1/topics").body, b"")
        self.assertEqual(self.api.ok("GET", "/readyz"), b"ok\n")
        self.assertIs(self.api.connection.sock, before)

    def test_pipelined_chunked_and_continued_requests(self):
        self.api.create("t")
        head = b"POST /v1/topics/t/records HTTP/1.1\r\nHost: localhost\r\n"
        peer = connect(self, self.api.address)
        peer.sendall(head + b"Expect: 100-continue\r\nTransfer-Encoding: chunked\r\n\r\n")
        self.assertEqual(peer.recv(25), b"HTTP/1.1 100 Continue\r\n\r\n")
        for byte in b"2;x=y\r\nab\r\n1\r\nc\r\n0\r\nTrailer: 1\r\n\r\n":
            peer.sendall(bytes([byte]))
        peer.sendall(b"".join(head + b"Content-Length: 2\r\n\r\n%02d" % n for n in range(99)))
        peer.shutdown(1)
        with peer.makefile("rb") as answers:
            self.assertEqual(answers.read().count(b"HTTP/1.1 200 OK"), 100)
        self.api.ok("POST", "/v1/topics/t/records", iter([b"x" * 1000] * 900))
        self.assertEqual(self.api.values("t"),
                         ["abc", *(f"{n:02}" for n in range(99)), "x" * 900000])

    def test_what_is_malformed_or_too_large_is_refused_before_its_body(self):
        head = b"POST /v1/topics/t/records HTTP/1.1\r\nHost: localhost\r\n"
        for status, rest in (
                (413, b"Content-Length: 2097153\r\n\r\n"), (431, b"X: " + b"x" * 65536),
                (413, b"Transfer-Encoding: chunked\r\n\r\n200001\r\n" + b"x" * 2097153),
                (400, b"Transfer-Encoding: chunked\r\n\r\nxyz\r\n"),
                (400, b"Transfer-Encoding: chunked\r\nContent-Length: 1\r\n\r\n0\r\n\r\n"),
                (400, b"Transfer-Encoding: gzip, chunked\r\n\r\n0\r\n\r\n"),
                (400, b"Content-Length: 1\r\nContent-Length: 2\r\n\r\nab"),
                (400, b"Content-Length: -1\r\n\r\n"), (400, b"Host: b\r\n\r\n"),
                (400, b"Origin: a\r\n b\r\n\r\n"), (400, b"Content-Length : 1\r\n\r\nx"),
                (400, b"Transfer-Encoding: chunked\r\n\r\n3\r\n21.750\r\n\r\n")):
            with self.subTest(rest[:60]):
                response = self.exchange(head, rest)
                self.assertEqual((response.status, response.headers["Connection"]),
                                 (status, "close"))
                self.assertIn("hint", json.load(response))
        self.assertEqual(self.api.ok("GET", "/topics"), [])

    def test_only_probes_need_no_host_and_an_absolute_url_replaces_it(self):
        for status, request in (
                (200, b"GET /healthz HTTP/1.1\n\n"), (200, b"GET /v1/topics HTTP/1.0\r\n\r\n"),
                (400, b"GET /v1/topics HTTP/1.1\r\n\r\n"),
                (200, b"GET http://localhost/v1/topics HTTP/1.1\r\nHost: other\r\n\r\n"),
                (403, b"GET http://other/v1/topics HTTP/1.1\r\nHost: localhost\r\n\r\n")):
            with self.subTest(request):
                response = self.exchange(request, b"")
                self.assertEqual(response.status, status)
                self.assertRegex(response.headers["Date"],
                                 r"^\w{3}, \d\d \w{3} 2\d{3} \d\d:\d\d:\d\d GMT$")

    def test_many_unfinished_requests_hold_little_and_block_nobody(self):
        peers = [connect(self, self.api.address) for _ in range(150)]
        for peer in peers:
            peer.sendall(b"POST /v1/topics/t/records HTTP/1.1\r\nHost: localhost\r\n"
                         b"Content-Length: 1000000\r\n\r\nx")
        until(lambda: self.node.metrics()["leat_connections"] == 150)
        self.api.ok("POST", "/v1/topics/t/records", "a")
        peers[0].sendall(b"x" * 999999)
        self.assertEqual(peers[0].recv(12), b"HTTP/1.1 200")

    def test_the_api_can_be_switched_off(self):
        api = Api(self, self.broker("off", ["--http.api", "false"]))
        self.assertEqual(api.request("GET", "/v1/topics").status, 404)
        self.assertEqual(api.ok("GET", "/healthz"), b"ok\n")


if __name__ == "__main__":
    main()
