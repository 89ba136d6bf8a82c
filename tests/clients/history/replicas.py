# SPDX-License-Identifier: Apache-2.0
"""Reads a stopped broker's copy of a topic from its segment files, with `leat log dump`."""
import json
import pathlib
import re
import subprocess

from checker import Log, Marker, Record
from leat_system import program

BATCH = re.compile(
    r"  (\d+)\.\.\d+ .*?(?:(transaction|commit|abort)(?: marker)? of producer (\d+))?")


def read_partition(folder: pathlib.Path, partition: int) -> Log:
    verified = subprocess.run([program("leat"), "log", "verify", folder], capture_output=True)
    assert verified.returncode == 0, verified
    dump = subprocess.check_output([program("leat"), "log", "dump", "--records", folder], text=True)
    log: Log = []
    producer = None
    for line in dump.splitlines():
        if batch := BATCH.fullmatch(line):
            producer = int(batch[3]) if batch[2] else None
            if batch[2] in ("commit", "abort"):
                log.append(Marker(partition, int(batch[1]), batch[2] == "commit", int(batch[3])))
        elif line.startswith("    {"):
            record = json.loads(line)
            log.append(Record(partition, record["offset"], record["value"], producer))
    return log


def read_replica(data: pathlib.Path, topic_id: str, partitions: int) -> Log:
    return [entry for partition in range(partitions)
            for entry in read_partition(data / f"logs/{topic_id}-{partition}", partition)]
