#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Brokers without a controller send clients elsewhere, and still serve what they have."""
import json
import socket
import struct
import subprocess
import unittest
import urllib.error
import urllib.request

from leat_cluster import ClusterTest
from leat_system import until


def http(node, path, body=None):
    request = urllib.request.Request(f"http://{node.http_listen}{path}", body,
                                     {"Content-Type": "application/json"})
    try:
        with urllib.request.urlopen(request, timeout=60) as response:
            return response.status, response.read().decode()
    except urllib.error.HTTPError as error:
        with error:
            return error.code, error.read().decode()


class Redirect(ClusterTest):
    def setUp(self):
        super().setUp()
        self.three = self.cluster(3, args=["--http.allow.anonymous", "true"], needs_network=True)
        self.three.create("t", 3)
        self.node = self.three.node(until(self.three.controller).id % 3 + 1)
        self.others = [node for node in self.three.nodes if node is not self.node]
        self.partition = next(str(number) for number, leader in self.three.leaders("t").items()
                              if leader == self.node.id)

    def kcat(self, *args, text=""):
        return subprocess.run(["kcat", "-E", "-b", self.node.public, "-t", "t", "-p",
                               self.partition, *args], input=text, text=True, timeout=100,
                              capture_output=True, check=True).stdout

    def test_producers_leave_a_broker_that_is_cut_off(self):
        for other in self.others:
            self.three.network.mute(other.id, self.node.id)
        self.kcat("-P", "-X", "request.timeout.ms=300000", "-X", "socket.timeout.ms=300000",
                  text="waits\n")
        self.kcat("-P", "-X", "enable.idempotence=true", text="needs an id\n")
        self.assertEqual(set(self.kcat("-C", "-e").splitlines()), {"waits", "needs an id"})
        body = json.dumps({"value": "x"}).encode()
        self.assertEqual(http(self.node, "/v1/topics/t/records", body)[0], 503)

    def test_find_coordinator_does_not_wait_behind_an_idle_fetch(self):
        fetch = struct.pack(">hhih iiiib ih1s iiqi", 1, 4, 1, -1, -1, 600000, 1, 1000, 0,
                            1, 1, b"t", 1, int(self.partition), 0, 1000)
        find = struct.pack(">hhih h1s", 10, 0, 2, -1, 1, b"g")
        with socket.create_connection(tuple(self.node.public.split(":")), 60) as s, \
                s.makefile("rb") as answers:
            s.sendall(b"".join(struct.pack(">i", len(one)) + one for one in (fetch, find)))
            for expected in (1, 2):
                size, correlation = struct.unpack(">ii", answers.read(8))
                self.assertEqual(correlation, expected)
                answers.read(size - 4)

    def test_records_and_diagnostics_are_served_without_a_quorum(self):
        self.kcat("-P", text="kept\n")
        for other in self.others:
            other.pause()
        for other in self.others:
            other.kill()
        here = ("-b", self.node.public)
        records = f"/v1/topics/t/records?partition={self.partition}"
        self.assertEqual(http(self.node, records + "&offset=1&wait_ms=30000")[0], 503)
        self.assertEqual(self.kcat("-C", "-c", "1"), "kept\n")
        self.three.ask("topic", "describe", "t", *here)
        self.assertIn("kept", http(self.node, records + "&offset=earliest")[1])
        until(lambda: "no_controller" in self.three.leat("cluster", "problems", *here).stdout)
        until(lambda: "no_controller" in http(self.node, "/v1/problems")[1])
        self.assertEqual(http(self.node, "/v1/topics")[0], 200)


if __name__ == "__main__":
    unittest.main(verbosity=2)
