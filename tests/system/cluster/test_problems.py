#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The list of problems in real processes, and the commands of docs/operate/monitoring.md."""

import fcntl
import json
import os
import socket
import struct
import subprocess

from leat_cluster import Cluster, ClusterTest, free_port
from leat_pages import Page
from leat_secure import Secured
from leat_system import Broker, clean_environment, main, until

UNMET, WARNING = 6, 7


def problems(target):
    """{(kind, place): row}; `target` is a cluster or a broker."""
    done = target.leat("cluster", "problems", "-o", "json")
    assert done.returncode == 0, done.stdout + done.stderr
    return {(row["kind"], row["place"]): row for row in json.loads(done.stdout)["items"]}


class Problems(ClusterTest):
    def loopback_cluster(self):
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        cluster.start().ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        return cluster

    def test_a_cluster_loses_one_broker_and_then_its_quorum(self):
        cluster = self.loopback_cluster()
        page = Page(self, "operate/monitoring.md", LEAT_BROKERS=cluster.addresses)
        self.assertIn("healthy: ", page.run())
        survivor = cluster.controller()
        first, second = (node for node in cluster.nodes if node is not survivor)

        first.kill()
        self.assertEqual(
            cluster.leat("cluster", "wait", "--healthy", "--timeout", "1s").returncode, UNMET
        )
        until(lambda: ("voter_down", f"broker {first.id}") in problems(cluster))
        self.assertEqual(cluster.leat("cluster", "check").returncode, UNMET)
        self.assertIn(f"'leat broker drain {first.id}'", cluster.ask("cluster", "status"))
        self.assertIn(f"broker {first.id} is fenced", survivor.event("broker_down")["message"])
        self.assertRegex(
            page.run(HTTP_LISTEN=survivor.http_listen),
            f'kind="broker_down",severity="degraded",place="broker {first.id}"'
            f'.*,node_id="{first.id}"',
        )

        second.kill()
        expected = {("broker_unreachable", f"broker {second.id}"),
                    ("no_controller", "metadata quorum")}
        until(lambda: expected <= problems(cluster).keys())
        self.assertEqual(
            problems(cluster)["no_controller", "metadata quorum"]["severity"], "unavailable"
        )
        self.assertRegex(
            cluster.leat("cluster", "status").stdout, rf"\n +{second.id} .* unreachable "
        )
        survivor.event("no_controller")
        until(lambda: survivor.metrics()["leat_brokers_fenced"] == 2)

    def test_a_single_voter_is_not_healthy_and_holds_up_no_wait(self):
        cluster = self.loopback_cluster()
        cluster.create("t", 1)
        controller = cluster.controller()
        for node in cluster.nodes:
            if node is not controller:
                cluster.ask("cluster", "quorum", "--remove", str(node.id))
        until(lambda: ("voter_single", "metadata quorum") in problems(cluster))
        self.assertIn("only one voter", cluster.ask("cluster", "wait", "--healthy"))
        status = cluster.ask("cluster", "status", "--watch", "--exit-when", "healthy")
        self.assertIn("degraded: ", status)
        self.assertEqual(cluster.leat("cluster", "check").returncode, UNMET)

    def test_a_broker_that_cannot_join_is_asked_directly(self):
        cluster = self.loopback_cluster()
        node = next(node for node in cluster.nodes if node is not cluster.controller())
        node.stop()
        node.wipe()
        alone = self.broker(name=node.data.name, args=["--node.id", str(node.id)])
        self.assertEqual(alone.stop(), 0)
        node.launch()
        self.assertIn("empty directory", node.event("directory_ran_alone")["message"])
        addresses = ",".join(n.public for n in cluster.nodes if n is not node)
        until(
            lambda: (
                f"broker {node.id}: the data directory is from a broker that ran standalone"
                in cluster.leat("cluster", "status", "-b", addresses).stdout
            ),
        )

    def test_a_broker_without_a_controller_does_not_speak_for_the_others(self):
        cluster = self.loopback_cluster()
        directory = os.path.join(self.directory, "apart")
        os.mkdir(directory)
        apart = Cluster(directory, 3)
        self.brokers.extend(apart.nodes)
        isolated = apart.nodes[0]
        isolated.launch()
        alone = ("cluster", "status", "-b", isolated.public)
        until(lambda: cluster.leat(*alone).returncode == UNMET)
        addresses = f"{isolated.public},{cluster.addresses}"
        status = cluster.ask("cluster", "status", "-b", addresses)
        self.assertIn("no contact with the controller", status)
        self.assertNotIn("there is no controller", status)
        cluster.ask("cluster", "wait", "--count", "3", "-b", addresses, "--timeout", "20s")

    def test_an_unreachable_advertised_address_is_named_everywhere(self):
        address = f"127.0.0.1:{free_port()}"
        broker = self.broker(args=["--advertise", address])
        self.assertIn(address, problems(broker)["address_unreachable", "broker 1"]["problem"])
        self.assertEqual(broker.leat("cluster", "check").returncode, UNMET)
        self.assertEqual(broker.leat("cluster", "wait", "--healthy").returncode, 0)
        self.assertIn(address, broker.event("address_unreachable")["message"])
        self.assertEqual(broker.leat("config", "set", f"advertise={broker.address}").returncode, 0)
        until(lambda: broker.leat("cluster", "check").returncode == 0)
        self.assertEqual(broker.metrics()['leat_problems{kind="address_unreachable"}'], 0)

    def test_lag_counts_partitions_without_a_commit_and_is_a_warning(self):
        broker = self.broker(args=["--group.lag.warning.ms", "1s"])
        broker.leat("topic", "create", "t", "-p", "4", check=True)
        for partition in range(4):
            broker.leat("produce", "t", "-p", str(partition), input="x\n" * 10, check=True)
        broker.leat("consume", "t", "-g", "g", "-O", "earliest", "-c", "3", check=True)
        (row,) = json.loads(broker.leat("group", "lag", "-o", "json").stdout)["items"]
        self.assertEqual((row["partitions"], row["records"]), (4, 37))
        until(lambda: ("group_lagging", "group g") in problems(broker))
        self.assertEqual(broker.leat("cluster", "check").returncode, WARNING)
        self.assertEqual(broker.leat("cluster", "wait", "--healthy").returncode, 0)

    def test_lag_is_not_zero_while_a_partitions_end_is_unknown(self):
        cluster = Cluster(self.directory, 4)
        self.brokers.extend(cluster.nodes)
        cluster.start().ask("cluster", "wait", "--count", "4", "--timeout", "30s")
        cluster.ask("topic", "create", "t", "-p", "1", "-r", "1")
        cluster.ask("partition", "move", "t/0", "--to", "4", "-y")
        until(lambda: cluster.partitions("t")[0]["replicas"] == [4])
        cluster.ask("produce", "t", input="x\n" * 10)
        cluster.ask("consume", "t", "-g", "g", "-O", "earliest", "-c", "3")
        cluster.node(4).stop()
        until(lambda: cluster.partitions("t")[0]["leader"] < 0)
        done = cluster.leat("group", "lag", "--over", "5", "-o", "json", "--timeout", "3s")
        (row,) = json.loads(done.stdout)["items"]
        self.assertIsNone(row["records"])
        self.assertIn("leaves out 1 partition", done.stderr)

    def test_a_secure_broker_without_a_controller_says_why_it_refuses_logins(self):
        cluster = Secured(self, 3).start()
        for node in cluster.nodes:
            node.kill()
        cluster.nodes[0].launch()
        check = ("cluster", "check", "-b", cluster.addresses.split(",")[0], "--timeout", "2s")
        until(lambda: "has not joined its cluster" in cluster.leat(*check).stderr, 30)
        self.assertEqual(cluster.leat(*check).returncode, 3)
        cluster.nodes[2].args += ["--cluster.secret.file", self.other_secret()]
        cluster.nodes[1].launch()
        cluster.nodes[2].launch()
        text = "has not joined the cluster"
        until(lambda: text in cluster.leat("cluster", "problems").stdout, 40)

    def other_secret(self):
        path = os.path.join(self.directory, "other.secret")
        with open(os.open(path, os.O_WRONLY | os.O_CREAT, 0o600), "w", encoding="ascii") as file:
            file.write(os.urandom(32).hex())
        return path

    def test_a_broker_serves_while_its_log_is_not_read(self):
        unread, log = os.pipe()
        self.addCleanup(os.close, unread)
        os.write(log, b"x" * fcntl.fcntl(log, fcntl.F_GETPIPE_SZ))
        address = f"127.0.0.1:{free_port()}"
        broker = Broker(self.directory)
        broker.listen = broker.address = address
        with subprocess.Popen(broker.command(), stderr=log, env=clean_environment()) as process:
            os.close(log)
            try:
                broker.leat("topic", "create", "t", "--timeout", "30s", check=True)
                broker.leat("produce", "t", input="x\n", check=True)
                process.terminate()
                self.assertEqual(process.wait(30), 0)
            finally:
                process.kill()

    def test_an_idle_connection_is_no_warning(self):
        broker = self.broker(args=["--connections.max.idle.ms", "1s"])
        broker.leat("topic", "create", "t", check=True)
        with socket.create_connection(("127.0.0.1", broker.port)) as connection:
            connection.sendall(struct.pack(">ihhih", 10, 18, 0, 1, -1))  # Kafka's ApiVersions
            self.assertEqual(broker.event("connection.idle")["level"], "info")
        self.assertEqual(broker.events("connection.refused"), [])

    def test_a_new_cluster_logs_no_false_alarm(self):
        cluster = Cluster(self.directory, 3)
        self.brokers.extend(cluster.nodes)
        for node in cluster.nodes:
            node.listen += f",OUT://127.0.0.1:{free_port()}"
        for node in cluster.nodes[:2]:
            node.launch()
        cluster.ask("cluster", "wait", "--count", "2", "--timeout", "30s")
        cluster.node(3).launch()
        for node in cluster.nodes:
            node.wait_ready().event("broker.format")
            self.assertNotRegex(node.log(), "upgrade|older releases")


if __name__ == "__main__":
    main()
