#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The routes for operators: searches, settings, users, ACLs, events, moves, and http.access."""
import json
import re

from leat_cluster import ClusterTest
from leat_gateway import ENVELOPES, Api
from leat_login import PASSWORD, USER, login
from leat_system import ROOT, main, until
from test_access import AccessTest, basic

RECORDS = "/v1/topics/t/records"
READ = {"principal": "User:bob", "operation": "read", "resource": "topic", "name": "t"}


class OneBroker(ClusterTest):
    def test_a_search_examines_at_most_its_limit(self):
        api = Api(self, self.broker())
        api.create("t")
        window = 16 * 1024
        api.ok("POST", RECORDS, json.dumps([
            {"key": "a", "value": "Pear"}, {"key": "pears", "value": None}, {"value": "fig"},
            {"key": "", "value": "", "headers": [{"name": "fruit", "value": "PEAR"}]},
            *({"key": "a", "value": "x" * at + "peaR"} for at in range(window - 4, window + 1)),
            {"key": "a", "value": "x" * (3 * window) + "pea"}]), ENVELOPES)

        def found(query):
            page = api.ok("GET", f"{RECORDS}?partition=0&{query}")
            return [r["offset"] for r in page["records"]], page["examined"], page["next_offset"]

        self.assertEqual(found("contains=pEar"), ([0, 1, 3, 4, 5, 6, 7, 8], 10, 10))
        self.assertEqual(found("contains=pear&key=a&limit=5"), ([0, 4], 5, 5))
        self.assertEqual(found("key="), ([3], 10, 10))
        self.assertEqual(found("contains=plum&offset=8"), ([], 2, 10))
        self.assertEqual(found("contains=" + "x" * 1024)[0], [4, 5, 6, 7, 8, 9])
        api.fails(400, "INVALID_REQUEST", "GET", f"{RECORDS}?contains=" + "x" * 1025)

    def test_settings_say_where_they_come_from(self):
        api = Api(self, self.broker())
        api.create("t", config={"retention.ms": 5000})
        rows = {row["name"]: row for row in api.ok("GET", "/v1/topics/t/settings")["settings"]}
        self.assertEqual((rows["retention.ms"]["origin"], rows["segment.bytes"]["origin"]),
                         ("topic", "default"))
        self.assertNotEqual(rows["retention.ms"]["value"], rows["retention.ms"]["default"])
        api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "GET", "/v1/topics/u/settings")

    def test_http_access_refuses_every_change_that_it_does_not_allow(self):
        routes = re.findall(r'^ROUTE\((\w+), "(.*?)"',
                            (ROOT / "broker/core/rest/routes.def").read_text(), re.M)
        of_records = {RECORDS, "/v1/groups/t/offsets", "/topics/t", "/topics/t/partitions/t"}
        for access, allowed in ("read-only", set()), ("records", of_records):
            api = Api(self, self.broker(access, args=["--http.access", access]))
            self.assertEqual(api.ok("GET", "/v1/session")["access"], access)
            changes = [(method, re.sub(r"{\w+}", "t", path)) for method, path in routes
                       if method != "GET"]
            self.assertEqual({path for method, path in changes if
                              api.request(method, path, "a").body.get("error") != "READ_ONLY"},
                             allowed)


class Security(AccessTest):
    def setUp(self):
        super().setUp()
        self.start_with_logins("--acl", "enforce")
        self.api = Api(self, self.node, basic(USER, PASSWORD))
        self.bob = Api(self, self.node, basic("bob", "secret"))

    def test_users(self):
        api, carol = self.api, {"name": "carol ü", "password": "ä" * 512}
        path = "/v1/users/carol%20%C3%BC"
        api.ok("POST", "/v1/users", carol)
        api.fails(409, "USER_EXISTS", "POST", "/v1/users", {**carol, "password": "other"})
        self.assertIn({"name": "carol ü", "mechanisms": ["SCRAM-SHA-256", "SCRAM-SHA-512"]},
                      api.ok("GET", "/v1/users")["users"])
        session = Api(self, self.node, basic(*carol.values())).ok("GET", "/v1/session")
        self.assertEqual((session["principal"], session["administrator"]), ("User:carol ü", False))
        api.fails(400, "INVALID_REQUEST", "PATCH", path, {"password": "x" * 1025})
        api.ok("PATCH", path, {"password": "new"})
        Api(self, self.node, basic(*carol.values())).fails(
            401, "AUTHENTICATION_FAILED", "GET", "/v1/session")
        self.assertEqual(self.node.leat("topic", "list", *login("carol ü", "new")).returncode, 0)
        api.ok("DELETE", path)
        api.fails(404, "RESOURCE_NOT_FOUND", "DELETE", path)
        api.fails(404, "RESOURCE_NOT_FOUND", "PATCH", path, {"password": "new"})

    def test_acls(self):
        api = self.api
        check = "/v1/acls/check?principal=User:bob&operation=read&resource=topic&name=t"
        self.assertFalse(api.ok("GET", check)["allowed"])
        api.ok("PATCH", "/v1/acls", {"add": [READ, {**READ, "pattern": "prefixed"}]})
        self.assertTrue(api.ok("GET", check)["allowed"])
        self.bob.ok("GET", RECORDS)
        # As filters, these would remove more than one ACL.
        for wide in {"name": ""}, {"principal": ""}, {"host": ""}, {"operation": "any"}:
            api.fails(400, "INVALID_REQUEST", "PATCH", "/v1/acls", {"remove": [{**READ, **wide}]})
        api.fails(400, "INVALID_REQUEST", "PATCH", "/v1/acls", {"add": [READ] * 1001})
        api.ok("PATCH", "/v1/acls", {"remove": [READ] * 1000})
        self.assertEqual(api.ok("GET", "/v1/acls"), {"mode": "enforce", "acls": [
            {**READ, "pattern": "prefixed", "permission": "allow", "host": "*"}]})

    def test_a_user_without_rights_is_refused_and_that_is_an_event(self):
        for method, path, body in (
                ("GET", "/v1/users", None), ("GET", "/v1/acls", None), ("GET", "/v1/events", None),
                ("GET", "/v1/balance", None), ("POST", "/v1/elections", None),
                ("GET", "/v1/acls/check?principal=User:a&operation=read&resource=cluster", None),
                ("POST", "/v1/users", {"name": "eve", "password": "x"}),
                ("PATCH", f"/v1/users/{USER}", {"password": "x"}),
                ("DELETE", f"/v1/users/{USER}", None), ("PATCH", "/v1/acls", {"add": [READ]}),
                ("PATCH", "/v1/brokers/1", {"draining": True}),
                ("POST", "/v1/moves", {"moves": [{"topic": "t", "partition": 0, "to": [1]}]})):
            self.bob.fails(403, "CLUSTER_AUTHORIZATION_FAILED", method, path, body)
        broker, = self.api.ok("GET", "/v1/events?limit=1000")["brokers"]
        self.assertEqual([e["principal"] for e in broker["events"] if e["event"] == "denied"],
                         ["User:bob"] * 12)


class Moves(ClusterTest):
    def test_moves_balance_and_events(self):
        cluster = self.cluster(3, args=["--http.allow.anonymous", "true"])
        api = Api(self, cluster.node(2))

        def replicas():
            return [p["replicas"] for p in api.ok("GET", "/v1/topics/t")["partitions"]]

        def move(*moves, **more):
            return api.ok("POST", "/v1/moves", {"moves": moves, **more})

        def at_rest():
            return api.ok("GET", "/v1/moves") == {"moves": []}

        api.create("t", 3, replication_factor=1)
        until(lambda: not move(*({"topic": "t", "partition": n, "to": [1]}
                                 for n in range(3)))["refused"], 60, "the moves")
        until(lambda: replicas() == [[1]] * 3, 60, "all on one broker")
        api.ok("POST", f"{RECORDS}?partition=0&lines=true", ("x" * 999 + "\n") * 5000)

        slow = {"topic": "t", "partition": 0, "to": [3]}
        self.assertEqual(move({**slow, "from": [2]})["changed"], 0)
        self.assertEqual(move(slow, rate=1000), {"refused": [], "changed": 1})
        row, = until(lambda: api.ok("GET", "/v1/moves")["moves"], 30, "the move")
        self.assertEqual((row["adding"], row["removing"], row["rate"]), ([3], [1], 1000))
        self.assertTrue(0 < row["bytes_left"] <= row["size_bytes"])
        api.fails(409, "CANNOT_BALANCE", "GET", "/v1/balance")
        api.fails(400, "INVALID_REQUEST", "POST", "/v1/moves", {"moves": [slow] * 501})
        move({"topic": "t", "partition": 0, "cancel": True})
        until(at_rest, 30, "the cancellation")

        plan = api.ok("GET", "/v1/balance")["moves"]
        self.assertEqual(move(*plan)["refused"], [])
        until(lambda: sorted(replicas()) == [[1], [2], [3]], 60, "the balance")
        self.assertEqual(api.ok("POST", "/v1/elections")["refused"], [])
        api.ok("PATCH", "/v1/brokers/3", {"draining": True})
        until(lambda: [3] not in replicas() and at_rest(), 60, "the drain")
        api.fails(404, "BROKER_UNKNOWN", "PATCH", "/v1/brokers/9", {"draining": True})
        self.assertEqual(len(api.values("t")), 5000)

        cluster.node(3).kill()
        seen = {b["id"]: (b["answered"], len(b["events"]))
                for b in api.ok("GET", "/v1/events?limit=2")["brokers"]}
        self.assertEqual(seen, {1: (True, 2), 2: (True, 2), 3: (False, 0)})


if __name__ == "__main__":
    main()
