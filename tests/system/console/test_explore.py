#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The console with records of any format, and its dialogs for trims, offsets and settings."""
import base64
import csv
import datetime
import json
import pathlib
import uuid

from leat_browser import BrowserTest, expect
from leat_gateway import ENVELOPES, Api
from leat_registry import Registry, framed, varint
from leat_system import main
from leat_transactions import Client, TransactionalProducer

START_MS = 1_767_225_600_000  # 2026-01-01 01:00 in the browser's time zone


def encoded(data):
    return base64.b64encode(data).decode()


class ExploreTest(BrowserTest):
    def setUp(self):
        super().setUp()
        registry = self.enterContext(Registry())
        registry.add("t-value", {"type": "record", "name": "R", "fields": [
            {"name": "sensor", "type": "int"}, {"name": "temp", "type": "int"}]})
        self.node = self.broker(args=("--schema.registry.url", registry.url))
        self.api = Api(self, self.node)

    def publish(self, records, partitions=1, topic="t"):
        self.api.create(topic, partitions, config={"retention.ms": -1})
        self.api.ok("POST", f"/v1/topics/{topic}/records", json.dumps(records), ENVELOPES)


class Records(ExploreTest):
    def test_avro_is_filtered_shown_in_columns_downloaded_and_charted(self):
        self.publish([{"value_base64": encoded(framed(1, varint(n % 2) + varint(28 + n)))}
                      for n in range(5)] + [{"value_base64": encoded(framed(9, b""))}])
        page = self.open(self.node, "topics/t/records")
        self.sees(
            "Some values are shown as bytes: the schema registry does not have /schemas/ids/9")
        self.fill(Filter="temp >")
        self.click("Search")
        self.sees("expected a value at the end")
        self.fill(Filter="temp > 30")
        self.click("Search")
        page.get_by_label("Add a column").select_option("temp")
        expect(self.cells(5)).to_have_text(["32", "31"])
        self.sees("The filter left out 1 record whose value")
        with page.expect_download() as download:
            self.click("Download CSV")
        with pathlib.Path(download.value.path()).open(encoding="utf-8-sig") as table:
            self.assertEqual([(row["value"], row["temp"]) for row in csv.DictReader(table)],
                             [('{"sensor":0,"temp":32}', "32"), ('{"sensor":1,"temp":31}', "31")])
        with page.expect_download() as download:
            self.click("Download JSON Lines")
        self.node.leat("produce", "t", "-i", "json", "-f", download.value.path(), check=True)
        self.go("topics/t/chart")
        self.fill(Field="temp", Group_by="sensor")
        expect(self.cells(6)).to_have_text(["4", "3"])

    def test_integer_and_uuid_keys_are_shown_found_and_told_apart(self):
        name = uuid.UUID(int=(1 << 127) + 5)
        keys = [(-2).to_bytes(4, "big", signed=True), (1 << 60).to_bytes(8, "big"),
                ((1 << 60) + 1).to_bytes(8, "big"), name.bytes, b"8 letter"]
        self.publish([{"key_base64": encoded(key),
                       "value": json.dumps({"id": (1 << 60) + n, "v": n})}
                      for n, key in enumerate(keys)])
        self.open(self.node, "topics/t/records?from=oldest")
        expect(self.cells(4)).to_have_text(["int -2", f"long {1 << 60}", f"long {(1 << 60) + 1}",
                                            f"uuid {name}", "8 letter"])
        for kind, key, offset in (("long", (1 << 60) + 1, "2"), ("int", -2, "0"),
                                  ("uuid", name, "3"),
                                  ("", 1 << 60, "1")):
            self.fill(Key=str(key), Key_type=kind)
            expect(self.cells(3)).to_have_text([offset])
        for grouping in ("", "&by=id"):
            self.go("topics/t/chart?field=v" + grouping)
            expect(self.cells(1)).to_have_count(5)

    def test_escapes_and_colour_codes_are_readable(self):
        self.publish([{"value": json.dumps(["Österreich 😀\u202e"])},
                      {"value": "\x1b[32mup\x1b[0m"}])
        self.open(self.node, "topics/t/records?from=oldest")
        expect(self.cells(5)).to_have_text(['["Österreich 😀\\u202e"]', "␛[32mup␛[0m"])

    def test_the_live_tail_learns_how_a_transaction_ends(self):
        self.api.create("t")
        producer = TransactionalProducer(self.enterContext(Client(self.node.address)), "id")
        self.open(self.node, "topics/t/records?from=live")
        expect(self.page.get_by_text("Live", exact=True)).to_be_visible()
        producer.send("t", "x")
        expect(self.cells(5)).to_have_text(["open transaction x"])
        producer.abort()
        expect(self.cells(5)).to_have_text(["aborted x"])

    def test_an_imported_table_is_charted_whole_by_its_dates(self):
        days = [datetime.date(2016, 1, 1) + datetime.timedelta(n) for n in range(3650)]
        self.publish([{"value": json.dumps({"Date": str(day), "Close": f"{day.year}.5"})}
                      for day in days])
        page = self.open(self.node, "topics/t/chart")
        expect(page.get_by_label("Time", exact=True)).to_have_value("Date")
        expect(self.cells(6)).to_have_text("3,650")
        self.sees("each point is the mean of 6")


class Changes(ExploreTest):
    def setUp(self):
        super().setUp()
        self.publish([{"value": "x", "partition": n % 2, "timestamp_ms": START_MS + 1000 * n}
                      for n in range(10)], partitions=2)

    def starts(self):
        return [row["start_offset"] for row in self.api.ok("GET", "/v1/topics/t")["partitions"]]

    def offsets(self):
        return [(row["topic"], row["offset"])
                for row in self.api.ok("GET", "/v1/groups/g")["offsets"]]

    def test_a_trim_deletes_what_its_plan_has_shown(self):
        self.open(self.node, "topics/t/records")
        expect(self.cells(4, self.dialog("Trim", Time="2026-01-01T01:00:03"))).to_have_text(
            ["2", "1"])
        self.assertEqual(self.submit(), "leat topic trim t --before @2026-01-01T00:00:03Z")
        self.assertEqual(self.starts(), [2, 1])
        dialog = self.dialog("Trim", Delete_records="all", Partition="1")
        expect(self.cells(4, dialog)).to_have_text("4")
        self.api.ok("POST", "/v1/topics/t/records?partition=1", "arrives after the plan")
        self.submit()
        self.assertEqual(self.starts(), [2, 5])
        self.assertEqual(self.api.values("t", "partition=1"), ["arrives after the plan"])

    def test_one_partition_is_reset_and_one_topic_loses_its_offsets(self):
        self.api.create("u")
        self.api.ok("POST", "/v1/groups/g/reset", {"offset": "earliest", "topics": ["t", "u"]})
        self.open(self.node, "groups/g")
        dialog = self.dialog("Reset offsets", Topic="t", Partition="1", To="latest")
        expect(self.cells(4, dialog)).to_have_text(["skips 5"])
        self.assertEqual(self.submit(), "leat group reset g --to latest -t t:1")
        self.assertEqual(self.offsets(), [("t", 0), ("t", 5), ("u", 0)])
        self.dialog("Delete offsets", Topic="t")
        self.assertEqual(self.submit(), "leat group delete g -t t")
        self.assertEqual(self.offsets(), [("u", 0)])

    def test_the_settings_of_another_broker_are_changed_and_reset(self):
        cluster = self.loopback_cluster()
        page = self.open(cluster.node(1), "brokers")
        page.get_by_role("link", name="Settings of broker 2").click()
        page.get_by_label("Filter settings").fill("log.level")

        def levels():
            return [json.loads(node.leat("config", "list", "log.level", "-o", "json").stdout)
                    ["items"][0]["value"] for node in cluster.nodes]

        self.dialog("Edit log.level", Value="debug")
        self.assertEqual(self.submit(),
                         f"leat config set log.level=debug -b {cluster.node(2).address}")
        self.assertEqual(levels(), ["info", "debug", "info"])
        self.dialog("Reset log.level")
        self.submit()
        self.assertEqual(levels(), ["info"] * 3)

    def test_a_name_with_a_colon_is_told_why_it_cannot_log_in(self):
        self.open(self.broker("secured", args=("--login", "SCRAM-SHA-256")))
        self.fill(User="team:ann", Password="secret")
        self.click("Log in")
        self.sees("cannot carry a user name with a colon")


if __name__ == "__main__":
    main()
