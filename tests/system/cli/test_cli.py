#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The command-line tool against a real broker: the life of a topic, the life of a group,
what it says when things are wrong, and the programs that ship with the client library."""
import json
import os
import pathlib
import re
import shutil
import signal
import socket
import struct
import subprocess
import sys

from leat_system import SystemTest, built, clean_environment, main, program, until
from terminal_question import question
from upgrade.test_releases import crc32c


class Cli(SystemTest):
    def setUp(self):
        super().setUp()
        self.b = self.broker()

    def leat(self, *args, code=0, **options):
        done = self.b.leat(*args, cwd=self.directory, **options)
        self.assertEqual(done.returncode, code, f"{args}\n{done.stdout}\n{done.stderr}")
        return done.stdout

    def items(self, *args, **options):
        return json.loads(self.leat(*args, "-o", "json", **options))["items"]

    def fill(self, topic, count, partitions=1):
        self.leat("topic", "create", topic, "-p", str(partitions))
        self.leat("produce", topic, "-K", ":", "-q",
                  input="".join(f"k{n}:v{n}\n" for n in range(count)))


class DryRun(Cli):
    def test_no_file_is_changed(self):
        home = pathlib.Path(self.directory, "home")
        home.mkdir()

        def run(line):
            return subprocess.run([program("leat"), *line.split()], cwd=home, check=True, text=True,
                                  env=clean_environment(XDG_CONFIG_HOME=str(home)),
                                  capture_output=True).stderr

        def files():
            return {path: path.is_file() and path.read_bytes() for path in home.rglob("*")}

        for line in ("cluster format --secure --node 1@localhost:9092 --out c",
                     "cluster certificate app --authority c --out d",
                     "profile create p acks=all", "profile use p", "profile delete p"):
            before = files()
            self.assertIn("would: ", run(f"{line} -n"))
            self.assertEqual(files(), before, line)
            run(line)
            self.assertNotEqual(files(), before, line)
        self.assertIn("would: ", run("-n dev -- false"))
        for line in "cluster format --secure --out c", "profile use p", "profile delete p":
            self.assertRaises(subprocess.CalledProcessError, run, f"{line} -n")


class Topics(Cli):
    def test_the_life_of_a_topic(self):
        self.leat("topic", "create", "t", "-p", "2", "-c", "retention.ms=7d", "-n")
        self.assertEqual(self.items("topic", "list"), [])
        self.leat("topic", "create", "t", "-p", "2", "-c", "retention.ms=7d")
        self.leat("topic", "create", "t", code=1)
        self.leat("topic", "create", "t", "--if-missing")
        rows = {r["key"]: r for r in self.items("topic", "describe", "t", "--config")}
        self.assertEqual(rows["retention.ms"]["origin"], "topic")
        self.leat("topic", "set", "t", "retention.ms=1h", "segment.bytes=1M")
        self.leat("topic", "unset", "t", "retention.ms")
        rows = {r["key"]: r for r in self.items("topic", "describe", "t", "--config")}
        self.assertEqual(rows["retention.ms"]["origin"], "default")
        self.leat("topic", "grow", "t", "-p", "3")
        self.assertEqual(len(self.items("topic", "describe", "t")), 3)
        self.assertIn("retention.ms", self.leat("topic", "options"))
        self.assertEqual(self.leat("topic", "list", "-o", "tsv").split("\t")[:2], ["t", "3"])
        self.leat("topic", "delete", "t", code=2)  # nobody is here to ask
        self.leat("topic", "delete", "t", "-y", "-n")
        self.assertEqual(len(self.items("topic", "list")), 1)
        self.leat("topic", "delete", "t", "-y")
        self.assertEqual(self.items("topic", "list"), [])

    def test_mistakes_are_explained(self):
        def says(text, *args, code):
            done = self.b.leat(*args)
            self.assertEqual(done.returncode, code, done.stderr)
            self.assertIn(text, done.stderr)

        self.leat("topic", "create", "t")
        says("did you mean", "topic", "set", "t", "retension.ms=1d", code=1)
        says("did you mean", "topic", "lst", code=2)
        says("--partitions", "topic", "create", "x", "--partition", "3", code=2)
        says("unknown", "topic", "frobnicate", code=2)
        says("missing", "topic", "describe", "missing", code=5)
        says("restart it with controllers = 1@", "cluster", "quorum", "--add", "2", code=1)
        done = self.b.leat("topic", "list", "-b", "127.0.0.1:1", "--timeout", "500ms")
        self.assertEqual(done.returncode, 3, done.stderr)
        broken = json.loads(self.b.leat("topic", "describe", "no", "-o", "json").stdout)
        self.assertIn("error", broken)

    def test_records_go_in_and_come_out(self):
        self.leat("topic", "create", "t", "-p", "1")
        self.leat("produce", "t", "-K", ":", "-H", "source:test", "-z", "lz4", "-q",
                  input="a:1\nb:2\nc:\n")
        self.leat("produce", "t", "-k", "d", "--tombstone", "-q", input="\n")
        out = self.leat("consume", "t", "-e", "-f", "%p %o %k=%v %h\\n")
        self.assertEqual(out.splitlines(), ["0 0 a=1 source=test", "0 1 b=2 source=test",
                                            "0 2 c= source=test", "0 3 d= "])
        rows = [json.loads(l) for l in
                self.leat("consume", "t", "-e", "-o", "json").splitlines()]
        self.assertEqual([r["value"] for r in rows], ["1", "2", "", None])
        for where, first in (("earliest", 0), ("+1", 1), ("-1", 3), ("2", 2), ("latest", None),
                             ("@0", 0), ("@2090-01-01", None)):
            out = self.leat("consume", "t", "-e", "-O", where, "-f", "%o\\n").split()
            self.assertEqual(out[:1], [] if first is None else [str(first)], where)
        self.assertEqual(self.leat("consume", "t", "-c", "2", "-f", "%k"), "ab")
        self.leat("consume", "t", "-f", "%q", code=2)
        self.leat("topic", "trim", "t", "--before", "2", "-y")
        self.assertEqual(self.leat("consume", "t", "-e", "-f", "%o "), "2 3 ")
        self.leat("consume", "missing", "-e", code=5)

    def test_no_value_of_p_is_ignored_in_silence(self):
        self.fill("t", 1)
        for command in ("consume", "t", "-e"), ("topic", "trim", "t", "--before", "0", "-y"):
            self.leat(*command, "-p", "0", "-p", "1,2", code=2)
            self.leat(*command, "-p", "7", code=5)
            done = self.b.leat(*command, "-p", "0", "-p", "7", "-q", check=True)
            self.assertIn("-p 7 is ignored", done.stderr)

    def test_every_codec_comes_back(self):
        self.leat("topic", "create", "t", "-p", "1")
        lines = [f"{codec} {n}\n" for codec in ("none", "gzip", "snappy", "lz4", "zstd")
                 for n in range(2000)]
        for at in range(0, len(lines), 2000):
            codec = lines[at].split()[0]
            self.leat("produce", "t", "-z", codec, "-q", input="".join(lines[at:at + 2000]))
        self.assertEqual(self.leat("consume", "t", "-e"), "".join(lines))
        self.leat("produce", "t", "-z", "brotli", "-q", input="x", code=2)

    def test_a_file_is_published_whole(self):
        path = pathlib.Path(self.directory) / "lines"
        path.write_bytes(b"".join(b"line %d \xff\n" % n for n in range(20000)) + b"no newline")
        self.leat("topic", "create", "t", "-p", "4")
        told = json.loads(self.leat("produce", "t", "--file", str(path), "-o", "json"))
        self.assertEqual(told["acknowledged"], 20001)
        done = subprocess.run([program("leat"), "consume", "t", "-e"], capture_output=True,
                              env=clean_environment(LEAT_BROKERS=self.b.address), timeout=60)
        self.assertEqual(sorted(done.stdout.splitlines()),
                         sorted(path.read_bytes().splitlines()))


class SlowReader(Cli):
    """The topic changes while `leat consume -e` waits for its output to be read."""
    KEYS = 400

    def write(self):
        self.leat("produce", "t", "-K", ":", "-q", "-X", "batch.bytes=16K", input="".join(
            f"{n}:{'x' * 5000}\n" for n in range(self.KEYS)))

    def begin(self):
        self.leat("topic", "create", "t", "-p", "1", "-c", "segment.bytes=64K")
        self.write()
        self.reader = subprocess.Popen(
            [program("leat"), "consume", "t", "-e", "-q", "-f", "%o %k %v\\n", "-b", self.b.address,
             "-X", "fetch.buffer.bytes=64K", "-X", "fetch.max.bytes=32K"], text=True,
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, env=clean_environment())
        self.enterContext(self.reader)
        self.addCleanup(self.reader.kill)
        self.reader.stdout.readline()

    def replace_all(self, rounds):
        """Writes every key again, and waits until compaction has removed most old values."""
        self.write()
        self.leat("produce", "t", "-k", "0", "-q", input=("x" * 40000 + "\n") * 2)
        self.leat("topic", "set", "t", "cleanup.policy=compact",
                  f"min.cleanable.dirty.ratio=0.0{rounds}")
        start = self.KEYS * rounds - self.KEYS // 4
        until(lambda: int(self.leat("consume", "t", "-c", "1", "-f", "%o")) >= start, 120,
              "a compaction")

    def test_a_key_is_printed_although_compaction_removes_its_old_value(self):
        self.begin()
        self.replace_all(1)
        keys = {int(line.split()[1]) for line in self.reader.stdout}
        self.assertEqual(keys, set(range(self.KEYS)))
        self.assertEqual((self.reader.stderr.read(), self.reader.wait()), ("", 0))

    def test_a_reader_that_compaction_always_overtakes_ends_with_a_warning(self):
        self.begin()
        for rounds in range(1, 10):
            self.replace_all(rounds)
            if not any(int(line.split()[0]) > (self.KEYS + 2) * rounds
                       for line in self.reader.stdout):
                break
        self.assertIn("may lack keys", self.reader.communicate(timeout=60)[1])

    def test_the_end_stays_if_no_record_was_compacted(self):
        self.begin()
        self.write()
        self.leat("topic", "set", "t", "cleanup.policy=compact", "min.compaction.lag.ms=1d")
        self.assertEqual(len(self.reader.stdout.readlines()), self.KEYS - 1)

    def recreate(self, count):
        """Returns what the reader says."""
        self.begin()
        self.leat("topic", "delete", "t", "-y")
        self.leat("topic", "create", "t", "-p", "1")
        self.leat("produce", "t", "-q", input="new\n" * count)
        said = self.reader.communicate(timeout=60)[1]
        self.assertEqual(self.reader.returncode, 1, said)
        self.assertIn("topic t was deleted and created again", said)
        return said

    def test_a_topic_that_is_replaced_by_a_longer_one_fails_the_read(self):
        self.assertNotIn("has lost records", self.recreate(self.KEYS + 1))

    def test_the_read_ends_although_its_end_is_gone(self):
        self.assertIn(f"ends at offset 3 instead of {self.KEYS}", self.recreate(3))

    def test_deleted_records_are_reported_in_spite_of_quiet(self):
        self.begin()
        self.leat("topic", "trim", "t", "--before", str(self.KEYS - 1), "-y")
        self.assertIn("before the start of the log", self.reader.communicate(timeout=60)[1])


class Groups(Cli):
    def test_what_was_printed_is_committed_and_no_more(self):
        self.fill("t", 100)
        seen = []
        for count in (30, 1, 69):
            seen += self.leat("consume", "t", "-g", "g", "-c", str(count)).split()
            row = self.items("group", "describe", "g")[0]
            self.assertEqual((row["committed"], row["lag"]), (len(seen), 100 - len(seen)))
        self.assertEqual(seen, [f"v{n}" for n in range(100)])
        self.assertEqual(self.leat("consume", "t", "-g", "g", "-e"), "")
        self.assertEqual(self.items("group", "lag", "--over", "0"), [])

    def test_a_topic_that_does_not_exist_fails_the_read_of_the_others(self):
        self.fill("t", 3)
        done = self.b.leat("consume", "t", "nope", "-g", "g", "-e", "-q")
        self.assertEqual((done.returncode, done.stdout.split()), (5, ["v0", "v1", "v2"]))
        self.assertIn("topic nope does not exist", done.stderr)

    def test_the_wait_for_a_partition_ends(self):
        done = self.b.leat("consume", "^none", "-g", "g", "-e", "--timeout", "2s", timeout=180)
        self.assertEqual(done.returncode, 3)
        self.assertIn("no topic matches", done.stderr)

    def test_a_dry_run_prints_the_waiting_records_and_commits_nothing(self):
        self.fill("t", 100, partitions=3)
        self.leat("consume", "t", "-g", "g", "-c", "30")
        waiting = self.leat("consume", "t", "-g", "g", "-e", "-n").split()
        self.assertEqual(len(waiting), 70)
        self.leat("consume", "t", "-X", "group.id=g", "-X", "enable.auto.commit=true", "-e", "-n")
        self.leat("consume", "^t", "-g", "g", "-e", "-n", code=2)
        self.assertCountEqual(self.leat("consume", "t", "-g", "g", "-e").split(), waiting)
        self.assertEqual(self.leat("consume", "t", "-g", "new", "-O", "latest", "-e", "-n"), "")
        self.assertEqual(len(self.items("group", "list")), 1)

    def test_a_dry_run_does_not_join(self):
        self.fill("t", 1)
        with subprocess.Popen([program("leat"), "-b", self.b.address, "consume", "t", "-g", "g",
                               "-n"], stdout=subprocess.PIPE, env=clean_environment()) as reader:
            try:
                self.assertEqual(reader.stdout.readline(), b"v0\n")
                self.assertEqual(self.items("group", "list"), [])
            finally:
                reader.kill()

    def test_an_empty_topic_ends_at_once(self):
        self.leat("topic", "create", "t", "-p", "3")
        self.assertEqual(self.leat("consume", "t", "-g", "g", "-e", timeout=30), "")

    def test_a_reset_is_planned_carried_out_and_undone(self):
        self.fill("t", 10)
        self.leat("consume", "t", "-g", "g", "-e")
        plan = self.items("group", "reset", "g", "--to", "earliest", "-n")
        self.assertEqual([(r["before"], r["after"]) for r in plan], [(10, 0)])
        self.assertEqual(self.items("group", "describe", "g")[0]["committed"], 10)
        self.leat("group", "reset", "g", "--to", "3", code=2)
        self.leat("group", "reset", "g", "--to", "3", "-y")
        self.assertEqual(self.items("group", "describe", "g")[0]["committed"], 3)
        saved = next(pathlib.Path(self.directory).glob("g-*.tsv"))
        self.leat("group", "reset", "g", "--file", saved.name, "-y")
        self.assertEqual(self.items("group", "describe", "g")[0]["committed"], 10)
        far = pathlib.Path(self.directory) / "far"
        far.write_text("t 4294967296 3\n")  # not partition 0
        self.leat("group", "reset", "g", "--file", far.name, "-y", code=2)
        self.leat("group", "reset", "g", "--shift", "-4", "-y", "-t", "t")
        self.assertEqual(len(self.leat("consume", "t", "-g", "g", "-e").split()), 4)
        self.leat("group", "delete", "g", "-y")
        self.leat("group", "describe", "g", code=5)

    def test_the_setting_group_id_commits_nothing(self):
        self.fill("t", 10)
        done = self.b.leat("consume", "t", "-e", "-q", "-X", "group.id=g", check=True)
        self.assertEqual(self.items("group", "list"), [])
        self.assertIn("group.id is ignored", done.stderr)

    def test_a_reset_counts_and_undoes_partitions_without_a_commit(self):
        self.fill("t", 100, partitions=2)
        self.leat("topic", "trim", "t", "--before", "5", "-y")
        self.leat("group", "reset", "g", "-t", "t:0", "--to", "15", "-y")
        next(pathlib.Path(self.directory).glob("g-*.tsv")).unlink()
        reset = ("group", "reset", "g", "-t", "t", "--to", "latest")
        self.assertIn("0 records to read again, 80 to skip", self.b.leat(*reset).stderr)
        self.leat(*reset, "-y")
        undo = ("group", "reset", "g", "-f", str(*pathlib.Path(self.directory).glob("g-*.tsv")))
        self.assertIn("80 records to read again, 0 to skip", self.b.leat(*undo).stderr)
        self.assertEqual([row["after"] for row in self.items(*undo, "-y")], [15, None])
        self.assertEqual(len(self.leat("consume", "t", "-g", "g", "-e", "-n").split()), 80)

    def test_records_that_arrive_during_the_question_of_a_reset_are_not_skipped(self):
        self.fill("t", 10)
        with question(self, "group", "reset", "g", "-t", "t", "--to", "latest", "-b",
                      self.b.address) as answer:
            self.leat("produce", "t", "-q", input="late\n")
            self.assertEqual(answer("y"), 0)
        self.assertEqual(self.leat("consume", "t", "-g", "g", "-e", "-n"), "late\n")

    def test_a_reset_needs_no_writable_directory(self):
        self.fill("t", 10)
        self.leat("group", "reset", "g", "-t", "t", "--to", "7", "-y")
        done = self.b.leat("group", "reset", "g", "--to", "earliest", "-y", "-q", cwd="/proc")
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertTrue(done.stderr.endswith("--file:\nt\t0\t7\n"), done.stderr)
        self.leat("group", "reset", "g", "-t", "t", "-t", "typo", "--to", "5", "-y", code=1)
        self.assertEqual(self.items("group", "describe", "g")[0]["committed"], 0)

    def test_the_start_of_a_new_group_comes_from_the_flag_or_else_the_setting(self):
        self.fill("t", 1)
        latest = ("consume", "t", "-e", "-X", "auto.offset.reset=latest")
        self.assertEqual(self.leat(*latest, "-g", "a"), "")
        for more, words in ((("-g", "b", "-O", "earliest"), "-X auto.offset.reset is ignored"),
                            ((), "use -O")):
            done = self.b.leat(*latest, *more)
            self.assertEqual(done.stdout, "v0\n")
            self.assertIn(words, done.stderr)

    def test_a_member_that_is_interrupted_leaves_in_order(self):
        self.fill("t", 50)
        member = subprocess.Popen(
            [program("leat"), "consume", "t", "-g", "g"], stdout=subprocess.PIPE, text=True,
            env=clean_environment(LEAT_BROKERS=self.b.address))
        self.addCleanup(member.kill)
        for _ in range(50):
            member.stdout.readline()
        members = self.items("group", "describe", "g", "--members")
        self.assertEqual([m["partitions"] for m in members], ["t:0"])
        self.leat("group", "reset", "g", "--to", "earliest", "-y", code=1)
        self.leat("group", "delete", "g", "-y", code=1)
        self.assertRegex(self.leat("explain", "group", "g"),
                         r"1 member,.*\n  last rebalance at \d{4}-.*: member .* joined\n")
        member.send_signal(signal.SIGINT)
        self.assertEqual(member.wait(20), 130)
        member.stdout.close()
        self.assertRegex(self.leat("explain", "group", "g"), "last rebalance at .* left\n")
        row = self.items("group", "describe", "g")[0]
        self.assertEqual((row["committed"], row["client"]), (50, None))


class Operators(Cli):
    def test_settings_survive_a_restart(self):
        self.leat("config", "set", "num.partitions=5")
        self.leat("config", "set", "num.partitions=0", code=1)
        self.leat("config", "set", "listen=1.2.3.4:1", code=1)
        self.b.restart()
        rows = {r["key"]: r for r in self.items("config", "list", "--changed")}
        self.assertEqual(rows["num.partitions"]["value"], "5")
        self.leat("topic", "create", "t")
        self.assertEqual(len(self.items("topic", "describe", "t")), 5)
        self.leat("config", "unset", "num.partitions")
        self.assertIn("default 1", self.leat("config", "get", "num.partitions"))
        self.assertIn("healthy", self.leat("cluster", "status"))
        self.assertIn("led by broker 1", self.leat("explain", "topic", "t/0"))
        self.assertEqual(len(self.items("explain", "topic", "t")), 5)

    def test_benchmarks_print_their_probe(self):
        for what in (("produce",), ("produce", "--in-flight", "1"), ("consume",), ("e2e",)):
            told = json.loads(self.leat("bench", *what, "-d", "300ms", "-o", "json", "-q",
                                        "--data", self.directory))
            self.assertEqual(told["failed"], 0)
            self.assertGreater(told["records"], 0)
            self.assertIn("round_trip_p50_us", told["probe"])
            if what in (("produce",), ("consume",)):
                self.assertIn(told["limit"], (*told["used"], "nothing"))
                self.assertIn("shard", told["used"])
        self.assertEqual(self.items("topic", "list"), [])

    def test_files_are_verified_without_a_broker(self):
        self.fill("t", 1000)
        self.assertEqual(self.b.stop(), 0)
        data = str(self.b.data)
        told = json.loads(self.leat("log", "verify", data, "-o", "json"))
        self.assertGreaterEqual(told["records"], 1000)
        self.assertEqual(told["damaged"], 0)
        segment = next(p for p in self.b.data.glob("logs/*/*.log")
                       if not p.parent.name.startswith("0" * 16))  # the broker's own
        self.assertIn("v999", self.leat("log", "dump", "--records", str(segment)))
        with open(segment, "r+b") as f:
            f.seek(100)
            byte = f.read(1)
            f.seek(100)
            f.write(bytes([byte[0] ^ 1]))
        self.assertIn(segment.name, self.leat("log", "verify", data, code=1))

    def test_a_path_without_segments_is_not_passed_in_silence(self):
        empty = self.b.data.parent / "empty"
        empty.mkdir()
        done = self.b.leat("log", "verify", "-q", str(empty))
        self.assertEqual(done.returncode, 0)
        self.assertIn("no segment was found", done.stderr)

    def test_records_that_are_only_in_the_journal_are_mentioned(self):
        self.b.leat("topic", "create", "t", "-p", "1", check=True)
        self.b.leat("produce", "t", input="one\n", check=True)
        self.b.kill()
        done = self.b.leat("log", "verify", "-q", str(self.b.data))
        self.assertEqual(done.returncode, 0)
        self.assertIn("only in its journal", done.stderr)

    def test_a_topic_id_names_the_folder_whose_offsets_are_given_inclusively(self):
        self.b.leat("topic", "create", "t", "-p", "1", check=True)
        self.b.leat("produce", "t", input="v\n" * 100, check=True)
        row, = json.loads(self.leat("topic", "list", "-o", "json"))["items"]
        self.assertNotIn("id", row)
        row, = json.loads(self.leat("topic", "list", "--ids", "-o", "json"))["items"]
        self.assertEqual(self.b.stop(), 0)
        done = self.b.leat("log", "verify", str(self.b.data / "logs" / f"{row['id']}-0"))
        self.assertIn("ok, offsets 0 to 99\n", done.stdout)
        self.assertEqual(done.stderr, "")

    def test_the_tool_explains_itself(self):
        table = json.loads(self.leat("help", "--json"))
        self.assertGreater(len(table["commands"]), 35)
        for command in table["commands"]:
            words = [command["noun"], *([command["verb"]] if command["verb"] else [])]
            self.assertIn("usage:", self.leat("help", *words))
        script = self.leat("completion", "bash")
        subprocess.run(["bash", "-n"], input=script, text=True, check=True)
        self.assertIn(".TH LEAT", self.leat("man"))
        self.assertIn("libleat", self.leat("version"))

    def test_completion_runs_nothing_that_others_have_named(self):
        made = pathlib.Path(self.directory) / "made"
        self.fill("t", 1)
        for group in ("plain", f"x$(echo>{made})", f"`echo>{made}`", "a b;c"):
            self.leat("consume", "t", "-g", group, "-e")
        self.assertEqual(self.leat("__complete", "groups"), "plain\n")
        script = 'source <("$LEAT" completion bash)\n' \
                 'COMP_LINE="leat group describe "; COMP_POINT=${#COMP_LINE}\n' \
                 '_leat "$LEAT" ""; echo "${COMPREPLY[@]}"'
        done = subprocess.run(["bash", "-c", script], text=True, capture_output=True, check=True,
                              env=clean_environment(LEAT_BROKERS=self.b.address,
                                                    LEAT=program("leat")))
        self.assertIn("plain", done.stdout.split())
        self.assertFalse(made.exists())

    def test_profiles_hold_settings(self):
        env = clean_environment(XDG_CONFIG_HOME=self.directory)

        def leat(*args, code=0):
            done = subprocess.run([program("leat"), *args], env=env, text=True,
                                  capture_output=True, timeout=30)
            self.assertEqual(done.returncode, code, done.stderr)
            return done.stdout

        leat("profile", "create", "here", f"bootstrap.servers={self.b.address}")
        leat("topic", "list", "-P", "here")
        leat("profile", "use", "here")
        leat("profile", "create", "here", f"bootstrap.servers={self.b.address}", "group.id=g")
        self.assertIn(self.b.address, leat("profile", "show"))
        self.fill("t", 1)
        leat("consume", "t", "-e")
        self.assertEqual(self.items("group", "list"), [])
        leat("cluster", "status")
        leat("profile", "use", "nowhere", code=5)
        leat("profile", "delete", "here")
        self.assertEqual(json.loads(leat("profile", "list", "-o", "json"))["items"], [])


class Scripts(Cli):
    """The tool as others start it: a daemon, cron, a pipeline."""

    def test_closed_files_stay_closed(self):
        """Else a connection would have their number, and what is meant for people."""
        self.fill("t", 1)

        def closed(which, *args):
            return subprocess.run(["sh", "-c", f'exec "$@" {which}', "sh", program("leat"), *args,
                                   "-b", self.b.address], text=True, capture_output=True,
                                  check=False, env=clean_environment(), timeout=60)

        done = closed("<&-", "produce", "t")
        self.assertEqual(done.returncode, 1)
        self.assertIn("Bad file descriptor", done.stderr)
        self.assertEqual(closed(">&-", "consume", "t", "-e").returncode, 1)
        self.assertEqual(closed("<&- 2>&-", "consume", "t", "-e").stdout, "v0\n")

    def test_consume_looks_up_the_end_only_if_it_needs_it(self):
        """A new leader with too few replicas serves its records, but not their end."""
        self.fill("t", 1)
        self.assertEqual(self.leat("consume", "t", "-c", "1"), "v0\n")
        self.assertEqual(self.b.metrics()['leat_requests_total{api="list_offsets"}'], 1)

    def test_a_reader_that_has_gone_is_no_failure(self):
        for ends in (os.pipe(), [s.detach() for s in socket.socketpair()]):
            os.close(ends[0])
            done = subprocess.run([program("leat"), "topic", "list", "-o", "json", "-b",
                                   self.b.address], stdout=ends[1], stderr=subprocess.PIPE,
                                  check=False, env=clean_environment(), timeout=60)
            os.close(ends[1])
            self.assertEqual((done.returncode, done.stderr), (0, b""))

    def test_a_pipe_with_a_name_may_get_another_reader(self):
        self.fill("t", 1)
        path = pathlib.Path(self.directory) / "pipe"
        os.mkfifo(path)
        first = os.open(path, os.O_RDONLY | os.O_NONBLOCK)
        into = os.open(path, os.O_WRONLY)
        with subprocess.Popen([program("leat"), "consume", "t", "-b", self.b.address],
                              stdout=into, env=clean_environment()) as process:
            os.close(into)
            os.set_blocking(first, True)
            self.assertEqual(os.read(first, 100), b"v0\n")
            os.close(first)
            with self.assertRaises(subprocess.TimeoutExpired):
                process.wait(1)
            with open(path, encoding="utf-8") as reader:
                self.leat("produce", "t", "-q", input="more\n")
                self.assertEqual(reader.readline(), "more\n")
            process.kill()

    def test_a_slow_reader_gets_everything(self):
        self.leat("topic", "create", "t")
        self.leat("produce", "t", "-q", input=("x" * 999 + "\n") * 3000)
        with subprocess.Popen([program("leat"), "consume", "t", "--idle", "5s", "-b",
                               self.b.address], stdout=subprocess.PIPE,
                              env=clean_environment()) as process:
            with self.assertRaises(subprocess.TimeoutExpired):
                process.wait(6)  # the pipe is full
            self.assertEqual(len(process.stdout.read(3000000)), 3000000)
            process.kill()

    def test_the_first_line_may_take_its_time(self):
        """As behind `tail -F`: until then nobody is asked, and nobody has to answer."""
        self.leat("topic", "create", "t")
        with subprocess.Popen([program("leat"), "produce", "t", "-q", "--timeout", "4s", "-b",
                               self.b.address], stdin=subprocess.PIPE,
                              env=clean_environment()) as process:
            with self.assertRaises(subprocess.TimeoutExpired):
                process.wait(5)
            process.communicate(b"late\n")
            self.assertEqual(process.returncode, 0)
        self.assertEqual(self.leat("consume", "t", "-e"), "late\n")

    def test_a_refused_line_costs_none_before_it(self):
        self.leat("topic", "create", "t")
        self.b.signal(signal.SIGSTOP)
        with subprocess.Popen([program("leat"), "produce", "t", "-X", "buffer.bytes=1K", "-b",
                               self.b.address, "--timeout", "1m"], text=True,
                              stdin=subprocess.PIPE, stderr=subprocess.PIPE,
                              env=clean_environment()) as process:
            process.stdin.write("a\nb\n" + "x" * 2000 + "\n")
            process.stdin.close()
            next(line for line in process.stderr if "larger" in line)
            with self.assertRaises(subprocess.TimeoutExpired):
                process.wait(3)  # it has patience
            self.b.signal(signal.SIGCONT)
            self.assertIn("2 records acknowledged", process.stderr.read())
            self.assertEqual(process.wait(60), 1)
        self.assertEqual(self.leat("consume", "t", "-e"), "a\nb\n")


class SlowFeed(Cli):
    def test_refusals_are_printed_while_the_input_is_open(self):
        self.leat("topic", "create", "t", "-c", "max.message.bytes=100")
        log = pathlib.Path(self.directory) / "stderr"
        with log.open("w") as stderr, subprocess.Popen(
                [program("leat"), "produce", "t", "-b", self.b.address], text=True,
                stdin=subprocess.PIPE, stderr=stderr, env=clean_environment()) as process:
            for number in range(1, 7):  # one more than are printed without a pause
                print("x" * 200, file=process.stdin, flush=True)
                until(lambda n=number: f"line {n}: " in log.read_text(), 60, "the refusal")
            print("half a line", end="", file=process.stdin, flush=True)
            process.send_signal(signal.SIGINT)
            self.assertEqual(process.wait(60), 130)
        self.assertEqual(self.leat("consume", "t", "-e"), "")


class Rules(Cli):
    def permissions(self):
        return sorted(row["permission"] for row in self.items("acl", "list"))

    def test_removing_a_deny_rule_is_said_and_can_be_avoided(self):
        rule = ("bob", "read", "t")
        self.leat("acl", "add", *rule)
        self.leat("acl", "add", *rule, "--deny")
        self.assertIn("would remove 1 deny ACL", self.b.leat("acl", "remove", *rule, "-n").stderr)
        self.assertEqual(self.b.leat("acl", "remove", *rule, "--allow").stderr, "")
        self.assertEqual(self.permissions(), ["deny"])
        self.assertIn("removed 1 deny ACL", self.b.leat("acl", "remove", *rule, "-q").stderr)
        self.assertEqual(self.permissions(), [])

    def test_an_empty_word_removes_nothing(self):
        self.leat("acl", "add", "bob", "read", "t", "group:g")
        for words in (("read", ""), ("", "t"), ("read", "group:"), ("--consumer", ""), ("-g", ""),
                      ("read", "t", "--host", "")):
            self.leat("acl", "remove", "bob", *words, "-y", code=2)
        self.assertEqual(self.permissions(), ["allow", "allow"])

    def test_a_principal_is_never_changed_silently(self):
        self.leat("acl", "add", "Group:ops", "read", "t", "--deny", code=2)
        self.leat("acl", "add", "x" * 507, "read", "t", code=2)
        for user in ("User:Group:ops", "system:app", "x" * 506):
            self.assertEqual(self.b.leat("acl", "add", user, "read", "t").stderr, "")
        self.assertIn("User:Group:ops", self.b.leat("acl", "remove", "Group:ops", "-y").stderr)
        self.assertEqual(sorted(row["principal"] for row in self.items("acl", "list")),
                         ["User:system:app", "User:" + "x" * 506])


class Programs(Cli):
    """The examples of the client library, and a producer written from PROTOCOL.md."""

    def run_example(self, name, *args, **options):
        path = built("client/examples/example_" + name)
        done = subprocess.run([path, self.b.address, *args], text=True, capture_output=True,
                              timeout=60, env=clean_environment(), **options)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def test_examples(self):
        self.leat("topic", "create", "t", "-p", "2")
        self.run_example("produce", "t", input="one\ntwo\nthree\n")
        self.assertEqual(sorted(self.leat("consume", "t", "-e").split()),
                         ["one", "three", "two"])
        self.assertIn("made", self.run_example("admin", "made"))

    def test_a_producer_written_from_the_protocol_page(self):
        try:
            subprocess.run([sys.executable, "-c", "import google.protobuf"], check=True,
                           capture_output=True)
            python = sys.executable
        except subprocess.CalledProcessError:
            python = "/usr/bin/python3"
            if subprocess.run([python, "-c", "import google.protobuf"],
                              capture_output=True).returncode:
                self.skipTest("python3-protobuf is not there")
        here = pathlib.Path(__file__).parents[1]
        self.leat("topic", "create", "t", "-p", "3")
        done = subprocess.run([python, str(here / "plain_producer.py"), self.b.address, "t"],
                              input="".join(f"key{n % 7}\tvalue{n}\n" for n in range(500)),
                              text=True, capture_output=True, timeout=60,
                              env=clean_environment())
        self.assertEqual(done.returncode, 0, done.stderr)
        got = self.leat("consume", "t", "-e", "-f", "%k=%v\\n").split()
        self.assertEqual(sorted(got), sorted(f"key{n % 7}=value{n}" for n in range(500)))


class LogFiles(Cli):
    """`leat log` on a stopped broker's files, with one record of 5,000 bytes a batch."""

    def write(self, *settings, keys=100):
        self.leat("topic", "create", "t", "-p", "1", "-c", "segment.bytes=64K", *settings)
        self.leat("produce", "t", "-K", ":", "-q", "-H", "h:1", "-X", "batch.bytes=128",
                  input="".join(f"k{n % keys if n % 2 else n}:{'x' * 5000}\n" for n in range(60)))

    def stopped_segments(self):
        self.assertEqual(self.b.stop(), 0)
        return sorted(p for p in self.b.data.glob("logs/*/*.log")
                      if not p.parent.name.startswith("0" * 16))

    def verify(self, code):
        return self.leat("log", "verify", str(self.b.data), code=code)

    @staticmethod
    def batch_ends(data):
        ends = [0]
        while ends[-1] < len(data):
            ends.append(ends[-1] + 12 + struct.unpack_from(">i", data, ends[-1] + 8)[0])
        return ends[1:]

    def test_a_half_written_segment_is_reported_with_its_missing_offsets(self):
        self.write()
        first, second, *_ = self.stopped_segments()
        data = first.read_bytes()
        size = self.batch_ends(data)[2]
        first.write_bytes(data[:size - size % 4096].ljust(size, b"\0"))
        self.assertRegex(self.verify(1), f"offsets 2 to {int(second.stem) - 1} are missing: "
                                         ".*first-compaction fault")
        told = json.loads(self.leat("log", "verify", str(self.b.data), "-o", "json", code=1))
        self.assertEqual((told["damaged"], told["missing_offsets"]), (1, int(second.stem) - 2))

    def test_a_loss_is_still_reported_after_a_compaction(self):
        self.write(keys=1)
        first, second, *_ = self.stopped_segments()
        first.write_bytes(first.read_bytes()[:self.batch_ends(first.read_bytes())[2]])
        self.b.start()
        self.leat("consume", "t", "-e")
        self.leat("topic", "set", "t", "cleanup.policy=compact", "segment.bytes=64K")
        until(lambda: self.b.events("log_compacted"), 60, "a compaction")
        self.stopped_segments()
        self.assertIn(f"offsets 3 to {int(second.stem) - 1} are missing\n", self.verify(1))

    def test_an_empty_batch_in_the_place_of_lost_records_is_reported(self):
        self.write()
        first, second, *_ = self.stopped_segments()
        data, last = first.read_bytes(), int(second.stem) - 1
        body = struct.pack(">hiqqqhii", 0, last - 3, -1, -1, -1, -1, -1, 0)
        head = struct.pack(">qiibI", 3, 9 + len(body), *struct.unpack_from(">i", data, 12), 2,
                           crc32c(body))
        first.write_bytes(data[:self.batch_ends(data)[2]] + head + body)
        self.assertIn(f"offsets 3 to {last} are missing: a broker", self.verify(1))

    def test_compaction_is_no_damage_even_if_merged_segments_were_left(self):
        self.write(keys=1)
        before = {p: p.read_bytes() for p in self.stopped_segments()}
        self.b.start()
        self.leat("topic", "set", "t", "cleanup.policy=compact", "segment.bytes=1M")
        until(lambda: self.b.events("log_compacted"), 60, "a compaction")
        merged = sorted(set(before) - set(self.stopped_segments()))
        self.assertIn(", compacted", self.verify(0))
        self.assertGreater(len(merged), 1)
        for path in merged:
            path.write_bytes(before[path])
        self.assertEqual(self.verify(0).count("merged it into"), len(merged))

    def test_all_that_is_readable_in_the_quarantine_is_dumped(self):
        self.write()
        files = self.stopped_segments()
        quarantine = self.b.data / "quarantine"
        quarantine.mkdir(exist_ok=True)
        self.assertNotIn("quarantine", self.verify(0))
        folder = quarantine / f"1798000000000-0-1-damaged-{files[0].parent.name}"
        folder.mkdir()
        for path in files[1], files[3]:
            shutil.copy(path, folder)
        with open(folder / files[3].name, "ab") as f:
            f.write(bytes(10000))
        held = [n for at in (1, 3) for n in range(int(files[at].stem), int(files[at + 1].stem))]

        def dumped(path, code):
            text = self.leat("log", "dump", "--records", str(path), code=code)
            records = [json.loads(line) for line in text.splitlines() if line.startswith("    {")]
            self.assertEqual(records[0]["header_list"], [{"index": 0, "name": "h", "value": "1"}])
            return [record["offset"] for record in records], re.findall(r"offsets .* missing", text)

        self.assertEqual(dumped(folder, 0), (held, []))
        with open(folder / files[1].name, "r+b") as f:
            f.seek(self.batch_ends(files[1].read_bytes())[0])
            f.write(b"\xff" * 100)
        lost = held.pop(1)
        self.assertEqual(dumped(quarantine, 1), (held, [f"offsets {lost} to {lost} are missing"]))
        self.assertIn("quarantine: 1 folder", self.verify(0))

    def test_a_snapshot_in_the_quarantine_is_dumped(self):
        body = struct.pack(">qiI", 42, 3, 5) + b"state"
        crc = 0xFFFFFFFF
        for byte in body:
            crc ^= byte
            for _ in range(8):
                crc = crc >> 1 ^ (0x82F63B78 if crc & 1 else 0)
        folder = pathlib.Path(self.directory, "1798000000000-0-1-replaced-" + "0" * 32 + "-0")
        folder.mkdir()
        for checksum, code, said in (crc ^ 0xFFFFFFFF, 0, "before offset 42"), (0, 1, "damaged"):
            (folder / f"groups-{42:020}.snapshot").write_bytes(
                b"Lsn2" + struct.pack(">I", checksum) + body)
            text = self.leat("log", "dump", "--records", str(folder), code=code)
            self.assertIn(said, text)
            self.assertIn('"value":"state"', text)


if __name__ == "__main__":
    main()
