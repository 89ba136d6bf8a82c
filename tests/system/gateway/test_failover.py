#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Three brokers: any of them serves any partition, also while another one fails."""
import concurrent.futures
import itertools
import json
import threading
import time

from leat_cluster import ClusterTest
from leat_gateway import ENVELOPES, Api
from leat_system import main, until

RECORDS = "/v1/topics/t/records"
KEYS = 12
REDIRECT_S = 6  # a broker that has had no controller for longer may answer 503


class Relay(ClusterTest):
    def begin(self, *args):
        cluster = self.cluster(3, args=["--http.allow.anonymous", "true", *args])
        cluster.create("t", **{"segment.bytes": "64M"})
        return cluster

    def test_a_cursor_from_before_a_leaders_first_answer_repeats_nothing(self):
        # The commit names an epoch without records, and the stream begins without that leader.
        cluster = self.cluster(3, args=["--http.allow.anonymous", "true"])
        cluster.create("t", 3, 1, **{"min.insync.replicas": "1"})
        leaders = cluster.leaders("t")
        late = next(p for p in leaders if cluster.node(leaders[p]) is not cluster.coordinator("g"))
        node, api = cluster.node(leaders[late]), Api(self, cluster.coordinator("g"))
        api.ok("POST", f"{RECORDS}?lines=true&partition={late}", "a\nb\nc\n")
        for _ in range(2):
            node.restart()
            until(lambda: cluster.in_sync("t", 1))
        epoch = cluster.partitions("t")[late]["epoch"] - 1
        api.ok("POST", "/v1/groups/g/offsets",
               {"offsets": [{"topic": "t", "partition": late, "offset": 2, "leader_epoch": epoch}]})
        node.pause()
        events = api.follow("t", "group=g")
        cursor = until(lambda: events.block().get("id"))
        node.resume()
        until(lambda: cluster.in_sync("t", 1))
        page = api.ok("GET", f"{RECORDS}?partition={late}&cursor={cursor}")
        self.assertEqual(([r["value"] for r in page["records"]], page["rewound"]), (["c"], []))

    def test_every_route_works_at_every_broker(self):
        cluster = self.begin()
        for node in cluster.nodes:
            api, group = Api(self, node), f"/v1/groups/g{node.id}"
            cursor = api.ok("GET", f"{RECORDS}?offset=latest")["cursor"]
            api.ok("POST", f"{group}/offsets", {"topic": "t", "cursor": cursor})
            # More for one leader than one relayed request takes.
            big = [f"{n:03}" + "x" * 50000 for n in range(120)]
            leader = next(p for p, at in cluster.leaders("t").items() if at != node.id)
            api.ok("POST", f"{RECORDS}?lines=true&partition={leader}", "\n".join(big))
            self.assertEqual(api.values("t", f"group=g{node.id}"), big)
            self.assertEqual(api.ok("GET", group)["lag"], 120)
            api.ok("POST", f"{group}/reset", {"offset": "latest"})
            self.assertEqual(api.ok("GET", f"{group}/offsets")["lag"], 0)
            api.ok("POST", f"/v1/topics/new{node.id}/records", "a")
            self.assertEqual(api.values(f"new{node.id}"), ["a"])
        for node in cluster.nodes:
            self.assertGreater(node.metrics()['leat_requests_total{api="relay"}'], 0)

    def test_a_record_may_be_larger_than_a_frame_header(self):
        cluster, value = self.begin(), "x" * 6_000_000
        cluster.create("large", **{"max.message.bytes": "8M", "segment.bytes": "64M"})
        for node in cluster.nodes:
            Api(self, node).ok("POST", "/v1/topics/large/records?partition=0", value)
        self.assertEqual(Api(self, cluster.nodes[0]).values("large"), [value] * 3)

    def test_a_large_record_keeps_its_memory_while_other_leaders_answer(self):
        cluster, value = self.begin("--memory.requests", "16M"), "x" * 3_000_000
        cluster.create("large", **{"max.message.bytes": "8M", "segment.bytes": "64M"})
        Api(self, cluster.nodes[0]).ok("POST", "/v1/topics/large/records?partition=0", value)
        for node in cluster.nodes:
            api = Api(self, node)
            self.assertEqual(api.values("large"), [value])
            self.assertEqual(api.follow("large", "offset=earliest").values(1), [value])

    def test_the_quickest_leader_does_not_fill_every_page(self):
        cluster = self.begin()
        api, leaders = Api(self, cluster.nodes[0]), cluster.leaders("t")
        for partition in leaders:
            api.ok("POST", f"{RECORDS}?partition={partition}", "a")
        first = {api.ok("GET", f"{RECORDS}?limit=1")["records"][0]["partition"] for _ in range(200)}
        self.assertEqual(first, set(leaders))

    def test_a_throttled_stream_serves_every_leader(self):
        cluster = self.begin()
        api, leaders = Api(self, cluster.nodes[0]), cluster.leaders("t")
        for partition in leaders:
            api.ok("POST", f"{RECORDS}?lines=true&partition={partition}",
                   f"{partition:0999}\n" * 3000)
        cluster.ask("quota", "set", "--user", "ANONYMOUS", "consumer_byte_rate=100000")
        values = api.follow("t", "offset=earliest").values(1500)
        self.assertEqual(set(map(int, values)), set(leaders))

    def test_relayed_requests_fit_the_frame_limit(self):
        cluster, lines = self.begin("--frame.bytes.max", "64K"), ["x" * 1000] * 200
        for node in cluster.nodes:
            api = Api(self, node)
            api.ok("POST", f"{RECORDS}?lines=true&partition=0", "\n".join(lines))
            self.assertEqual(api.request("POST", f"{RECORDS}?partition=0", "x" * 70000).status, 413)
        self.assertEqual(api.values("t"), lines * 3)

    def test_an_event_source_gets_no_status_that_would_end_it(self):
        cluster, accept = self.begin(), {"Accept": "text/event-stream"}
        victim = next(node for node in cluster.nodes if node is not cluster.controller())
        api = Api(self, cluster.controller())
        api.ok("POST", "/v1/topics", {"name": "one", "partitions": 3, "replication_factor": 1})
        victim.kill()
        body = api.ok("GET", "/v1/topics/one/events", None, accept)
        self.assertRegex(body, rb'^retry: 1000\nevent: failure\ndata: {"error":.*}\n\n$')

        api = Api(self, self.broker(args=["--connections.max", "1"]))
        api.create("t")
        with self.assertRaises(ConnectionError):
            api.follow("t", headers=accept)

    def check_failover(self, fail):
        """Each record is stored once and in order, and a stream shows each once."""
        cluster = self.begin()
        victim = cluster.controller()
        writer, reader = (Api(self, node) for node in cluster.nodes if node is not victim)
        events = reader.follow("t", "format=json")
        acknowledged, stop = [], threading.Event()

        def publish():
            for n in itertools.takewhile(lambda _: not stop.is_set(), itertools.count()):
                writer.ok("POST", RECORDS,
                          json.dumps([{"key": str(k), "value": n} for k in range(KEYS)]),
                          {**ENVELOPES, "Idempotency-Key": str(n)})
                acknowledged.append(n)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            publisher = pool.submit(publish)
            try:
                until(lambda: len(acknowledged) >= 30 or publisher.done())
                fail(victim)
                before = len(acknowledged)
                until(lambda: len(acknowledged) >= before + 30 or publisher.done())
            finally:
                stop.set()
            publisher.result()
        streamed = [events.next()[1] for _ in range(KEYS * len(acknowledged))]
        for found in streamed, reader.records("t", "format=json"):
            for key in range(KEYS):
                self.assertEqual([r["value"] for r in found if r["key"] == str(key)], acknowledged)
        self.assertIn(victim.id,
                      [p["broker"] for p in reader.ok("GET", "/v1/problems")["problems"]])

    def test_a_broker_is_killed(self):
        self.check_failover(lambda node: node.kill())

    def test_a_broker_stops_answering(self):
        self.check_failover(lambda node: node.pause())


class UncleanElection(ClusterTest):
    """Brokers 2 and 3 have the replicas of t/0, and broker 1 serves HTTP."""

    def setUp(self):
        super().setUp()
        self.c = self.cluster(3, args=["--http.allow.anonymous", "true"])
        self.c.create("t", 1, 2, **{"min.insync.replicas": "1"})
        self.c.ask("partition", "move", "t/0", "--to", "2,3", "-y")
        self.c.ask("partition", "moves", "--watch")
        self.api = Api(self, self.c.node(1))

    def produce(self, name, count):
        values = [f"{name}{n}" for n in range(count)]
        self.c.ask("produce", "t", "--timeout", "60s", input="\n".join(values))
        return values

    def replace_leader(self, old, new):
        self.c.node(old).kill()
        self.c.node(new).start()

        def is_elected():
            self.c.leat("partition", "elect", "t/0", "--unclean", "-y")
            return self.c.leaders("t") == {0: new}
        until(is_elected, 90)

    def cursor(self, query=""):
        return self.api.ok("GET", f"{RECORDS}?{query}")["cursor"]

    def check_page(self, query, values, *rewound):
        page = self.api.ok("GET", f"{RECORDS}?{query}")
        self.assertEqual([record["value"] for record in page["records"]], values)
        self.assertEqual([(r["offset"], r["count"]) for r in page["rewound"]], list(rewound))
        after = self.api.ok("GET", f"{RECORDS}?cursor={page['cursor']}")
        self.assertEqual((after["records"], after["rewound"]), ([], []))

    def test_readers_go_back_to_where_the_logs_diverge(self):
        first = self.c.leaders("t")[0]
        second = 5 - first
        shared = self.produce("shared", 10)
        intact = self.cursor()
        self.c.node(second).stop()
        lost = self.produce("lost", 10)
        read, latest = self.cursor(), self.cursor("offset=latest")
        self.api.ok("POST", "/v1/groups/g/offsets", {"topic": "t", "cursor": read})
        running = self.api.follow("t", "offset=earliest")
        self.assertEqual(running.values(20), shared + lost)
        event_id = running.last_id

        self.replace_leader(first, second)
        self.check_page(f"cursor={read}", [], (10, 10))  # beyond the new leader's end
        new = self.produce("new", 30)
        self.check_page(f"cursor={intact}", new)
        for query in f"cursor={read}", f"cursor={latest}", "group=g":
            self.check_page(query, new, (10, 10))
        for events in running, self.api.follow("t", last_id=event_id):
            self.assertEqual(events.next(),
                             ("rewound", {"partition": 0, "offset": 10, "count": 10}))
            self.assertEqual(events.values(30), new)

        # The first leader has none of the second one's epoch, and more of the one before.
        read, late = self.cursor(), self.cursor("offset=15")
        self.api.ok("POST", "/v1/groups/g/offsets", {"topic": "t", "cursor": read})
        self.replace_leader(second, first)
        self.check_page(f"cursor={read}", lost, (10, 30))
        self.check_page(f"cursor={late}", lost[5:], (15, 25))
        self.check_page("group=g", shared + lost, (0, 40))

    def test_a_deposed_leader_does_not_rewind_a_newer_cursor(self):
        self.produce("old", 10)
        deposed = self.c.node(self.c.leaders("t")[0])
        clients = [Api(self, deposed) for _ in range(4)]
        for client in clients:
            client.ok("GET", RECORDS)
        paused = time.monotonic()
        deposed.pause()
        until(lambda: self.c.leaders("t")[0] == 5 - deposed.id, 90)
        new = self.produce("new", 10)
        cursor = self.cursor("offset=10&limit=5")
        for client in clients:
            client.connection.request("GET", f"{RECORDS}?cursor={cursor}")
        deposed.resume()
        for client in clients:
            page = json.load(client.connection.getresponse())
            is_late = time.monotonic() - paused > REDIRECT_S
            if is_late and page.get("error") == "LEADER_NOT_AVAILABLE":
                continue
            self.assertEqual(page.get("rewound"), [], page)
            self.assertEqual([record["value"] for record in page["records"]], new[5:])


if __name__ == "__main__":
    main()
