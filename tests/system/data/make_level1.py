#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Makes level1.tar.xz: the data directory of a broker of the first release (feature level 1,
format 1), as a power cut leaves it, and beside it what that release said of its content.

    make_level1.py BUILD     BUILD holds broker/io/leatd and tools/leat/leat of that release
                             (git archive e85954f, meson setup -Dtests=disabled, ninja)

test_upgrade.py opens it with the present release. It never needs to be made again, unless there
is more to ask: then add a question to QUESTIONS below.
"""
import json
import os
import pathlib
import sys
import tarfile
import tempfile

HERE = pathlib.Path(__file__).resolve().parent
ARCHIVE = HERE / "level1.tar.xz"
# Small files, and nothing that gets too old.
ARGS = ["--shards", "1", "--journal.file.bytes", "4M", "--journal.files", "3",
        "--offsets.retention.ms", "max"]
EACH = ["-e", "-q", "-f", "%p %o %k=%v %h\\n"]
# Asked of the release before and of the present one: the answers must be the same.
QUESTIONS = {
    "records": ["consume", "orders", *EACH],
    "compacted": ["consume", "newest", *EACH],
    "trimmed": ["consume", "trimmed", *EACH],
    "offsets": ["group", "describe", "billing", "-o", "tsv", "--no-header"],
    "topic setting": ["config", "get", "num.partitions", "-o", "tsv", "--no-header"],
}


def newest(lines):
    """Of each key the last record: compaction may have gone on."""
    by_offset = sorted(lines, key=lambda line: int(line.split()[1]))
    return list({line.split()[2].split("=")[0]: line for line in by_offset}.values())


def answers(broker):
    """What the tool says to each question; partitions may come in any order."""
    told = {}
    for name, question in QUESTIONS.items():
        done = broker.leat(*question)
        assert done.returncode == 0, f"{name}: {done.stderr}"
        told[name] = sorted(done.stdout.splitlines())
    told["compacted"] = newest(told["compacted"])
    return facts(told)


def facts(told):
    """Without the sentence that describes a setting: each release has its own words."""
    settings = [line.split("\t")[:7] for line in told["topic setting"]]
    return told | {"topic setting": ["\t".join(columns) for columns in settings]}


def expected(archived):
    """This release's answers: the archived ones, and a row for the partition without a commit,
    which the first release left out."""
    uncommitted = "orders\t1\t-\t1471\t1471\t-\t-"
    return facts(archived) | {"offsets": [*archived["offsets"], uncommitted]}


def fill(broker):
    from leat_system import until

    def leat(*args, **options):
        done = broker.leat(*args, **options)
        assert done.returncode == 0, f"{args}: {done.stdout}{done.stderr}"

    def lines(first, last, keys):
        return "".join(f"k{n % keys}:value {n} of many that are much alike\n"
                       for n in range(first, last))

    kept = ["-c", "retention.ms=max"]
    leat("topic", "create", "orders", "-p", "2", *kept, "-c", "segment.bytes=64K")
    leat("topic", "create", "trimmed", *kept)
    leat("topic", "create", "newest", *kept, "-c", "cleanup.policy=compact", "-c",
         "segment.bytes=64K", "-c", "min.cleanable.dirty.ratio=0.01")
    leat("produce", "orders", "-K", ":", "-H", "from:first", input=lines(0, 3000, 50))
    leat("produce", "orders", "-K", ":", "-z", "zstd", input=lines(3000, 3500, 50))
    leat("produce", "trimmed", "-K", ":", input=lines(0, 100, 7))
    leat("topic", "trim", "trimmed", "--before", "60", "-y")
    for n in range(4):
        leat("produce", "newest", "-K", ":", input=lines(1000 * n, 1000 * n + 1000, 10))
    until(lambda: broker.metrics().get("leat_compactions_total", 0) > 0, 60, "a compaction")
    leat("consume", "orders", "-g", "billing", "-c", "700", "-q")
    leat("config", "set", "--all", "num.partitions=4")


def main(build):
    with tempfile.TemporaryDirectory() as directory:
        broker = Broker(directory, "level1", ARGS).start()
        fill(broker)
        assert broker.restart()  # a checkpoint, and then more that only the journal has
        done = broker.leat("produce", "orders", "-K", ":", input="late:after the checkpoint\n")
        assert done.returncode == 0, done.stderr
        told = answers(broker)
        broker.kill()
        (broker.data / "lock").unlink()
        (pathlib.Path(directory) / "level1.json").write_text(json.dumps(told, indent=1))
        with tarfile.open(ARCHIVE, "w:xz", preset=9) as archive:
            for name in ("level1", "level1.json"):
                archive.add(pathlib.Path(directory) / name, name)
    print(f"{ARCHIVE}: {ARCHIVE.stat().st_size} bytes")


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    build = pathlib.Path(sys.argv[1])
    os.environ["LEAT_TEST_LEATD"] = str(build / "broker/io/leatd")
    os.environ["LEAT_TEST_LEAT"] = str(build / "tools/leat/leat")
    sys.path.insert(0, str(HERE.parent))
    from leat_system import Broker  # noqa: E402
    main(build)
