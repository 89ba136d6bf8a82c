#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Causes each fault in real processes, and prints a table of how many seconds pass until
status, problems, the log and /metrics name it with its place. It fails if one of them
never does."""

import concurrent.futures
import json
import os
import signal
import subprocess
import time
import unittest

from leat_certificates import Authority
from leat_cluster import Cluster, ClusterTest, free_port
from leat_disk import disks_for
from leat_preload import preload_fault
from leat_system import clean_environment, program, until

TABLE = []


def tearDownModule():
    print("\n| fault | kind | status | `cluster problems` | log | /metrics |")
    print("|---" * 6 + "|")
    print(*TABLE, sep="\n")


class FaultReports(ClusterTest):
    def begin(self, args=(), env=None):
        """Three brokers, past the seconds in which a new broker logs no cluster problem."""
        self.c = Cluster(self.directory, 3, args=args)
        self.brokers.extend(self.c.nodes)
        self.c.node(3).env = env or {}
        self.c.start().create("t", 3)
        self.c.ask("cluster", "wait", "--count", "3", "--healthy", "--timeout", "30s")
        until(lambda: time.monotonic() > self.c.node(3).began + 5)
        self.assertEqual(self.c.json("cluster", "problems")["items"], [])

    def begin_with_preload(self, variable):
        """Returns the file whose existence causes the fault on broker 3."""
        env, switch = preload_fault(self.directory, variable)
        self.begin(["--disk.io", "posix"], env)
        return switch

    def background(self, *words):
        process = subprocess.Popen(
            [program("leat"), *words],
            stdout=subprocess.PIPE,
            text=True,
            env=clean_environment(LEAT_BROKERS=self.c.addresses),
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def measure(self, *faults, target=None, seconds=60):
        """Each fault is (name, kind, place, words of the status)."""
        began, target = time.monotonic(), target or self.c
        brokers = [b for b in self.brokers if b.running()]

        def is_listed(kind, place):
            said = target.leat("cluster", "problems", "-o", "json").stdout
            return any(
                row["kind"] == kind
                and row["place"].startswith(place)
                and row["since"]
                and row["advice"]
                for row in json.loads(said).get("items", ())
            )

        def looks(kind, place, words):
            return (
                lambda: words in target.leat("cluster", "status").stdout,
                lambda: is_listed(kind, place),
                lambda: any(place in e["message"] for b in brokers for e in b.events(kind)),
                lambda: any(
                    f'seconds{{kind="{kind}"' in name and f'place="{place}' in name
                    for b in brokers
                    for name in b.metrics()
                ),
            )

        def time_of(look):
            while not look():
                self.assertLess(time.monotonic() - began, seconds, faults)
                time.sleep(0.2)
            return f"{time.monotonic() - began:.1f} s"

        with concurrent.futures.ThreadPoolExecutor(4 * len(faults)) as pool:
            rows = [
                (name, kind, pool.map(time_of, looks(kind, place, words)))
                for name, kind, place, words in faults
            ]
            TABLE.extend(
                f"| {name} | `{kind}` | {' | '.join(times)} |" for name, kind, times in rows
            )

    def test_broker_down(self):
        self.begin()
        self.c.create("single", 3, 1, **{"min.insync.replicas": "1"})
        victim = next(n for n in self.c.nodes if n is not self.c.controller())
        victim.kill()
        place = f"broker {victim.id}"
        self.measure(
            ("broker down", "broker_down", place, f"{place} is fenced"),
            ("one of three voters dead", "voter_down", place, f"{place} is a voter"),
            (
                "under-replicated",
                "partitions_under_replicated",
                "topic t",
                "t: partitions are under",
            ),
            (
                "no leader",
                "partitions_leaderless",
                "topic single",
                "single: partitions have no leader",
            ),
        )

    def test_quorum_lost(self):
        self.begin()
        controller = self.c.controller()
        for node in (controller, self.c.node(controller.id % 3 + 1)):
            node.kill()
        place = f"broker {controller.id}"
        self.measure(
            ("quorum lost", "no_controller", "metadata quorum", "there is no controller"),
            ("its dead brokers", "broker_unreachable", place, f"{place} does not answer"),
        )

    def test_two_voters(self):
        self.begin()
        self.c.ask("cluster", "quorum", "--remove", "3")
        self.measure(("only two voters", "voter_missing", "metadata quorum", "only two voters"))

    def test_disk_replaced(self):
        """The controller swaps the voter too soon for a report; healthy must wait for that."""
        self.begin()
        node = next(n for n in self.c.nodes if n is not self.c.controller())
        node.kill()
        node.wipe()
        node.start()
        began = time.monotonic()
        self.c.ask("cluster", "wait", "--healthy", "--timeout", "30s")
        seconds = time.monotonic() - began
        rows = self.c.json("cluster", "quorum")["items"]
        voters = {row["node"]: row["directory"] for row in rows if row["voter"]}
        self.assertIn(voters[node.id], (node.data / "identity").read_text())
        TABLE.append(f"| disk replaced: it votes, and all is healthy | | {seconds:.1f} s | | | |")

    def test_disk_full(self):
        disks = disks_for(self, 3)
        self.begin()
        filler = disks[2].path / "filler"

        def leave_free(mib):
            filler.touch()
            room = os.statvfs(filler)
            with open(filler, "r+b") as f:
                os.posix_fallocate(
                    f.fileno(),
                    0,
                    filler.stat().st_size + room.f_bavail * room.f_frsize - (mib << 20),
                )

        leave_free(400)
        self.measure(("disk nearly full", "disk_filling", "", "nearly full"))
        leave_free(100)
        self.measure(("disk full", "disk_full", "", "the disk is full"))
        filler.unlink()
        began = time.monotonic()
        until(lambda: "disk is" not in self.c.leat("cluster", "status").stdout)
        TABLE.append(
            f"| space freed: the problem ends | | {time.monotonic() - began:.1f} s | | | |"
        )

    def test_slow_disk(self):
        switch = self.begin_with_preload("FAULT_SLOW_DISK")
        self.background("bench", "e2e", "--topic", "t", "--rate", "50", "-d", "60s", "-q")
        until(lambda: self.c.node(3).metrics()["leat_produced_records_total"] > 0, 30)
        switch.touch()
        self.measure(("slow disk", "disk_slow", "", "the disk is slow"))

    def test_clock_ahead(self):
        self.begin_with_preload("FAULT_CLOCK").touch()
        self.measure(
            ("clock 9 days ahead", "clock_disagrees", "", "the wall clock is not confirmed")
        )

    def test_lagging_group(self):
        self.begin()
        self.c.ask("produce", "t", "-p", "0", input="x\n" * 1000)
        self.c.ask("consume", "t", "-g", "g", "-O", "earliest", "-c", "10")
        self.measure(
            ("lagging group (limit: 60 s)", "group_lagging", "group g", "further behind"),
            seconds=150,
        )

    def test_endless_rebalance(self):
        """Counted from the third member that dies without a commit."""
        self.begin()
        self.c.ask("produce", "t", input="x\n" * 1000)
        for _ in range(3):
            member = self.background(
                "consume", "t", "-g", "g", "-O", "earliest", "-X", "session.timeout.ms=1000"
            )
            self.assertEqual(member.stdout.readline(), "x\n")
            member.kill()
        self.measure(
            ("endless rebalance", "group_unstable", "group g", "leave before they have committed")
        )

    def test_damaged_byte(self):
        broker = self.broker()
        broker.leat("topic", "create", "t", check=True)
        broker.leat("produce", "t", input="needle in the log\n" * 1000, check=True)
        broker.restart()
        broker.leat("consume", "t", "-e", check=True)
        (segment,) = (p for p in broker.data.rglob("*.log") if b"needle" in p.read_bytes())
        with open(segment, "r+b") as f:
            f.seek(segment.read_bytes().index(b"needle"))
            f.write(b"N")
            os.fsync(f)
        self.measure(
            (
                "damaged byte in a batch that was read before",
                "records_missing",
                "t/0",
                "t/0: records are damaged",
            ),
            target=broker,
        )

    def test_certificate(self):
        authority = Authority(self.directory)
        broker = self.broker(args=authority.broker_args("optional"))
        authority.issue("broker", days=10)
        broker.signal(signal.SIGHUP)
        self.measure(
            ("certificate near its end, from SIGHUP", "certificate_expires", "", "expires soon"),
            target=broker,
        )

    def test_advertised_address(self):
        broker = self.broker(args=["--advertise", f"127.0.0.1:{free_port()}"])
        until(lambda: time.monotonic() > broker.began + 5)
        self.measure(
            (
                "advertised address unreachable",
                "address_unreachable",
                "broker 1",
                "advertised address",
            ),
            target=broker,
        )


if __name__ == "__main__":
    unittest.main()
