#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat cluster upgrade` moves live groups from one coordinator partition to 16. The consumers are
those of a release, which send all group requests to one broker, and kcat."""
import json
import pathlib
import subprocess

import leat_system
from leat_cluster import ClusterTest
from leat_system import clean_environment, until
from releases import FIRST

NATIVE = [f"native-{n}" for n in range(12)]
CLASSIC = [f"classic-{n}" for n in range(4)]
EMPTY = [f"empty-{n}" for n in range(24)]
BATCH = 30


class Migration(ClusterTest):
    release = FIRST

    def old_tool(self, *args):
        return [self.release.program("leat"), *args, "-b", self.all.addresses]

    def run_old_tool(self, *args):
        done = subprocess.run(self.old_tool(*args), env=clean_environment(), text=True, timeout=60,
                              capture_output=True, cwd=self.directory)
        self.assertEqual(done.returncode, 0, f"{args}: {done.stderr}")
        return done.stdout

    def start_consumer(self, group, command):
        with open(pathlib.Path(self.directory) / group, "w") as out:
            process = subprocess.Popen(command, env=clean_environment(), stdout=out,
                                       stderr=subprocess.DEVNULL)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)

    def listed(self):
        rows = json.loads(self.run_old_tool("group", "list", "-o", "json"))["items"]
        return [row["name"] for row in rows]

    def committed(self, group):
        rows = json.loads(self.run_old_tool("group", "describe", group, "-o", "json"))["items"]
        return sum(row["committed"] or 0 for row in rows)

    def produce_and_wait_for_commits(self, groups=NATIVE + CLASSIC):
        first, self.produced = self.produced, self.produced + BATCH
        self.all.ask("produce", "t", "-K", ":",
                     input="".join(f"{n}:{n}\n" for n in range(first, self.produced)))
        until(lambda: set(groups) <= set(self.listed()), what="the groups")
        for group in groups:
            until(lambda: self.committed(group) == self.produced, what=f"the commits of {group}")

    def members(self):
        return {group: [(row["member"], row["epoch"]) for row in
                        self.all.json("group", "describe", group, "--members")["items"]]
                for group in NATIVE + CLASSIC}

    def start_groups(self):
        self.all = self.cluster(leatd=self.release.program("leatd"))
        self.all.create("t", partitions=3)
        for group in NATIVE:
            self.start_consumer(group, self.old_tool("consume", "t", "-g", group, "-O", "earliest"))
        self.produced = 0
        self.produce_and_wait_for_commits(NATIVE)
        for count, group in enumerate(EMPTY, 1):
            self.run_old_tool("consume", "t", "-g", group, "-O", "earliest", "-c", str(count))

    def test_live_groups_keep_members_and_commits_while_a_broker_is_killed(self):
        self.start_groups()
        for node in self.all.nodes:
            node.leatd = None
            node.restart()
            until(lambda: self.all.in_sync("t") and self.all.in_sync("__groups"))
        for group in CLASSIC:
            self.start_consumer(group, ["kcat", "-b", self.all.addresses, "-u", "-G", group, "-X",
                                        "auto.offset.reset=earliest", "-X",
                                        "auto.commit.interval.ms=200", "t"])
        self.produce_and_wait_for_commits()
        members = self.members()
        self.assertEqual({len(rows) for rows in members.values()}, {1})
        self.assertEqual(len(self.all.leaders("__groups")), 1)

        source = self.all.coordinator(NATIVE[0])
        self.all.ask("cluster", "upgrade", "-y")
        source.kill()
        self.produce_and_wait_for_commits()
        source.start()
        until(lambda: len(self.all.leaders("__groups")) == 16 and self.all.in_sync("__groups"))
        self.produce_and_wait_for_commits()

        self.assertEqual(self.members(), members)
        self.assertGreater(len({self.all.coordinator(group) for group in NATIVE}), 1)
        self.assertTrue([event for node in self.all.nodes
                         for event in node.events("groups_migrated")])
        self.assertEqual([self.committed(group) for group in EMPTY], list(range(1, len(EMPTY) + 1)))
        self.assertEqual(sorted(self.listed()), sorted(NATIVE + CLASSIC + EMPTY))
        for group in NATIVE + CLASSIC:
            printed = (pathlib.Path(self.directory) / group).read_text().split()
            self.assertEqual(sorted(map(int, printed)), list(range(self.produced)), group)


if __name__ == "__main__":
    leat_system.main()
