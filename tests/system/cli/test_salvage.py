#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""leat log salvage, and what leat log dump and verify say about the same files."""
import json
import pathlib
import struct

from leat_backup import crc32c
from leat_pages import Page
from leat_system import SystemTest, main, until
from leat_transactions import BATCH_REST, BATCH_START, Client, TransactionalProducer, sized, varint

REFUSED, NOT_FOUND = 1, 5
TRANSACTIONAL, CONTROL, PRODUCER = 0x10, 0x20, 1 << 52


def batch(offset, records, attributes=0, producer=-1, epoch=-1, time_ms=1700000000000):
    """A record is (key, value, headers)."""
    rest = BATCH_REST.pack(attributes, max(len(records) - 1, 0), time_ms, time_ms, producer, epoch,
                           -1 if attributes & CONTROL or producer < 0 else 0, len(records))
    for n, (key, value, headers) in enumerate(records):
        rest += sized(b"\0\0" + varint(n) + sized(key) + sized(value) + varint(len(headers))
                      + b"".join(sized(name) + sized(text) for name, text in headers))
    return BATCH_START.pack(offset, len(rest) + 9, 0, 2, crc32c(rest)) + rest


def write(offset, value, producer=0, epoch=0):
    return batch(offset, [(None, value, [])], TRANSACTIONAL, PRODUCER + producer, epoch)


def marker(offset, commits, producer=0, epoch=0):
    return batch(offset, [(struct.pack(">hh", 0, commits), bytes(6), [])],
                 TRANSACTIONAL | CONTROL, PRODUCER + producer, epoch)


class Salvage(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=["--retention.ms", "-1"])
        self.leat("topic", "create", "t", "-p", "2")
        self.folder = pathlib.Path(self.directory, "1798000000000-0-1-damaged-" + "0" * 32 + "-0")
        self.folder.mkdir()

    def leat(self, *words, code=0):
        done = self.node.leat(*map(str, words))
        self.assertEqual(done.returncode, code, done.stderr)
        self.said = done.stderr
        return done.stdout

    def segment(self, base, *batches):
        (self.folder / f"{base:020}.log").write_bytes(b"".join(batches))

    def salvage(self, *words, code=0):
        """The counts that are not 0."""
        counts = json.loads(self.leat("log", "salvage", self.folder, "t/1", "-o", "json", *words,
                                      code=code))
        return {name: count for name, count in counts.items() if count}

    def values(self):
        return self.leat("consume", "t", "-p", "1", "-e").split()

    def dump(self, path, code=0):
        lines = self.leat("log", "dump", "--records", path, code=code).splitlines()
        return [json.loads(line) for line in lines if line.startswith('    {"offset"')]

    def log_folder(self, node=None):
        return next(path for path in (node or self.node).data.glob("logs/*-1")
                    if not path.name.startswith("0" * 16))

    def test_records_that_only_the_journal_has_are_not_passed_over(self):
        old = self.broker("old")
        old.leat("topic", "create", "t", "-p", "2", check=True)
        old.leat("produce", "t", "-p", "1", input="a\nb\n", check=True)
        old.restart()
        old.leat("produce", "t", "-p", "1", input="c\n", check=True)
        old.kill()
        self.folder = self.log_folder(old)
        self.assertEqual(self.salvage("--to", "1", "-n"), {"produced": 2, "dry_run": True})
        self.leat("log", "salvage", self.folder, "t/1", code=REFUSED)
        self.assertIn("only in the broker's journal", self.said)
        for words in ("dump", self.folder), ("dump", old.data), ("verify", self.folder):
            self.leat("log", *words)
            self.assertIn("only in its journal", self.said)
        old.start().stop()
        self.salvage()
        self.assertEqual(self.values(), ["a", "b", "c"])

    def test_a_marker_that_only_the_journal_has_is_not_passed_over(self):
        old = self.broker("old")
        old.leat("topic", "create", "t", "-p", "1", check=True)
        with Client(old.address) as client:
            producer = TransactionalProducer(client, "p")
            producer.send("t", "a")
        old.restart()
        with Client(old.address) as producer.client:
            producer.commit()
        until(lambda: old.leat("consume", "t", "-e", "--isolation", "committed").stdout == "a\n")
        old.kill()
        self.folder = next(path for path in old.data.glob("logs/*-0")
                           if not path.name.startswith("0" * 16))
        self.leat("log", "salvage", self.folder, "t/1", "--to", "0", code=REFUSED)
        old.start().stop()
        self.assertEqual(self.salvage("--to", "0"), {"produced": 1})

    def test_records_keep_all_their_bytes(self):
        self.segment(0, batch(0, [(b"\xff\0", b"\xfe\n", [(b"\xfd", None), (b"", b"")] * 100),
                                  (b"tombstone", None, []), (b"", b"", []), (None, b"x", [])]))
        self.assertEqual(self.salvage("-n"), {"produced": 4, "dry_run": True})
        self.assertEqual(self.values(), [])
        self.assertEqual(self.salvage(), {"produced": 4})
        self.node.stop()
        self.assertEqual(self.dump(self.log_folder()), self.dump(self.folder))

    def test_only_committed_records_of_a_real_log_are_produced(self):
        client = self.enterContext(Client(self.node.address))
        first, second = (TransactionalProducer(client, name) for name in "ab")
        first.send("t", "aborted", "aborted", partition=1)
        second.send("t", "committed", partition=1)
        first.abort()
        second.commit()
        first.send("t", "open", partition=1)
        self.node.restart()
        self.folder = self.log_folder()
        self.assertEqual([(r["value"], r["transaction"]) for r in self.dump(self.folder)],
                         [(kind, kind) for kind in ("aborted", "aborted", "committed", "open")])
        self.assertEqual(self.salvage("--to", 5),
                         {"produced": 1, "markers": 2, "aborted": 2, "open": 1})
        first.abort()
        self.assertEqual([r.value for r in client.read("t", 1)], [b"committed"] * 2)

    def test_the_outcome_is_found_beyond_the_range_and_the_file(self):
        self.segment(10, batch(10, [(None, v, []) for v in "ab"]),
                     write(12, "c"), write(13, "d", 1))
        self.segment(14, write(14, "e"), marker(15, False, 1), marker(16, True))
        (self.folder / f"{14:020}.aborted").write_bytes(b"no segment")
        self.assertEqual(self.salvage("--from", 11, "--to", 13), {"produced": 2, "aborted": 1})
        self.assertEqual(self.values(), ["b", "c"])
        self.assertEqual([r.get("transaction") for r in self.dump(self.folder / f"{10:020}.log")],
                         [None, None, "committed", "aborted"])
        self.leat("log", "verify", self.folder, *sorted(self.folder.iterdir()))

    def test_records_that_retention_would_delete_get_a_warning(self):
        self.segment(0, batch(0, [(None, "old", [])], time_ms=1000))
        self.leat("topic", "set", "t", "retention.ms=1d", "-y")
        self.salvage("--dry-run")
        self.assertIn("1 of the records are older than the retention.ms", self.said)

    def test_a_lost_marker_is_not_replaced_by_the_next(self):
        before, after = write(0, "aborted"), [write(2, "next"), marker(3, True),
                                              write(4, "kept"), marker(5, True)]
        for files in ({0: [before, marker(1, False)[:-1] + b"x", *after]},
                      {0: [before, batch(1, [], time_ms=-1), *after]},
                      {0: [before], 2: after}):
            for base, batches in files.items():
                self.segment(base, *batches)
            self.assertEqual(self.salvage(),
                             {"produced": 1, "markers": 2, "unknown": 2, "damaged": 1})
            self.assertIn("offset 1", self.said)
        self.assertEqual(self.values(), ["kept"] * 3)
        self.assertEqual([r["transaction"] for r in self.dump(self.folder)],
                         ["unknown", "unknown", "committed"])

    def test_another_epoch_does_not_end_a_transaction(self):
        self.segment(0, write(0, "lost its marker"), write(1, "kept", epoch=1),
                     marker(2, True, epoch=2), write(3, "too", epoch=2), marker(4, True, epoch=4))
        self.assertEqual(self.salvage(), {"produced": 1, "markers": 2, "unknown": 2})

    def test_a_file_that_compaction_has_merged_is_not_produced_twice(self):
        a, b, c = (batch(n, [(None, value, [])]) for n, value in enumerate("abc"))
        self.segment(0, a, b)
        self.segment(1, b)
        self.segment(2, c)
        self.assertEqual(self.salvage(), {"produced": 3})

    def test_the_page(self):
        self.leat("topic", "create", "orders")
        self.segment(1499, *(batch(n, [(None, str(n), [])]) for n in range(1499, 2001)))
        page = Page(self, "operate/deletions.md", FOLDER=self.folder,
                    LEAT_BROKERS=self.node.address)
        page.blocks[0] = page.blocks[0].replace("/var/lib/leatd/quarantine", '"$FOLDER"')
        self.assertIn('"value":"1499"', page.run())
        self.assertIn("would: produce 500 records", page.run())
        self.assertEqual(self.leat("consume", "orders", "-e").split(),
                         [str(n) for n in range(1500, 2000)])

    def test_failures_are_reported(self):
        self.leat("log", "salvage", self.folder, "t/1", code=NOT_FOUND)
        self.segment(7, batch(7, [(None, "no key", [])]))
        self.leat("log", "salvage", self.folder, "t/2", code=NOT_FOUND)
        self.leat("topic", "set", "t", "cleanup.policy=compact", "-y")
        self.assertEqual(self.salvage(code=REFUSED), {"failed": 1})
        self.assertIn("the record at offset 7 failed", self.said)

    def test_verify_checks_the_snapshots_of_a_data_directory(self):
        self.node.stop()
        body = struct.pack(">qiI", 42, 3, 5) + b"state"
        path = self.node.data / "machines" / f"groups-{42:020}.snapshot"
        path.parent.mkdir(exist_ok=True)
        for checksum, code in (crc32c(body), 0), (0, REFUSED):
            path.write_bytes(b"Lsn2" + struct.pack(">I", checksum) + body)
            self.assertIn(path.name, self.leat("log", "verify", self.node.data, code=code))


if __name__ == "__main__":
    main()
