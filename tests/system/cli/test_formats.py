#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat produce --input` against a real broker, and the page that describes it. The parsers'
cases are in tests/unit/tools/input."""
import base64
import codecs
import csv
import io
import json
import pathlib
import re
import signal
import subprocess

from leat_pages import Page
from leat_system import ROOT, SystemTest, clean_environment, main, program, until

MIB = 1 << 20


def json_lines(*values):
    return "".join(json.dumps(value) + "\n" for value in values).encode()


def binary(name, data):
    return {name: data.decode(errors="replace"), name + "_base64": base64.b64encode(data).decode()}


class Formats(SystemTest):
    def setUp(self):
        super().setUp()
        self.server = self.broker()
        self.create("t")

    def create(self, topic, *flags):
        self.server.leat("topic", "create", topic, *flags, check=True)

    def produce(self, topic, data, *flags, code=0):
        """Returns what the command wrote to stderr."""
        pathlib.Path(self.directory, "input").write_bytes(data)
        done = self.server.leat("produce", topic, "-f", "input", *flags, cwd=self.directory)
        self.assertEqual(done.returncode, code, f"{flags}: {done.stderr}")
        return done.stderr

    def dump(self, topic):
        return self.server.leat("consume", topic, "-e", "-o", "json", check=True).stdout

    def records(self, topic, *members):
        rows = [json.loads(line) for line in self.dump(topic).split("\n")[:-1]]
        return [{name: row[name] for name in members if name in row} if members else row
                for row in rows]

    def test_a_copy_through_json_keeps_every_part_of_a_record(self):
        every_byte = bytes(range(256))
        headers = [{"name": "a", "value": None}, {"name": "a", "value": ""},
                   {**binary("name", b"\xfe"), **binary("value", b"\xff\0")}]
        records = [
            {"timestamp_ms": 1, **binary("key", b"\x80"), **binary("value", every_byte)},
            {"timestamp_ms": 1700000000123, "key": "", "value": "é\0\r\n\"\\😀\ufffd",
             "headers": headers},
            {"timestamp_ms": 4102444800000, "key": "deleted", "value": None},
            {"timestamp_ms": 5, "key": None, "value": ""},
            {"timestamp_ms": 6, "key": None, "value": "larger than the input buffer " * 5000},
        ]
        self.create("copy")
        self.produce("t", json_lines(*records), "-i", "json")
        self.produce("copy", self.dump("t").encode(), "-i", "json")
        self.assertEqual(self.records("copy"), [
            {"topic": "copy", "partition": 0, "offset": offset, **record}
            for offset, record in enumerate(records)])
        raw = subprocess.run([program("leat"), "consume", "copy", "-c", "1", "-f", "%k%v"],
                             env=clean_environment(LEAT_BROKERS=self.server.address),
                             capture_output=True, check=True, timeout=60)
        self.assertEqual(raw.stdout, b"\x80" + every_byte)

    def test_any_encoding_is_read_by_its_name(self):
        for encoding in ("WINDOWS-1251", "UTF-16LE", "SHIFT_JIS"):
            self.produce("t", "город\nМосква\n".encode(encoding) + "Да\n".encode(encoding) * 5000,
                         "-i", "csv", "--encoding", encoding)
        values = self.server.leat("consume", "t", "-e").stdout.splitlines()
        self.assertEqual(values, (['{"город":"Москва"}'] + ['{"город":"Да"}'] * 5000) * 3)
        self.assertIn("after 1 record, the text is not ASCII",
                      self.produce("t", b"a\n\xff\n", "--encoding", "ASCII", code=2))
        self.assertIn("iconv -l", self.produce("t", b"a\n", "--encoding", "RUNES", code=2))

    def test_the_time_comes_from_a_field_and_retention_is_warned_of(self):
        said = self.produce("t", b"Day;n\n03.02.2020;1\n", "-i", "csv", "-q",
                            "--time-field", "day", "--time-format", "%d.%m.%Y")
        self.assertIn("leat topic set t retention.ms=-1", said)
        self.create("kept", "-c", "retention.ms=-1")
        self.assertEqual(self.produce("kept", json_lines({"at": {"s": 1580688000}}), "-i", "jsonl",
                                      "--time-field", "at.s", "-q"), "")
        self.assertEqual(self.server.leat("consume", "kept", "-e", "-f", "%T").stdout,
                         "2020-02-03T00:00:00.000Z")
        self.assertIn("--time-format", self.produce("t", b"d\n3/2/20\n", "-i", "csv",
                                                    "--time-field", "d", code=2))

    def test_warnings_about_the_input_are_not_silenced(self):
        self.assertIn("separator of -K", self.produce("t", b"a;b\n", "-K", ",", "-q"))

    def test_an_offsets_file_may_be_a_table_as_spreadsheets_save_it(self):
        self.produce("t", b"x\n" * 9)
        tables = [b'"Offset";"Topic";"note";"Partition"\r\n"1";"t";"";"0"\r\n;;;\r\n',
                  "topic\tpartition\toffset\r\nt\t0\t2\r\n".encode("utf-16"), b'"t", 0, 3\r']
        for offset, table in enumerate(tables, 1):
            pathlib.Path(self.directory, "offsets").write_bytes(table)
            done = self.server.leat("group", "reset", "g", "-f", "offsets", "-n", "-o", "json",
                                    cwd=self.directory, check=True)
            self.assertEqual([row["after"] for row in json.loads(done.stdout)["items"]], [offset])

    def test_the_decimal_mark_leaves_the_strings_of_a_schema_alone(self):
        avro = {"type": "record", "name": "r", "fields": [
            {"name": "code", "type": ["null", "string"]}, {"name": "price", "type": "double"}]}
        typed = {"type": "object",
                 "properties": {"code": {"type": "string"}, "price": {"type": "number"}}}
        untyped = {"type": "object", "properties": {"code": {"type": "string"}}}
        for n, (schema, price) in enumerate(((avro, 1.5), (typed, 1.5), (untyped, "1.5"))):
            path = pathlib.Path(self.directory, "schema.json")
            path.write_text(json.dumps(schema))
            self.create(f"s{n}")
            said = self.produce(f"s{n}", b"code;price\n1.5;1,5\n1.200;1,5\n", "-i", "csv", "-q",
                                "--decimal-mark", ",", "--schema", str(path))
            out = self.server.leat("consume", f"s{n}", "-e", "--schema", str(path), check=True)
            self.assertEqual([json.loads(line) for line in out.stdout.splitlines()],
                             [{"code": code, "price": price} for code in ("1.5", "1.200")])
            self.assertEqual(said, "")

    def test_flags_add_to_records_in_json(self):
        self.create("two", "-p", "2")
        own, added = {"name": "own", "value": "1"}, {"name": "added", "value": "2"}
        data = json_lines({"partition": 9, "value": "", "headers": [own]},
                          {"value": "", "timestamp_ms": -1}, {"value": "", "timestamp_ms": 0})
        said = self.produce("two", data, "-i", "json", "-p", "1", "-H", "added:2")
        self.assertRegex(said, r"^leat: line 2 has a time that is not after.*\n3 records")
        rows = self.records("two")
        self.assertEqual([(row["partition"], row["headers"]) for row in rows],
                         [(1, [own, added]), (1, [added]), (1, [added])])
        self.assertGreater(min(row["timestamp_ms"] for row in rows), 1700000000000)

    def test_json_lines_are_sent_as_written_with_the_key_of_a_field(self):
        lines = ['{"user": {"id": 18446744073709551615}, "price": 1.10}',
                 '{"user":{"id":"\\u00e9"}}', '{"user":{"id":null}}']
        data = "\r\n\r\n".join(lines).encode("utf-16")  # as PowerShell writes it
        said = self.produce("t", data, "-i", "jsonl", "--key-field", "user.id")
        self.assertIn("line 5 has no value in the field of --key-field", said)
        self.produce("t", b"[1]", "-i", "jsonl", "-k", "fixed")
        self.assertEqual([(row["key"], row["value"]) for row in self.records("t")], [
            *zip(["18446744073709551615", "é", None], lines, strict=True), ("fixed", "[1]")])

    def test_csv_gives_the_same_records_however_it_was_saved(self):
        rows = [{"id": "007", "Straße": 'a "b", c;\td\nnext line', "€": "1,50"},
                {"id": "é", "Straße": "", "€": " "}]

        def saved(**dialect):
            text = io.StringIO()
            writer = csv.DictWriter(text, rows[0], **dialect)
            writer.writeheader()
            writer.writerows(rows)
            return text.getvalue()

        files = [
            (saved(lineterminator="\n").encode(),),
            (saved(quoting=csv.QUOTE_ALL).encode("utf-8-sig"),),
            (saved(delimiter="\t").encode("utf-16"),),
            (codecs.BOM_UTF16_BE + ("sep=:\r\n" + saved(delimiter=":")).encode("utf-16-be"),),
            (("Title\n" + saved(delimiter="\t")).encode(), "--skip-lines=1", "--delimiter=\\t"),
            (saved(delimiter=";").encode("cp1252"),),
        ]
        said = [self.produce("t", *file, "-i", "csv", "--key-field", "id") for file in files]
        self.assertEqual(["Windows-1252" in text for text in said], [False] * 5 + [True])
        self.assertEqual([(row["key"], json.loads(row["value"])) for row in self.records("t")],
                         [(row["id"], row) for row in rows] * len(files))

    def test_the_first_invalid_line_ends_the_command_and_a_dry_run_sends_nothing(self):
        data = b'a,b\n"1\n1",2\n3\n4,5\n'
        self.assertIn("input: line 4: the row ends", self.produce("t", data, "-i", "csv", code=2))
        self.assertIn("line 4", self.produce("t", data, "-i", "csv", "-n", code=2))
        self.assertIn("would: send 2 records", self.produce("t", b"1\n2", "-i", "jsonl", "-n"))
        self.assertIn("would: send 5 records", self.produce("t", data, "-n"))
        self.assertEqual(self.records("t", "value"), [{"value": '{"a":"1\\n1","b":"2"}'}])

    def test_a_record_that_cannot_be_stored_is_reported_with_its_line(self):
        self.create("keys", "-c", "cleanup.policy=compact")
        said = self.produce("keys", b"\nid,n\n\n,1\n", "-i", "csv", "--key-field", "id", code=1)
        self.assertIn("leat: line 4: ", said)
        said = self.produce("t", b"\n\n" + json_lines("x" * 4096), "-i", "jsonl",
                            "-X", "buffer.bytes=2K", code=1)
        self.assertIn("leat: line 3: ", said)

    def test_a_line_of_json_is_limited(self):
        said = self.produce("t", b"\n" + b"x" * (64 * MIB + 1), "-i", "json", code=2)
        self.assertIn("line 2: the line is longer than 64 MiB", said)

    def test_rows_are_sent_as_they_arrive_and_an_interrupt_sends_no_half_row(self):
        with subprocess.Popen([program("leat"), "produce", "t", "-q", "-i", "csv"], bufsize=0,
                              env=clean_environment(LEAT_BROKERS=self.server.address),
                              stdin=subprocess.PIPE) as producer:
            producer.stdin.write(b"a\rwhole\rhalf")
            until(lambda: self.records("t"), what="the first row")
            producer.send_signal(signal.SIGINT)
            self.assertEqual(producer.wait(60), 130)
        self.assertEqual(self.records("t", "value"), [{"value": '{"a":"whole"}'}])

    def test_flags_of_another_format_are_refused(self):
        for flags, expected in (
                ("-i xml", "give lines, json, jsonl or csv"),
                ("--key-field id", "--key-field works only with --input jsonl or csv"),
                ("-i json -k k", "--key works only"),
                ("-i csv -K :", "--key-separator works only"),
                ("-i jsonl --delimiter ;", "--delimiter works only with --input csv"),
                ("-i csv --key-field id -k k", "cannot be combined"),
                ("-i csv --delimiter ;;", "one ASCII punctuation mark"),
                ('-i csv --delimiter "', "one ASCII punctuation mark")):
            self.assertIn(expected, self.produce("t", b"", *flags.split(), code=2))

    def test_the_page(self):
        page = Page(self, "develop/formats.md", LEAT_BROKERS=self.server.address)
        text = (ROOT / "docs/develop/formats.md").read_text()
        for printed in re.findall(r"```text\n(.*?)```", text, re.DOTALL):
            self.assertIn(printed, page.run())
        page.run()
        parts = "key", "value", "timestamp_ms"
        self.assertEqual(self.records("customers-copy", *parts), self.records("customers", *parts))


if __name__ == "__main__":
    main()
