#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""HTTP requests that together need many times memory.requests all end, and stay near it."""
import concurrent.futures
import threading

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

    def assert_peak_below(self, mib):
        if not sanitized():
            self.assertLess(self.node._stat("VmHWM:") // 1024, mib)

    def test_chunked_bodies(self):
        begun = threading.Barrier(30)

        def chunks():
            yield b"x" * 9999 + b"\n"
            begun.wait(60)
            yield from [b"x" * 65535 + b"\n"] * 47

        answers = self.all_at_once(30,
                                   lambda api: api.ok("POST", f"{RECORDS}?lines=true", chunks()))
        self.assertEqual({answer["count"] for answer in answers}, {48})
        self.assert_peak_below(130)

    def test_long_heads(self):
        peers = [connect(self, self.api.address) for _ in range(400)]
        for piece in b"GET /topics HTTP/1.1\r\n\r\n", b"GET /v1/x HTTP/1.1\r\nA: " + b"a" * 60000:
            for peer in peers:
                peer.sendall(piece)
                if piece.endswith(b"\n"):
                    self.assertIn(b" 200 ", peer.recv(9999))
        for peer in peers:
            peer.sendall(b"\r\n\r\n")
        self.assertEqual({peer.recv(12) for peer in peers}, {b"HTTP/1.1 404"})

    def test_small_bodies_of_many_records(self):
        path = f"{RECORDS}?lines=true&key={'k' * 100}"
        answers = self.all_at_once(30, lambda api: api.ok("POST", path, b"\n" * 100000))
        self.assertEqual({answer["count"] for answer in answers}, {100000})
        self.assert_peak_below(350)

    def test_a_compressed_record_whose_json_is_large(self):
        value = "\1" * 3_000_000
        self.node.leat("produce", "t", "-z", "zstd", input=value, check=True)
        self.assertTrue(all(self.all_at_once(16, lambda api: api.values("t") == [value])))
        self.assert_peak_below(150)


if __name__ == "__main__":
    main()
