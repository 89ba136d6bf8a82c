#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Four client libraries write and read on three brokers through faults; then every replica's log
and every reader's records are checked. history/README.md has the rules.

LEAT_SEED selects the schedule, and LEAT_TEST_FAULTS its length.
"""
import collections
import os
import pathlib
import shutil
import sys
import time
import unittest

HERE = pathlib.Path(__file__).resolve().parent
sys.path[:0] = [str(HERE / "history"), str(HERE.parent / "system"), str(HERE / "like_kafka")]
from checker import check_history
from faults import Faults, describe_topics
from leat_cluster import ClusterTest
from leat_system import ROOT, built, until
from programs import HISTORY, Missing
from replicas import read_replica
from workload import PARTITIONS, TOPIC, Workload

SEED = int(os.environ.get("LEAT_SEED", "1"))
FAULT_COUNT = int(os.environ.get("LEAT_TEST_FAULTS", "9"))


class History(ClusterTest):
    commands = {}

    def report(self, workload):
        for writer in workload.with_role("plain", "transactional"):
            own = (op for op in workload.operations if op.writer == writer.name)
            outcomes = collections.Counter(f"{op.outcome} {op.error}".strip() for op in own)
            print(f"{writer.name}: {dict(outcomes)}")
        if not self._failed():
            return
        kept = ROOT / f"build/log/history-{SEED}"
        kept.mkdir(parents=True, exist_ok=True)
        (kept / "operations").write_text("".join(f"{op}\n" for op in workload.operations))
        for path in pathlib.Path(self.directory).glob("*.*"):
            shutil.copy(path, kept)
        print(f"LEAT_SEED={SEED} repeats the schedule; the history and all logs are in {kept}")

    def test_history_has_no_anomalies(self):
        folder = pathlib.Path(self.directory)
        cluster = self.cluster(3, needs_network=True)
        cluster.create(TOPIC, PARTITIONS, **{"segment.bytes": "64K"})
        workload = Workload(folder, self.commands, cluster.addresses, SEED)
        self.addCleanup(self.report, workload)
        self.addCleanup(workload.close)
        faults = Faults(cluster, workload, SEED)
        workload.await_progress()
        faults.await_healthy()
        for inject in faults.schedule(FAULT_COUNT):
            print(f"{time.strftime('%X')} operation {len(workload.operations)}: {inject.__name__}",
                  flush=True)
            inject()
        workload.finish()
        faults.await_healthy()

        topic_id = until(lambda: describe_topics(cluster.node(1)))[0]["topic_id"]
        replicas = {}
        for node in cluster.nodes:
            self.assertEqual(node.stop(), 0)
            log = replicas[f"broker {node.id}"] = read_replica(node.data, topic_id, PARTITIONS)
            (folder / f"node{node.id}.records").write_text("".join(f"{entry}\n" for entry in log))
            print(f"broker {node.id}: {len(log)} records and markers")
        readers = {reader.name: reader.reads for reader in workload.with_role("reader")}
        anomalies = check_history(workload.operations, replicas, readers) + workload.reader_failures
        counts = collections.Counter()
        for kind, where, detail in anomalies:
            counts[kind, where] += 1
            if counts[kind, where] <= 3:
                print(f"{kind}, {where}: {detail}")
        self.assertFalse(counts)


if __name__ == "__main__":
    History.commands["libleat"] = (built("tests/clients/history_libleat"),)
    try:
        for client, (source, install) in HISTORY.items():
            History.commands[client] = install(HERE / source)
    except Missing as reason:
        print(f"NOT RUN: {reason}")
        sys.exit(77)
    unittest.main(verbosity=2)
