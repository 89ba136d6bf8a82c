#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What a broker does at the bounds of memory.limit. test_overload.py has the loads."""
import contextlib
import resource
import signal
import socket

import leat_swarm
from leat_cluster import Cluster
from leat_gateway import MQTT, Api, connect, field, packet
from leat_swarm import Swarm, produce_once
from leat_system import Broker, SystemTest, kafka_frame, main, until

MIB = 1 << 20
RECORDS = "/v1/topics/t/records"


def part(node, name):
    return node.metrics()[f'leat_memory_bytes{{part="{name}"}}']


class Budget(SystemTest):
    def start(self, limit, *args):
        self.node = self.broker(args=["--memory.limit", limit, *args])
        self.api = Api(self, self.node)
        self.api.create("t", leat_swarm.PARTITIONS)

    def test_it_follows_the_limits_of_the_process(self):
        for flag in "-d", "-v":
            class Limited(Broker):
                def command(self, *more, flag=flag):
                    return ["sh", "-c", f'ulimit {flag} 400000 && exec "$@"', "sh",
                            *super().command(*more)]

            node = Limited(self.directory)
            self.brokers.append(node)
            self.assertLess(node.start().metrics()["leat_memory_limit_bytes"], 400000 << 10)
            node.stop()

    def test_requests_above_the_maximum_are_refused_with_the_cause(self):
        self.start("32MiB")
        self.assertIn(self.node.metrics()["leat_memory_request_max_bytes"] // MIB, (16, 17))
        for path, body in (f"{RECORDS}?lines=true", b"x\n" * 90000), ("/v1/topics", b" " * 600000):
            self.assertIn("memory.limit",
                          str(self.api.fails(413, "BODY_TOO_LARGE", "POST", path, body)))
        for protocol in leat_swarm.Native, leat_swarm.Kafka:
            for size, is_stored in (14 * MIB, True), (18 * MIB, False):
                with Swarm(protocol(self.node), 1, leat_swarm.produce, size, 1) as swarm:
                    counts = swarm.counts
                    until(lambda counts=counts: counts.stored + counts.refused + counts.closed)
                    self.assertEqual(counts.stored > 0, is_stored)

    def test_kafka_producers_send_backlogs_of_half_of_the_limit(self):
        self.start("64MiB")
        with Swarm(leat_swarm.Kafka(self.node), 2, leat_swarm.produce, 32 * MIB, 1) as swarm:
            until(lambda: swarm.counts.stored >= 3)

    def test_a_replicated_batch_must_fit_with_its_copies(self):
        cluster = Cluster(self.directory, 3, args=[
            "--memory.limit", "64MiB", "--max.message.bytes", "20000000"])
        self.brokers.extend(cluster.nodes)
        node = cluster.start().node(1)
        for name, replicas, size, status in ("a", 1, 12, 0), ("b", 3, 12, 1), ("c", 3, 8, 0):
            cluster.create(name, 1, replicas, **{"min.insync.replicas": 1, "segment.bytes": "1GiB"})
            answer = node.leat("produce", name, "-z", "none", input="x" * size * 1_000_000)
            self.assertEqual(answer.returncode, status, answer.stderr)
            self.assertEqual("memory.limit" in answer.stderr, status == 1)

    def test_libleat_learns_the_request_limit(self):
        self.start("32MiB")
        answer = self.node.leat("produce", "t", input="x" * 20_000_000)
        self.assertEqual(answer.returncode, 1, answer.stderr)

    def test_connections_are_refused_until_others_leave(self):
        if resource.getrlimit(resource.RLIMIT_NOFILE)[1] < 8000:
            self.skipTest("it needs 8,000 files")
        self.start("32MiB", *MQTT, "--mqtt.rules", "#=t")
        for protocol in leat_swarm.Native, leat_swarm.Kafka, leat_swarm.Http, leat_swarm.Mqtt:
            with Swarm(protocol(self.node), 3000, produce_once) as swarm:
                counts = swarm.counts
                until(lambda c=counts: c.stored + c.refused + c.closed == 3000)
                self.assertLess(counts.stored, 3000)
                self.assertGreater(counts.stored, 100)
                self.api.ok("POST", RECORDS, b"from an established client")
            until(lambda: part(self.node, "connections") < MIB)
        self.assertIn("memory.limit", self.node.log())

    def test_a_client_that_stops_in_a_large_request_makes_way(self):
        self.start("32MiB")
        protocol = leat_swarm.Kafka(self.node)
        stopped = connect(self, protocol.address)
        stopped.sendall(protocol.write_request(12 * MIB, 0)[:3_000_000])
        with Swarm(protocol, 1, leat_swarm.produce, 12 * MIB, 1) as swarm:
            until(lambda: swarm.counts.stored)
        self.assertIn("stopped in a large request", self.node.log())

    def test_partitions_that_do_not_fit_are_refused(self):
        self.start("32MiB")
        answer = self.node.leat("topic", "create", "wide", "-p", "3000", "--timeout", "3s")
        self.assertIn("memory.limit", answer.stderr)

    def test_a_compacted_topic_refuses_a_batch_that_it_could_not_compact(self):
        self.start("32MiB")
        self.api.create("compacted", config={"cleanup.policy": "compact"})
        for topic, status in ("t", 0), ("compacted", 1):
            answer = self.node.leat("produce", topic, "--key", "k", "-X", "compression.type=gzip",
                                    input="x" * 3_000_000)
            self.assertEqual(answer.returncode, status, answer.stderr)
        self.assertIn("memory.limit", answer.stderr)

    def test_large_batches_need_only_their_window_and_are_restored(self):
        def produce(node, codec, size):
            return node.leat("produce", "t", "-X", f"compression.type={codec}", input="x" * size)

        self.start("32MiB")
        source, backup = self.broker("source"), f"{self.directory}/backup"
        source.leat("topic", "create", "t", "-p", "1", check=True)
        for codec in "snappy", "zstd":
            self.assertEqual(produce(self.node, codec, 10_000_000).returncode, 0)
            self.assertEqual(produce(source, codec, 2_200_000).returncode, 0)
        source.leat("backup", "t", "-f", backup, check=True)
        self.node.leat("topic", "delete", "t", "--yes", check=True)
        self.node.leat("restore", "-f", backup, check=True)
        self.assertEqual(self.node.leat("consume", "t", "-O", "earliest", "-c", "2").stdout,
                         ("x" * 2_200_000 + "\n") * 2)

    def test_a_batch_that_was_stored_under_a_higher_limit_stops_compaction(self):
        self.start("1GiB")
        self.api.create("compacted", config={"cleanup.policy": "compact", "segment.ms": "1000"})
        self.node.leat("produce", "compacted", "--key", "k", "-X", "compression.type=gzip",
                       input="x" * 4_300_000, check=True)
        self.node.stop()
        self.node.start("--memory.limit", "32MiB")

        def is_refused():
            self.node.leat("produce", "compacted", "--key", "k", input="new", check=True)
            return "an eighth of memory.limit" in self.node.log()

        until(is_refused)

    def test_a_large_record_leaves_memory_and_is_not_always_read_as_json(self):
        self.start("32MiB", "--shards", "1")
        self.api.create("large", config={"max.message.bytes": "4000000"})
        for size in 1_000_000, 1, 3_900_000:
            self.node.leat("produce", "large", input="\1" * size, check=True)
        until(lambda: part(self.node, "records") < 3_900_000)
        path = "/v1/topics/large/records?partition=0&offset="
        self.assertEqual(self.api.ok("GET", path + "0")["records"][0]["offset"], 0)
        self.assertEqual(self.api.ok("GET", path + "1")["records"][0]["value"], "\1")
        self.assertIn("memory.limit",
                      str(self.api.fails(413, "RECORD_LIST_TOO_LARGE", "GET", path + "2")))
        events = self.api.follow("large", "offset=0")
        self.assertEqual(events.values(2)[1], "\1")
        self.assertEqual(events.next()[0], "failure")

    def test_messages_that_wait_in_socket_buffers_are_stored(self):
        self.start("32MiB", *MQTT, "--mqtt.rules", "#=t")
        messages = packet(0x30, field("device") + bytes(10_000)) * 10
        protocol = leat_swarm.Mqtt(self.node)
        devices = [connect(self, protocol.address) for _ in range(500)]
        for device in devices:
            device.sendall(packet(0x10, field("MQTT") + b"\4\2\0\0" + field("")))
            self.assertEqual(device.recv(4), b"\x20\2\0\0")
        self.node.process.send_signal(signal.SIGSTOP)
        for device in devices:
            device.sendall(messages)
        self.node.process.send_signal(signal.SIGCONT)
        until(lambda: self.node.metrics()["leat_produced_records_total"] == 5000)

    def test_clients_whose_answers_fill_the_kernel_are_closed(self):
        self.start("32MiB")
        self.api.ok("POST", f"{RECORDS}?partition=0", b"x" * 100_000)
        protocol = leat_swarm.Kafka(self.node)
        request = protocol.read_request(0)
        readers = [self.enterContext(socket.socket()) for _ in range(150)]
        for reader in readers:
            reader.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            reader.connect(protocol.address)
            reader.sendall(request[:len(request) // 5])

        def are_closed():
            for reader in readers:  # what they send is no sign that they read
                with contextlib.suppress(OSError):
                    reader.sendall(kafka_frame(18, 0, b""))
            return "does not read its responses, and memory is short" in self.node.log()

        until(are_closed)
        until(lambda: part(self.node, "sockets") <= 8 * MIB)

    def test_senders_are_closed_while_memory_stays_exhausted(self):
        self.start("32MiB")
        with Swarm(leat_swarm.Kafka(self.node), 400, leat_swarm.produce, 900_000, 5):
            until(lambda: "memory.limit) is used up" in self.node.log())
        self.api.ok("POST", RECORDS, b"afterwards")

    def test_groups_stop_growing_and_go_on_committing(self):
        self.start("32MiB")
        self.api.create("wide", 500)
        offsets = {"offsets": [{"topic": "wide", "partition": p, "offset": 0} for p in range(500)]}
        for number in range(200):
            answer = self.node.leat("group", "reset", f"g{number}", "--topic", "wide", "--to",
                                    "earliest", "--yes", "--timeout", "3s", cwd=self.directory)
            if answer.returncode:
                break
            until(lambda n=number: n < 40 or part(self.node, "groups") > n * 500 * 192)
        self.assertIn(number, range(5, 199))
        until(lambda: "memory_full" in self.node.log())
        self.api.ok("POST", "/v1/groups/g0/offsets", offsets)


class Viewers(SystemTest):
    def test_a_record_is_fetched_once_and_held_once(self):
        node = self.broker(args=["--shards", "2"])
        api = Api(self, node)
        api.create("t")
        viewers = [api.follow("t") for _ in range(200)]
        api.ok("POST", RECORDS, b"first")
        for events in viewers:
            self.assertEqual(events.values(1), ["first"])
        before = node.metrics()
        api.ok("POST", RECORDS, b"x" * 1_000_000)
        self.assertEqual(len(viewers[0].values(1)[0]), 1_000_000)
        self.assertEqual(len(viewers[-1].values(1)[0]), 1_000_000)
        after = node.metrics()
        self.assertLess(after["leat_fetched_bytes_total"] - before["leat_fetched_bytes_total"], 3e6)
        self.assertLess(part(node, "requests") + part(node, "other"), 32 * MIB)
        api.ok("POST", RECORDS, b"last")
        for events in viewers[1:-1]:
            self.assertEqual([len(value) for value in events.values(2)], [1_000_000, 4])


if __name__ == "__main__":
    main()
