# SPDX-License-Identifier: Apache-2.0
"""Thousands of small clients of each protocol, as generators in a process of their own.

    with Swarm(Kafka(broker), 200, produce, 900_000, 5) as swarm:
        until(lambda: swarm.counts.stored > 1000)
"""
import ctypes
import heapq
import itertools
import multiprocessing
import os
import re
import resource
import select
import socket
import ssl
import struct
import time
import warnings

import leat_messages as messages
from leat_gateway import address_of, field, packet
from leat_system import ERROR, FETCH, HELLO, PREFACE, PRODUCE, frame, kafka_frame
from leat_transactions import build_batch

TOPIC, PARTITIONS = "t", 8
RECORD_BYTES_MAX = 1_000_000


class Link:
    """A connection. Its methods yield the event to wait for, and raise OSError at its end."""

    def __init__(self, address, context):
        self.address, self.context, self.input = address, context, bytearray()
        self.socket = socket.socket()
        self.socket.setblocking(False)
        self.socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        # Otherwise the kernel would go on sending a killed client's megabytes.
        self.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))

    def call(self, event, method, *args):
        while True:
            try:
                return method(*args)
            except ssl.SSLWantReadError:
                yield self.socket, select.EPOLLIN
            except ssl.SSLWantWriteError:
                yield self.socket, select.EPOLLOUT
            except BlockingIOError:
                yield self.socket, event

    def connect(self):
        self.socket.connect_ex(self.address)
        yield self.socket, select.EPOLLOUT
        if self.context:
            self.socket = self.context.wrap_socket(self.socket, do_handshake_on_connect=False)
            yield from self.call(0, self.socket.do_handshake)

    def send(self, data):
        view = memoryview(data)
        while view:
            view = view[(yield from self.call(select.EPOLLOUT, self.socket.send, view[:65536])):]

    def receive(self):
        piece = yield from self.call(select.EPOLLIN, self.socket.recv, 65536)
        if not piece:
            raise ConnectionResetError
        self.input += piece

    def take(self, count):
        while len(self.input) < count:
            yield from self.receive()
        taken = bytes(self.input[:count])
        del self.input[:count]
        return taken

    def take_frame(self):
        return (yield from self.take(int.from_bytes((yield from self.take(4)), "big")))


def record_sizes(size):
    return [min(RECORD_BYTES_MAX, size - at) for at in range(0, size, RECORD_BYTES_MAX)]


def batches(size, partition):
    """(partition, batch) for so many bytes of records."""
    sizes = record_sizes(size)
    built = {n: build_batch([bytes(n)]) for n in set(sizes)}
    return sorted(((partition + i) % PARTITIONS, built[n]) for i, n in enumerate(sizes))


class Protocol:
    listener = "address"

    def __init__(self, broker, context=None):
        self.address, self.context = address_of(broker, self.listener), context

    def open(self):
        link = Link(self.address, self.context)
        yield from link.connect()
        yield from self.greet(link)
        return link

    def greet(self, link):
        yield from ()

    def open_reader(self, offset):
        link = yield from self.open()
        yield from link.send(self.read_request(offset))
        return link


class Native(Protocol):
    def greet(self, link):
        yield from link.send(PREFACE + frame(HELLO))
        yield from link.take(len(PREFACE))
        if (yield from link.take_frame())[3] & ERROR:
            raise ConnectionRefusedError

    def write_request(self, size, partition):
        rows = batches(size, partition)
        return frame(PRODUCE, messages.encode("ProduceRequest", {
            "acks": -1, "timeout_ms": 30000, "topics": [{"name": TOPIC, "partitions": [
                {"partition": p, "batch_bytes": len(batch)} for p, batch in rows]}]}),
            b"".join(batch for _, batch in rows))

    def is_stored(self, link):
        answer = yield from link.take_frame()
        if answer[3] & ERROR:
            return False
        topic = messages.decode("ProduceResponse", answer[12:]).topics[0]
        return not any(row.error for row in topic.partitions)

    def read_request(self, offset):
        return frame(FETCH, messages.encode("FetchRequest", {
            "max_bytes": 50 << 20, "min_bytes": 1, "max_wait_ms": 500,
            "topics": [{"name": TOPIC, "partitions": [
                {"partition": p, "offset": offset, "max_bytes": 1 << 20}
                for p in range(PARTITIONS)]}]})) * 5


class Kafka(Protocol):
    TOPICS = struct.pack(">i", 1) + field(TOPIC)

    def write_request(self, size, partition):
        rows = batches(size, partition)
        return kafka_frame(0, 3, b"".join([
            struct.pack(">hhi", -1, -1, 30000), self.TOPICS, struct.pack(">i", len(rows)),
            *(struct.pack(">ii", p, len(batch)) + batch for p, batch in rows)]))

    def is_stored(self, link):
        rows = (yield from link.take_frame())[8 + len(self.TOPICS):-4]
        return not any(row[1] for row in struct.iter_unpack(">ihqq", rows))

    def read_request(self, offset):
        return kafka_frame(1, 4, b"".join([
            struct.pack(">iiiib", -1, 500, 1, 50 << 20, 0), self.TOPICS,
            struct.pack(">i", PARTITIONS),
            *(struct.pack(">iqi", p, offset, 1 << 20) for p in range(PARTITIONS))])) * 5


class Http(Protocol):
    listener = "http"

    def write_request(self, size, partition):
        body = b"\n".join(b"x" * (n - 1) for n in record_sizes(size))
        return (f"POST /v1/topics/{TOPIC}/records?lines=true&partition={partition} HTTP/1.1\r\n"
                f"Host: localhost\r\nContent-Length: {len(body)}\r\n\r\n").encode() + body

    def is_stored(self, link):
        while (end := link.input.find(b"\r\n\r\n")) < 0:
            yield from link.receive()
        head = yield from link.take(end + 4)
        yield from link.take(int(re.search(rb"Content-Length: (\d+)", head)[1]))
        if head[9:12] == b"503" and b"Connection: close" in head:
            raise ConnectionRefusedError  # as the other protocols' greetings
        return head[9:12] == b"200"

    def read_request(self, offset):
        """Every second stream is a live one."""
        query = f"partition={offset % PARTITIONS}&offset={offset}" if offset % 2 else ""
        return f"GET /v1/topics/{TOPIC}/events?{query} HTTP/1.1\r\nHost: localhost\r\n\r\n".encode()


class Mqtt(Protocol):
    listener = "mqtt"

    def greet(self, link):
        yield from link.send(packet(0x10, field("MQTT") + b"\4\2\0\0" + field("")))
        if (yield from link.take(4))[3]:
            raise ConnectionRefusedError

    def write_request(self, size, partition):
        return packet(0x32, field(f"device/{partition}") + b"\0\1" + bytes(size))

    def is_stored(self, link):
        return (yield from link.take(4))[0] == 0x40

    def open_reader(self, offset):
        """Subscribes to all producers, with QoS 0 or 1."""
        link, qos = (yield from self.open()), bytes([offset % 2])
        yield from link.send(packet(0x82, b"\0\1" + field("device/#") + qos))
        if (yield from link.take(5)) != packet(0x90, b"\0\1" + qos):
            raise ConnectionRefusedError
        return link


# ---- what a client does: each is (protocol, counts, its number, ...) ----

class Counts(ctypes.Structure):
    _fields_ = [("stored", ctypes.c_long), ("refused", ctypes.c_long), ("closed", ctypes.c_long),
                ("asked", ctypes.c_long),  # readers that have sent their request, or subscribed
                ("is_paused", ctypes.c_bool),  # set by the test: `produce` sends nothing
                ("sent_at", ctypes.c_double), ("latency", ctypes.c_double)]


REQUESTS = {}


def write_request(protocol, size, number):
    key = size, number % PARTITIONS if size <= 8 << 20 else 0
    if key not in REQUESTS:
        REQUESTS[key] = protocol.write_request(*key)
    return REQUESTS[key]


def count_answer(protocol, counts, link):
    if (yield from protocol.is_stored(link)):
        counts.stored += 1
    else:
        counts.refused += 1


def produce(protocol, counts, number, size, in_flight):
    link = yield from protocol.open()
    for sent in itertools.count(1):
        while counts.is_paused:
            yield 0.05
        yield from link.send(write_request(protocol, size, number))
        if sent >= in_flight:
            yield from count_answer(protocol, counts, link)


def probe(protocol, counts, number):
    link = yield from protocol.open()
    while True:
        began = time.monotonic()
        yield from link.send(write_request(protocol, 100, number))
        yield from count_answer(protocol, counts, link)
        counts.latency, counts.sent_at = time.monotonic() - began, began
        yield 0.05


def produce_once(protocol, counts, number):
    """It stays connected."""
    link = yield from protocol.open()
    yield from link.send(write_request(protocol, 100, number))
    yield from count_answer(protocol, counts, link)
    yield 3600


def produce_in_turn(protocol, counts, _, clients):
    for number in range(clients):
        link = yield from protocol.open()
        yield from link.send(write_request(protocol, 100, number))
        yield from count_answer(protocol, counts, link)
        link.socket.close()
    yield 3600


def never_read(protocol, counts, number, offsets):
    link = yield from protocol.open_reader(number % offsets)
    counts.asked += 1
    with link.socket:
        yield 3600


class Swarm:
    """Clients start as fast as their process can while it keeps up with those under way, which
    would otherwise take seconds to answer. Leaving the block ends the process."""

    def __init__(self, protocol, count, behaviour, *args, together=100):
        self.together = together
        self.counts = multiprocessing.RawValue(Counts)
        clients = [behaviour(protocol, self.counts, number, *args) for number in range(count)]
        self.process = multiprocessing.get_context("fork").Process(target=self.run, args=[clients])

    def __enter__(self):
        self.process.start()
        return self

    def __exit__(self, *_):
        is_alive = self.process.is_alive()
        self.process.kill()
        self.process.join()
        assert is_alive, "a swarm has failed"

    def run(self, unstarted):
        warnings.simplefilter("ignore", ResourceWarning)  # an error closes its socket
        os.nice(5)  # the clients' machines do not slow the broker down
        resource.setrlimit(resource.RLIMIT_NOFILE,
                           (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
        poll, waiting, sleeping, ready = select.epoll(), {}, [], []
        while True:
            starting, unstarted = unstarted[:self.together], unstarted[self.together:]
            for client in ready + starting:
                try:
                    wait = next(client)
                except OSError:
                    self.counts.closed += 1
                    continue
                if isinstance(wait, tuple):
                    poll.register(*wait)
                    waiting[wait[0].fileno()] = client
                else:
                    heapq.heappush(sleeping, (time.monotonic() + wait, id(client), client))
            ready = []
            timeout = max(sleeping[0][0] - time.monotonic(), 0) if sleeping else -1
            for fd, _ in poll.poll(0 if unstarted else timeout):
                poll.unregister(fd)
                ready.append(waiting.pop(fd))
            while sleeping and sleeping[0][0] <= time.monotonic():
                ready.append(heapq.heappop(sleeping)[2])
