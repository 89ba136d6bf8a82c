# SPDX-License-Identifier: Apache-2.0
"""Clusters of real processes, each broker in a network of its own where the machine
allows that.

    class Failover(ClusterTest):
        def test_it(self):
            cluster = self.cluster(3)         # formed, all brokers active
            cluster.create("t", partitions=6)
            client = self.verify(cluster, "t", seconds=20)
            cluster.node(1).kill()
            ...
            client.verdict()                  # every promise held

With network namespaces (root and `ip` from iproute2), every broker has an address of its
own on a bridge, can be cut off wholly (`isolate`) or in one direction (`deafen`), and
heals again. Without, brokers listen on loopback ports and tests that need more are
skipped, loudly.
"""
import contextlib
import itertools
import json
import os
import pathlib
import random
import secrets
import shutil
import signal
import subprocess
import time
import unittest
import urllib.request

from leat_system import Broker, SystemTest, clean_environment, free_port, program, until
from leat_verify import Verifier

PORT, HTTP_PORT = 9092, 9644


def run(*command, check=True):
    return subprocess.run(command, check=check, capture_output=True, text=True)


def namespaces_work():
    """Whether we may make a network namespace."""
    if os.geteuid() != 0 or shutil.which("ip") is None:
        return False
    name = f"leatprobe{os.getpid()}"
    if run("ip", "netns", "add", name, check=False).returncode != 0:
        return False
    run("ip", "netns", "del", name, check=False)
    return True


# Of networks, begun somewhere so that two test programs seldom meet.
NUMBERS = (20 + (os.getpid() + n) % 200 for n in itertools.count())


def users(number):
    """How many bridges have this network."""
    shown = run("ip", "-o", "addr", "show", "to", f"10.77.{number}.0/24", check=False).stdout
    return len(shown.splitlines())


def murmur2(data):
    """Kafka's hash of record keys."""
    factor, mask = 0x5BD1E995, 0xFFFFFFFF
    whole = len(data) // 4 * 4
    value = 0x9747B28C ^ len(data)
    for at in range(0, whole, 4):
        word = int.from_bytes(data[at:at + 4], "little") * factor & mask
        value = (value * factor & mask) ^ ((word ^ word >> 24) * factor & mask)
    if data[whole:]:
        value = (value ^ int.from_bytes(data[whole:], "little")) * factor & mask
    value = (value ^ value >> 13) * factor & mask
    return value ^ value >> 15


class Network:
    """A bridge with one namespace per broker: 10.77.X.1 is us, 10.77.X.(10+id) are they."""

    def __init__(self):
        self.take()
        while users(self.number) > 1:  # another test program took it in the same moment
            self.close()
            self.take()

    def take(self):
        self.number = next(n for n in NUMBERS if users(n) == 0)
        self.tag = f"lt{os.getpid() % 10000}x{self.number}"
        self.bridge = f"{self.tag}b"[:15]
        self.made = []
        run("ip", "link", "add", self.bridge, "type", "bridge")
        run("ip", "addr", "add", f"{self.ours}/24", "dev", self.bridge)
        run("ip", "link", "set", self.bridge, "up")

    @property
    def ours(self):
        return f"10.77.{self.number}.1"

    def address(self, node):
        return f"10.77.{self.number}.{10 + node}"

    def name(self, node):
        return f"{self.tag}n{node}"

    def add(self, node):
        name, outer, inner = self.name(node), f"{self.tag}o{node}"[:15], f"{self.tag}i{node}"[:15]
        run("ip", "netns", "add", name)
        self.made.append(node)
        run("ip", "link", "add", outer, "type", "veth", "peer", "name", inner)
        run("ip", "link", "set", outer, "master", self.bridge, "up")
        run("ip", "link", "set", inner, "netns", name)
        inside = ("ip", "-n", name)
        run(*inside, "addr", "add", f"{self.address(node)}/24", "dev", inner)
        run(*inside, "link", "set", inner, "up")
        run(*inside, "link", "set", "lo", "up")

    def isolate(self, node, cut=True):
        run("ip", "link", "set", f"{self.tag}o{node}"[:15], "down" if cut else "up")

    def mute(self, node, towards, cut=True):
        """What `node` sends to `towards` is dropped; the other direction goes on."""
        run("ip", "-n", self.name(node), "route", "add" if cut else "del", "blackhole",
            f"{self.address(towards)}/32")

    def close(self):
        for node in self.made:
            # A namespace with closing sockets outlives its name, and so would its veth pair.
            run("ip", "link", "del", f"{self.tag}o{node}"[:15], check=False)
            run("ip", "netns", "del", self.name(node), check=False)
        run("ip", "link", "del", self.bridge, check=False)


class Node(Broker):
    """One broker of a cluster."""

    def __init__(self, cluster, node_id):
        super().__init__(cluster.directory, f"node{node_id}")
        self.cluster, self.id = cluster, node_id
        network = cluster.network
        host = network.address(node_id) if network else "127.0.0.1"
        self.listen = f"{host}:{PORT if network else free_port()}"
        self.public = cluster.front(self) if cluster.front else self.listen
        self.http_listen = f"{host}:{HTTP_PORT if network else free_port()}"

    def command(self, *more):
        inside = ["ip", "netns", "exec", self.cluster.network.name(self.id)] \
            if self.cluster.network else []
        return [*inside, self.leatd or program("leatd"), "--data", str(self.data), "--node.id", str(self.id),
                "--listen", self.listen, "--http.listen", self.http_listen,
                "--log.format", "json", "--cluster.secret.file", str(self.cluster.secret),
                "--controllers", self.cluster.controllers, "--advertise", self.public, *self.cluster.args, *self.args, *more]

    def wipe(self):
        shutil.rmtree(self.data)

    def pause(self):
        """The other threads go on until one has taken the signal."""
        def has_stopped():
            with contextlib.suppress(OSError):  # a thread may end meanwhile
                return self.process.poll() is not None or any(
                    stat.read_text().rsplit(")", 1)[1].split()[0] in "Tt"
                    for stat in pathlib.Path(f"/proc/{self.process.pid}/task").glob("*/stat"))

        self.signal(signal.SIGSTOP)
        until(has_stopped)

    def resume(self):
        self.signal(signal.SIGCONT)


class Cluster:
    """`front(node)` gives the address at which others reach a node, if not its own."""

    def __init__(self, directory, size, network=None, args=(), front=None):
        self.directory, self.network, self.args = directory, network, list(args)
        self.front = front
        self.secret = os.path.join(directory, "secret")
        with open(os.open(self.secret, os.O_WRONLY | os.O_CREAT, 0o600), "w") as f:
            f.write(secrets.token_hex(32) + "\n")
        self.controllers = ""
        self.nodes = []
        for node_id in range(1, size + 1):
            if network:
                network.add(node_id)
            self.nodes.append(Node(self, node_id))
        self.controllers = ",".join(f"{n.id}@{n.public}" for n in self.nodes)

    def node(self, node_id):
        return self.nodes[node_id - 1]

    def start(self, leatd=None):
        for node in self.nodes:
            node.leatd = leatd
            node.launch()
        for node in self.nodes:
            node.wait_ready()
        return self

    @property
    def addresses(self):
        return ",".join(n.public for n in self.nodes)

    def leat(self, *args, **options):
        options.setdefault("timeout", 60)
        return subprocess.run([program("leat"), *args], text=True, capture_output=True,
                              env=clean_environment(LEAT_BROKERS=self.addresses), **options)

    def ask(self, *args, **options):
        done = self.leat(*args, **options)
        assert done.returncode == 0, f"leat {' '.join(args)}: {done.stdout}{done.stderr}"
        return done.stdout

    def json(self, *args):
        return json.loads(self.ask(*args, "-o", "json"))

    def create(self, topic, partitions=6, replication=3, **settings):
        """Returns when every running broker knows the topic: kcat exits if one does not."""
        settings = {"min.insync.replicas": "2", "segment.bytes": "1M", **settings}
        self.ask("topic", "create", topic, "-p", str(partitions), "-r", str(replication),
                 *(word for k, v in settings.items() for word in ("-c", f"{k}={v}")))
        for node in filter(Node.running, self.nodes):
            until(lambda: self.leat("topic", "describe", topic, "-b", node.public).returncode == 0,
                  what=f"topic {topic} on broker {node.id}")

    def partitions(self, topic):
        return self.json("topic", "describe", topic)["items"]

    def leaders(self, topic):
        """{partition: node id}, -1 where there is none."""
        return {row["partition"]: row["leader"] for row in self.partitions(topic)}

    def coordinator(self, group):
        """The node that leads the group's partition of __groups."""
        leaders = self.leaders("__groups")
        return self.node(leaders[(murmur2(group.encode()) & 0x7FFFFFFF) % len(leaders)])

    def in_sync(self, topic, count=3):
        """Every partition has `count` replicas in sync and a leader."""
        done = self.leat("topic", "describe", topic, "-o", "json")
        if done.returncode != 0:
            return False
        return all(len(row["in_sync"]) == count and row["leader"] > 0
                   for row in json.loads(done.stdout)["items"])

    def controller(self):
        """The node that leads the quorum; None while nobody says so."""
        for node in self.nodes:
            if node.running() and node_metric(node, "leat_controller_active") == 1:
                return node
        return None


def node_metric(node, name):
    try:
        with urllib.request.urlopen(f"http://{node.http_listen}/metrics", timeout=10) as page:
            text = page.read().decode()
    except OSError:
        return None
    for line in text.splitlines():
        if line.startswith(name + " ") or line.startswith(name + "{"):
            return float(line.rsplit(" ", 1)[1])
    return None


def spread(leat):
    """Wait until all brokers have the metadata of now: a change is answered when most have.
    `leat(*words)` returns what the tool prints."""
    def is_everywhere():
        rows = json.loads(leat("cluster", "quorum", "-o", "json"))["items"]
        return all(row["lag"] == 0 for row in rows)

    until(is_everywhere, 30, "the metadata on all brokers")


class ClusterTest(SystemTest):
    NAMESPACES = None

    def network(self, needed=False):
        if ClusterTest.NAMESPACES is None:
            ClusterTest.NAMESPACES = namespaces_work()
        if ClusterTest.NAMESPACES:
            network = Network()
            self.addCleanup(network.close)
            return network
        if needed:
            raise unittest.SkipTest("NOT RUN: network namespaces are not allowed here")
        return None

    def cluster(self, size=3, args=(), needs_network=False, front=None, leatd=None):
        cluster = Cluster(self.directory, size, self.network(needs_network), args, front)
        self.brokers.extend(cluster.nodes)
        return cluster.start(leatd)

    def verify(self, cluster, topic, seconds, rate=20000, args=()):
        return Verifier(self, cluster.addresses, topic, seconds, rate, args)

    def wait_or_end(self, client, seconds):
        """Let time pass, but not beyond the client's end."""
        end = time.monotonic() + seconds
        until(lambda: time.monotonic() > end or client.poll() is not None, seconds + 5)


CHANCE = random.Random(int(os.environ.get("LEAT_SEED", "7")))
