#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What is said of a record holds: it goes when its time is over, requests take effect in the
order in which they were sent, and a producer goes on when its topic was made again."""
import struct
import subprocess

from leat_system import Peer, SystemTest, clean_environment, kafka_frame, main, program, until

OFFSET_COMMIT, OFFSET_FETCH = 8, 9


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def commit(group, topic, offset):
    return kafka_frame(OFFSET_COMMIT, 2, text(group) + struct.pack(">i", -1) + text("")
                       + struct.pack(">qi", -1, 1) + text(topic)
                       + struct.pack(">iiq", 1, 0, offset) + text(""))


def committed(group, topic):
    return kafka_frame(OFFSET_FETCH, 1, text(group) + struct.pack(">i", 1) + text(topic)
                       + struct.pack(">ii", 1, 0))


class Promises(SystemTest):
    def leat(self, broker, *args, **options):
        done = broker.leat(*args, **options)
        self.assertEqual(done.returncode, 0, f"{args}: {done.stdout}{done.stderr}")
        return done.stdout

    def test_quiet_topic_is_emptied(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "brief", "-c", "retention.ms=1s")
        self.leat(broker, "topic", "create", "kept")
        for topic in ("brief", "kept"):
            self.leat(broker, "produce", topic, "-q", input="one\ntwo\n")
        until(lambda: self.leat(broker, "consume", "brief", "-e", "-q") == "", what="an empty one")
        self.leat(broker, "topic", "set", "kept", "retention.ms=1s")
        until(lambda: self.leat(broker, "consume", "kept", "-e", "-q") == "", what="another one")
        self.leat(broker, "produce", "brief", "-q", input="three\n")
        self.assertEqual(self.leat(broker, "consume", "brief", "-e", "-f", "%o %v\\n"), "2 three\n")

    def test_a_start_at_the_end_survives_leaders_that_wrote_nothing(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t", "-p", "1")
        self.leat(broker, "produce", "t", input="old\n" * 10)
        broker.restart()
        latest = ("consume", "t", "-g", "g", "-O", "latest")
        until(lambda: broker.leat(*latest, "--idle", "500ms")
              and "\t10\t" in broker.leat("group", "describe", "g", "-o", "tsv").stdout, 60)
        broker.restart()
        self.leat(broker, "produce", "t", input="new\n")
        self.assertEqual(broker.leat(*latest, "-c", "1").stdout, "new\n")

    def test_a_reset_commits_the_epoch_of_the_record_before(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t", "-p", "1")
        self.leat(broker, "produce", "t", input="a\nb\n")
        broker.restart()

        def assert_reset(how, offset, epoch):
            self.leat(broker, "group", "reset", "g", "-t", "t", *how, "-y", cwd=self.directory)
            with Peer(broker, greet=False) as peer:
                peer.send(kafka_frame(OFFSET_FETCH, 5, text("g") + struct.pack(">i", 1)
                                      + text("t") + struct.pack(">ii", 1, 0)))
                self.assertIn(text("t") + struct.pack(">iiqi", 1, 0, offset, epoch),
                              peer.kafka_answer())

        assert_reset(("--to", "latest"), 2, 1)
        self.leat(broker, "produce", "t", input="c\nd\n")
        assert_reset(("--to", "1"), 1, 1)
        assert_reset(("--shift", "1"), 2, 1)
        # As after an unclean election: offset 4 of an epoch that ends at 2 in this log.
        with Peer(broker, greet=False) as peer:
            peer.send(kafka_frame(OFFSET_COMMIT, 6, text("g") + struct.pack(">i", -1) + text("")
                                  + struct.pack(">i", 1) + text("t")
                                  + struct.pack(">iiqi", 1, 0, 4, 1) + text("")))
            self.assertEqual(peer.kafka_answer()[-2:], b"\0\0")
        assert_reset(("--shift", "-1"), 3, 1)

    def test_a_shift_without_a_commit_says_so_and_saves_no_undo_file(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t", "-p", "1")
        done = broker.leat("group", "reset", "g", "-t", "t", "--shift", "3", "-y",
                           cwd=self.directory)
        self.assertEqual(done.returncode, 1)
        self.assertIn("no committed offset", done.stdout)
        self.assertNotIn("undo", done.stderr)

    def test_a_commit_of_earliest_holds_in_a_trimmed_log(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t", "-p", "1")
        self.leat(broker, "produce", "t", input="a\nb\nc\n")
        self.leat(broker, "topic", "trim", "t", "--before", "1", "-y")
        with Peer(broker, greet=False) as peer:
            until(lambda: peer.send(commit("g", "t", -2)) or peer.kafka_answer()[-2:] == b"\0\0")
        restored, backup = self.broker("restored"), f"{self.directory}/backup"
        self.leat(broker, "backup", "t", "-f", backup)
        self.leat(restored, "restore", "-f", backup)
        for source in broker, restored:
            read = source.leat("consume", "t", "-g", "g", "-O", "latest", "-c", "1")
            self.assertEqual(read.stdout, "b\n")
        self.leat(broker, "topic", "trim", "t", "--before", "3", "-y")
        self.leat(broker, "produce", "t", input="d\n")
        read = broker.leat("consume", "t", "-g", "g", "-c", "1")
        self.assertEqual(read.stdout, "d\n")
        self.assertIn("offset 2 is before the start of the log", read.stderr)

    def test_question_behind_a_commit_sees_it(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t")
        with Peer(broker, greet=False) as peer:
            def is_taken():
                peer.send(commit("g", "t", 0))
                return peer.kafka_answer()[-2:] == b"\0\0"

            until(is_taken, what="a coordinator")
            for offset in range(1, 51):
                peer.send(commit("g", "t", offset) + committed("g", "t"))
                peer.kafka_answer()
                answer = peer.kafka_answer()
                place = answer.index(text("t")) + 3 + 8
                self.assertEqual(struct.unpack(">q", answer[place:place + 8])[0], offset)

    def test_producer_goes_on_when_its_topic_was_made_again(self):
        broker = self.broker()
        self.leat(broker, "topic", "create", "t")
        with subprocess.Popen([program("leat"), "produce", "t"], stdin=subprocess.PIPE, text=True,
                              stderr=subprocess.PIPE,
                              env=clean_environment(LEAT_BROKERS=broker.address)) as producer:
            producer.stdin.write("one\n")
            producer.stdin.flush()
            until(lambda: self.leat(broker, "consume", "t", "-e", "-q") == "one\n", what="a record")
            self.leat(broker, "topic", "delete", "t", "-y")
            self.leat(broker, "topic", "create", "t")
            _, said = producer.communicate("two\nthree\n", timeout=60)
        self.assertEqual(producer.returncode, 0, said)
        self.assertEqual(self.leat(broker, "consume", "t", "-e", "-q"), "two\nthree\n")


if __name__ == "__main__":
    main()
