# SPDX-License-Identifier: Apache-2.0
"""Finds the anomalies in a history. Pure: no I/O and no clock. README.md lists the kinds."""
import collections
import dataclasses
import itertools
from collections.abc import Iterator
from typing import Literal, NamedTuple


@dataclasses.dataclass
class Operation:
    """A plain write of one record, or a transaction. Ids grow in the order of submission."""
    id: int
    writer: str
    kind: Literal["send", "commit", "abort"]
    partitions: tuple[int, ...]  # one for each record
    idempotent: bool = True      # the writer promises order, and no duplicates
    outcome: str = "unknown"     # or "acknowledged", "failed"
    offset: int = -1             # of an acknowledged send, if the client reported it
    next_id: int | None = None   # the first operation submitted after the outcome was reported
    during_fault: bool = False   # it overlapped a fault, so it need not succeed
    error: str = ""

    def records(self) -> list[tuple[int, str]]:
        """(partition, value) of each."""
        return [(partition, f"{self.id}/{n}") for n, partition in enumerate(self.partitions)]

    @property
    def must_be_visible(self) -> bool:
        return self.outcome == "acknowledged" and self.kind != "abort"


class Record(NamedTuple):
    partition: int
    offset: int
    value: str
    producer: int | None = None  # of a transactional record in a log


class Marker(NamedTuple):
    partition: int
    offset: int
    commit: bool
    producer: int


class Assigned(NamedTuple):
    """The group gave a reader this partition; it resumes at the committed offset."""
    partition: int


class Anomaly(NamedTuple):
    kind: str
    where: str
    detail: str


Log = list[Record | Marker]      # a broker's partitions, each in the order of its files
Reads = list[Record | Assigned]  # in the order in which a reader reported them
Findings = Iterator[tuple[str, str]]  # kind and detail


def apply_markers(log: Log) -> tuple[list[Record], list[Record]]:
    """The records that read_committed consumers may get, and those that lack a marker."""
    visible: list[Record] = []
    undecided: dict[tuple[int, int], list[Record]] = {}
    for entry in log:
        if isinstance(entry, Marker):
            records = undecided.pop((entry.partition, entry.producer), [])
            visible += [record._replace(producer=None) for record in records if entry.commit]
        elif entry.producer is None:
            visible.append(entry)
        else:
            undecided.setdefault((entry.partition, entry.producer), []).append(entry)
    return sorted(visible), list(itertools.chain(*undecided.values()))


def check_offsets(log: Log) -> Findings:
    expected: dict[int, int] = collections.defaultdict(int)
    for entry in log:
        if entry.offset != expected[entry.partition]:
            yield "misplaced", f"{entry} where offset {expected[entry.partition]} should be"
        expected[entry.partition] = entry.offset + 1


def check_presence(operations: list[Operation], visible: list[Record]) -> Findings:
    offsets = collections.defaultdict(list)
    for record in visible:
        offsets[record.partition, record.value].append(record.offset)
    for op in operations:
        found = [offsets.pop(key, []) for key in op.records()]
        violated = {
            "lost": op.must_be_visible and not all(found),
            "torn": any(found) and not all(found),
            "aborted": any(found) and (op.kind == "abort" or op.outcome == "failed"),
            "duplicated": op.idempotent and any(len(copies) > 1 for copies in found),
            "misplaced": op.offset >= 0 and any(found) and op.offset not in found[0]}
        yield from ((kind, f"{op} is at offsets {found}") for kind in violated if violated[kind])
    for (partition, value), copies in offsets.items():
        yield "unwritten", f"{value!r} is in partition {partition} at offsets {copies}"


def check_order(operations: list[Operation], visible: list[Record]) -> Findings:
    """An acknowledged record precedes all that were submitted after its acknowledgement, and the
    later ones of its own writer if that is idempotent. Any other copy may be a late request's."""
    sources = {key: (op, n) for op in operations for n, key in enumerate(op.records())}
    newest: dict[int, int] = collections.defaultdict(int)
    newest_of_writer: dict[tuple[int, str], tuple[int, int]] = {}
    for record in visible:
        if (record.partition, record.value) not in sources:
            continue
        op, n = sources[record.partition, record.value]
        previous = newest_of_writer.get((record.partition, op.writer), (op.id, n))
        if op.must_be_visible and (op.idempotent or op.offset == record.offset):
            if op.idempotent and previous > (op.id, n):
                yield "reordered", f"{record} of {op} follows {previous[0]}/{previous[1]}"
            elif op.next_id is not None and newest[record.partition] >= op.next_id:
                yield "reordered", f"{record} of {op} follows operation {newest[record.partition]}"
        newest_of_writer[record.partition, op.writer] = max(previous, (op.id, n))
        newest[record.partition] = max(newest[record.partition], op.id)


def check_equal(entries: set[Record | Marker], reference: set[Record | Marker]) -> Findings:
    for entry in sorted(entries ^ reference, key=lambda e: (e.partition, e.offset, e in entries)):
        yield "diverged", f"{'has' if entry in entries else 'lacks'} {entry}, unlike the first log"


def check_replica(operations: list[Operation], log: Log, reference: Log) -> Findings:
    visible, undecided = apply_markers(log)
    yield from (("unfinished", f"{record} has no marker") for record in undecided)
    yield from check_offsets(log)
    yield from check_presence(operations, visible)
    yield from check_order(operations, visible)
    yield from check_equal(set(log), set(reference))


def check_reader(operations: list[Operation], reads: Reads, reference: Log) -> Findings:
    seen: set[Record] = set()
    highest: dict[int, int] = {}
    previous: dict[int, int] = {}  # since the last assignment
    for read in reads:
        if isinstance(read, Assigned):
            previous.pop(read.partition, None)
            continue
        if read not in seen and read.offset < highest.get(read.partition, -1):
            yield "reordered", f"{read} was first read after offset {highest[read.partition]}"
        elif read.offset <= previous.get(read.partition, -1):
            yield "duplicated", f"{read} was read again without a new assignment"
        seen.add(read)
        previous[read.partition] = read.offset
        highest[read.partition] = max(read.offset, highest.get(read.partition, -1))
    yield from check_presence(operations, sorted(seen))
    yield from check_equal(set(seen), set(apply_markers(reference)[0]))


def check_history(operations: list[Operation], replicas: dict[str, Log],
                  readers: dict[str, Reads]) -> list[Anomaly]:
    """For a history at whose end all replicas and readers had caught up."""
    reference = next(iter(replicas.values()))
    findings = [(name, check_replica(operations, log, reference)) for name, log in replicas.items()]
    findings += [(name, check_reader(operations, reads, reference))
                 for name, reads in readers.items()]
    anomalies = [Anomaly(kind, name, detail) for name, found in findings for kind, detail in found]
    return anomalies + [Anomaly("unavailable", op.writer, str(op)) for op in operations
                        if op.outcome != "acknowledged" and not op.during_fault]
