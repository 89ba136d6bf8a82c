#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes the screenshots in docs/images, of three brokers with generated records.

With a folder as its argument it saves every screen there instead: wide and narrow, light and
dark, empty and full.
"""
import base64
import datetime
import itertools
import json
import math
import pathlib
import random
import subprocess
import sys
import threading
import time
import unittest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))
from leat_browser import NARROW, WIDE, BrowserTest, expect
from leat_gateway import ENVELOPES, Api
from leat_registry import Registry
from leat_system import ROOT, clean_environment, program
from leat_transactions import Client, TransactionalProducer

FOLDER = pathlib.Path(sys.argv[1]) if len(sys.argv) > 1 else None
ROOMS = {"kitchen": 21.5, "office": 20.2, "server-room": 24.0, "warehouse": 16.5}
TOPICS = {"readings": 3, "orders": 6, "payments": 6, "page-views": 12, "inventory": 3,
          "meters": 1, "prices": 1}
METER = {"type": "record", "name": "Meter", "fields": [{"name": "site", "type": "string"},
                                                       {"name": "watts", "type": "double"}]}
# Name, route, and what is clicked there.
SCREENS = [
    ("overview", "", None), ("topics", "topics", None), ("create", "topics", "Create topic"),
    ("records", "topics/orders/records", "td.value button >> nth=1"),
    ("live", "topics/readings/records?from=live", None),
    ("publish", "topics/orders/records", "Publish a record"),
    ("chart", "topics/readings/chart", None), ("partitions", "topics/orders/partitions", None),
    ("settings", "topics/orders/settings", None), ("groups", "groups", None),
    ("group", "groups/billing", None), ("reset", "groups/analytics", "Reset offsets"),
    ("brokers", "brokers", None), ("balance", "brokers", "Plan a balance"),
    ("users", "security/users", None), ("acls", "security/acls", None),
    ("add-acl", "security/acls", "Add ACLs"),
    ("check", "security/check?user=shop&operation=write&name=orders", None),
    ("events", "events", None),
    ("avro", "topics/meters/records?where=watts+>+300&columns=watts", "td.value button >> nth=0"),
    ("aborted", "topics/inventory/records", None), ("prices", "topics/prices/chart", None),
    ("trim", "topics/readings/records", "Trim"),
    ("delete-offsets", "groups/analytics", "Delete offsets"),
    ("broker", "brokers/2", None),
]
IN_DOCS = {"overview": "light", "chart": "dark", "records": "light", "reset": "light"}


def readings(now_s):
    return [{"key": room, "timestamp_ms": int(now_s * 1000), "value": json.dumps({
        "celsius": round(mean + math.sin(now_s / (18 + 6 * at) + at) + random.gauss(0, 0.06), 2),
        "humidity": round(45 + 4 * math.cos(now_s / 80 + at), 1)})}
        for at, (room, mean) in enumerate(ROOMS.items())]


def order():
    customer = f"customer-{random.randint(100, 999)}"
    return {"key": customer, "headers": [{"name": "source", "value": "shop"}], "value": json.dumps({
        "order": random.randint(10**5, 10**6), "customer": customer, "paid": random.random() < 0.8,
        "total": round(random.uniform(5, 200), 2), "currency": "EUR"})}


class Screenshots(BrowserTest):
    def feed(self, api, stop):
        for tick in itertools.takewhile(lambda _: not stop.wait(0.25), itertools.count()):
            wave = 1.5 + math.sin(time.time() / 7) + random.random() / 2
            if tick % 2 == 0:
                api.ok("POST", "/v1/topics/readings/records", json.dumps(readings(time.time())),
                       ENVELOPES)
            for topic, records in (("orders", [order() for _ in range(int(20 * wave))]),
                                   ("payments", [order() for _ in range(int(12 * wave))]),
                                   ("page-views", [order() for _ in range(int(150 * wave))])):
                api.ok("POST", f"/v1/topics/{topic}/records", json.dumps(records), ENVELOPES)

    def populate(self, cluster, api):
        history = [r for ago in range(240, 0, -1) for r in readings(time.time() - ago)]
        api.ok("POST", "/v1/topics/readings/records", json.dumps(history), ENVELOPES)
        cluster.ask("produce", "prices", "-i", "csv", input="Date,Close\n" + "".join(
            f"{datetime.date(2016, 1, 1) + datetime.timedelta(day)},"
            f"{50 + day / 40 + 9 * math.sin(day / 200) + random.random():.2f}\n"
            for day in range(3650)))
        cluster.ask("produce", "meters", "-i", "json", "--registry", self.registry.url,
                    input="".join(
            json.dumps({"key_base64": base64.b64encode((1000 + n % 7).to_bytes(8, "big")).decode(),
                        "value": json.dumps({"site": "north", "watts": 250 + n * 1.5})}) + "\n"
            for n in range(60)))
        with Client(*(node.address for node in cluster.nodes)) as client:
            producer = TransactionalProducer(client, "stock")
            for count, end in (5, producer.commit), (-500, producer.abort), (3, producer.commit):
                producer.send("inventory", json.dumps({"item": "pear", "count": count}))
                end()
        for user, rights in (("shop", ["--producer", "orders"]),
                             ("billing", ["--consumer", "pay*", "--group", "billing"])):
            cluster.ask("user", "add", user, input="example\n")
            cluster.ask("acl", "add", user, *rights)
        for group, topic, client in (("billing", "payments", "billing-1"),
                                     ("billing", "payments", "billing-2"),
                                     ("search-index", "page-views", "indexer")):
            consumer = subprocess.Popen(
                [program("leat"), "consume", topic, "-g", group, "-X", f"client.id={client}"],
                env=clean_environment(LEAT_BROKERS=cluster.addresses), stdout=subprocess.DEVNULL)
            self.addCleanup(consumer.wait)
            self.addCleanup(consumer.kill)
        stop = threading.Event()
        feeder = threading.Thread(target=self.feed, args=(Api(self, cluster.node(2)), stop))
        feeder.start()
        self.addCleanup(feeder.join)
        self.addCleanup(stop.set)

    def show(self, route, target, watch_ms):
        if route == "groups/analytics":  # not earlier, or its lag becomes a warning
            Api(self, self.node).ok("POST", "/v1/groups/analytics/reset",
                                    {"offset": "earliest", "topics": ["orders"]})
        self.go(route)
        self.page.wait_for_timeout(watch_ms)  # rates and trends need time
        if target:
            (self.page.locator(target) if ">>" in target
             else self.page.get_by_role("button", name=target, exact=True)).click()
            if target == "Reset offsets":
                self.fill(To="latest", Topic="orders")
            if target == "Trim":
                self.fill(Delete_records="offset", Offset="100")
            self.page.wait_for_timeout(600)
        expect(self.page.locator(".loading")).to_have_count(0)

    def save_all(self, state, screens, watch_ms):
        for name, route, target in screens:
            self.show(route, target, watch_ms)
            for width, viewport in ("wide", WIDE), ("narrow", NARROW):
                self.page.set_viewport_size(viewport)
                for theme in "light", "dark":
                    self.page.emulate_media(color_scheme=theme)
                    self.page.screenshot(path=FOLDER / f"{name}-{state}-{width}-{theme}.png")
            self.page.set_viewport_size(WIDE)
            self.page.keyboard.press("Escape")

    def test_screenshots(self):
        self.registry = self.enterContext(Registry())
        self.registry.add("meters-value", METER)
        cluster = self.loopback_cluster("--acl", "enforce", "--super.users", "User:ANONYMOUS",
                                        "--schema.registry.url", self.registry.url)
        api = Api(self, cluster.node(1))
        self.open(cluster.node(1))
        plain = [screen for screen in SCREENS if screen[2] is None]
        if FOLDER:
            self.save_all(
                "empty", [s for s in plain if not s[1].startswith(("topics/", "groups/"))], 400
            )
        for topic, partitions in TOPICS.items():
            api.create(topic, partitions, replication_factor=3, config={"retention.ms": "30d"})
        if FOLDER:
            self.save_all("empty", [("records", "topics/orders", None), *plain[2:4]], 400)
        self.populate(cluster, api)
        self.page.reload()
        if FOLDER:
            self.save_all("full", SCREENS[:1], 10_000)
            self.save_all("full", SCREENS[1:], 1500)
            cluster.node(3).kill()
            self.save_all(
                "degraded",
                [s for s in plain if s[0] in ("overview", "brokers", "partitions")],
                6000,
            )
            return
        for name, route, target in SCREENS:
            if name in IN_DOCS:
                self.page.emulate_media(color_scheme=IN_DOCS[name])
                self.show(route, target, 64_000 if name == "overview" else 4500)
                expect(self.page.get_by_text("Healthy", exact=True).first).to_be_visible()
                self.page.screenshot(path=ROOT / f"docs/images/console-{name}.png")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
