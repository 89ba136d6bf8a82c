# SPDX-License-Identifier: Apache-2.0
"""Runs the client programs, submits operations to the writers, and records the history.

A thread does the I/O, so the load continues while the test waits for a broker. The public methods
of Workload are for the test's thread, and raise what the I/O thread has raised.
"""
import collections
import concurrent.futures
import contextlib
import pathlib
import random
import subprocess
import threading
import time
from collections.abc import Callable, Iterator, Sequence

from checker import Anomaly, Assigned, Operation, Reads, Record
from deadlock import DeadlockDetector
from leat_system import clean_environment, until

TOPIC, PARTITIONS = "history", 3
ROLES = ("plain", "transactional", "reader")
TICK_S = 0.05
PENDING_MAX = 300  # plain writes of a writer to one partition; all of them fit into its pipe
STALL_S = 120      # twice the longest default request timeout, librdkafka's
TRANSACTION_TIMEOUT_S = 40  # the shortest default, franz-go's


class Program:
    """One client library in one role. Its output stays in `folder`."""

    def __init__(self, folder: pathlib.Path, client: str, role: str, command: Sequence[object],
                 brokers: str) -> None:
        self.role, self.name = role, f"{client}-{role}"
        self.command = [*map(str, command), role, brokers, self.name]
        self.output, self.errors = folder / f"{self.name}.out", folder / f"{self.name}.err"
        self.position = 0  # in the output
        self.pending: dict[int, Operation] = {}
        self.submitted_at = time.monotonic()
        self.reads: Reads = []
        self.last_offsets: dict[int, int] = {}  # that it has read, by partition
        self.start()

    def start(self) -> None:
        self.is_flushed = self.awaits_end = False  # of its current transaction
        with open(self.output, "ab") as out, open(self.errors, "ab") as err:
            self.process = subprocess.Popen(self.command, stdin=subprocess.PIPE, stdout=out,
                                            stderr=err, bufsize=0, env=clean_environment())
        self.assigned: set[int] = set()  # to this process so far
        self.deadlock = DeadlockDetector(self.process.pid)

    def kill(self) -> None:
        with self.process:
            self.process.kill()

    def send_line(self, *words: object) -> None:
        assert self.process.stdin is not None
        with contextlib.suppress(BrokenPipeError):  # the next tick notices the exit
            self.process.stdin.write(" ".join(map(str, words)).encode() + b"\n")

    def submit(self, op: Operation) -> None:
        self.pending[op.id], self.submitted_at = op, time.monotonic()
        self.is_flushed, self.awaits_end = False, op.kind != "send"
        self.send_line(op.kind, op.id, *op.partitions)

    def end_transaction(self) -> None:
        self.awaits_end = False
        self.send_line("end")

    def new_lines(self) -> list[str]:
        with open(self.output, "rb") as out:
            out.seek(self.position)
            lines = out.read().split(b"\n")[:-1]
        self.position += sum(len(line) + 1 for line in lines)
        return [line.decode(errors="replace") for line in lines]


class Workload:
    def __init__(self, folder: pathlib.Path, commands: dict[str, Sequence[object]], brokers: str,
                 seed: int) -> None:
        self.programs = [Program(folder, client, role, command, brokers)
                         for client, command in commands.items() for role in ROLES]
        self.operations: list[Operation] = []  # indexed by id
        self.reader_failures: list[Anomaly] = []
        self.random = random.Random(seed)
        self.writing_roles = {"plain", "transactional"}
        self.holds_transactions = False
        self.has_fault = False
        self.is_recovering = False  # from the start of a fault until the readers have caught up
        self.lock = threading.Lock()
        self.closed = threading.Event()
        self.executor = concurrent.futures.ThreadPoolExecutor(1)
        self.ticks = self.executor.submit(self._run_ticks)

    def close(self) -> None:
        self.closed.set()
        self.executor.shutdown()
        for program in self.programs:
            program.kill()

    def with_role(self, *roles: str) -> list[Program]:
        return [program for program in self.programs if program.role in roles]

    # ---- the I/O thread ----

    def _run_ticks(self) -> None:
        while not self.closed.wait(TICK_S):
            with self.lock:
                for program in self.programs:
                    self._collect_output(program)
                    if program.role in self.writing_roles:
                        self._submit_operation(program)
                    if program.awaits_end and not self.holds_transactions:
                        program.end_transaction()

    def _collect_output(self, program: Program) -> None:
        status = program.process.poll()
        for line in program.new_lines():
            self._record_line(program, line)
        if status is None:
            if program.name == "librdkafka-reader" and program.deadlock.poll():
                print(f"{program.name} has deadlocked, and is restarted", flush=True)
                self._restart_program(program)
            return
        # The coordinator fences a producer whose transaction times out. Nothing else may be fatal.
        may_be_fenced = (program.role == "transactional"
                         and any(op.during_fault for op in program.pending.values())
                         and time.monotonic() - program.submitted_at >= TRANSACTION_TIMEOUT_S)
        assert may_be_fenced, f"{program.name} has exited:\n{program.errors.read_text()[-2000:]}"
        self._restart_program(program)

    def _restart_program(self, program: Program) -> None:
        for op in program.pending.values():
            op.error = f"exit status {program.process.returncode}"
        program.pending.clear()
        program.kill()
        program.start()

    def _record_line(self, program: Program, line: str) -> None:
        match line.split(" "):
            case ["acknowledged" | "failed" | "unknown" as outcome, number, *rest]:
                op = program.pending.pop(int(number))
                op.outcome, op.next_id = outcome, len(self.operations)
                if outcome == "acknowledged":
                    op.offset = int(rest[0])
                else:
                    op.error = " ".join(rest)
            case ["flushed"]:
                program.is_flushed = True
            case ["record", partition, offset, value]:
                program.reads.append(Record(int(partition), int(offset), value))
                program.last_offsets[int(partition)] = int(offset)
            case ["assigned", partition]:
                if int(partition) in program.assigned:
                    self._record_reader_failure(program, f"partition {partition} was reassigned")
                program.assigned.add(int(partition))
                program.reads.append(Assigned(int(partition)))
            case ["error", *_]:
                self._record_reader_failure(program, line)
            case _:
                raise AssertionError(f"{program.name} printed {line!r}")

    def _record_reader_failure(self, program: Program, text: str) -> None:
        if not self.is_recovering:
            self.reader_failures.append(Anomaly("unavailable", program.name, text))

    def _submit_operation(self, program: Program) -> None:
        number = len(self.operations)
        if program.role == "plain":
            op = Operation(number, program.name, "send", (self.random.randrange(PARTITIONS),),
                           idempotent=program.name != "librdkafka-plain")  # by their defaults
            if sum(p.partitions == op.partitions for p in program.pending.values()) >= PENDING_MAX:
                return
        elif program.pending:
            return
        else:
            partitions = self.random.choices(range(PARTITIONS), k=self.random.randint(1, 6))
            op = Operation(number, program.name,
                           "abort" if self.random.random() < 0.25 else "commit", tuple(partitions))
        op.during_fault = self.has_fault
        self.operations.append(op)
        program.submit(op)

    # ---- the test's thread ----

    def begin_fault(self) -> None:
        """Pending operations, and those submitted before end_fault, need not succeed."""
        with self.lock:
            self.has_fault = self.is_recovering = True
            for program in self.programs:
                for op in program.pending.values():
                    op.during_fault = True

    def end_fault(self) -> None:
        self.has_fault = False

    @contextlib.contextmanager
    def transactions_held_open(self) -> Iterator[None]:
        """Each transactional writer has flushed its records, and commits or aborts afterwards."""
        self.holds_transactions = True
        self._await_none(lambda: [f"{writer.name} flushing a transaction"
                                  for writer in self.with_role("transactional")
                                  if not (writer.is_flushed and writer.awaits_end)])
        yield
        self.holds_transactions = False

    def kill_writer(self, writer: Program, is_ending: bool) -> None:
        """In a transaction that is held open. The successor has the same transactional id."""
        with self.lock:
            if is_ending:
                writer.end_transaction()
                time.sleep(self.random.uniform(0, 0.005))  # varies the step that is interrupted
            writer.kill()
            for line in writer.new_lines():
                self._record_line(writer, line)
            self._restart_program(writer)

    def _await_none(self, find_stalled: Callable[[], list[str]]) -> None:
        def is_over() -> bool:
            with self.lock:
                slowest[:], stalled[:] = stalled, find_stalled()
            return not stalled or self.ticks.done()

        stalled: list[str] = []
        slowest: list[str] = []
        limit_s = STALL_S * (2 if self.has_fault else 1)  # requests may time out in succession
        began = time.monotonic()
        with contextlib.suppress(AssertionError):
            until(is_over, limit_s)
        if self.ticks.done():
            self.ticks.result()
        assert not stalled, f"stalled for {limit_s} s: {'; '.join(stalled)}"
        if (seconds := time.monotonic() - began) > 20:
            print(f"    waited {seconds:.0f} s for {'; '.join(slowest)}", flush=True)

    def await_writes(self, *groups: list[Program]) -> None:
        """Until each group of writers has had three new writes acknowledged in each partition."""
        def find_stalled() -> list[str]:
            counts = collections.Counter((op.writer, partition) for op in self.operations[first:]
                                         if op.must_be_visible for partition in set(op.partitions))
            return [f"{' or '.join(w.name for w in group)} writing to partition {partition}"
                    for group in groups for partition in range(PARTITIONS)
                    if sum(counts[w.name, partition] for w in group) < 3]

        first = len(self.operations)
        self._await_none(find_stalled)

    def await_progress(self) -> None:
        """Until the operations so far have outcomes, each writer has written to each partition,
        and each reader has passed the newest plain write."""
        first = len(self.operations)
        self._await_none(lambda: [str(p.pending[min(p.pending)]) for p in self.programs
                                  if min(p.pending, default=first) < first])
        self.await_writes(*([writer] for writer in self.with_role(*self.writing_roles)))
        with self.lock:
            newest = {p: max(op.offset for op in self.operations if op.partitions == (p,))
                      for p in range(PARTITIONS)}
        self._await_none(lambda: [f"{reader.name} reading offset {offset} of partition {partition}"
                                  for reader in self.with_role("reader")
                                  for partition, offset in newest.items()
                                  if reader.last_offsets.get(partition, -1) < offset])
        self.is_recovering = self.has_fault

    def finish(self) -> None:
        """Plain writes end last: a reader gets them only after the last transaction's markers."""
        for role in ("transactional", "plain"):
            with self.lock:
                self.writing_roles.remove(role)
            self.await_progress()
        self.close()
