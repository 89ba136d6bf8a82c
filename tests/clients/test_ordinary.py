#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Ordinary programs do not notice a memory limit of 256 MiB that the kernel enforces: nothing is
refused, lost or stalled, and the broker with its socket buffers stays within the limit."""
import collections
import os
import pathlib
import select
import struct
import subprocess
import threading
import time

from leat_build import built
from leat_cgroup import ControlGroups
from leat_gateway import address_of, field
from leat_messages import encode
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import ERROR, Peer, SystemTest, clean_environment, frame, kafka_frame, main, until
from leat_transactions import (
    APIS,
    BATCH_REST,
    BATCH_START,
    Client,
    build_batch,
    crc32c,
    parse_batches,
)
from programs import CLIENTS, HERE, Missing, beside_java, beside_kafkajs, debian_module, go

MIB = 1 << 20
HANG_S = 600
PRODUCE, INIT_PRODUCER_ID, END_TXN = 0, 22, 26
IDS, SEGMENTS, SUBSCRIBERS = 1_000_000, 2000, 1000
IDLE_MS, IDS_NOT_IDLE = 3000, 50_000
INDEX_ENTRIES, INDEX_ENTRY_BYTES = 4096, 20  # storage/segment/index.h
PROGRAMS = {"java": ("Ordinary.java", beside_java), "franz-go": ("franz-go/main.go", go),
            "librdkafka": ("confluent.py", CLIENTS["confluent-kafka"].install),
            "kafkajs": ("kafkajs.js", beside_kafkajs),
            "paho": ("subscribers.py", debian_module("paho.mqtt"))}


class Program:
    """One of ordinary/README.md."""

    def __init__(self, test, client, *args):
        file, install = PROGRAMS[client]
        try:
            command = [str(word).replace("-Xmx128m", "-Xmx1g")
                       for word in (*install(HERE / "ordinary" / file), *args)]
        except Missing as reason:
            test.skipTest(f"NOT RUN: {reason}")
        self.test, self.client = test, client
        self.log = pathlib.Path(test.directory, f"{client}-{args[0]}.log")
        with open(self.log, "w") as log:
            self.process = test.enterContext(subprocess.Popen(
                command, bufsize=0, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=log,
                env=clean_environment()))
        test.addCleanup(self.process.kill)

    def send(self, line=""):
        self.process.stdin.write(f"{line}\n".encode())

    def line(self):
        """Empty at the end of the output."""
        def has_output():
            self.test.assertIn(self.test.node.process.poll(), (None, 0), "the broker has died")
            return select.select([self.process.stdout], [], [], 1)[0]

        until(has_output, HANG_S, f"output of {self.client}")
        return self.process.stdout.readline().decode().strip()

    def expect(self, line):
        self.test.assertEqual(self.line(), str(line), self.log.read_text()[-2000:])

    def finish(self, status=0):
        """Returns its last line."""
        self.process.stdin.close()
        line = self.line()
        self.test.assertEqual(self.process.wait(HANG_S), status, self.log.read_text()[-2000:])
        return line


def clients_with_unread_bytes(port):
    rows = (line.split() for table in pathlib.Path("/proc/net").glob("tcp*")
            for line in table.read_text().splitlines())
    return len({row[1] for row in rows
                if row[2].endswith(f":{port:04X}") and int(row[4].split(":")[1], 16) > 10_000})


def compact(data):
    return bytes([len(data) + 1]) + data


def pipelined(peers, key, version, bodies):
    """Spreads the requests over the connections. Returns the responses in the same order."""
    for n, peer in enumerate(peers):
        peer.send(b"".join(kafka_frame(key, version, body) for body in bodies[n::len(peers)]))
    return [peers[n % len(peers)].kafka_answer() for n in range(len(bodies))]


def run_transactions(peers, numbers):
    """Each has a new id, and one record in the topic t. Returns the first error of each, or 0."""
    ids = [b"orders-enrichment-sink-%07d" % n for n in numbers]
    producers = [struct.unpack_from(">hqh", response, 8) for response in pipelined(
        peers, INIT_PRODUCER_ID, 1, [field(id_) + struct.pack(">i", IDLE_MS) for id_ in ids])]
    template, writes, ends = build_batch([b"x"], 0, 0, 0), [], []
    head = BATCH_REST.unpack_from(template, BATCH_START.size)[:4]
    for n, id_, (_, *producer) in zip(numbers, ids, producers, strict=True):
        rest = BATCH_REST.pack(*head, *producer, 0, 1)
        rest += template[BATCH_START.size + BATCH_REST.size:]
        batch = BATCH_START.pack(0, len(rest) + 9, 0, 2, crc32c(rest)) + rest
        writes.append(b"\0%b%b\2\2t\2%b%b\0\0\0" % (
            compact(id_), struct.pack(">hi", -1, 30000), struct.pack(">i", n % 8), compact(batch)))
        ends.append(b"\0%b%b\1\0" % (compact(id_), struct.pack(">qh", *producer)))
    return [error or int.from_bytes(written[13:15], "big") or int.from_bytes(ended[9:11], "big")
            for (error, *_), written, ended in zip(producers, pipelined(peers, PRODUCE, 12, writes),
                                                   pipelined(peers, END_TXN, 5, ends), strict=True)]


def initialize_ids(peer, numbers):
    """Returns the errors. Leat's protocol runs requests concurrently, which costs far less."""
    request = frame(APIS["TRANSACTION_INIT"], encode("TransactionInitRequest", {
        "transactional_id": "orders-enrichment-sink-NNNNNNN", "timeout_ms": IDLE_MS}))
    peer.send(b"".join(request.replace(b"NNNNNNN", b"%07d" % n) for n in numbers))
    return [header for _, _, flags, header, _ in (peer.answer() for _ in numbers) if flags & ERROR]


class LimitedBroker(SystemTest):
    shards = 1

    def start(self, *args, limit=256 * MIB):
        def sample():
            while not stopped.wait(0.01):
                self.peak = max(self.peak, groups.used_bytes() + groups.socket_bytes())

        self.node = self.broker(args=["--shards", str(self.shards), *args], start=False)
        self.limit, self.peak = limit, 0
        groups = ControlGroups(self, self.node, limit)
        stopped, self.sampler = threading.Event(), threading.Thread(target=sample)
        self.sampler.start()
        self.addCleanup(self.sampler.join)
        self.addCleanup(stopped.set)
        self.assertEqual(self.node.start().metrics()["leat_memory_limit_bytes"], limit)

    def tearDown(self):
        print(f"at most {self.peak / MIB:.0f} MiB", flush=True)
        self.assertTrue(self.sampler.is_alive() and self.node.running())
        self.assertLess(self.peak, self.limit)

    def leat(self, *words):
        done = self.node.leat(*words, timeout=HANG_S)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def create(self, topic, partitions, *settings):
        self.leat("topic", "create", topic, "-p", str(partitions),
                  *(word for setting in settings for word in ("-c", setting)))

    def program(self, client, command, *args):
        return Program(self, client, command, self.node.address, *args)

    def send_backlogs(self, clients, count):
        """50,000 records fill franz-go's queue, and nearly a request of 100 MiB."""
        self.create("t", 100)
        programs = [self.program(name, "backlog", "t", name, count, 2060) for name in clients]
        for program in programs:
            program.expect("connected")
        self.assertEqual(self.node.stop(), 0)
        for program in programs:
            program.send()
            program.expect("queued")
        self.node.start()
        for program in programs:
            program.send()
        return programs


class OneShard(LimitedBroker):
    def tearDown(self):
        super().tearDown()
        self.assert_nothing_refused()

    def assert_nothing_refused(self):
        """With any limit, the broker closes a connection that has not been read for 30 s."""
        self.assertEqual([event for event in self.node.events("connection.refused")
                          if event["message"] != "the client does not read its responses"
                          or not event["client"].startswith("paused")], [])
        self.assertNotIn("memory_full", self.node.log())
        metrics = self.node.metrics()
        for name in "mqtt_errors", "mqtt_skipped":
            self.assertEqual(metrics[f"leat_{name}_total"], 0, name)

    def assert_room_for_new_state(self, topic):
        self.create(topic, 1)
        self.program("librdkafka", "new", topic).finish()

    def restart_without_cache(self):
        self.assert_nothing_refused()
        self.assertEqual(self.node.stop(), 0)
        for path in self.node.data.glob("logs/*/*"):
            with open(path, "rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.node.launch().wait_ready(HANG_S)

    def test_backlogs_after_an_outage(self):
        clients, count = ("franz-go", "librdkafka", "kafkajs", "java"), 50_000
        self.start()
        largest = {each.client: each.finish() for each in self.send_backlogs(clients, count)}
        print("largest requests:", largest)
        self.assertGreater(int(largest["kafkajs"]), 99 * MIB)
        self.assertGreater(int(largest["franz-go"]), 90 * MIB)
        stored = collections.Counter(self.leat("consume", "t", "-e", "-f", "%k\\n").split())
        for name in clients:
            copies = {stored[f"{name}-{n}"] for n in range(count + 1)}
            self.assertNotIn(0, copies, name)
            if name in ("franz-go", "java"):  # idempotent by default
                self.assertEqual(copies, {1}, name)

    def test_large_records_and_slow_readers(self):
        def exchange_live_record():
            live.send(value := time.monotonic())
            live.expect(value)
            unread.append(clients_with_unread_bytes(self.node.port))

        self.start()
        self.create("large", 8, "max.message.bytes=10MiB")
        self.create("backlog", 4)
        self.create("live", 1)
        self.program("librdkafka", "fill", "large", 8, 8, 10_000_000).finish()
        self.program("librdkafka", "fill", "backlog", 4, 1600, 10_000).finish()
        self.restart_without_cache()
        self.assertEqual(int(self.program("librdkafka", "read", "large", 40, 8).finish()),
                         40 * 8 * 10_000_000)
        self.assertGreater(self.node.metrics()["leat_cold_reads_total"], 0)

        live, unread = self.program("librdkafka", "live", "live"), []
        exchange_live_record()
        slow = self.program("java", "slow", "backlog", 60, 1600)
        until(lambda: exchange_live_record() or slow.process.poll() is not None, HANG_S)
        slow.finish()
        live.finish()
        print(f"{len(unread)} live records beside up to {max(unread)} unread responses")
        self.assertGreaterEqual(max(unread), 30)

    def test_transactional_ids_that_are_used_once(self):
        """Every fifth commits a record; the others are checkpoints without any."""
        self.start("--transaction.max.timeout.ms", str(IDLE_MS))
        self.create("t", 8)
        self.assert_room_for_new_state("first")
        peers = [self.enterContext(Peer(self.node, False, HANG_S)) for _ in range(250)]
        native = self.enterContext(Peer(self.node, True, HANG_S))
        step, errors = 1250, collections.Counter()
        idle_at = collections.deque([0] * (IDS_NOT_IDLE // step))
        for first in range(0, IDS, step):
            time.sleep(max(0, idle_at.popleft() - time.monotonic()))  # for a fast machine
            errors.update(run_transactions(peers, range(first, first + step // 5)))
            self.assertEqual(initialize_ids(native, range(first + step // 5, first + step))[:1], [])
            idle_at.append(time.monotonic() + IDLE_MS / 1000)
        print("transactions by error code:", dict(errors))
        until(lambda: self.node.metrics()["leat_transactions_open"] == 0)
        # The idle time is also the longest timeout, which a slow machine can exceed.
        self.assertEqual(errors[0],
                         IDS // 5 - self.node.metrics()["leat_transactions_timed_out_total"])
        self.assert_room_for_new_state("second")
        self.restart_without_cache()
        self.assert_room_for_new_state("third")
        committed = self.leat("consume", "t", "-e", "--isolation", "committed")
        self.assertEqual(committed.count("x"), errors[0])

    def test_segments_with_full_indexes(self):
        """Every batch gets an entry. By default, a full index takes a segment of 256 MiB."""
        partitions, repeats, batch = 20, 64, build_batch([b"x"])
        end = SEGMENTS // partitions * INDEX_ENTRIES
        self.start()
        self.create("t", partitions, "index.interval.bytes=1",
                    f"segment.bytes={INDEX_ENTRIES * len(batch)}")
        request = struct.pack(">hhii3si", -1, -1, HANG_S * 1000, 1, field("t"),
                              partitions * repeats)
        request += b"".join((struct.pack(">ii", p, len(batch)) + batch) * repeats
                            for p in range(partitions))
        with Peer(self.node, False, HANG_S) as peer:
            for _ in range(0, end, 4 * repeats):
                for response in pipelined([peer], PRODUCE, 3, [request] * 4):
                    self.assertEqual(set(struct.iter_unpack(">4xh16x", response[15:-4])), {(0,)})
        self.assert_room_for_new_state("first")
        self.restart_without_cache()
        self.assertEqual(sum(path.stat().st_size >= (INDEX_ENTRIES - 1) * INDEX_ENTRY_BYTES
                             for path in self.node.data.glob("logs/*/*.index")), SEGMENTS)
        with Client(self.node.address) as client:
            for partition in range(partitions):
                self.assertEqual(client.end_offset("t", partition), end)
                for offset in range(INDEX_ENTRIES // 2, end, INDEX_ENTRIES):
                    row = {"partition": partition, "offset": offset, "max_bytes": len(batch)}
                    _, data = client.ask_leader("FETCH", "t", row, max_bytes=len(batch))
                    self.assertEqual(next(parse_batches(data)).records, [(offset, None, b"x")])
        self.assert_room_for_new_state("second")

    def test_mqtt_broadcast(self):
        sizes = ([1000] * 10 + [900_000]) * 3  # the paused subscribers' copies exceed the limit
        self.start(*SUBSCRIPTIONS)
        port = address_of(self.node, "mqtt")[1]
        subscribers = Program(self, "paho", port, SUBSCRIBERS, *sizes)
        subscribers.expect("subscribed")
        publisher = Device(self, self.node).open()
        for n, size in enumerate(sizes):
            self.assertEqual(publisher.publish("all", bytes([n]) * size), 0)
        publisher.leave()
        subscribers.expect(SUBSCRIBERS * 9 // 10 * len(sizes))
        until(lambda: clients_with_unread_bytes(port)
              + self.node.metrics()["leat_connections_refused_total"] >= SUBSCRIBERS // 10)
        subscribers.send()
        self.assertEqual(int(subscribers.finish()), SUBSCRIBERS * len(sizes))


class EightShards(OneShard):
    shards = 8


class TooLittleMemory(LimitedBroker):
    """A request that cannot fit is an error for the program, and a problem for the operator."""

    def check_franz_go(self, limit):
        self.start(limit=limit)
        program, = self.send_backlogs(["franz-go"], 50_000)
        program.finish(status=1)
        self.assertIn("MESSAGE_TOO_LARGE", program.log.read_text())
        self.assertEqual({event["message"] for event in self.node.events("connection.refused")},
                         {"a request is larger than what memory.limit allows"})
        until(lambda: self.node.metrics()['leat_problems{kind="memory_full"}'])

    def test_franz_go_with_128_mib(self):
        self.check_franz_go(128 * MIB)

    def test_franz_go_with_64_mib(self):
        self.check_franz_go(64 * MIB)

    def test_libleat_when_the_maximum_has_fallen_since_it_connected(self):
        def maximum():
            return int(self.node.metrics()["leat_memory_request_max_bytes"])

        self.start(limit=64 * MIB)
        self.create("t", 1, "max.message.bytes=60MiB")
        with subprocess.Popen([built("tools/leat/leat"), "produce", "t", "-b", self.node.address,
                               "-X", "buffer.bytes=64M"],
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE, text=True,
                              env=clean_environment()) as producer:
            print("small", file=producer.stdin, flush=True)
            until(lambda: self.leat("consume", "t", "-e"))
            size = maximum() - MIB
            for _ in range(900):
                self.enterContext(Peer(self.node))
            until(lambda: maximum() < size)
            self.assertIn("memory.limit", producer.communicate("x" * size, HANG_S)[1])
        self.assertNotEqual(producer.returncode, 0)
        self.assertEqual(len(self.node.events("connection.refused")), 1)
        until(lambda: self.node.metrics()['leat_problems{kind="memory_full"}'])


if __name__ == "__main__":
    main()
