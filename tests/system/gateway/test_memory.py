#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""HTTP requests that together need many times memory.requests all end, and stay near it."""
import concurrent.futures
import http.client
import json
import select
import signal
import threading
import time

from leat_build import sanitized
from leat_gateway import Api, connect
from leat_system import SystemTest, main

RECORDS = "/v1/topics/t/records"


class Memory(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=["--shards", "1", "--memory.requests", "16M"])
        self.api = Api(self, self.node)
        self.api.create("t")

    def all_at_once(self, count, work):
        clients = [Api(self, self.node) for _ in range(count)]
        for client in clients:
            client.ok("GET", "/topics")
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return list(pool.map(work, clients))

    def test_chunked_bodies(self):
        begun = threading.Barrier(30)

        def chunks():
            yield b"x" * 9999 + b"\n"
            begun.wait(60)
            yield from [b"x" * 65535 + b"\n"] * 47

        answers = self.all_at_once(30,
                                   lambda api: api.ok("POST", f"{RECORDS}?lines=true", chunks()))
        self.assertEqual({answer["count"] for answer in answers}, {48})

    def test_slow_bodies_whose_limit_is_above_that_of_frames(self):
        self.node.stop()
        self.node.start("--frame.bytes.max", "2M", "--http.body.bytes.max", "64M")

        def chunks():
            for _ in range(4):
                yield b"x" * 8192
                time.sleep(0.2)  # longer than a sender keeps its claim while others wait

        answers = self.all_at_once(4, lambda api: api.ok("POST", RECORDS, chunks()))
        self.assertEqual({answer["count"] for answer in answers}, {1})

    def test_long_heads(self):
        peers = [connect(self, self.api.address) for _ in range(400)]
        rest = b" HTTP/1.1\r\nHost: localhost\r\n"
        for piece in b"GET /topics" + rest + b"\r\n", b"GET /v1/x" + rest + b"A: " + b"a" * 60000:
            for peer in peers:
                peer.sendall(piece)
                if piece.endswith(b"\n"):
                    self.assertIn(b" 200 ", peer.recv(9999))
        for peer in peers:
            peer.sendall(b"\r\n\r\n")
        self.assertEqual({peer.recv(12) for peer in peers}, {b"HTTP/1.1 404"})

    def test_small_bodies_of_many_records(self):
        path = f"{RECORDS}?lines=true&key={'k' * 100}"
        at_once = []
        with concurrent.futures.ThreadPoolExecutor() as pool:
            answers = pool.submit(self.all_at_once, 12,
                                  lambda api: api.ok("POST", path, b"\n" * 100000))
            while not concurrent.futures.wait([answers], 0.01).done:
                at_once.append(self.node.metrics()["leat_produces_waiting"])
        self.assertEqual({answer["count"] for answer in answers.result()}, {100000})
        self.assertLessEqual(max(at_once), 2)  # each is above the limit

    def test_a_compressed_record_whose_json_is_large(self):
        value = "\1" * 3_000_000
        self.node.leat("produce", "t", "-z", "zstd", input=value, check=True)
        self.assertTrue(all(self.all_at_once(16, lambda api: api.values("t") == [value])))
        if not sanitized():
            self.assertLess(self.node._stat("VmHWM:"), 150 << 10)

    def test_a_pause_of_the_broker_does_not_count_against_its_readers(self):
        self.node.leat("produce", "t", "-z", "zstd", input="\1" * 3_000_000, check=True)
        peers = [connect(self, self.api.address) for _ in range(3)]
        for peer in peers:
            peer.sendall(f"GET {RECORDS} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode())
        first = select.select(peers, [], [], 60)[0][0]
        self.node.signal(signal.SIGSTOP)
        threading.Timer(5, self.node.signal, [signal.SIGCONT]).start()
        response = http.client.HTTPResponse(first)
        response.begin()
        self.assertEqual(len(json.load(response)["records"]), 1)

    def test_json_is_checked_without_a_tree(self):
        before_kib = self.node._stat("VmHWM:")
        json_type = {"Content-Type": "application/json"}
        self.api.fails(413, "BODY_TOO_LARGE", "POST", RECORDS,
                       "[" + '{"t":1},' * 400_000 + "1]", json_type)
        self.api.ok("POST", RECORDS, "[" + '{"t":1},' * 120_000 + "1e100]", json_type)
        if not sanitized():
            self.assertLess(self.node._stat("VmHWM:") - before_kib, 20 << 10)

    def test_a_new_stream_writes_its_share_also_if_most_partitions_bring_nothing(self):
        self.api.create("wide", 16)
        self.api.ok("POST", "/v1/topics/wide/records?lines=true&partition=0",
                    "\n".join(["x" * 1000] * 500))
        peer = connect(self, self.api.address)
        peer.sendall(b"GET /v1/topics/wide/events?offset=0 HTTP/1.1\r\nHost: localhost\r\n\r\n")
        with peer.makefile("rb") as response:
            while response.readline().strip():
                pass
            first_chunk_bytes = int(response.readline(), 16)
        self.assertAlmostEqual(first_chunk_bytes, (16 << 20) // 32, delta=32 << 10)

    def test_streams_that_have_caught_up_keep_no_output(self):
        values = ["x" * 100_000] * 9
        self.api.ok("POST", f"{RECORDS}?lines=true", "\n".join(values))
        before_kib = self.node._stat("VmRSS:")
        for _ in range(100):  # they stay open until the test ends
            self.assertEqual(self.api.follow("t", "offset=earliest").values(9), values)
        if not sanitized():
            self.assertLess(self.node._stat("VmRSS:") - before_kib, 32 << 10)


if __name__ == "__main__":
    main()
