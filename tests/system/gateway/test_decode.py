#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Decoded and filtered reads, over HTTP and with `leat consume`. The formats themselves are
compared with their own libraries in tests/clients/test_schemas.py."""
import base64
import concurrent.futures
import json
import pathlib
import urllib.parse

from leat_gateway import ENVELOPES, Api
from leat_registry import Registry, framed, varint
from leat_system import SystemTest, main, until
from leat_transactions import Client, TransactionalProducer

READING = {"type": "record", "name": "Reading",
           "fields": [{"name": "room", "type": "string"}, {"name": "temp", "type": "int"}]}
NULLS = {"type": "record", "name": "Padded", "fields": [
    {"name": "n", "type": "int"}, {"name": "pad", "type": {"type": "array", "items": "null"}}]}
UNREACHABLE, FORBIDDEN = 3, 4


def reading(room, temp):
    return varint(len(room.encode())) + room.encode() + varint(temp)


def padded(number, nulls):
    return framed(2, varint(number) + varint(nulls) + varint(0))


def query(**parameters):
    return urllib.parse.urlencode({"decode": "true", "format": "json", **parameters})


class DecodeTest(SystemTest):
    def setUp(self):
        super().setUp()
        self.registry = self.enterContext(Registry("leat:secret"))
        self.registry.add("t-value", READING)
        self.registry.add("t-value", NULLS)
        self.files = pathlib.Path(self.directory, "schemas")
        self.files.mkdir()
        self.node = self.broker(args=(
            "--schema.registry.url", self.registry.url + "/", "--schema.directory", str(self.files),
            "--schema.registry.basic.auth.user.info", "leat:secret", "--memory.limit", "256M"))
        self.api = Api(self, self.node)
        self.api.create("t", 3)

    def publish(self, values, **more):
        records = [{"value_base64": base64.b64encode(value).decode(), "partition": 0, **more}
                   for value in values]
        self.api.ok("POST", "/v1/topics/t/records", json.dumps(records), ENVELOPES)

    def page(self, **parameters):
        return self.api.ok("GET", "/v1/topics/t/records?" + query(**parameters))

    def read_all(self, **parameters):
        page = self.page(**parameters)
        while page["examined"] > 0:
            yield from page["records"]
            page = self.page(**parameters, cursor=page["cursor"])

    def consume(self, *flags, code=0, user_info="leat:secret"):
        done = self.node.leat("consume", "t", "-e", "--registry", self.registry.url, *flags, "-X",
                              f"schema.registry.basic.auth.user.info={user_info}", errors="replace")
        self.assertEqual(done.returncode, code, done.stderr)
        return done


class Records(DecodeTest):
    def test_filters_select_the_same_records_in_pages_streams_and_the_tool(self):
        self.publish([framed(1, reading("Zürich", 20)), framed(1, reading("lab", 35)),
                      json.dumps({"room": "Zürich", "temp": "40"}).encode(), b"not JSON"])
        for where, offsets in (("temp > 30", [1, 2]), ("room = Zürich and not temp >= 40", [0]),
                               ("$value contains json or $offset = 0", [0, 3])):
            self.assertEqual([r["offset"] for r in self.read_all(where=where)], offsets)
            events = self.api.follow("t", query(where=where, offset="earliest"))
            self.assertEqual([events.next()[1]["offset"] for _ in offsets], offsets)
            self.assertEqual(self.consume("--where", where, "-f", "%o ").stdout.split(),
                             list(map(str, offsets)))
        self.assertEqual([r["offset"] for r in self.read_all(contains="zürich")], [0, 2])
        self.assertEqual([r["offset"] for r in self.read_all(contains="Zür", decode="false")],
                         [0, 2])
        self.api.fails(400, "INVALID_REQUEST", "GET", "/v1/topics/t/records?where=temp+30")
        self.assertEqual(len(self.registry.requests), 1 + 3)  # the broker's, and each command's

    def test_what_cannot_be_decoded_comes_as_bytes_with_the_reason(self):
        values = {framed(1, reading("lab", 1) + b"!"): "1 bytes follow",
                  framed(99, b""): "does not have /schemas/ids/99",
                  padded(0, 1 << 50): "larger than"}
        self.publish(values)
        lines = [json.loads(line) for line in self.consume("-o", "json").stdout.splitlines()]
        for records in (list(self.read_all()), lines):
            for record, (value, reason) in zip(records, values.items(), strict=True):
                self.assertIn(reason, record["value_error"])
                self.assertEqual(base64.b64decode(record["value_base64"])
                                 if "value_base64" in record else record["value"].encode(), value)

    def test_reads_that_end_early_miss_and_repeat_nothing(self):
        for partition in range(3):
            self.publish([padded(n, 20_000) for n in range(40)], partition=partition)
        expected = [(partition, n) for partition in range(3) for n in range(40)]
        self.assertLess(len(self.page(limit=1000)["records"]), 20)
        self.assertEqual(sorted((r["partition"], r["value"]["n"])
                                for r in self.read_all(limit=1000)), expected)
        events = self.api.follow("t", query(offset="earliest"))
        seen = [events.next()[1] for _ in expected]
        self.assertEqual(sorted((r["partition"], r["value"]["n"]) for r in seen), expected)
        resumed = self.api.follow("t", query(), last_id=events.last_id)
        self.publish([padded(40, 1)])
        self.assertEqual(resumed.next()[1]["value"], {"n": 40, "pad": [None]})

    def test_a_decoded_record_is_published_again_as_it_was_stored(self):
        self.publish([framed(1, reading("lab", 1))])
        self.api.ok("POST", "/v1/topics/t/records", json.dumps(self.page()["records"]), ENVELOPES)
        self.assertEqual([(r["value"], r["value_schema"]) for r in self.read_all()],
                         [({"room": "lab", "temp": 1}, {"format": "avro", "id": 1})] * 2)

    def test_a_key_field_is_a_path_as_in_the_tool(self):
        text = '{"a": {"id": "\\u00fc"}}\n{"a": {"id": null}}\n{"a.id": 1.0}\n'
        self.api.create("keys")
        self.api.ok("POST", "/v1/topics/keys/records?key_field=a.id", text,
                    {"Content-Type": "application/x-ndjson"})
        self.node.leat("produce", "keys", "-i", "jsonl", "--key-field", "a.id", input=text,
                       check=True)
        self.assertEqual([r["key"] for r in self.api.records("keys")], ["ü", None, "1.0"] * 2)

    def test_files_decode_with_and_without_a_prefix_and_apply_at_once(self):
        self.publish([reading("lab", 1), framed(77, reading("lab", 2))], key="\x06")
        (self.files / "t-value.avsc").write_text("{")
        self.assertIn("t-value.avsc in schema.directory", self.page()["records"][0]["value_error"])
        (self.files / "t-value.avsc").write_text(json.dumps(READING))
        (self.files / "t-key@none.avsc").write_text('"long"')
        (self.files / "t-value-value.avsc").write_text("{")
        self.assertEqual([(r["key"], r["value"]["temp"]) for r in self.read_all()],
                         [(3, 1), (3, 2)])
        self.assertEqual(self.registry.requests, [])

    def test_integer_keys_cause_few_lookups_and_do_not_keep_values_from_theirs(self):
        self.api.ok("POST", "/v1/topics/t/records", json.dumps([
            {"key_base64": base64.b64encode((n << 32).to_bytes(8, "big")).decode(), "partition": 0,
             "value_base64": base64.b64encode(padded(n, 1)).decode() if n == 99 else ""}
            for n in range(1, 100)]), ENVELOPES)
        page = self.page()
        self.assertLessEqual(len(self.registry.requests), 8 + 1)
        self.assertEqual(page["records"][-1]["value"]["n"], 99)
        self.assertEqual(self.consume().stderr, "")
        for found in (self.read_all(key=7 << 32), self.read_all(where=f"$key = {7 << 32}")):
            self.assertEqual([r["offset"] for r in found], [6])

    def test_unknown_ids_hide_no_later_record_from_a_filter_and_are_counted(self):
        self.publish([framed(100 + n, b"") for n in range(20)] + [framed(1, reading("lab", 40))])
        self.assertEqual([r["offset"] for r in self.read_all(where="temp > 30")], [20])
        self.assertEqual(self.page(where="temp > 30")["unreadable"], 20)
        events = self.api.follow("t", query(where="temp > 30", offset="earliest"))
        self.assertEqual([events.next()[0] == "unreadable" for _ in range(2)], [False, True])
        done = self.consume("--where", "temp > 30", "-f", "%o")
        self.assertEqual(done.stdout, "20")
        self.assertIn("left out 20 values", done.stderr)
        self.assertIn("add --decode",
                      self.node.leat("consume", "t", "-eq", "--where", "a=1").stderr)

    def test_decoded_output_is_not_mistaken_for_a_copy(self):
        self.publish([b"null", b'"q"', framed(1, reading("lab", 1))])
        self.api.create("copy")
        done = self.node.leat("produce", "copy", "-i", "json",
                              input=self.consume("-o", "json").stdout)
        self.assertIn("without --decode", done.stderr)
        self.assertEqual(self.api.values("copy"), ["null", '"q"'])


class Outages(DecodeTest):
    def test_a_registry_that_hangs_delays_no_producer_and_is_used_again(self):
        self.publish([framed(1, reading("lab", 1))])
        self.registry.is_answering.clear()
        with concurrent.futures.ThreadPoolExecutor() as pool:
            waiting = pool.submit(Api(self, self.node).records, "t", query())
            until(lambda: self.registry.requests)
            self.publish([b"meanwhile"])
            self.assertIn("not available", waiting.result()[0]["value_error"])
        self.registry.is_answering.set()
        until(lambda: "value_schema" in self.page()["records"][0])

    def test_a_filter_passes_no_record_while_the_registry_fails(self):
        self.publish([b'{"temp": 31}', framed(1, reading("lab", 40))])
        self.registry.user_info = "other:password"
        page = self.page(where="temp > 30")
        self.assertEqual(len(page["records"]), 1)
        self.api.fails(503, "REGISTRY_UNAVAILABLE", "GET",
                       "/v1/topics/t/records?" + query(where="temp > 30", cursor=page["cursor"]))
        events = self.api.follow("t", query(where="temp > 30", offset="earliest"))
        self.assertEqual(events.next()[1]["offset"], 0)
        self.assertIn("registry", events.next()[1]["reason"])
        self.registry.user_info = ""
        self.assertEqual(events.next()[1]["value"]["temp"], 40)

    def test_a_key_filter_waits_behind_integer_keys_that_look_like_unknown_ids(self):
        self.registry.add("t-key", {"type": "string"})
        self.api.ok("POST", "/v1/topics/t/records", json.dumps(
            [{"key_base64": base64.b64encode(key).decode(), "value": "1", "partition": 0}
             for key in [framed(100 + n, b"abc") for n in range(9)] + [framed(3, b"\4k1")]]),
            ENVELOPES)
        self.assertEqual([r["key"] for r in self.read_all(key="k1")], ["k1"])

    def test_the_queue_is_bounded_and_the_broker_stops_with_jobs_in_it(self):
        self.publish([framed(1, reading("x" * 900_000, 1))])
        self.registry.is_answering.clear()

        def status(_):
            return Api(self, self.node).request("GET", "/v1/topics/t/records?" + query()).status

        with concurrent.futures.ThreadPoolExecutor(40) as pool:
            reads = [pool.submit(status, n) for n in range(40)]
            self.assertIn(503, (read.result() for read in concurrent.futures.as_completed(reads)))
            self.assertEqual(self.node.stop(), 0)

    def test_the_tool_commits_nothing_that_it_could_not_look_up(self):
        self.publish([b"plain", framed(1, reading("lab", 1))])
        group = ("-g", "g", "--timeout", "20s")
        self.assertEqual(self.consume(*group, user_info="x:y", code=FORBIDDEN).stdout, "plain\n")
        self.assertEqual(self.consume(*group).stdout, '{"room":"lab","temp":1}\n')
        self.registry.url = "http://127.0.0.1:1"
        self.consume(code=UNREACHABLE)

    def test_the_password_is_hidden(self):
        self.assertNotIn("leat:secret", json.dumps(self.api.ok("GET", "/v1/brokers/1/settings")))
        shown = self.node.leat("profile", "show", "-X",
                               "schema.registry.basic.auth.user.info=a:bcd")
        self.assertNotIn("a:bcd", shown.stdout)


class Transactions(DecodeTest):
    def test_a_copy_through_json_leaves_aborted_records_out(self):
        client = self.enterContext(Client(self.node.address))
        first, second = (TransactionalProducer(client, name) for name in ("first", "second"))
        first.send("t", *["aborted"] * 1500)
        second.send("t", "committed")
        self.publish([b"plain"])
        first.abort()
        second.commit()
        first.send("t", "open")
        self.publish([b"plain"])
        read = self.node.leat("consume", "t", "-e", "-o", "json", check=True)
        self.assertEqual([(r["value"], r.get("transaction")) for r in
                          map(json.loads, read.stdout.splitlines())],
                         [("aborted", "aborted")] * 1500
                         + [("committed", None), ("plain", None), ("open", "open"),
                            ("plain", None)])
        self.assertIn("--isolation committed", read.stderr)
        self.assertIn("--isolation committed", self.node.leat("consume", "t", "-e").stderr)
        self.api.create("copy")
        written = self.node.leat("produce", "copy", "-i", "json", input=read.stdout, check=True)
        self.assertIn("aborted transaction: such records are left out", written.stderr)
        self.assertEqual(self.api.values("copy"), ["committed", "plain", "open", "plain"])
        self.api.fails(400, "INVALID_BODY", "POST", "/v1/topics/copy/records", read.stdout,
                       ENVELOPES)


if __name__ == "__main__":
    main()
