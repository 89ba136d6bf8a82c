# SPDX-License-Identifier: Apache-2.0
"""Minimal group clients for groups.py: committers, and members that read no records."""
import contextlib
import selectors
import threading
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


class Member(threading.Thread):
    """Sends heartbeats when it is told to, and at once after its assignment has changed."""

    def __init__(self, address: str, group: str, start: threading.Event) -> None:
        super().__init__(daemon=True)
        self.address, self.group, self.may_join = address, group, start
        self.must_leave = threading.Event()
        self.id, self.epoch = uuid.uuid4().hex, 0
        self.partitions: frozenset[int] = frozenset()
        self.revoked = 0

    def heartbeat(self) -> tuple[frozenset[int], int]:
        """Joins first. Returns the assignment and the milliseconds until the next one."""
        raise NotImplementedError

    def leave(self) -> None:
        raise NotImplementedError

    def run(self) -> None:
        self.may_join.wait()
        while True:
            assigned, interval_ms = self.heartbeat()
            has_changed = assigned != self.partitions
            self.revoked += len(self.partitions - assigned)
            self.partitions = assigned
            if self.must_leave.wait(0 if has_changed else interval_ms / 1000):
                break
        self.partitions = frozenset()
        self.leave()


class ConsumerProtocolMember(Member):
    def __init__(self, address: str, group: str, start: threading.Event) -> None:
        super().__init__(address, group, start)
        self.connection = wire.Connection(address)
        self.connection.ask("ApiVersions", 0, {})
        self.unconfirmed: list[wire.Message] | None = []

    def ask(self, **fields: object) -> wire.Message:
        answer: wire.Message = self.connection.ask("ConsumerGroupHeartbeat", 1, {
            "group_id": self.group, "member_id": self.id, "member_epoch": self.epoch,
            "topics": None, "owned": self.unconfirmed, **fields})
        assert answer["error"] == 0, answer
        return answer

    def heartbeat(self) -> tuple[frozenset[int], int]:
        answer = self.ask() if self.epoch else self.ask(topics=[TOPIC],
                                                        rebalance_timeout_ms=300_000)
        self.epoch = answer["member_epoch"]
        self.unconfirmed = answer["assignment"] and answer["assignment"]["partitions"]
        assigned = self.partitions if self.unconfirmed is None else frozenset(
            n for topic in self.unconfirmed for n in topic["partitions"])
        return assigned, answer["heartbeat_interval_ms"]

    def leave(self) -> None:
        self.ask(member_epoch=-1, owned=None)
        self.connection.close()


def varint(value: int) -> bytes:
    return bytes([value]) if value < 128 else bytes([value & 127 | 128]) + varint(value >> 7)


def protobuf_field(number: int, value: int | bytes) -> bytes:
    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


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

    def __init__(self, address: str, group: str, start: threading.Event) -> None:
        super().__init__(address, group, start)
        self.peer = Peer(types.SimpleNamespace(address=address), timeout=PATIENCE_S)
        self.owned = b""

    def ask(self, api: int, fields: bytes) -> bytes:
        self.peer.send(frame(api, protobuf_field(1, self.group.encode())
                             + protobuf_field(2, self.id.encode()) + fields))
        _, _, flags, header, _ = self.peer.answer()
        assert not flags & ERROR, header
        return bytes(header)

    def heartbeat(self) -> tuple[frozenset[int], int]:
        if self.epoch:
            answer, first = self.ask(GROUP_HEARTBEAT, protobuf_field(3, self.epoch) + self.owned), 1
        else:  # the same fields follow the member id
            answer, first = self.ask(GROUP_JOIN, protobuf_field(4, TOPIC.encode())), 2
        fields = {number - first: (value, data) for number, value, data in protobuf_fields(answer)}
        self.epoch, topic = fields[0][0], fields.get(2, (0, b""))[1]
        self.owned = protobuf_field(4, topic) if topic else b""
        return frozenset(n for number, _, data in protobuf_fields(topic) if number == 2
                         for n in packed_integers(data)), fields[1][0]

    def leave(self) -> None:
        self.ask(GROUP_LEAVE, b"")
        self.peer.close()
