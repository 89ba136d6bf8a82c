# SPDX-License-Identifier: Apache-2.0
"""Minimal group clients for groups.py: committers, and members that read no records."""
import contextlib
import heapq
import selectors
import socket
import struct
import time
import types
import uuid
from collections.abc import Iterator

import wire
from leat_system import ERROR, Peer, frame

TOPIC, COMMIT_PARTITIONS = "groups", 3
GROUP_JOIN, GROUP_HEARTBEAT, GROUP_LEAVE = 20, 21, 22
COMMIT_VERSION, RETRY_S, PATIENCE_S = 8, 0.02, 180
NETWORK_ERRORS = (OSError, wire.Closed, wire.Silent)


def commit_request(group: str, offset: int) -> wire.Message:
    rows = [{"partition": n, "offset": offset} for n in range(COMMIT_PARTITIONS)]
    return {"group_id": group, "topics": [{"name": TOPIC, "partitions": rows}]}


class Committer:
    """Commits for a group without members, and follows its coordinator."""

    def __init__(self, addresses: list[str], group: str) -> None:
        self.addresses, self.group = addresses, group
        self.connection: wire.Connection | None = None
        self.offset = self.lookups = 0
        self.longest_s = 0.0

    @property
    def coordinator(self) -> str:
        assert self.connection
        return str(self.connection.address)

    def find_coordinator(self) -> wire.Connection | None:
        self.lookups += 1
        at = wire.Connection(self.addresses[self.lookups % len(self.addresses)])
        with contextlib.closing(at):
            found = at.ask("FindCoordinator", 3, {"key": self.group})
        return None if found["error"] else wire.Connection(f"{found['host']}:{found['port']}")

    def try_commit(self) -> bool:
        with contextlib.suppress(*NETWORK_ERRORS):
            self.connection = self.connection or self.find_coordinator()
            if self.connection:
                topic, = self.connection.ask("OffsetCommit", COMMIT_VERSION,
                                             commit_request(self.group, self.offset))["topics"]
                if not any(row["error"] for row in topic["partitions"]):
                    return True
        self.close()
        return False

    def commit(self) -> None:
        began = time.monotonic()
        self.offset += 1
        while not self.try_commit():
            if time.monotonic() - began > PATIENCE_S:
                raise TimeoutError(f"{self.group} cannot commit")
            time.sleep(RETRY_S)
        self.longest_s = max(self.longest_s, time.monotonic() - began)

    def close(self) -> None:
        if self.connection:
            self.connection.close()
        self.connection = None


def commit_in_a_loop(committers: list[Committer], seconds: float) -> int:
    """One commit in flight per group, from one thread. Returns how many succeeded."""
    count = 0
    with selectors.DefaultSelector() as selector:
        for committer in committers:
            committer.commit()
            assert committer.connection and committer.connection.socket
            link = committer.connection.socket
            request = wire.request("OffsetCommit", COMMIT_VERSION,
                                   commit_request(committer.group, committer.offset))
            selector.register(link, selectors.EVENT_READ, (link, request))
        end = time.monotonic() + seconds
        for key in selector.get_map().values():
            key.data[0].send(key.data[1])
        success = b""
        while selector.get_map():
            events = selector.select(PATIENCE_S)
            assert events, "no answer"
            is_over = time.monotonic() > end
            for key, _ in events:
                link, request = key.data
                answer = link.recv(4096)
                if answer != success:
                    topic, = wire.answer("OffsetCommit", COMMIT_VERSION, answer[4:])["topics"]
                    assert not any(row["error"] for row in topic["partitions"]), topic
                    success = answer
                if is_over:
                    selector.unregister(link)
                else:
                    count += 1
                    link.send(request)
    return count


class Member:
    """Sends heartbeats when it is told to, and at once after its assignment has changed."""

    def __init__(self, link: socket.socket, group: str) -> None:
        self.link, self.group = link, group
        self.id, self.epoch = uuid.uuid4().hex, 0
        self.partitions: frozenset[int] = frozenset()
        self.revoked = 0
        self.received = self.last_answer = self.request = b""
        self.interval_ms = 0

    def heartbeat_request(self) -> bytes:
        """The first one joins."""
        raise NotImplementedError

    def leave_request(self) -> bytes:
        raise NotImplementedError

    def read_answer(self, answer: bytes) -> frozenset[int]:
        """Notes the epoch and the interval, and returns the assignment."""
        raise NotImplementedError

    def send(self) -> None:
        self.link.sendall(self.request or self.heartbeat_request())

    def receive(self) -> float | None:
        """Seconds until the next heartbeat, once the answer is complete."""
        piece = self.link.recv(1 << 16)
        assert piece, "the broker has closed the connection"
        self.received += piece
        if len(self.received) < 4 + int.from_bytes(self.received[:4], "big"):
            return None
        answer, self.received, before = self.received, b"", self.partitions
        if answer != self.last_answer:  # most are equal, and decoding would limit the rate
            self.last_answer, self.partitions = answer, self.read_answer(answer)
            self.request = self.heartbeat_request()
        self.revoked += len(before - self.partitions)
        return self.interval_ms / 1000 if before == self.partitions else 0


class ConsumerProtocolMember(Member):
    def __init__(self, address: str, group: str) -> None:
        connection = wire.Connection(address)
        connection.ask("ApiVersions", 0, {})
        assert connection.socket
        super().__init__(connection.socket, group)
        self.unconfirmed: list[wire.Message] | None = []

    def encode(self, **fields: object) -> bytes:
        return bytes(wire.request("ConsumerGroupHeartbeat", 1, {
            "group_id": self.group, "member_id": self.id, "member_epoch": self.epoch,
            "topics": None, "owned": self.unconfirmed, **fields}))

    def heartbeat_request(self) -> bytes:
        return self.encode() if self.epoch else self.encode(topics=[TOPIC],
                                                            rebalance_timeout_ms=300_000)

    def leave_request(self) -> bytes:
        return self.encode(member_epoch=-1, owned=None)

    def read_answer(self, answer: bytes) -> frozenset[int]:
        fields = wire.answer("ConsumerGroupHeartbeat", 1, answer[4:])
        assert fields["error"] == 0, fields
        self.epoch, self.interval_ms = fields["member_epoch"], fields["heartbeat_interval_ms"]
        self.unconfirmed = fields["assignment"] and fields["assignment"]["partitions"]
        return self.partitions if self.unconfirmed is None else frozenset(
            n for topic in self.unconfirmed for n in topic["partitions"])


def protobuf_field(number: int, value: int | bytes) -> bytes:
    writer = wire.Writer(0, True)
    writer.varint(number << 3 | (0 if isinstance(value, int) else 2))
    writer.varint(value if isinstance(value, int) else len(value))
    return bytes(writer.out) + (b"" if isinstance(value, int) else value)


def protobuf_fields(data: bytes) -> Iterator[tuple[int, int, bytes]]:
    """The number of each field, its integer value or length, and its bytes."""
    reader = wire.Reader(data, 0, True)
    while reader.at < len(data):
        tag, value = reader.varint(), reader.varint()
        yield tag >> 3, value, reader.take(value if tag & 7 == 2 else 0)


def packed_integers(data: bytes) -> Iterator[int]:
    reader = wire.Reader(data, 0, True)
    while reader.at < len(data):
        yield reader.varint()


class NativeMember(Member):
    """Speaks libleat's protocol."""

    def __init__(self, address: str, group: str) -> None:
        peer = Peer(types.SimpleNamespace(address=address), timeout=PATIENCE_S)
        super().__init__(peer.socket, group)
        self.owned = b""

    def encode(self, api: int, fields: bytes) -> bytes:
        return bytes(frame(api, protobuf_field(1, self.group.encode())
                           + protobuf_field(2, self.id.encode()) + fields))

    def heartbeat_request(self) -> bytes:
        if self.epoch:
            return self.encode(GROUP_HEARTBEAT, protobuf_field(3, self.epoch) + self.owned)
        return self.encode(GROUP_JOIN, protobuf_field(4, TOPIC.encode()))

    def leave_request(self) -> bytes:
        return self.encode(GROUP_LEAVE, b"")

    def read_answer(self, answer: bytes) -> frozenset[int]:
        api, flags = struct.unpack_from(">HH", answer, 4)
        assert not flags & ERROR, answer
        first = 2 if api == GROUP_JOIN else 1  # there the same fields follow the member id
        fields = {number - first: (value, data)
                  for number, value, data in protobuf_fields(answer[16:])}
        self.epoch, self.interval_ms = fields[0][0], fields[1][0]
        topic = fields.get(2, (0, b""))[1]
        self.owned = protobuf_field(4, topic) if topic else b""
        return frozenset(n for number, _, data in protobuf_fields(topic) if number == 2
                         for n in packed_integers(data))


class Members:
    """Runs the members of a group in the caller's thread. All of them join at once."""

    def __init__(self, members: list[Member]) -> None:
        self.members = members
        self.selector = selectors.DefaultSelector()
        self.due = [(0.0, index) for index in range(len(members))]
        for index, member in enumerate(members):
            self.selector.register(member.link, selectors.EVENT_READ, index)

    def receive(self, timeout_s: float) -> None:
        for key, _ in self.selector.select(timeout_s):
            wait_s = self.members[key.data].receive()
            if wait_s is not None:
                heapq.heappush(self.due, (time.monotonic() + wait_s, key.data))

    def run_for(self, seconds: float) -> None:
        end = time.monotonic() + seconds
        while (now := time.monotonic()) < end:
            while self.due and self.due[0][0] <= now:
                self.members[heapq.heappop(self.due)[1]].send()
            self.receive(min(self.due[0][0] if self.due else end, end) - now)

    def remove_one(self) -> None:
        """One of those that have no request in flight leaves."""
        member = self.members[heapq.heappop(self.due)[1]]
        self.selector.unregister(member.link)
        member.partitions = frozenset()
        member.link.sendall(member.leave_request())

    def close(self) -> None:
        while self.selector.get_map():
            while self.due:
                self.remove_one()
            self.receive(RETRY_S)
        for member in self.members:
            member.link.recv(1 << 16)
            member.link.close()
        self.selector.close()
