#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The same questions to Leat and to Kafka: like_kafka.py [--record | --accept] [REQUEST...]

Without --record a leatd is started and asked, and what it says is compared with Kafka's answers,
which lie in answers/, a file for each request. With --record they are made anew: Kafka is fetched
from Maven Central and started here, on a port of 127.0.0.1.

An answer that differs needs a rule in on_purpose.py, and must equal the one in leat_answers/.
--accept rewrites that folder from the answers that have a rule; review its diff.

Ends with 1 for any other answer, and if a rule or an answer in leat_answers/ is unused.
"""
import argparse
import collections
import concurrent.futures
import contextlib
import dataclasses
import itertools
import json
import pathlib
import re
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Iterator
from typing import Any

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parents[1] / "system"))
import cluster  # noqa: F401  (scenes, as those below)
import consumer_groups  # noqa: F401
import groups  # noqa: F401
import records  # noqa: F401
import security  # noqa: F401
import settings  # noqa: F401
import topics  # noqa: F401
import transactions
import wire
from leat_system import Broker
from on_purpose import REASONS, reason
from real_kafka import Kafka, fetch_kafka
from scene import SCENES, Answers, Scene
from wire import APIS, Connection, Message

ANSWERS = HERE / "answers"
LEAT_ANSWERS = HERE / "leat_answers"
AT_ONCE = 8  # scenes; they mostly wait
LIKE = {"group.initial.rebalance.delay.ms": "0", "group.min.session.timeout.ms": "6000"}

OURS = {"login.plain.without.tls": "true"}  # Kafka takes salted passwords over any connection


class SmallKafka(Kafka):  # type: ignore[misc]
    settings = (*(f"{k}={v}" for k, v in LIKE.items()), "offsets.topic.num.partitions=1",
                # Assign within the heartbeat, so that responses do not depend on timing.
                "group.consumer.assignment.interval.ms=0",
                "group.consumer.assignor.offload.enable=false",
                "transaction.state.log.num.partitions=1", "transaction.state.log.min.isr=1",
                "transaction.state.log.replication.factor=1",
                "share.coordinator.state.topic.replication.factor=1",
                "share.coordinator.state.topic.min.isr=1",
                "share.coordinator.state.topic.num.partitions=1")


def settle(address: str) -> None:
    """Coordinators need a moment after a start, and say so."""
    asked: list[tuple[str, int, Message]] = [
        ("InitProducerId", 4, {"transaction_timeout_ms": 1000}),
        ("FindCoordinator", 2, {"key": "x"}), ("OffsetFetch", 7, {"group_id": "x"}),
        ("FindCoordinator", 2, {"key": "x", "key_type": 1}),
        ("InitProducerId", 4, {"transactional_id": "x", "transaction_timeout_ms": 1000})]
    broker = Connection(address)
    for api, version, message in asked:
        while broker.ask(api, version, message)["error"] in (5, 14, 15, 16):
            time.sleep(0.05)
    broker.close()


def play(address: str, number: int, offered: dict[int, range]) -> Answers:
    """A scene in each version of its request that the schema knows and the broker offers."""
    api, title, act = SCENES[number]
    known = range(APIS[api].serve[0], APIS[api].known + 1)
    answers: Answers = {}
    for version in offered.get(APIS[api].key, ()):
        if version not in known:
            continue
        s = Scene(number, api, title, version, address)
        try:
            act(s)
        except Exception as error:
            raise RuntimeError(f"{api} {version}, {title}: {traceback.format_exc()}") from error
        finally:
            s.close()
        for question, told in s.answers.items():
            answers.setdefault(question, {})[version] = told
    return answers


def ask(address: str, wanted: list[str], is_kafka: bool) -> dict[str, Answers]:
    """By request, question and version."""
    settle(address)
    broker = Connection(address)
    offered = {a["key"]: range(a["min"], a["max"] + 1)
               for a in broker.ask("ApiVersions", 0, {})["apis"]}
    broker.close()
    numbers = [n for n, (api, _, _) in enumerate(SCENES) if not wanted or api in wanted]
    found: dict[str, Answers] = {}
    one_at_a_time = threading.Lock()

    def play_scene(number: int) -> Answers:
        """Kafka verifies concurrent transactions together, with the error codes of one version."""
        is_alone = is_kafka and SCENES[number][2].__module__ == transactions.__name__
        with one_at_a_time if is_alone else contextlib.nullcontext():
            return play(address, number, offered)

    with concurrent.futures.ThreadPoolExecutor(AT_ONCE) as pool:
        for n, answers in zip(numbers, pool.map(play_scene, numbers), strict=True):
            found.setdefault(SCENES[n][0], {}).update(answers)
    return found


# ---- the recording: a line for each question, versions with the same answer together ----

def write(folder: pathlib.Path, api: str, answers: Answers) -> None:
    lines = []
    for question, by_version in sorted(answers.items()):
        # Version minus index is constant as long as no version is missing.
        rows = [(v, v - n, told) for n, (v, told) in enumerate(sorted(by_version.items()))]
        spans = {f"{(same := list(group))[0][0]}-{same[-1][0]}": told for (_, told), group in
                 itertools.groupby(rows, key=lambda row: row[1:])}
        lines.append(f"{json.dumps(question)}: {json.dumps(spans, separators=(',', ':'))}")
    (folder / f"{api}.json").write_text("{\n" + ",\n".join(lines) + "\n}\n", encoding="ascii")


def read(folder: pathlib.Path, api: str) -> Answers:
    answers: Answers = {}
    for question, spans in json.loads((folder / f"{api}.json").read_text()).items():
        for span, told in spans.items():
            first, last = map(int, span.split("-"))
            answers.setdefault(question, {}).update(dict.fromkeys(range(first, last + 1), told))
    return answers


# ---- comparing ----

def leaves(value: Any, path: str = "") -> Iterator[tuple[str, Any]]:
    if isinstance(value, dict):
        for name, inner in value.items():
            yield from leaves(inner, f"{path}.{name}".lstrip("."))
    elif isinstance(value, list):
        for number, inner in enumerate(value):
            yield from leaves(inner, f"{path}[{number}]")
    else:
        yield path, value


def difference(kafka: Any, ours: Any) -> list[tuple[str, Any, Any]]:
    """(field, Kafka's value, ours) where they differ: only the errors if these do, as all else
    follows from them."""
    theirs, mine = dict(leaves(kafka)), dict(leaves(ours))
    rows = [(name, theirs.get(name, 0), mine.get(name, 0)) for name in {**theirs, **mine}
            if theirs.get(name, 0) != mine.get(name, 0)]
    if not rows:  # one has an item more, all of whose fields are zero
        return [("items", kafka, ours)]
    silent = [row for row in rows if not re.sub(r"\[\d\]", "", row[0])]
    return silent or [row for row in rows if row[0].endswith("error")] or rows


def describe(name: str, expected: Any, ours: Any) -> str:
    return "; ".join(f"{field or 'all'}: {name} {a!r}, we {b!r}"
                     for field, a, b in difference(expected, ours)[:4])


@dataclasses.dataclass
class Comparison:
    """Of one request. `reasons` has an item for each answer in `intended`."""
    equal: int = 0
    intended: Answers = dataclasses.field(default_factory=dict)
    reasons: list[str] = dataclasses.field(default_factory=list)
    failures: dict[str, list[int]] = dataclasses.field(default_factory=dict)  # and their versions

    def fail(self, question: str, version: int, text: str) -> None:
        self.failures.setdefault(f"{question}\n    {text}", []).append(version)


def compare(api: str, kafka: Answers, ours: Answers) -> Comparison:
    found = Comparison()
    offered = {version for by_version in kafka.values() for version in by_version}
    for question, by_version in ours.items():
        for version, told in by_version.items():
            if version not in offered:  # by Kafka any more: old clients ask us alone
                continue
            said = json.loads(json.dumps(told))
            if version not in kafka.get(question, {}):
                found.fail(question, version, "Kafka was not asked, use --record")
            elif said == kafka[question][version]:
                found.equal += 1
            elif why := reason(api, question, difference(kafka[question][version], said)):
                found.reasons.append(why)
                found.intended.setdefault(question, {})[version] = said
            else:
                found.fail(question, version, describe("Kafka", kafka[question][version], said))
    return found


def check_stated(found: Comparison, stated: Answers) -> None:
    """The intended differences must be exactly the stated ones."""
    for question in sorted(stated.keys() | found.intended.keys()):
        expected, said = stated.get(question, {}), found.intended.get(question, {})
        for version in sorted(expected.keys() | said.keys()):
            if version not in said:
                found.fail(question, version, "the answer in leat_answers/ is unused")
            elif version not in expected:
                found.fail(question, version, f"not in leat_answers/: {said[version]!r}")
            elif said[version] != expected[version]:
                found.fail(question, version, describe("stated", expected[version], said[version]))


def accept(ours: dict[str, Answers]) -> None:
    for api, answers in ours.items():
        if intended := compare(api, read(ANSWERS, api), answers).intended:
            write(LEAT_ANSWERS, api, intended)
        else:
            (LEAT_ANSWERS / f"{api}.json").unlink(missing_ok=True)


def report(ours: dict[str, Answers], is_all: bool) -> int:
    stated = {path.stem: read(LEAT_ANSWERS, path.stem) for path in LEAT_ANSWERS.glob("*.json")}
    excused: collections.Counter[str] = collections.Counter()
    equal, failures = 0, []
    for api, answers in sorted(ours.items()):
        found = compare(api, read(ANSWERS, api), answers)
        check_stated(found, stated.pop(api, {}))
        equal += found.equal
        excused.update(found.reasons)
        failures += [f"{api}, {text} (versions {min(v)}-{max(v)})"
                     for text, v in found.failures.items()]
    if is_all:
        failures += [f"unused file: leat_answers/{api}.json" for api in stated]
        failures += [f"unused rule in on_purpose.py: {row.why}"
                     for row in REASONS if row.why not in excused]
    for text, count in excused.most_common():
        print(f"{count:5} differ: {text}")
    print("\n".join(failures))
    print(f"{equal} answers are Kafka's, {excused.total()} differ on purpose, "
          f"{len(failures)} failures")
    return 1 if failures else 0


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    mode = parser.add_mutually_exclusive_group()
    mode.add_argument("--record", action="store_true", help="ask Kafka, and keep its answers")
    mode.add_argument("--accept", action="store_true", help="keep Leat's answers that have a rule")
    parser.add_argument("request", nargs="*", help="only these, as in Metadata")
    options = parser.parse_args()
    if options.record:
        wire.patience_s = 5
    with tempfile.TemporaryDirectory(prefix="like-kafka-") as folder:
        if options.record:
            fetch_kafka()
            broker: Any = SmallKafka(folder)
        else:
            broker = Broker(folder, args=[w for k, v in (LIKE | OURS).items()
                                          for w in (f"--{k}", v)])
        try:
            broker.start()
            told = ask(broker.address, options.request, options.record)
        finally:
            if broker.process is not None:
                broker.kill()
    if options.accept:
        accept(told)
    if not options.record:
        return report(told, not options.request)
    ANSWERS.mkdir(exist_ok=True)
    for api, answers in told.items():
        write(ANSWERS, api, answers)
    return 0


if __name__ == "__main__":
    sys.exit(main())
