#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Prometheus runs deploy/monitoring against three brokers, with shorter durations."""
import json
import math
import pathlib
import re
import signal
import subprocess
import time
import urllib.parse
import urllib.request

from leat_certificates import Authority
from leat_cluster import Cluster, ClusterTest
from leat_gateway import Api
from leat_stats import HOUR_MS, commit, publish
from leat_system import ROOT, free_port, main, until
from leat_transactions import Client, TransactionalProducer

MONITORING = ROOT / "deploy/monitoring"
WINDOW = "4s"
VARIABLES = {"$job": "leat", "$instance": ".*", "$topic": ".*", "$group": ".*",
             "$__rate_interval": WINDOW}
# As in dashboard 7589 and the usual alerts on kafka_exporter.
KAFKA_QUERIES = [
    f"sum(rate(kafka_topic_partition_current_offset[{WINDOW}])) by (topic) > 0",
    "sum(kafka_consumergroup_lag) by (consumergroup, topic)",
    f"sum(delta(kafka_consumergroup_current_offset[{WINDOW}])) by (consumergroup, topic)",
    "sum by (topic) (kafka_topic_partitions) == 3",
    "kafka_brokers == 3",
]
BROKER_LOST = {"LeatDegraded broker_down", "LeatDegraded voter_down",
               "LeatDegraded partitions_under_replicated"}
# What a broker's loss and return may cause for a moment.
IN_PASSING = {"LeatDegraded replicas_behind", "LeatDegraded broker_unreachable", "LeatProduceSlow"}


def alert_name(labels):
    return " ".join(labels[key] for key in ("alertname", "kind", "group") if key in labels)


class Prometheus:
    def __init__(self, test, cluster):
        directory = pathlib.Path(test.directory)
        rules = re.sub(r"for: \w+", "for: 1s", (MONITORING / "alerts.yml").read_text())
        (directory / "alerts.yml").write_text(rules.replace("[5m]", f"[{WINDOW}]"))
        config = (MONITORING / "prometheus.yml").read_text().replace(
            "scrape_interval: 15s", "scrape_interval: 1s").replace("15s", "500ms")
        for node in cluster.nodes:
            config = config.replace(f"broker{node.id}:9644", node.http_listen)
        (directory / "prometheus.yml").write_text(config)
        self.address = f"127.0.0.1:{free_port()}"
        with open(directory / "prometheus.log", "wb") as log:
            process = subprocess.Popen(
                ["prometheus", "--config.file", directory / "prometheus.yml",
                 "--storage.tsdb.path", directory / "tsdb", "--web.listen-address", self.address],
                stdout=log, stderr=log)
        test.addCleanup(process.wait)
        test.addCleanup(process.kill)
        until(lambda: process.poll() is not None or self.is_ready())
        test.assertIsNone(process.poll(), (directory / "prometheus.log").read_text())

    def get(self, path, **query):
        url = f"http://{self.address}{path}?{urllib.parse.urlencode(query)}"
        with urllib.request.urlopen(url, timeout=30) as response:
            return response.read()

    def is_ready(self):
        try:
            return self.get("/-/ready")
        except OSError:
            return False

    def query(self, expression):
        return json.loads(self.get("/api/v1/query", query=expression))["data"]["result"]

    def has_data(self, expression):
        return any(math.isfinite(float(row["value"][1])) for row in self.query(expression))

    def firing(self):
        time.sleep(0.2)  # rules are evaluated twice a second
        alerts = json.loads(self.get("/api/v1/alerts"))["data"]["alerts"]
        assert "error" not in json.dumps([alert["annotations"] for alert in alerts]), alerts
        return {alert_name(alert["labels"]) for alert in alerts if alert["state"] == "firing"}

    def fired_since(self, since):
        window_ms = math.ceil((time.time() - since) * 1000)
        return {alert_name(row["metric"])
                for row in self.query(f'ALERTS{{alertstate="firing"}}[{window_ms}ms]')}


class Monitoring(ClusterTest):
    def setUp(self):
        super().setUp()
        self.authority = Authority(self.directory)
        self.trio = Cluster(self.directory, 3, args=[
            "--metrics.series.max", "40", "--group.lag.warning.ms", "0",
            "--transaction.warning.ms", "1",
            *self.authority.broker_args("optional")])
        self.brokers.extend(self.trio.nodes)
        self.prometheus = Prometheus(self, self.trio.start())
        self.trio.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "60s")
        self.trio.create("t", 3)
        self.api = Api(self, self.trio.node(1))
        commit(self.api, "g", "t", {0: 0})
        self.since, self.before, self.seen = time.time(), set(), set()

    def expect(self, alerts, in_passing=frozenset()):
        """These fire now, and no others have begun to since the last call."""
        try:
            until(lambda: alerts <= self.prometheus.firing() <= alerts | in_passing, 60)
        except AssertionError:
            self.assertEqual(self.prometheus.firing(), alerts)
        fired = self.prometheus.fired_since(self.since)
        self.assertEqual(fired - alerts - in_passing - self.before, set())
        self.since, self.before = time.time(), alerts | in_passing
        self.seen |= {name.split()[0] for name in alerts}

    def check_dashboard(self):
        dashboard = json.loads((MONITORING / "dashboard.json").read_text())
        queries = [target["expr"] for panel in dashboard["panels"]
                   for target in panel.get("targets", [])]
        self.assertGreater(len(queries), 20)
        for variable in dashboard["templating"]["list"][1:]:
            selector, label = re.findall(r"label_values\((.*), (\w+)\)", variable["query"])[0]
            queries.append(f'label_replace({selector}, "has", "1", "{label}", ".+")'
                           ' and on (has) label_replace(vector(1), "has", "1", "", "")')
        for name, value in VARIABLES.items():
            queries = [query.replace(name, value) for query in queries]
        empty = [*queries, *KAFKA_QUERIES]

        def all_have_data():
            publish(self.api, "t", 0, 0)
            time.sleep(0.5)  # scrapes are a second apart
            empty[:] = [query for query in empty if not self.prometheus.has_data(query)]
            return not empty

        try:
            until(all_have_data, 60)
        finally:
            self.assertEqual(empty, [])

    def check_faults_of_groups(self):
        publish(self.api, "t", 1, HOUR_MS)
        commit(self.api, "g", "t", {1: 0})
        self.expect({"LeatGroupLagging g"})
        commit(self.api, "g", "t", {1: 1})
        too_long = "x" * 6000  # for metrics.series.max
        commit(self.api, too_long, "t", {1: 0})
        self.expect({"LeatGroupLagging", "LeatSeriesOmitted"})
        self.api.ok("DELETE", f"/v1/groups/{too_long}")

    def check_old_transaction(self):
        with Client(*self.trio.addresses.split(",")) as client:
            producer = TransactionalProducer(client, "billing")
            producer.send("t", "open", partition=2)
            self.expect({"LeatTransactionOld", "LeatWarning transaction_old"})
            producer.commit()

    def check_certificate(self):
        def renew_certificate(days):
            self.authority.issue("broker", days=days)
            for node in self.trio.nodes:
                node.signal(signal.SIGHUP)

        renew_certificate(2)
        self.expect({"LeatWarning certificate_expires"})
        renew_certificate(90)
        self.expect(set())

    def check_faults_of_brokers(self):
        cluster = self.trio
        controller = cluster.controller()
        first, second = (node for node in cluster.nodes if node is not controller)
        led = next(p for p, leader in cluster.leaders("t").items() if leader == controller.id)
        api = Api(self, controller)
        first.pause()
        publish(api, "t", led, 0)  # waits until the follower is out of sync
        self.expect({"LeatProduceSlow", "LeatBrokerDown"}, BROKER_LOST | IN_PASSING)
        first.kill()
        lost = BROKER_LOST | {"LeatBrokerDown"}
        self.expect(lost, IN_PASSING - {"LeatProduceSlow"})
        api.ok("PATCH", "/v1/topics/t", {"config": {"min.insync.replicas": 3}})
        lost.add("LeatUnavailable partitions_under_min_in_sync")
        self.expect(lost, IN_PASSING)
        second.kill()
        self.expect({"LeatBrokerDown", "LeatUnavailable no_controller"}, lost | IN_PASSING)
        page = controller.metrics()
        margin = min(page["leat_disk_size_bytes"] / 10, 20 << 30)
        first.launch("--disk.reserve", str(int(page["leat_disk_free_bytes"] - margin / 2)))
        second.launch()
        for node in first, second:
            node.wait_ready()
        self.before |= {"LeatUnavailable partitions_leaderless"}
        self.expect({"LeatWarning disk_filling"})

    def test_each_rule_fires_for_its_fault_and_each_query_has_data(self):
        self.check_dashboard()
        self.expect(set())
        self.check_faults_of_groups()
        self.check_old_transaction()
        self.check_certificate()
        self.check_faults_of_brokers()
        self.assertEqual(self.seen, set(re.findall(r"alert: (\w+)",
                                                   (MONITORING / "alerts.yml").read_text())))


if __name__ == "__main__":
    main()
