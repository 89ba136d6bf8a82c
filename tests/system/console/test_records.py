#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The console's records and chart."""
import csv
import json
import pathlib
import random
import time

from leat_browser import BrowserTest, expect
from leat_gateway import ENVELOPES, Api
from leat_system import main, until
from leat_transactions import Client, TransactionalProducer

START_MS = 1_767_225_600_000  # 2026-01-01 01:00 in the browser's time zone
MARKUP = '<img src=x onerror="throw 1"><script>throw 2</script>'

DRAWS_SECOND_LINE = """() => {
    const canvas = document.querySelector("canvas");
    const {data} = canvas.getContext("2d").getImageData(0, 0, canvas.width, canvas.height);
    return data.some((red, at) => at % 4 === 0 && red === 0xe8 && data[at + 1] === 0x59);
}"""


class RecordsTest(BrowserTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker()
        self.api = Api(self, self.node)

    def publish(self, records, topic="t"):
        self.api.ok("POST", f"/v1/topics/{topic}/records", json.dumps(records), ENVELOPES)

    def shows(self, values):
        expect(self.cells(5)).to_have_text([str(value) for value in values])

    def download(self, button):
        with self.page.expect_download() as download:
            self.click(button)
        return pathlib.Path(download.value.path())

    def downloaded_values(self):
        with self.download("Download JSON Lines").open() as lines:
            return [json.loads(line)["value"] for line in lines]


class Stored(RecordsTest):
    # The time limit of a load must not depend on the speed of the machine.
    init_script = "performance.now = () => window.elapsedMs ?? 0"

    def test_committed_records_and_the_transaction_that_they_wait_for(self):
        self.api.create("t")
        producer = TransactionalProducer(self.enterContext(Client(self.node.address)), MARKUP)
        for value, end in ("kept", producer.commit), ("aborted", producer.abort):
            producer.send("t", value)
            end()
        producer.send("t", "open")
        self.publish([{"value": "behind"}])
        notice = self.open(self.node, "topics/t/records").locator(".notice.warn")
        self.shows(["behind", "open transaction open", "aborted aborted", "kept"])
        self.fill(Isolation="Committed")
        self.shows(["kept"])
        expect(notice).to_contain_text(f" 4 of partition 0 for the transaction of {MARKUP}. It")
        self.fill(Start="Live tail")
        expect(self.page.get_by_text("Live", exact=True)).to_be_visible()
        self.run_command(notice.locator("code").last.text_content(), self.node)
        self.shows(["behind"])

    def test_partitions_are_merged_from_each_start(self):
        self.api.create("t", 5)
        partitions = random.Random(1).choices(range(4), [80, 15, 4, 1], k=1000)
        self.publish(
            [
                {
                    "key": f"k{n % 300}",
                    "value": f"n{n}",
                    "partition": partition,
                    "timestamp_ms": START_MS + 1000 * n,
                }
                for n, partition in enumerate(partitions)
            ]
        )
        page = self.open(self.node, "topics/t")
        self.shows(f"n{n}" for n in range(999, 899, -1))
        self.click("Load more")
        self.sees("200 records")
        self.assertEqual(self.downloaded_values(),
                         [f"n{n}" for n in sorted(range(800, 1000), key=partitions.__getitem__)])
        self.fill(Start="oldest")
        self.shows(f"n{n}" for n in range(100))
        self.fill(Start="time", Time="2026-01-01T01:16:35")
        self.click("Refresh")
        self.shows(f"n{n}" for n in range(995, 1000))
        page.reload()
        self.shows(f"n{n}" for n in range(995, 1000))
        self.fill(Start="offset", Offset="3", Partition="3")
        self.click("Refresh")
        self.shows([f"n{n}" for n, partition in enumerate(partitions) if partition == 3][3:])
        self.go("topics/t/records?key=k7")
        self.shows(["n907", "n607", "n307", "n7"])
        self.fill(Key="", Text="N55")
        self.click("Search")
        self.shows([*(f"n{n}" for n in range(559, 549, -1)), "n55"])
        self.sees("11 results; searched all 1,000 records")

    def test_one_old_timestamp_does_not_hide_a_partition(self):
        self.api.create("t", 2)
        self.publish(
            [
                {"value": f"p{partition}", "partition": partition, "timestamp_ms": time_ms}
                for partition, times in enumerate(([*range(2000, 2300), 1], range(1000, 1300)))
                for time_ms in times
            ]
        )
        self.open(self.node, "topics/t")
        self.shows(["p0"] * 100)

    def test_a_search_is_bounded_and_can_be_cancelled(self):
        self.api.create("t")
        self.api.ok("POST", "/v1/topics/t/records", "needle")
        for _ in range(12):
            self.api.ok("POST", "/v1/topics/t/records?lines=true", "x\n" * 100_000)
        page, held = self.open(self.node, "topics/t"), []

        def hold_third(route):
            held.append(route)
            if len(held) != 3:
                route.continue_()

        page.route("**/records?*contains=*", hold_third)
        self.fill(Text="needle")
        self.click("Search")
        self.sees("0 results; searched 3,000 records")
        expect(page.get_by_role("progressbar")).to_be_visible()
        self.click("Cancel")
        page.unroute("**/records?*contains=*")
        self.click("Search further")
        expect(page.get_by_role("button", name="Cancel")).to_have_count(0)
        self.sees("Nothing found so far")

        def is_found():
            # In one step, as the button is there only between two searches.
            page.get_by_role("button", name="Search further").evaluate_all(
                "buttons => buttons.forEach((button) => button.click())")
            return self.cells(5).count() > 0

        until(is_found, 120, "the oldest record")
        self.sees("1 result; searched all 1,200,001 records")

    def test_large_records_come_newest_first_up_to_the_memory_limit(self):
        self.api.create("t")
        for n in range(80):
            self.api.ok("POST", f"/v1/topics/t/records?key=k{n}", b"x" * 1_000_000)
        self.open(self.node, "topics/t")
        self.sees("as much as it keeps in memory")
        keys = self.cells(4).all_text_contents()
        self.assertEqual(keys, [f"k{n}" for n in range(79, 79 - len(keys), -1)])
        self.assertIn(len(keys), range(60, 75))
        self.cells(5).first.click()
        self.sees("of which the first 128 KiB are shown")
        self.assertEqual(self.download("Save value").stat().st_size, 1_000_000)

    def test_a_slow_load_stops_after_20_seconds_and_can_be_continued(self):
        self.api.create("t")
        self.api.ok("POST", "/v1/topics/t/records?lines=true", "x\n" * 10_000)
        page, elapsed = self.open(self.node, "topics/t"), iter((19_999, 20_000))

        def advance_clock(route):
            page.evaluate("ms => window.elapsedMs = ms", next(elapsed, 20_000))
            route.continue_()

        page.route("**/records?*contains=*", advance_clock)
        self.fill(Text="needle")
        self.click("Search")
        self.sees("Nothing found so far")
        self.sees("0 results; searched 3,000 records")
        self.click("Search further")
        self.sees("0 results; searched all 10,000 records")

    def test_the_newest_records_are_found_across_gaps_of_compaction(self):
        self.api.create("t", config={"cleanup.policy": "compact", "segment.bytes": "64KiB",
                                     "segment.ms": 1000, "min.cleanable.dirty.ratio": "0.01"})
        self.publish([{"key": f"k{n}", "value": f"n{n}"} for n in range(3)])
        for _ in range(30):
            self.api.ok("POST", "/v1/topics/t/records?lines=true&key=often", "x\n" * 2000)

        def is_compacted():
            self.publish([{"key": "often", "value": "x"}])
            return (
                self.api.ok("GET", "/v1/topics/t/records?limit=4")["records"][3]["offset"] > 50_000
            )

        until(is_compacted, 120, "the compaction")
        self.open(self.node, "topics/t/records?limit=10000")
        expect(self.page.locator("[role=status][aria-busy=false]")).to_be_visible()
        self.assertEqual(self.downloaded_values()[:3], ["n0", "n1", "n2"])

    def test_contents_stay_text_on_the_page_and_in_downloads(self):
        values = [
            MARKUP,
            "=1+1",
            "-5",
            " @x",
            'a;=2\n+b,"c"',
            '{"id":12345678901234567890,"a":[{}]}',
        ]
        records = [
            {"key": value, "value": value, "headers": [{"name": MARKUP, "value": value}]}
            for value in values
        ] + [{"key_base64": "AAAABw==", "value_base64": "/wBB"}, {"key": "gone", "value": None}]
        self.api.create("t")
        self.publish(records)
        page = self.open(self.node, "topics/t/records?from=oldest")
        self.shows([*values, "hex ff 00 41", "tombstone"])
        self.cells(5).first.click()
        expect(page.locator("pre")).to_have_text(MARKUP)
        self.sees(f"Header {MARKUP}")
        self.cells(5).nth(5).click()
        self.assertEqual(page.locator("pre.json").text_content(),
                         '{\n  "id": 12345678901234567890,\n  "a": [\n    {}\n  ]\n}')
        self.click("Hex")
        expect(page.locator("pre")).to_contain_text("00000000  7b 22 69 64")

        with self.download("Download CSV").open(encoding="utf-8-sig", newline="") as table:
            rows = list(csv.DictReader(table))
        safe = [MARKUP, "'=1+1", "-5", "' @x", "a;'=2\n'+b,\"c\"", values[5]]
        self.assertEqual(
            [(row["key"], row["value"]) for row in rows[:6]], list(zip(safe, safe, strict=True))
        )
        self.assertEqual((rows[6]["key_base64"], rows[6]["value_base64"]), ("AAAABw==", "/wBB"))
        expect(self.cells(4).nth(6)).to_have_text("int 7")
        self.api.create("copy")
        done = self.node.leat(
            "produce", "copy", "-i", "json", "-f", self.download("Download JSON Lines")
        )
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(
            [{**r, "topic": "t"} for r in self.api.records("copy")], self.api.records("t")
        )


class Live(RecordsTest):
    def test_publishing_and_its_command_store_the_same_record(self):
        self.api.create("t", 2)
        self.open(self.node, "topics/t")
        self.sees("This topic has no records")
        for form in ({"Key": "-k $(x)", "Value": "it's `x` !1 ü"},
                     {"Value": '{\n"a": "\\\u202e"}', "Headers": "a: b:c\nd:"}, {"Key": "gone"}):
            dialog = self.dialog("Publish a record", Partition="1", **form)
            if "Value" not in form:
                dialog.get_by_label("Tombstone").check()
            self.run_command(self.submit(), self.node)
            first, second = (
                {**r, "offset": 0, "timestamp_ms": 0} for r in self.api.records("t")[-2:]
            )
            self.assertEqual(first, second)
            self.assertEqual((first["key"], first["value"], first["partition"]),
                             (form.get("Key"), form.get("Value"), 1))
        self.sees("Published to partition 1 at offset 4")
        self.sees("tombstone")

    def test_the_tail_pauses_and_misses_nothing_when_its_broker_restarts(self):
        self.node.args += ["--http.listen", "{}:{}".format(*self.api.address)]
        self.api.create("t", 2)
        self.publish([{"value": "old"}])
        page = self.open(self.node, "topics/t/records?from=live")
        expect(page.locator(".bar .badge")).to_have_text("Live")
        self.publish([{"value": "a"}])
        self.shows("a")
        self.click("Pause")
        self.publish([{"value": "b"}])
        self.sees("2 records received")
        self.shows("a")
        self.click("Resume")
        self.node.kill()
        self.sees("Broker 1 has not answered since")
        self.sees("Reconnecting")
        self.shows("ba")
        self.node.start()
        self.node.leat("produce", "t", input="c\n")
        self.shows("cba")
        expect(page.locator(".banner")).to_have_count(0)

    def test_the_tail_skips_a_long_backlog(self):
        self.api.create("t", 2)
        page, held = self.open(self.node, "topics/t/records?from=live"), []
        expect(page.locator(".bar .badge")).to_have_text("Live")
        page.route("**/records?*cursor=*", lambda route: held.append(route))
        self.publish([{"value": "a"}])
        until(lambda: page.evaluate("true") and held, 60, "the next request of the page")
        # The backlog is there before the page reads on; with large records it has few.
        self.node.leat("produce", "t", input=("x" * 100_000 + "\n") * 600)
        held[0].continue_()
        page.unroute("**/records?*cursor=*")
        self.sees("some were skipped")

    def test_the_chart_has_a_line_for_each_key(self):
        def lines(*rows):
            expect(self.page.locator(".scroll tbody td")).to_have_text(
                [str(c) for row in rows for c in row]
            )

        def reading(key, celsius, **more):
            return {
                "key": key,
                "value": json.dumps({"id": 7, "air": {"celsius": celsius}, "site": "x", **more}),
            }

        self.api.create("t", 3)
        page = self.open(self.node, "topics/t/chart")
        self.sees("Waiting for records")
        self.publish([{"value": "no number"}])
        self.sees("No numbers to draw")
        self.publish([{**reading(MARKUP, 1), "timestamp_ms": int(time.time() * 1000) - 1000},
                      reading("b", 10), reading("b", "20", volts=3.3)])
        lines((MARKUP, 1, 1, 1, 1, 1), ("b", 20, 10, 15, 20, 2))
        self.assertTrue(page.evaluate(DRAWS_SECOND_LINE))
        self.fill(Group_by="site")
        self.publish([{**reading("b", 9), "timestamp_ms": START_MS}])
        lines(("x", 20, 1, 10, 20, 4))
        self.fill(Field="volts", Group_by="")
        page.reload()
        lines(("b", 3.3, 3.3, 3.3, 3.3, 1))
        self.publish([reading("c", 0, meter=123456 + n / 100, door=n > 59) for n in (59, 60, 66)])
        self.fill(Field="meter")
        lines(("c", "123,456.66", "123,456.59", "123,456.61667", "123,456.66", 3))
        self.fill(Field="door")
        lines(("c", 1, 0, 0.666667, 1, 3))
        self.publish([reading("c", 0, counter=1_700_000_000_000 + n) for n in (1, 39)])
        self.fill(Field="counter")
        expect(self.cells(4)).to_have_text("1,700,000,000,020")
        self.publish([reading("c", 0, outlier=n) for n in (0, 1, 1_000_000_001)])
        self.fill(Field="outlier")
        expect(self.cells(4)).to_have_text("333,333,334")
        self.publish([{**reading("d", 1), "partition": 0}] * 1001)
        self.fill(Field="air.celsius")
        page.reload()
        self.sees("the latest 1,000 records of each partition")

        self.api.create("many")
        self.publish([{"key": f"k{n % 13}", "value": str(n), "timestamp_ms": START_MS + n}
                      for n in range(3000)], "many")
        self.go("topics/many/chart")
        self.sees("each point is the mean of 4 ms; the 12 most frequent of 13 lines")
        self.fill(Filter_lines="k12")
        lines(("k12", "2,989", 12, "1,500.5", "2,989", 230))
        self.fill(Period="3600")
        self.sees("No records in this period")
        self.fill(Period="")
        self.publish([{"key": "k12", "value": "-1", "timestamp_ms": 5000},
                      {"key": "k12", "value": "7", "timestamp_ms": START_MS + 60_000}], "many")
        self.sees("1 with a timestamp far from the others left out")
        expect(self.cells(2)).to_have_text("7")
        self.publish(
            [{"key": "k12 once", "value": "900", "timestamp_ms": START_MS + 30_000}], "many"
        )
        expect(self.cells(2)).to_have_text(["7", "900"])
        self.assertTrue(page.evaluate(DRAWS_SECOND_LINE))

    def test_the_chart_leaves_out_aborted_records(self):
        self.api.create("t")
        producer = TransactionalProducer(self.enterContext(Client(self.node.address)), "id")
        for value, end in ("1", producer.commit), ("9", producer.abort):
            producer.send("t", value)
            end()
        self.open(self.node, "topics/t/chart")
        expect(self.cells(5)).to_have_text("1")

    def test_the_chart_of_a_long_period_ends_with_the_newest_record(self):
        self.api.create("t", 2)
        for first in range(0, 150_000, 50_000):
            self.api.ok("POST", "/v1/topics/t/records?lines=true&key=k",
                        "".join(f"{n}\n" for n in range(first, first + 50_000)))
        self.open(self.node, "topics/t/chart?period=3600")
        self.sees("the chart has only the newest")
        expect(self.cells(2)).to_have_text("149,999")
        smallest, count = (int(self.cells(n).text_content().replace(",", "")) for n in (3, 6))
        self.assertEqual(smallest + count, 150_000)


if __name__ == "__main__":
    main()
