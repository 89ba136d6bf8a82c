# SPDX-License-Identifier: Apache-2.0
"""A scene asks a broker of either kind the same questions, and writes down what it said.

    @scene("OffsetCommit", "of nobody")
    def commits(s: Scene) -> None:
        topic = s.topic()
        s.odd({"group_id": s.name("g"), "topics": [...]})

It is played once for each version of its request. `odd` asks once as it stands, then once for each
odd value that a field can have: the schema knows the fields. Names made by `name` belong to the
scene, so that scenes meet nobody else's topics and groups.

What may differ by nature is left out of an answer or replaced: times near now, ids that the broker
draws, addresses, the order of lists, the wording of messages.
"""
import copy
import functools
import itertools
import json
import pathlib
import re
import struct
import time
from collections.abc import Callable, Iterator
from typing import Any

from wire import APIS, TEXTS, Closed, Connection, Message, Silent, has

TOPICS_OWN = 1  # where a setting comes from that the topic itself has
ERRORS = (pathlib.Path(__file__).parent / "errors.txt").read_text().split()
SCENES: list[tuple[str, str, Callable[["Scene"], None]]] = []
Change = tuple[tuple[Any, ...], Callable[[], Any] | None]  # where, and what is put there
Answers = dict[str, dict[int, Any]]  # by question and version

DRAWN = ("cluster_id", "topic_id", "member_id", "leader", "producer_id", "session_id",
         "finalized_features_epoch")
GROUP_EPOCHS = ("member_epoch", "group_epoch", "assignment_epoch")
GROUP_RESOURCE = 32
OFFERED = ("apis", "supported_features", "finalized_features")
LEFT_OUT = ("port", "throttle_ms", "client_host", "error_message", "message", "documentation",
            "path", "size", "total_bytes", "usable_bytes")
HOUR = 3600_000
NOW = int(time.time() * 1000) // HOUR * HOUR  # when all records are written
UNKNOWN_ID = "00000000-0000-4000-8000-00000000abcd"
NUMBERS = {"i8": 7, "i16": 15, "i32": 31, "i64": 63}


def scene(api: str, title: str) -> Callable[..., Callable[["Scene"], None]]:
    def keep(play: Callable[["Scene"], None]) -> Callable[["Scene"], None]:
        SCENES.append((api, title, play))
        return play
    return keep


class Topic(str):
    """Its name; its id, for the versions that want that; the epoch of its leaders."""
    id: str
    epoch: int


class Scene:
    def __init__(self, number: int, api: str, title: str, version: int, address: str) -> None:
        self.api, self.title, self.version = api, title, version
        self.mark = f"s{number}v{version}-"
        self.count = itertools.count(1)
        self.address, self.broker = address, Connection(address)
        self.by_nature: tuple[str, ...] = ()  # more fields that nobody compares
        self.others: list[Connection] = []
        self.epoch = 0  # that a new topic's leaders begin with
        self.asked: set[str] = set()  # the names in the last question
        self.sent_epoch = 0  # the member epoch in the last question
        self.drawn: dict[Any, str] = {}  # ids that the broker made, by what we call them
        self.answers: dict[str, Any] = {}

    # ---- names ----

    def name(self, kind: str = "") -> str:
        return f"{self.mark}{next(self.count)}{kind}"

    def long(self, length: int) -> str:
        return self.name().ljust(length, "x")

    def call(self, value: Any, name: str) -> Any:
        """An id that the broker drew has this name in all answers from now on."""
        self.drawn[value] = f"<{name}>"
        return value

    # ---- asking ----

    def do(self, api: str, version: int | None = None, **message: Any) -> Message:
        """Ask for what the questions need; nobody compares the answer."""
        return self.broker.ask(api, APIS[api].serve[1] if version is None else version, message)

    def ask(self, question: str, message: Message,
            then: Callable[[Message], Any] | None = None) -> Message:
        """Record the response and return it; `then` may query the request's effect."""
        said: Message = {}
        self.sent_epoch = message.get("member_epoch", 0)
        self.asked = set(texts(message))
        try:
            said = self.broker.ask(self.api, self.version, message)
            told = self.told(said)
        except Closed:
            told = "the connection is closed"
        except Silent:
            told = "no answer"
        if then is not None:
            told = [told, self.after(then, said)]
        question = f"{self.title}: {question}"
        assert question not in self.answers, f"asked twice: {question}"
        self.answers[question] = told
        return said

    def after(self, then: Callable[[Message], Any], said: Message) -> Any:
        try:
            return self.told(then(said))
        except Closed:
            return "the connection is closed"

    def odd(self, make: Message | Callable[[], Message], skip: tuple[str, ...] = (),
            then: Callable[[Message, Message], Any] | None = None) -> None:
        """Ask with each odd value in each field. Where a question changes something, `make`
        makes a request of its own for each."""
        fresh = make if callable(make) else functools.partial(copy.deepcopy, make)
        plain: Change = (), None
        kind = APIS[self.api].request
        changes = [("as it stands", plain), *variations(self, kind, fresh(), (), skip)]
        for question, (path, value) in changes:
            message = fresh()
            if value is not None:
                put(message, path, value())
            self.ask(question, message, functools.partial(then, message) if then else None)

    # ---- what they need ----

    def topic(self, partitions: int = 1, **configs: str) -> Topic:
        name = Topic(self.name("t"))
        said = self.do("CreateTopics", topics=[{
            "name": name, "partition_count": partitions, "replication_factor": 1,
            "configs": [{"name": k.replace("_", "."), "value": v} for k, v in configs.items()]}])
        assert said["topics"][0]["error"] == 0, said
        name.id = self.call(said["topics"][0]["topic_id"], name)
        asked = [{"partition": p, "timestamp": -1} for p in range(partitions)]

        def leads() -> bool:
            """Its partitions have a leader that knows it."""
            found = self.do("ListOffsets", version=4, topics=[{"name": name, "partitions": asked}])
            rows = found["topics"][0]["partitions"]
            name.epoch = self.epoch = rows[0]["leader_epoch"]
            return all(row["error"] == 0 for row in rows)
        self.until(leads)
        return name

    def another(self) -> Connection:
        """A connection for those who wait while this one goes on."""
        self.others.append(Connection(self.address))
        return self.others[-1]

    def until(self, condition: Callable[[], bool]) -> None:
        deadline = time.monotonic() + 30
        while not condition():
            assert time.monotonic() < deadline, "it did not come true"
            time.sleep(0.005)

    def close(self) -> None:
        for connection in (self.broker, *self.others):
            connection.close()

    def settle(self) -> None:
        """Kafka shows a change a moment after it said yes, but all of them in their order."""
        self.topic()

    # ---- writing down ----

    def told(self, value: Any, field: str = "") -> Any:
        """An answer without what differs by nature. Zeros and what is empty are left out."""
        if isinstance(value, dict):
            return {k: told for k, v in value.items() if k not in (*LEFT_OUT, *self.by_nature)
                    for told in [self.told(v, k)] if told or told is None}
        if isinstance(value, list | tuple):
            if value and field in OFFERED:
                return "..."
            told = [self.told(v, field) for v in value if not self.foreign(v)]
            return sorted(told, key=lambda v: json.dumps(v, sort_keys=True))
        if field == "error" or field.endswith("_error"):
            return ERRORS[value + 1] if value else 0
        if field == "records" and value:
            return batches(value.encode("utf-8", "surrogateescape"))
        if isinstance(value, str):
            return self.told_text(value, field)
        if field.endswith("leader_epoch") and value >= 0:
            return f"<epoch {value - self.epoch:+}>"
        if field in GROUP_EPOCHS and value > 0:
            return self.told_group_epoch(value)
        if field in DRAWN and isinstance(value, int) and value > 0:
            return self.drawn.get(value, "<id>")
        if isinstance(value, int) and NOW <= value < NOW + 10:
            return f"<written +{value - NOW} ms>"
        if isinstance(value, int) and abs(value - time.time() * 1000) < 864e5:
            return "<now>"
        return value

    def told_group_epoch(self, value: int) -> str:
        """Brokers number these differently, so only the relation to the request's is compared."""
        if value == self.sent_epoch:
            return "<same>"
        return "<higher>" if value > self.sent_epoch else "<lower>"

    def told_text(self, value: str, field: str) -> str:
        if value in self.drawn:
            return self.drawn[value].replace(self.mark, "")
        if value and field in DRAWN and not value.startswith(self.mark):
            return "<id>"
        value = re.sub(r"-[0-9a-f]{8}-?([0-9a-f]{4}-?){3}[0-9a-f]{12}$", "-<id>", value)
        return re.sub(r"x{20,}", "xx...", value.replace(self.mark, ""))

    def foreign(self, value: Any) -> bool:
        """Of another scene, or the broker's own: its topics, its defaults."""
        if not isinstance(value, dict):
            return False
        if value.get("source", TOPICS_OWN) != TOPICS_OWN:
            return value["name"] not in self.asked
        if value.get("type") == GROUP_RESOURCE and value.keys() == {"name", "type"}:
            return not value["name"].startswith(self.mark)
        if self.api == "ListGroups" and value.get("group_id") == "":
            return True  # Kafka creates it when another scene commits with an empty group id
        if "group_id" not in value and "topic_id" not in value and "partitions" not in value:
            return False
        name = value.get("group_id") or value.get("name") or self.mark
        asked = name.replace("\1", "\0")  # as Leat tells a NUL
        return not name.startswith(self.mark) and asked not in self.asked


def batches(data: bytes) -> list[Any]:
    """First and last offset and attributes of each whole batch: Kafka cuts the last one where its
    answer is full, we leave it out."""
    found = []
    while len(data) >= 61:
        base, size = struct.unpack_from(">qi", data)
        attributes, last = struct.unpack_from(">hi", data, 21)
        if len(data) >= size + 12:
            found.append([base, base + last, attributes])
        data = data[size + 12:]
    return found


def texts(value: Any) -> Iterator[str]:
    """All that a request names."""
    if isinstance(value, str):
        yield value
    for item in value.values() if isinstance(value, dict) else value or () \
            if isinstance(value, list) else ():
        yield from texts(item)


def variations(s: Scene, kind: Any, message: Message, path: tuple[Any, ...],
               skip: tuple[str, ...]) -> Iterator[tuple[str, Change]]:
    """(question, what makes it of the plain request) for each field and odd value."""
    for field in kind.fields:
        if not has(field, s.version) or field.tag is not None or field.name in skip:
            continue
        here = (*path, field.name)
        said = ".".join(str(p) for p in here if p != 0)
        for what, value in odd_values(s, field, message.get(field.name)):
            yield f"{said} {what}", (here, value)
        inner = message.get(field.name)
        if field.struct and inner:
            deeper = (*here, 0) if field.list else here
            yield from variations(s, field.struct, inner[0] if field.list else inner, deeper,
                                  skip)


def put(message: Any, path: tuple[Any, ...], value: Any) -> None:
    for step in path[:-1]:
        message = message[step]
    message[path[-1]] = value


def odd_values(s: Scene, field: Any, now: Any) -> Iterator[tuple[str, Callable[[], Any]]]:
    if field.list or field.type in (*TEXTS, "bytes", "records"):
        null = "null" if field.null <= s.version else "null, which it may not be"
        if now is not None and field.type != "records":
            yield null, lambda: None
    if field.list:
        if now != []:
            yield "empty", lambda: []
        if now:
            yield "twice", lambda: [now[0], now[0]]
        return
    if field.type == "bool":
        yield str(not now).lower(), lambda: not now
    elif field.type in NUMBERS:
        bits = NUMBERS[field.type]
        if field.name.endswith("leader_epoch"):
            yield "one too low", lambda: s.epoch - 1
            yield "one too high", lambda: s.epoch + 1
            yield "= -1", lambda: -1
            return
        for value in (-2**bits, -2, -1, 0, 1, 2**bits - 1):
            if value != now:
                what = {-2**bits: "lowest", 2**bits - 1: "highest"}.get(value, str(value))
                yield f"= {what}", functools.partial(int, value)
    elif field.type == "uuid":
        yield "of nothing", lambda: UNKNOWN_ID
        yield "zero", lambda: ""
    elif field.type in TEXTS:
        yield "unknown", lambda: s.name("nobody")
        yield "empty", lambda: ""
        if field.name not in ("group_id", "transactional_id"):  # several scenes would share them
            yield "= .", lambda: "."
            yield "= ..", lambda: ".."
        yield "of 249 characters", lambda: s.long(249)
        yield "of 250 characters", lambda: s.long(250)
        yield "with a blank", lambda: s.name("a b")
        yield "with a letter beyond ASCII", lambda: s.name("ä")
        yield "with a NUL", lambda: s.name("a\0b")
        yield "that is no UTF-8", lambda: s.name("\udcff\udcfe")
    elif field.type == "bytes":
        yield "empty", lambda: b""

