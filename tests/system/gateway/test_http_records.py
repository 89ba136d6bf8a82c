#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Publishing, reading and following records over HTTP, on one broker."""
import base64
import concurrent.futures
import json
import pathlib
import subprocess

from leat_gateway import ENVELOPES, JSON_LINES, Api
from leat_system import SystemTest, main, until

RECORDS = "/v1/topics/t/records"
JSON = {"Content-Type": "application/json"}


class HttpTest(SystemTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker()
        self.api = Api(self, self.node)

    def publish_lines(self, numbers, query=""):
        return self.api.ok("POST", f"{RECORDS}?lines=true&{query}",
                           "".join(f"{n}\n" for n in numbers))


class Publish(HttpTest):
    def test_each_format_is_stored_as_it_was_sent(self):
        self.api.create("t")
        pretty = '{\n  "big": 123456789012345678901234567890\n}'
        first = self.api.ok("POST", f"{RECORDS}?key=a+b&header=h:1%3A2&header=e:&timestamp_ms=7",
                            pretty, JSON)
        self.assertEqual(first, {"topic": "t", "count": 1,
                                 "offsets": [{"partition": 0, "offset": 0, "count": 1}]})
        self.api.ok("POST", RECORDS, b"\xff\0\n", {"Content-Type": "application/octet-stream"})
        self.api.ok("POST", RECORDS, b"")
        self.api.ok("POST", f"{RECORDS}?lines=true", b"one\r\n\nthree")
        self.api.ok("POST", f"{RECORDS}?key_field=id",
                    '\ufeff{"id": "x"}\n\n{"a": {"id": 1}, "id": 20}\r\n'.encode(), JSON_LINES)
        found = self.api.records("t")
        self.assertEqual(found[0], {
            "topic": "t", "partition": 0, "offset": 0, "timestamp_ms": 7, "key": "a b",
            "value": pretty,
            "headers": [{"name": "h", "value": "1:2"}, {"name": "e", "value": ""}]})
        self.assertEqual(base64.b64decode(found[1]["value_base64"]), b"\xff\0\n")
        self.assertEqual([(r["key"], r["value"]) for r in found[2:]], [
            (None, ""), (None, "one"), (None, ""), (None, "three"), ("x", '{"id": "x"}'),
            ("20", '{"a": {"id": 1}, "id": 20}')])
        self.assertEqual(self.api.values("t", "format=json")[::3],
                         [json.loads(pretty), "one", {"id": "x"}])
        printed = self.node.leat("consume", "t", "-O", "earliest", "-e", "-o", "json",
                                 check=True).stdout
        self.assertEqual([json.loads(line) for line in printed.split("\n")[:-1]], found)

        self.api.create("copy")
        self.api.ok("POST", "/v1/topics/copy/records", printed.encode(), ENVELOPES)
        self.assertEqual([r | {"topic": "t"} for r in self.api.records("copy")], found)

    def test_json_is_accepted_on_both_sides_of_the_quick_check(self):
        self.api.create("t")
        valid = ["[" * 64 + "]" * 64, "[" * 65 + "]" * 65, "9" * 200, "9" * 201, "[1e99]",
                 "[1e100]", r'["\ud83d\ude00\u0000"]', '{"é": -0.0}']
        self.api.ok("POST", RECORDS, "\n".join(valid).encode(), JSON_LINES)
        for wrong in (b"[01]", b"[1.]", b"[-]", b"[1e999]", b"9" * 400, b"[1,]", b'{"a":1,}',
                      b"{1:2}", rb'["\ud83d"]', rb'["\x"]', b'["\t"]', b'["\xed\xa0\x80"]', b"tru"):
            self.api.fails(400, "INVALID_BODY", "POST", RECORDS, wrong, JSON)
        self.assertEqual(self.api.values("t"), valid)

    def test_the_partition_of_a_copied_record_is_ignored(self):
        self.api.ok("POST", RECORDS, {"partition": 5, "offset": 0, "value": "a"}, ENVELOPES)
        self.assertEqual(self.api.values("t"), ["a"])

    def test_keys_choose_the_partitions_that_other_clients_choose(self):
        self.api.create("t", 7)
        self.api.ok("POST", RECORDS, json.dumps([{"key": f"k{n}", "value": {"n": n}}
                                                 for n in range(50)]), ENVELOPES)
        self.node.leat("produce", "t", "-K", ":", input="".join(f"k{n}:x\n" for n in range(50)))
        places = {(r["key"], r["partition"]) for r in self.api.records("t")}
        self.assertEqual((len(places), len({p for _, p in places})), (50, 7))

    def test_a_refused_body_stores_nothing(self):
        self.api.create("t", 2, config={"max.message.bytes": 2000})
        for body, headers, text in (
                ('{"a": 1}\n{"a": }\n', JSON_LINES, "line 2"), ("1 2", JSON, "after the JSON"),
                ("", JSON, "value expected"), ("\n", JSON_LINES, "no records"),
                ("[" * 2049 + "]" * 2049, JSON, "depth"),
                ('[{"value": 1}, {"valeu": 2}]', ENVELOPES, "record 2: unknown member"),
                ('{"key": "k", "value_base64": null}', ENVELOPES, "'value' is missing"),
                (b'{"value": {"a": 1\0}}', ENVELOPES, "NUL"),
                ('{"value_base64": "*"}', ENVELOPES, "base64"),
                (json.dumps({"headers": [{"name": "h"}] * 257}), ENVELOPES, "256 headers")):
            with self.subTest(text):
                error = self.api.fails(400, "INVALID_BODY", "POST", RECORDS, body, headers)
                self.assertIn(text, error["message"])
        self.api.fails(400, "INVALID_BODY", "POST", f"{RECORDS}?key_field=id", {"id": {"a": 1}})
        self.api.fails(413, "MESSAGE_TOO_LARGE", "POST", f"{RECORDS}?lines=true", "a\n"
                       + "b" * 2000)
        self.api.fails(413, "BODY_TOO_LARGE", "POST", f"{RECORDS}?lines=true", "\n" * 100001)
        self.api.fails(413, "BODY_TOO_LARGE", "POST", RECORDS, json.dumps("x" * (2 << 20)), JSON)
        self.api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "POST", f"{RECORDS}?partition=2", "a")
        self.api.fails(400, "INVALID_REQUEST", "POST", f"{RECORDS}?partiton=1", "a")
        self.api.fails(400, "INVALID_REQUEST", "POST", f"{RECORDS}?lines=true&key={'k' * 1024}",
                       "a")
        self.api.fails(415, "UNSUPPORTED_MEDIA_TYPE", "POST", RECORDS, "a",
                       {"Content-Encoding": "gzip"})
        self.api.fails(400, "INVALID_TOPIC", "POST", "/v1/topics/__groups/records", "a")
        self.assertEqual(self.api.records("t"), [])

    def test_a_member_that_is_null_does_not_hide_the_other_form(self):
        self.api.ok("POST", RECORDS,
                    {"key": "k", "key_base64": None, "value": "v", "value_base64": None,
                     "headers": [{"name": "h", "name_base64": None, "value": None,
                                  "value_base64": "eA=="}]}, ENVELOPES)
        record, = self.api.records("t")
        self.assertEqual((record["key"], record["value"], record["headers"]),
                         ("k", "v", [{"name": "h", "value": "x"}]))

    def test_nothing_is_stored_behind_a_refused_record(self):
        self.api.create("t", config={"cleanup.policy": "compact", "segment.bytes": "128K",
                                     "message.timestamp.after.max.ms": 1000})
        records = [{"key": "k", "value": "x" * 1000} for _ in range(500)]
        for wrong, code, stored in (({"key": None}, "INVALID_RECORD", range(1)),
                                    ({"timestamp_ms": 2**50}, "INVALID_TIMESTAMP", range(1, 201))):
            body = json.dumps([*records[:200], records[0] | wrong, *records[200:]])
            error = self.api.fails(400, code, "POST", RECORDS, body, ENVELOPES)
            self.assertIn(sum(batch["count"] for batch in error["stored"]), stored)
        self.api.ok("POST", RECORDS, json.dumps(records), ENVELOPES)

    def test_the_largest_requests_keep_their_order(self):
        self.api.create("t")
        lines = [json.dumps({"n": n, "pad": "x" * 58}) for n in range(100000)]
        answer = self.api.ok("POST", RECORDS, "\n".join(lines), JSON_LINES)
        self.assertGreater(len(answer["offsets"]), 7)
        self.assertEqual(self.node.leat("consume", "t", "-O", "earliest", "-e",
                                        check=True).stdout.splitlines(),
                         lines)
        self.api.ok("POST", RECORDS, "[" * 2048 + "]" * 2048, JSON)

    def test_an_idempotency_key_makes_a_retry_safe_also_after_a_crash(self):
        self.api.create("t", 5, config={"max.message.bytes": 1000})
        body, key = "".join(f"{n}\n" for n in range(500)), {"Idempotency-Key": "order-17"}
        first = self.api.ok("POST", f"{RECORDS}?lines=true", body, key)
        self.assertGreater(len(first["offsets"]), 5)  # more batches than one producer may repeat
        self.node.kill()
        api = Api(self, self.node.start())
        self.assertEqual(api.ok("POST", f"{RECORDS}?lines=true", body, key), first)
        self.assertEqual(len(api.records("t")), 500)
        api.ok("POST", f"{RECORDS}?lines=true", body.replace("7", "8"), key)
        api.ok("POST", f"{RECORDS}?lines=true", body, {"Idempotency-Key": "order-18"})
        self.assertEqual(len(api.records("t")), 1500)
        api.fails(400, "INVALID_REQUEST", "POST", RECORDS, "a", {"Idempotency-Key": "k" * 256})

    def test_a_missing_topic_is_created_if_the_setting_says_so(self):
        self.api.ok("POST", RECORDS, "a")
        self.node.leat("config", "set", "auto.create.topics.enable=false")
        self.api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "POST", "/v1/topics/u/records", "a")
        self.assertEqual(self.api.ok("GET", "/topics"), ["t"])


class Read(HttpTest):
    def test_where_a_read_starts(self):
        self.api.create("t")
        for n in range(5):
            self.api.ok("POST", f"{RECORDS}?timestamp_ms={4000000 + n}", str(n))
        for query, expected in (("", "01234"), ("offset=3", "34"), ("offset=-2", "34"),
                                ("offset=-9", "01234"), ("offset=latest", ""),
                                ("timestamp_ms=4000001", "1234"), ("group=g&offset=4", "4")):
            self.assertEqual("".join(self.api.values("t", query)), expected, query)
        self.api.fails(409, "OFFSET_OUT_OF_RANGE", "GET", f"{RECORDS}?offset=6")
        for query in "offset=x", "limit=10001", "wait_ms=30001", "cursor=0:1", "format=hex":
            self.api.fails(400, "INVALID_REQUEST", "GET", f"{RECORDS}?{query}")

    def test_pages_share_the_limit_and_miss_nothing(self):
        self.api.create("t", 4)
        for partition, count in enumerate((300, 0, 5, 40)):
            self.publish_lines(range(count or 1), f"partition={partition}")
        page = self.api.ok("GET", f"{RECORDS}?limit=40")
        self.assertEqual({r["partition"] for r in page["records"]}, {0, 1, 2, 3})
        self.assertEqual(len(page["records"]), 40)
        found = page["records"]
        while (page := self.api.ok("GET",
                                   f"{RECORDS}?limit=33&cursor={page['cursor']}"))["records"]:
            found += page["records"]
        for partition, count in enumerate((300, 1, 5, 40)):
            self.assertEqual([r["offset"] for r in found if r["partition"] == partition],
                             list(range(count)))

    def test_compressed_and_cold_records_of_more_than_a_page(self):
        self.api.create("t", 2)
        lines = [f"{n:06}" + "x" * 5000 for n in range(1000)]
        self.node.leat("produce", "t", "-z", "zstd", input="\n".join(lines))
        self.assertEqual(self.node.stop(), 0)
        self.assertEqual(sorted(Api(self, self.node.start()).values("t")), lines)

    def test_deleted_records_and_topics_are_reported(self):
        self.api.create("t")
        self.publish_lines(range(10))
        cursor = self.api.ok("GET", f"{RECORDS}?limit=2")["cursor"]
        self.node.leat("topic", "trim", "t", "--before", "7", "-y")
        page = self.api.ok("GET", f"{RECORDS}?cursor={cursor}")
        self.assertEqual((page["skipped"], len(page["records"])),
                         ([{"partition": 0, "offset": 2, "count": 5}], 3))
        events = self.api.follow("t", last_id=cursor)
        self.assertEqual(events.next(), ("skipped", page["skipped"][0]))
        self.assertEqual(events.values(3), ["7", "8", "9"])
        self.api.ok("DELETE", "/v1/topics/t")
        self.assertEqual(events.next()[0], "failure")
        self.assertIsNone(events.next())
        self.api.create("t")
        self.api.fails(409, "STALE_CURSOR", "GET", f"{RECORDS}?cursor={cursor}")

    def test_the_format_of_cursors(self):
        self.api.create("t", 3)
        for partition in 0, 1:
            self.publish_lines("ab", f"partition={partition}")
        topic, entries = self.api.ok("GET", RECORDS)["cursor"].split(".")
        self.assertEqual(entries, "0:2,1:2,2:0,1000000:1,1000002:0")
        for valid in "0:2,1:1,2:0", "0:2,1:1,1000000:1", "0:2,1:1,9000000:7":
            page = self.api.ok("GET", f"{RECORDS}?cursor={topic}.{valid}")
            self.assertEqual(([r["value"] for r in page["records"]], page["cursor"]),
                             (["b"], f"{topic}.{entries}"))
        for invalid in "1000000:1", "9000000:1", "0:2,1000001:1", "0:2,1000000:2147483648":
            self.api.fails(400, "INVALID_REQUEST", "GET", f"{RECORDS}?cursor={topic}.{invalid}")

        # An epoch that no leader has reached, as after the volume was restored from a copy.
        page = self.api.ok("GET", f"{RECORDS}?partition=1&cursor={topic}.0:2,1:2,1000000:9")
        self.assertEqual((page["rewound"], len(page["records"])),
                         ([{"partition": 1, "offset": 0, "count": 2}], 2))

    def test_a_commit_with_an_epoch_that_has_no_records_does_not_rewind(self):
        self.api.create("t")
        self.publish_lines("abc")
        topic = self.api.ok("GET", RECORDS)["cursor"].split(".")[0]
        self.api.ok("POST", "/v1/groups/g/offsets",
                    {"topic": "t", "cursor": f"{topic}.0:2,1000000:2"})
        page = Api(self, self.node.restart().restart()).ok("GET", f"{RECORDS}?group=g")
        self.assertEqual(([r["value"] for r in page["records"]], page["rewound"]), (["c"], []))

    def test_a_cursor_from_a_commit_rewinds_below_that_commit(self):
        self.api.create("t")
        self.publish_lines("abc")
        self.api.ok("POST", "/v1/groups/g/offsets",
                    {"topic": "t", "cursor": self.api.ok("GET", RECORDS)["cursor"]})
        resumed = self.api.ok("GET", f"{RECORDS}?group=g")["cursor"]
        lost = resumed.replace("1000000:1", "1000000:9")  # an epoch that the leader lacks
        page = self.api.ok("GET", f"{RECORDS}?cursor={lost}")
        self.assertEqual(([r["value"] for r in page["records"]], page["rewound"]),
                         (list("abc"), [{"partition": 0, "offset": 0, "count": 3}]))

    def test_a_cursor_keeps_partitions_that_the_broker_does_not_know_yet(self):
        self.api.create("t", 1)
        topic = self.api.ok("GET", RECORDS)["cursor"].split(".")[0]
        page = self.api.ok("GET", f"{RECORDS}?cursor={topic}.0:0,1:8,999:5,1000:1,1000001:3")
        self.assertEqual(page["cursor"], f"{topic}.0:0,1:8,999:5,1000001:3")

        events = self.api.follow("t", f"cursor={topic}.0:0,1:0,2:5")
        self.api.ok("PATCH", "/v1/topics/t", {"partitions": 2})
        self.publish_lines("a", "partition=1")
        self.assertEqual(events.values(1), ["a"])
        self.assertEqual(events.last_id, f"{topic}.0:0,1:1,2:5,1000001:1,1000002:0")
        self.api.ok("PATCH", "/v1/topics/t", {"partitions": 3})
        self.assertIn("t/2 at offset 5", events.next()[1]["message"])  # beyond its end

    def test_the_last_record_of_a_wide_stream_carries_the_id(self):
        self.api.create("wide", 33)
        accept = {"Accept": "text/event-stream"}
        self.assertNotIn("data", self.api.follow("wide", headers=accept).block())
        start = self.api.follow("wide", headers={**accept, "Pragma": "no-cache"}).block()
        self.assertEqual((start["event"], start["data"], "id" in start), ("start", "", True))
        viewers = [self.api.follow("wide") for _ in range(3)]
        for events in viewers:
            self.assertNotIn("data", events.block())
        for value in "first", "second":
            self.api.ok("POST", "/v1/topics/wide/records", value)
            for events in viewers:
                self.assertEqual(set(events.block()), {"data", "id"})

    def test_a_wide_cursor_keeps_its_epochs_within_the_released_limit_of_entries(self):
        self.api.create("t", 500)
        self.api.ok("POST", RECORDS, json.dumps([{"partition": n, "value": "a"}
                                                 for n in range(0, 500, 2)]), ENVELOPES)
        cursor = self.api.ok("GET", f"{RECORDS}?offset=latest")["cursor"]
        self.assertEqual([int(entry.split(":")[0]) for entry in cursor[9:].split(",")],
                         [*range(500), *range(1000000, 1000500)])
        self.assertEqual(self.api.ok("GET", f"{RECORDS}?cursor={cursor}")["cursor"], cursor)

    def test_a_full_id_follows_records_with_short_ids(self):
        self.api.create("t", 5)
        self.publish_lines("a", "partition=4")
        events = self.api.follow("t")
        self.publish_lines("b", "partition=4")
        self.assertEqual(events.values(1), ["b"])
        short = events.last_id
        self.assertEqual(short[9:], "0:0,1:0,2:0,3:0,4:2,1000004:1")
        self.assertEqual(events.block(), {"id": f"{short},4000004:1"})

    def test_a_waiting_read_ends_with_the_first_record_or_its_time(self):
        self.api.create("t", 3)
        self.assertEqual(self.api.ok("GET", f"{RECORDS}?wait_ms=150")["records"], [])
        with concurrent.futures.ThreadPoolExecutor() as pool:
            page = pool.submit(Api(self, self.node).ok, "GET", f"{RECORDS}?wait_ms=30000")
            until(lambda: self.node.metrics()["leat_fetches_parked"] > 0)
            self.api.ok("POST", RECORDS, "a")
            self.assertEqual(page.result()["records"][0]["value"], "a")

    def test_a_topic_with_very_many_partitions_is_read_one_at_a_time(self):
        self.api.create("t", 1000)
        self.api.ok("POST", f"{RECORDS}?partition=999", "a")
        self.assertEqual(self.api.values("t"), ["a"])
        self.api.ok("PATCH", "/v1/topics/t", {"partitions": 1001})
        self.api.fails(400, "INVALID_REQUEST", "GET", RECORDS)
        self.assertEqual(self.api.values("t", "partition=999"), ["a"])


class Sizes(HttpTest):
    def test_a_body_of_several_requests_to_the_leader(self):
        api = Api(self, self.broker("large", ["--http.body.bytes.max", "64M"]))
        lines = [f"{n:02}" + "x" * 900000 for n in range(40)]
        api.ok("POST", f"{RECORDS}?lines=true", "\n".join(lines))
        self.assertEqual(api.values("t"), lines)

    def test_batches_that_decompress_to_much(self):
        self.api.create("t", config={"max.message.bytes": "70M"})
        lines = [f"{n}" + "x" * 5_000_000 for n in range(4)]
        self.node.leat("produce", "t", "-z", "zstd", input="\n".join(lines), check=True)
        self.assertEqual(self.api.values("t"), lines)
        largest = pathlib.Path(self.directory) / "largest"
        largest.write_bytes(b"x" * (64 << 20))
        subprocess.run(["kcat", "-P", "-b", self.node.address, "-t", "t", "-z", "zstd", "-X",
                        "message.max.bytes=99000000", largest], check=True, timeout=120)
        self.api.fails(413, "MESSAGE_TOO_LARGE", "GET", f"{RECORDS}?offset=4")

    def test_a_page_ends_after_some_rounds_of_fetches(self):
        self.api.create("t")
        lines = [f"{n:02}" + "x" * 1000 for n in range(40)]
        for line in lines:
            self.api.ok("POST", RECORDS, line)
        self.api.ok("PATCH", "/v1/topics/t", {"partitions": 1000})
        self.assertEqual(self.api.values("t"), lines)

    def test_a_page_of_many_partitions_is_not_a_few_batches(self):
        """A new connection gets small fetches at first, and a proxy may open one each time."""
        for topic, value, least in ("small", "1", 1000), ("large", "x" * 2000, 100):
            self.api.create(topic, 1000)
            records = [{"partition": n % 1000, "value": value} for n in range(2000)]
            self.api.ok("POST", f"/v1/topics/{topic}/records", json.dumps(records), ENVELOPES)
            page = Api(self, self.node).ok("GET", f"/v1/topics/{topic}/records?limit=1000")
            self.assertGreaterEqual(page["examined"], least)

    def test_limits_of_the_query_and_of_documents(self):
        self.api.ok("POST", f"{RECORDS}?{'header=a:b&' * 256}", "a")
        for count, text in (257, "256 times"), (301, "300"):
            error = self.api.fails(400, "INVALID_REQUEST", "POST",
                                   f"{RECORDS}?{'header=a:b&' * count}", "a")
            self.assertIn(text, error["message"])
        self.api.ok("POST", "/v1/topics", '{"name": "u"}'.ljust(1 << 20), JSON)
        self.api.fails(413, "BODY_TOO_LARGE", "POST", "/v1/topics", "{}".ljust(2**20 + 1), JSON)


class Follow(HttpTest):
    def test_a_stream_resumes_where_it_broke_off(self):
        for topic, partitions in ("t", 3), ("wide", 33):
            self.api.create(topic, partitions)
            path = f"/v1/topics/{topic}/records?lines=true"
            self.api.ok("POST", path, "old")
            events = self.api.follow(topic)
            events.block()
            self.api.ok("POST", path, "a\nb")
            events = self.api.follow(topic, last_id=events.last_id)
            self.assertEqual(events.values(2), ["a", "b"])
            if partitions > 32:
                events.block()
            self.api.ok("POST", path, "c")
            self.assertEqual(self.api.follow(topic, last_id=events.last_id).values(1), ["c"])

    def test_idle_partitions_do_not_favour_the_busy_ones_behind_them(self):
        self.api.create("t", 1000)
        records = json.dumps([{"partition": n % 40, "value": "x" * 1000} for n in range(800)])
        for _ in range(30):
            self.api.ok("POST", RECORDS, records, ENVELOPES)
        events = self.api.follow("t", "offset=earliest")
        partitions = [events.next()[1]["partition"] for _ in range(6000)]
        self.assertGreater(sum(partition >= 20 for partition in partitions), 1200)

    def test_values_cannot_forge_events_and_new_partitions_join(self):
        self.api.create("t")
        events = self.api.follow("t", "format=json")
        self.api.ok("POST", RECORDS, "x\n\nevent: failure\r\rdata: 1\n\n")
        self.api.ok("POST", f"{RECORDS}?header=a:b", '{\n\n"a":\r\r1}\n')
        self.assertEqual(events.values(2), ["x\n\nevent: failure\r\rdata: 1\n\n", {"a": 1}])
        self.api.ok("PATCH", "/v1/topics/t", {"partitions": 2})
        self.api.ok("POST", f"{RECORDS}?partition=1", "new")
        self.assertEqual(events.values(1), ["new"])
        self.assertEqual(self.node.stop(), 0)
        self.assertIsNone(events.next())

    def test_a_client_that_does_not_read_holds_little_and_misses_nothing(self):
        self.api.create("t")
        events = self.api.follow("t")
        for n in range(30):
            self.api.ok("POST", RECORDS, f"{n:02}" + "x" * 1000000)
        self.assertLess(self.node.metrics()["leat_fetched_bytes_total"], 25e6)
        self.assertEqual([int(value[:2]) for value in events.values(30)], list(range(30)))
        events.response.close()
        self.api.connection.close()
        until(lambda: self.node.metrics()["leat_connections"] == 0)


if __name__ == "__main__":
    main()
