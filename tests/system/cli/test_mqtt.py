#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The tool and the HTTP API list, describe and delete MQTT sessions."""
import json
import pathlib
import urllib.parse

from leat_cluster import Cluster
from leat_gateway import Api
from leat_login import PASSWORD, USER, login, secured
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import SystemTest, main, until

REFUSED, USAGE, FORBIDDEN, NOT_FOUND = 1, 2, 4, 5
ADMINISTRATIVE_ACTION = 0x98
SESSIONS = "/v1/mqtt/sessions"
ODD_IDS = ["a/b?c#d%2F", "\"quoted\" 'twice' \\", "line\nbreak\ttab\x1b[2J", "-n", "..",
           "é" * 8000]


def session_path(client_id):
    return f"{SESSIONS}/{urllib.parse.quote(client_id, safe='')}"


class SessionsTest(SystemTest):
    options = ()

    def leat(self, *words, code=0):
        done = self.node.leat(*self.options, "mqtt", *words)
        self.assertEqual(done.returncode, code, done.stderr)
        return done.stdout + done.stderr

    def items(self, verb, *words):
        return json.loads(self.leat(verb, "-o", "json", "--", *words))["items"]

    def listed(self, *words):
        return [row["client_id"] for row in self.items("list", *words)]

    def pages(self, **query):
        api, pages, after = Api(self, self.node), [], ""
        while after is not None:
            page = api.ok("GET", f"{SESSIONS}?{urllib.parse.urlencode({**query, 'after': after})}")
            pages.append([row["client_id"] for row in page["sessions"]])
            after = page["next"]
        return pages


class OneBroker(SessionsTest):
    def setUp(self):
        super().setUp()
        self.node = self.broker(args=SUBSCRIPTIONS)
        self.api = Api(self, self.node)

    def device(self, client_id, **options):
        return Device(self, self.node).open(client_id, keep=True, **options)

    def test_state_filters_messages_in_flight_and_backlog_are_shown(self):
        self.assertEqual((self.listed(), self.pages()), ([], [[]]))
        online, away = self.device("online", will=("gone", "x")), self.device("away")
        online.subscribe("a/#", qos=1)
        away.subscribe("a/+", "with blank", qos=1)
        away.leave()
        publisher = self.device("publisher")
        for _ in range(3):
            publisher.publish("a/b", b"x")
            online.message(acknowledge=False)
        columns = ("client_id", "user", "state", "filters", "in_flight", "backlog")
        until(lambda: [[row[c] for c in columns] for row in self.items("list", "[ao]*")] == [
            ["away", "ANONYMOUS", "offline", 2, 0, 3],
            ["online", "ANONYMOUS", "connected", 1, 3, 0]])
        row, = self.items("describe", "away")
        self.assertEqual((row["broker"], row["expiry"], row["will"], sorted(row["subscriptions"])),
                         (None, 3_600_000, False, ["a/+", "with blank"]))
        self.assertEqual(self.items("describe", "publisher")[0]["subscriptions"], [])
        self.assertIn("away\tANONYMOUS\toffline\t-\t", self.leat("list", "-o", "tsv"))
        self.assertIn("a/#", self.leat("describe", "online"))
        until(lambda: self.node.leat("__complete", "zsh", "--", "2", "mqtt", "delete", "")
              .stdout == "words\0away\0online\0publisher\0")
        row, = self.items("describe", "online")
        self.assertEqual(self.api.ok("GET", session_path("online")), {
            "client_id": "online", "principal": "User:ANONYMOUS", "host": row["host"],
            "broker": row["broker"], "since_ms": row["since"], "expiry_ms": 3_600_000,
            "has_will": True, "filter_count": 1, "filters": ["a/#"], "in_flight": 3, "backlog": 0})

    def test_a_delete_asks_closes_the_connection_and_drops_the_will(self):
        watcher, device = self.device("watcher"), self.device("device", will=("gone", "x"))
        watcher.subscribe("gone")
        device.subscribe("a/#")
        until(lambda: self.items("describe", "device")[0]["filters"] == 1)
        self.leat("delete", "device", code=USAGE)
        self.assertIn("with 1 filter, and close its connection",
                      self.leat("delete", "device", "-n"))
        device.ping()
        self.leat("delete", "device", "-y")
        self.assertEqual(device.reason(), ADMINISTRATIVE_ACTION)
        self.assertEqual(self.listed(), ["watcher"])
        self.assertFalse(self.device("device").present)
        watcher.ping()

    def test_missing_sessions_and_invalid_requests_are_refused(self):
        for words in (["describe"], ["delete", "-n"], ["delete", "-y"]):
            self.assertIn("no MQTT session", self.leat(*words, "nobody", code=NOT_FOUND))
            self.leat(*words, "", code=USAGE)
        for method in ("GET", "DELETE"):
            self.api.fails(404, "RESOURCE_NOT_FOUND", method, session_path("nobody"))
        for rest in ("?limit=0", "?limit=1001", "?after=%FF", "?contains=%00", "/%FF", "/a%00"):
            self.assertEqual(self.api.request("GET", SESSIONS + rest).status, 400, rest)

    def test_any_text_is_a_client_id(self):
        for client_id in ODD_IDS:
            device = self.device(client_id)
            device.subscribe(ODD_IDS[1])
            device.leave()
        self.assertEqual(self.listed(), sorted(ODD_IDS))
        self.assertEqual(self.pages(limit=1), [[each] for each in sorted(ODD_IDS)])
        self.assertEqual(self.leat("list", "-o", "tsv", "--no-header").count("\n"), len(ODD_IDS))
        self.assertLess(len(self.leat("list")), 4000)
        for client_id in ODD_IDS:
            self.assertEqual(self.items("describe", client_id)[0]["subscriptions"], [ODD_IDS[1]])
            self.assertEqual(self.api.ok("GET", session_path(client_id))["client_id"], client_id)
        for at, client_id in enumerate(ODD_IDS):
            if at % 2:
                self.api.ok("DELETE", session_path(client_id))
            else:
                self.leat("delete", "-y", "--", client_id)
        self.assertEqual(self.listed(), [])

    def test_pages_are_limited_in_bytes_and_have_each_session_once(self):
        ids = [f"{n:03}" + "x" * 16000 for n in range(320)]
        for client_id in ids:
            self.device(client_id).drop()
        self.assertEqual(self.listed(), ids)
        pages = self.pages(limit=1000)
        self.assertEqual([each for page in pages for each in page], ids)
        self.assertEqual(max(map(len, pages)), 32)
        self.assertEqual(self.pages(contains="19X", limit=3), [ids[19:300:100], [ids[319]]])


class Permissions(SessionsTest):
    def test_listing_needs_describe_and_deleting_needs_alter_on_the_cluster(self):
        self.node = self.broker(args=secured(
            pathlib.Path(self.directory), None, *SUBSCRIPTIONS, "--acl", "enforce",
            "--super.users", f"User:{USER}"))

        def administer(*words):
            self.node.leat(*login(USER, PASSWORD), *words, input="long-password\n", check=True)

        administer("user", "add", "bob")
        Device(self, self.node).open("device", keep=True, user=USER, password=PASSWORD).leave()
        self.options = login("bob", "long-password")
        for words in (["list"], ["describe", "device"], ["describe", "nobody"]):
            self.leat(*words, code=FORBIDDEN)
        administer("acl", "add", "bob", "describe", "cluster")
        self.assertEqual(self.items("list")[0]["user"], USER)
        self.leat("delete", "device", "-y", code=FORBIDDEN)
        administer("acl", "add", "bob", "alter", "cluster")
        self.leat("delete", "device", "-y")


class OlderLevel(SessionsTest):
    def test_the_refusal_names_the_upgrade(self):
        self.node = self.broker(args=[*SUBSCRIPTIONS, "--cluster.id", "00000003" + "ab" * 12])
        api = Api(self, self.node)
        self.assertIn("leat cluster upgrade", self.leat("list", code=REFUSED))
        api.fails(409, "FEATURE_UPDATE_FAILED", "GET", SESSIONS)
        self.assertFalse(api.ok("GET", "/v1/session")["mqtt"])


class ThreeBrokers(SessionsTest):
    def test_any_broker_lists_and_deletes_the_sessions_of_all(self):
        cluster = Cluster(self.directory, 3, args=SUBSCRIPTIONS)
        self.brokers.extend(cluster.nodes)
        cluster.start()
        devices = {f"d{n:02}": Device(self, cluster.nodes[n % 3]).open(f"d{n:02}", keep=True)
                   for n in range(30)}
        for self.node in cluster.nodes:
            self.assertEqual(len({row["broker"] for row in self.items("list")}), 3)
            self.assertEqual([each for page in self.pages(limit=7) for each in page], [*devices])
            by_tool, by_http = devices.popitem(), devices.popitem()
            self.leat("delete", by_tool[0], "-y")
            Api(self, self.node).ok("DELETE", session_path(by_http[0]))
            self.assertEqual({by_tool[1].reason(), by_http[1].reason()}, {ADMINISTRATIVE_ACTION})
        self.assertEqual(self.listed(), [*devices])


if __name__ == "__main__":
    main()
