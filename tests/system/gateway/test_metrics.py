#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Histograms, topics and groups on /metrics, and the page /metrics/kafka."""
import http.client
import pathlib
import socket
import subprocess
from concurrent.futures import ThreadPoolExecutor, wait

from leat_cluster import ClusterTest
from leat_gateway import Api, address_of
from leat_login import PASSWORD, USER, Issuer, login, secured
from leat_stats import HOUR_MS, basic, commit, publish
from leat_system import main, until

ODD_GROUP, ODD_LABEL = 'a"b\\c} ü', 'a\\"b\\\\c} ü'
# The only advice of promtool's that is not followed: released names stay.
RELEASED_NAME = (b'leat_journal_write_microseconds_total use base unit "seconds" instead of '
                 b'"microseconds"\n')


def kafka_page(api, query=""):
    lines = api.ok("GET", f"/metrics/kafka?{query}").decode().splitlines()
    rows = [line.rsplit(" ", 1) for line in lines if not line.startswith("#")]
    assert len(dict(rows)) == len(rows), "a series is there twice"
    return {name: int(value) for name, value in rows}


def next_sample(broker):
    """/metrics, with a sample that was begun after this call."""
    for _ in range(2):
        before = broker.metrics().get("leat_sample_time_seconds")
        until(lambda before=before: broker.metrics().get("leat_sample_time_seconds") != before)
    return broker.metrics()


def named(page):
    return {name: value for name, value in page.items() if 'topic="' in name}


class Metrics(ClusterTest):
    def lagging(self, broker, headers=None, group="g"):
        api = Api(self, broker, headers)
        api.create("t", 2)
        publish(api, "t", 1, 2 * HOUR_MS, HOUR_MS, 0)
        commit(api, group, "t", {1: 1})
        return api

    def test_topics_groups_and_histograms(self):
        broker = self.broker()
        api = self.lagging(broker, group=ODD_GROUP)
        api.ok("GET", "/v1/topics/t/records?offset=earliest")
        page = next_sample(broker)
        size, group = page["leat_produced_bytes_total"], f'{{group="{ODD_LABEL}",topic="t"}}'
        age_s = page["leat_groups_lag_max_seconds"]
        self.assertEqual(round(age_s / 3600), 2)  # of the batch's first record
        self.assertEqual(named(page), {
            'leat_topic_produced_records_total{topic="t"}': 3,
            'leat_topic_produced_bytes_total{topic="t"}': size,
            'leat_topic_fetched_bytes_total{topic="t"}': size,
            'leat_topic_size_bytes{topic="t"}': size,
            "leat_group_lag_records" + group: 2, "leat_group_lag_seconds" + group: age_s})
        commit(api, ODD_GROUP, "t", {1: 1})  # the first is repeated while the coordinator loads
        commits = 'leat_request_duration_seconds_count{api="offset_commit"}'
        self.assertEqual(next_sample(broker)[commits] - page[commits], 1)
        self.assertEqual(page['leat_request_duration_seconds_count{api="produce"}'], 1)
        for kind in "produce", "offset_commit":
            self.assertGreater(page[f'leat_request_duration_seconds_sum{{api="{kind}"}}'], 0)
        self.assertGreater(page["leat_journal_write_duration_seconds_count"], 0)
        self.assertEqual(page["leat_replication_duration_seconds_count"], 0)
        for path, expected in ("/metrics", (3, RELEASED_NAME)), ("/metrics/kafka", (0, b"")):
            done = subprocess.run(["promtool", "check", "metrics"], input=api.ok("GET", path),
                                  capture_output=True, check=False, timeout=60)
            self.assertEqual((done.returncode, done.stdout + done.stderr), expected)

    def test_the_names_of_kafka_exporter(self):
        broker = self.broker()
        api = self.lagging(broker)
        node_id = api.ok("GET", "/v1/brokers")["brokers"][0]["id"]
        summary = {
            "leat_kafka_series_omitted": 0, "leat_kafka_brokers_missing": 0,
            "leat_kafka_groups_listed": 1, "kafka_brokers": 1,
            f'kafka_broker_info{{address="{broker.address}",id="{node_id}"}}': 1,
            'kafka_topic_partitions{topic="t"}': 2,
            'kafka_consumergroup_members{consumergroup="g"}': 0,
            'kafka_consumergroup_current_offset_sum{consumergroup="g",topic="t"}': 1,
            'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}': 2}
        partitions = {
            f'kafka_topic_partition_{name}{{topic="t",partition="{number}"}}': value
            for number, end in enumerate((0, 3)) for name, value in {
                "current_offset": end, "oldest_offset": 0, "leader": node_id,
                "leader_is_preferred": 1, "replicas": 1, "in_sync_replica": 1,
                "under_replicated_partition": 0}.items()}
        offsets = {
            f'kafka_consumergroup_{name}{{consumergroup="g",topic="t",partition="{number}"}}': value
            for name, values in {"current_offset": (-1, 1), "lag": (-1, 2)}.items()
            for number, value in enumerate(values)}
        self.assertEqual(kafka_page(api), summary | partitions | offsets)
        self.assertEqual(kafka_page(api, "partitions=false&topic_prefix=t&group_prefix=g"), summary)
        self.assertEqual(named(kafka_page(api, "topic_prefix=u")), {})
        self.assertNotIn("consumergroup=", "".join(kafka_page(api, "group_prefix=h")))
        api.fails(400, "INVALID_REQUEST", "GET", "/metrics/kafka?partitions=1")
        api.fails(400, "INVALID_REQUEST", "GET", "/metrics/kafka?topic_prefix=%00")

    def test_series_beyond_the_limits_are_counted(self):
        broker = self.broker(args=["--metrics.series.max", "8", "--metrics.kafka.series.max", "30"])
        api = self.lagging(broker)
        api.create("u", 3)
        api.create("v", 1)
        for group in "x" * 512, "h", "i":  # a long name counts three times
            commit(api, group, "t", {1: 0})
        page = next_sample(broker)
        self.assertEqual({name.partition("{")[2] for name in named(page)},
                         {'topic="t"}', 'group="g",topic="t"}', 'group="h",topic="t"}'})
        self.assertEqual((page["leat_series_omitted"], page["leat_groups_lag_records"]), (12, 11))
        page = kafka_page(api)
        written = [name for name in page if 'topic="' in name or "consumergroup=" in name]
        self.assertLessEqual(len(written), 30)
        self.assertEqual(len(written) + page["leat_kafka_series_omitted"], 3 + 6 * 7 + 4 * 7)

    def test_a_large_page_waits_for_its_reader_and_a_broker_that_stops_leaves_it_incomplete(self):
        broker = self.broker()
        api = Api(self, broker)
        api.create("t", 500)
        for group in "ab":
            commit(api, group * 10000, "t", {0: 0})  # 20 MB of text
        self.assertEqual(len(kafka_page(api)), 5 + 1 + 500 * 7 + 2 * (3 + 500 * 2))
        reader = http.client.HTTPConnection(*address_of(broker, "http"), timeout=60)
        self.addCleanup(reader.close)
        reader.connect()
        reader.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
        reader.request("GET", "/metrics/kafka")
        response = reader.getresponse()
        self.addCleanup(response.close)
        next_sample(broker)
        broker.process.terminate()
        broker.event("broker.stopping")
        self.assertRaises((http.client.IncompleteRead, ConnectionError), response.read)
        self.assertEqual(broker.wait(), 0)

    def test_slow_readers_hold_up_only_further_readers_and_stalled_ones_none(self):
        broker = self.broker(args=["--shards", "1"])
        api = Api(self, broker)
        api.create("t", 500)
        for group in "ab":
            commit(api, group * 10000, "t", {0: 0})  # 20 MB of text
        readers = [api.new_connection() for _ in range(5)]
        for reader in readers:
            reader.connect()
            reader.sock.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)

        def start(reader):
            reader.request("GET", "/metrics/kafka")
            response = reader.getresponse()
            self.addCleanup(response.close)
            self.assertEqual(response.status, 200)
            return response

        responses = [start(reader) for reader in readers[:2]]
        for path in "brokers", "topics", "topics?topic=t", "groups":
            self.assertEqual(api.ok("GET", f"/v1/stats/{path}")["unreachable"], [])
        with ThreadPoolExecutor() as pool:
            refused = pool.submit(api.fails, 503, "STATS_BUSY", "GET", "/metrics/kafka")
            while wait([refused], 0.1).not_done:
                for response in responses:
                    response.read(200_000)
            refused.result()
        start(readers[2])  # takes the place of a reader that has stalled
        start(readers[3])
        readers[4].request("GET", "/metrics/kafka")  # it waits while the broker stops
        next_sample(broker)
        broker.process.terminate()
        self.assertEqual(broker.wait(), 0)

    def test_names_are_hidden_from_those_who_could_not_list_them(self):
        directory = pathlib.Path(self.directory)
        with_login = secured(directory, Issuer(directory), "--super.users", f"User:{USER}")
        everywhere = ["--http.listen", "0.0.0.0:0"]
        cases = [(with_login, False), ([*with_login, "--metrics.names", "on"], True),
                 (everywhere, False), ([*everywhere, "--http.allow.anonymous", "true"], True),
                 (["--metrics.names", "off"], False)]
        brokers = [self.broker(f"broker{n}", args) for n, (args, _) in enumerate(cases)]
        for broker in brokers:
            self.lagging(broker, basic(USER, PASSWORD))
        for broker, (args, is_shown) in zip(brokers, cases, strict=True):
            until(lambda broker=broker: broker.metrics().get("leat_groups_lag_records") == 2)
            self.assertEqual(bool(named(broker.metrics())), is_shown, args)

    def test_names_are_hidden_from_a_request_that_the_api_refuses(self):
        auto = self.broker("auto", ["--http.hosts", "listed.example"])
        always = self.broker("on", ["--metrics.names", "on"])
        for broker in auto, always:
            self.lagging(broker)
        for broker in auto, always:
            until(lambda broker=broker: named(broker.metrics()))
        for broker, headers, status, is_shown in (
                (auto, {"Host": "other.example"}, 403, False),
                (auto, {"Origin": "https://other.example"}, 403, False),
                (auto, {"Host": "listed.example"}, 200, True),
                (always, {"Host": "other.example"}, 403, True)):
            api = Api(self, broker, headers)
            pages = [api.ok("GET", "/metrics")]
            api.ok("GET", "/v1/topics", headers={"Host": "localhost", "Origin": "http://localhost"})
            pages.append(api.ok("GET", "/metrics"))  # now a shard has the connection
            self.assertEqual(api.request("GET", "/v1/topics").status, status)
            for page in pages:
                self.assertIn(b"\nleat_sample_time_seconds ", page)
                self.assertEqual(b'topic="t"' in page, is_shown, headers)

    def test_names_go_as_soon_as_acls_are_enforced(self):
        broker = self.broker(args=["--super.users", "User:ANONYMOUS"])
        self.lagging(broker)
        until(lambda: named(broker.metrics()))
        done = broker.leat("config", "set", "acl=enforce", "--yes")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(named(broker.metrics()), {})

    def test_the_kafka_page_has_the_login_and_the_acls_of_the_api(self):
        directory = pathlib.Path(self.directory)
        broker = self.broker(args=secured(directory, Issuer(directory), "--acl", "enforce",
                                          "--super.users", f"User:{USER}"))
        self.lagging(broker, basic(USER, PASSWORD))

        def admin(*words):
            done = broker.leat(*words, *login(USER, PASSWORD), input="secret\n")
            self.assertEqual(done.returncode, 0, done.stderr)

        admin("user", "add", "prometheus")
        self.assertEqual(Api(self, broker).request("GET", "/metrics/kafka").status, 401)
        api = Api(self, broker, basic("prometheus", "secret"))
        self.assertNotRegex(" ".join(kafka_page(api)), "topic=|group=")
        admin("acl", "add", "prometheus", "describe", "*", "group:*")
        until(lambda: kafka_page(api).get(
            'kafka_consumergroup_lag_sum{consumergroup="g",topic="t"}') == 2)


if __name__ == "__main__":
    main()
