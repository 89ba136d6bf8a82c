#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""/v1/stats: sizes, traffic and lag, from any broker and while one does not answer."""
import pathlib

from leat_cluster import ClusterTest
from leat_gateway import Api
from leat_login import PASSWORD, USER, Issuer, login, secured
from leat_stats import HOUR_MS, basic, commit, publish
from leat_system import main, until


def by_name(api, what):
    return {row["name"]: row for row in api.ok("GET", f"/v1/stats/{what}")[what]}


def hours(row):
    return None if row["lag_ms"] is None else round(row["lag_ms"] / HOUR_MS)


def lags(api):
    groups = api.ok("GET", "/v1/stats/groups")["groups"] or []
    return {row["name"]: (row["lag"], hours(row)) for row in groups}


def pause(node):
    """A thread may answer a request between the signal and its delivery."""
    node.pause()
    tasks = pathlib.Path(f"/proc/{node.process.pid}/task")
    until(lambda: all("State:\tT" in (task / "status").read_text() for task in tasks.iterdir()))


class OneBroker(ClusterTest):
    def test_a_topic_has_its_records_size_and_traffic(self):
        api = Api(self, self.broker())
        api.create("t", 2)
        api.create("idle")
        publish(api, "t", 1, 0, 0, 0)
        api.ok("GET", "/v1/topics/t/records?offset=earliest")
        topics = by_name(api, "topics")
        self.assertEqual(list(topics), ["t", "idle"])
        size = topics["t"]["size_bytes"]
        self.assertGreater(size, 300)
        self.assertEqual(topics["t"], {
            "name": "t", "partitions": 2, "replication": 1, "under_replicated": 0, "offline": 0,
            "records": 3, "size_bytes": size, "produced_records": 3, "produced_bytes": size,
            "fetched_bytes": size})
        self.assertEqual([topics["idle"][key] for key in ("records", "fetched_bytes")], [0, 0])
        self.assertEqual(api.ok("GET", "/v1/stats/topics?topic=t")["topics"], [{
            **topics["t"],
            "logs": [{"partition": 0, "start_offset": 0, "end_offset": 0, "size_bytes": 0},
                     {"partition": 1, "start_offset": 0, "end_offset": 3, "size_bytes": size}]}])
        until(lambda: api.ok("GET", "/v1/stats/brokers")["brokers"][0]["disk_bytes"])
        broker, = api.ok("GET", "/v1/stats/brokers")["brokers"]
        self.assertEqual((broker["reachable"], broker["produced_records"], broker["fetched_bytes"]),
                         (True, 3, size))
        self.assertGreater(broker["disk_bytes"], broker["free_bytes"])
        for name in "other", "__groups":
            api.fails(404, "UNKNOWN_TOPIC_OR_PARTITION", "GET", f"/v1/stats/topics?topic={name}")
        api.fails(400, "INVALID_TOPIC", "GET", "/v1/stats/topics?topic=t%00")
        api.fails(400, "INVALID_GROUP", "GET", "/v1/stats/groups?group=")
        api.fails(404, "GROUP_NOT_FOUND", "GET", "/v1/stats/groups?group=g")

    def test_lag_is_the_age_of_the_first_unread_batch_in_memory_and_on_disk(self):
        broker = self.broker()
        api = Api(self, broker)
        api.create("t", 3)
        publish(api, "t", 0, 9 * HOUR_MS, 7 * HOUR_MS, 5 * HOUR_MS)
        publish(api, "t", 0, 3 * HOUR_MS)
        publish(api, "t", 1, 2 * HOUR_MS)
        for offset in range(6):
            commit(api, f"g{offset}", "t", {0: offset})
        commit(api, "both", "t", {0: 3, 1: 0})
        # The record of partition 1 counts without a commit too, but has no age then.
        expected = {"g0": (5, 9), "g1": (4, 9), "g2": (3, 9), "g3": (2, 3), "g4": (1, 0),
                    "g5": (1, 0), "both": (2, 3)}
        self.assertEqual(lags(api), expected)
        api = Api(self, broker.restart())
        until(lambda: lags(api) == expected)
        group, = api.ok("GET", "/v1/stats/groups?group=both")["groups"]
        self.assertEqual((group["state"], group["members"], group["topics"]), ("empty", 0, ["t"]))
        self.assertEqual([(o["topic"], o["partition"], o["offset"], o["end_offset"], o["lag"],
                           hours(o)) for o in group["offsets"]],
                         [("t", 0, 3, 4, 1, 3), ("t", 1, 0, 1, 1, 2)])

    def test_the_lag_of_many_stalled_groups_becomes_exact_and_is_never_too_young(self):
        broker = self.broker()
        api = Api(self, broker)
        api.create("t", 8)
        for offset in range(20):
            for partition in range(8):
                publish(api, "t", partition, (30 - offset) * HOUR_MS)
            commit(api, f"g{offset}", "t", dict.fromkeys(range(8), offset))
        expected = {f"g{offset}": (8 * (20 - offset), 30 - offset) for offset in range(20)}
        api = Api(self, broker.restart())

        def is_exact():
            found = lags(api)
            for name, (records, age) in found.items():
                self.assertIn(records, (None, expected[name][0]))
                self.assertTrue(age is None or age >= expected[name][1], found)
            return found == expected

        until(is_exact)

    def test_large_topics_and_groups_take_several_pages(self):
        api = Api(self, self.broker())
        api.create("wide", 2100)
        api.create("narrow")
        publish(api, "wide", 2099, 0, 0)
        commit(api, "all", "wide", dict.fromkeys(range(2100), 0))
        names = [f"{n} " + "x" * 2000 for n in range(70)]
        for name in "all", *names:
            commit(api, name, "narrow", {0: 0})
        wide, = api.ok("GET", "/v1/stats/topics?topic=wide")["topics"]
        self.assertEqual([log["end_offset"] for log in wide["logs"]], [0] * 2099 + [2])
        groups = api.ok("GET", "/v1/stats/groups")["groups"]
        self.assertCountEqual(
            [(group["name"], group["topics"], group["lag"]) for group in groups],
            [("all", ["wide", "narrow"], 2), *((n, ["narrow"], 0) for n in names)])
        offsets = api.ok("GET", "/v1/stats/groups?group=all")["groups"][0]["offsets"]
        self.assertEqual([row["partition"] for row in offsets], [*range(2100), 0])

    def test_a_user_sees_only_what_it_may_describe(self):
        directory = pathlib.Path(self.directory)
        broker = self.broker(args=secured(directory, Issuer(directory), "--acl", "enforce",
                                          "--super.users", f"User:{USER}"))
        admin, bob = (Api(self, broker, basic(*who)) for who in ((USER, PASSWORD), ("bob", "b")))
        for words in "user add bob", "acl add bob describe open group:open":
            done = broker.leat(*words.split(), *login(USER, PASSWORD), input="b\n")
            self.assertEqual(done.returncode, 0, done.stderr)
        for topic in "open", "secret":
            admin.create(topic)
            publish(admin, topic, 0, 0)
            for group in "open", "secret":
                commit(admin, group, topic, {0: 0})
        self.assertEqual(list(by_name(bob, "topics")), ["open"])
        self.assertEqual([(name, g["topics"], g["lag"])
                          for name, g in by_name(bob, "groups").items()],
                         [("open", ["open"], 1)])
        self.assertEqual(by_name(admin, "groups")["secret"]["lag"], 2)
        for name in "secret", "absent":
            bob.fails(403, "TOPIC_AUTHORIZATION_FAILED", "GET", f"/v1/stats/topics?topic={name}")
            bob.fails(403, "GROUP_AUTHORIZATION_FAILED", "GET", f"/v1/stats/groups?group={name}")
        bob.fails(403, "CLUSTER_AUTHORIZATION_FAILED", "GET", "/v1/stats/brokers")
        self.assertEqual(Api(self, broker).request("GET", "/v1/stats/topics").status, 401)


class ThreeBrokers(ClusterTest):
    def test_every_broker_reports_the_cluster_and_survives_a_paused_one(self):
        # The session is long, so that the paused broker keeps its partitions.
        cluster = self.cluster(3, args=["--http.allow.anonymous", "true",
                                        "--broker.session.timeout.ms", "60000"])
        cluster.create("t", 3)
        apis = {node.id: Api(self, node) for node in cluster.nodes}
        for partition in range(3):
            publish(apis[1], "t", partition, HOUR_MS, 0)
        commit(apis[1], "g", "t", dict.fromkeys(range(3), 0))
        for api in apis.values():
            topic, group = by_name(api, "topics")["t"], by_name(api, "groups")["g"]
            self.assertEqual((topic["records"], topic["produced_records"], topic["size_bytes"]),
                             (6, 6, topic["produced_bytes"]))
            self.assertEqual((group["lag"], hours(group)), (6, 1))
            self.assertEqual([(b["id"], b["produced_records"])
                              for b in api.ok("GET", "/v1/stats/brokers")["brokers"]],
                             [(1, 2), (2, 2), (3, 2)])

        self.assertEqual([node.metrics()["leat_replication_duration_seconds_count"]
                          for node in cluster.nodes], [1, 1, 1])

        coordinator = cluster.coordinator("g").id
        idle = next(name for name in (f"idle{n}" for n in range(100))
                    if cluster.coordinator(name).id == coordinator)
        asked, other = (node_id for node_id in apis if node_id != coordinator)
        api, lost = apis[asked], next(p for p, at in cluster.leaders("t").items() if at == other)
        commit(api, idle, "t", {0: 2, 1: 2, 2: 2})
        sample = cluster.node(coordinator).metrics
        until(lambda: sample().get(f'leat_group_lag_records{{group="{idle}",topic="t"}}') == 0)
        until(lambda: cluster.node(asked).metrics().get("leat_groups_lag_records") == 0)
        pause(cluster.node(other))
        until(lambda: sample()["leat_sample_complete"] == 0)
        until(lambda: sample()["leat_groups_lag_records"] == 4)
        self.assertEqual([name for name in sample() if f'group="{idle}"' in name], [])
        answer = api.ok("GET", "/v1/stats/topics?topic=t")
        topic, = answer["topics"]
        self.assertEqual((answer["unreachable"], topic["records"], topic["produced_bytes"]),
                         ([other], None, None))
        self.assertEqual([log["end_offset"] for log in topic["logs"]],
                         [None if partition == lost else 2 for partition in range(3)])
        group, = api.ok("GET", "/v1/stats/groups?group=g")["groups"]
        self.assertEqual((group["lag"], group["lag_ms"]), (None, None))
        self.assertEqual([(b["reachable"], b["log_bytes"] is not None)
                          for b in api.ok("GET", "/v1/stats/brokers")["brokers"]],
                         [(node_id != other,) * 2 for node_id in apis])
        cluster.node(other).resume()
        until(lambda: by_name(api, "topics")["t"]["records"] == 6)
        pause(cluster.node(coordinator))
        answer = api.ok("GET", "/v1/stats/groups")
        self.assertEqual((answer["groups"], answer["unreachable"]), (None, [coordinator]))


if __name__ == "__main__":
    main()
