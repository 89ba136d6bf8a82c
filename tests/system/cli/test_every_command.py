#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every command of the tool, as its own table has them, where nobody answers, where only
lies come back, without a quorum, in a pipe that nobody reads, on narrow terminals. Each
ends with the right exit code, and says why."""
import concurrent.futures
import fcntl
import json
import os
import pathlib
import pty
import re
import signal
import socket
import struct
import subprocess
import tempfile
import termios
import unittest

from leat_cluster import ClusterTest
from leat_system import ROOT, Broker, clean_environment, main, program, until

DONE, USAGE, UNREACHABLE, UNMET, INTERRUPTED = 0, 2, 3, 6, 130
PATIENCE_S = 120  # only ends a hang

# What to type after each command. One that is not here fails the first test.
SAMPLES = {
    "produce": "t", "consume": "t -e", "dev": "-- true", "top": "-d 100ms",
    "backup": "-f /dev/null", "restore": "-f /dev/null",
    "topic list": "", "topic describe": "t", "topic create": "n", "topic set": "t retention.ms=1d",
    "topic unset": "t retention.ms", "topic grow": "t 9", "topic delete": "t -y",
    "topic trim": "t --before latest -y", "topic options": "",
    "topic replicate": "t -r 1 -y", "cluster balance": "-y", "broker add": "9@127.0.0.1:9 -n",
    "group list": "", "group describe": "g", "group lag": "g",
    "group reset": "g --to latest -t t -y", "group delete": "g -y",
    "transaction list": "", "transaction describe": "x", "transaction abort": "x -y",
    "mqtt list": "", "mqtt describe": "x", "mqtt delete": "x -y",
    "cluster status": "", "cluster problems": "", "cluster check": "",
    "cluster wait": "", "cluster quorum": "", "cluster report": "-f -",
    "cluster upgrade": "-y", "cluster format": "--secure --out formatted",
    "cluster recover": "stopped -n",
    "cluster certificate": "d --authority formatted --out formatted",
    "broker list": "", "broker describe": "1", "broker drain": "1", "broker undrain": "1",
    "broker remove": "2 -y",
    "partition list": "", "partition move": "t/0 --to 1", "partition moves": "",
    "partition cancel": "t/0", "partition elect": "t/0",
    "config list": "", "config get": "listen", "config set": "--all retention.ms=3d",
    "config unset": "--all retention.ms",
    "user list": "", "user add": "alice", "user password": "alice", "user remove": "alice -y",
    "acl list": "", "acl add": "alice write t", "acl remove": "alice write t",
    "acl check": "alice write t",
    "quota list": "", "quota set": "--user alice producer_byte_rate=1M",
    "quota unset": "--user alice producer_byte_rate",
    "explain topic": "t", "explain group": "g",
    "bench produce": "-d 100ms", "bench consume": "--records 10", "bench e2e": "-d 100ms",
    "verify": "-d 100ms --calm",
    "log dump": ".", "log salvage": ". t/0", "log verify": ".",
    "profile list": "", "profile create": "p acks=all", "profile use": "p", "profile show": "",
    "profile delete": "p",
    "completion": "bash", "man": "", "help": "", "version": "",
}
# What only the controller can do.
CHANGES = re.compile("topic (create|set|unset|grow|delete|trim)|group (reset|delete)|"
                     "cluster upgrade|broker (drain|undrain|remove)|"
                     "partition (move|cancel|elect)|config (set|unset)|user (add|password|remove)|"
                     "acl (add|remove)|quota (set|unset)|bench .*|verify|produce")


def table():
    done = subprocess.run([program("leat"), "help", "--json"], capture_output=True, text=True,
                          check=True, env=clean_environment())
    return {" ".join(filter(None, (c["noun"], c["verb"]))): c
            for c in json.loads(done.stdout)["commands"]}


class EveryCommand(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.commands = table()
        cls.online = [c for c in cls.commands if not cls.commands[c]["offline"]]

    def setUp(self):
        folder = tempfile.TemporaryDirectory(prefix="leat-test-")
        self.addCleanup(folder.cleanup)
        self.folder = folder.name
        self.environment = clean_environment(XDG_CONFIG_HOME=self.folder)

    def words(self, command, *more):
        return [program("leat"), *command.split(), *SAMPLES[command].split(), *more]

    def leat(self, words, text="x\n", **options):
        """A command that ignores its --timeout hangs."""
        env = {**self.environment, **({"LEAT_TIMEOUT": "1h"} if "--timeout" in words else {})}
        return subprocess.run(words, text=True, errors="replace", capture_output=True, input=text,
                              env=env, cwd=self.folder, timeout=PATIENCE_S, **options)

    def start(self, words, **options):
        process = subprocess.Popen(words, env=self.environment, cwd=self.folder, text=True,
                                   stderr=subprocess.PIPE, **options)
        self.addCleanup(process.stderr.close)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def each(self, commands, run):
        """{command: what `run` returns}, some at a time."""
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            return dict(zip(commands, pool.map(run, commands), strict=True))

    def liar(self, *args):
        process = subprocess.Popen([program("liar"), *args], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE, text=True)
        self.addCleanup(process.wait)
        self.addCleanup(process.stdout.close)
        self.addCleanup(process.stdin.close)
        return process.stdout.readline().strip()


class Grammar(EveryCommand):
    def test_every_command_has_a_sample(self):
        self.assertEqual(set(SAMPLES), set(self.commands))

    def test_hints_name_commands_that_there_are(self):
        """words.def: what Kafka's users type, and what it is called here."""
        rows = re.findall(r'^WORD\((\w+), "([^"]+)", "([^"]+)"\)$',
                          (ROOT / "tools/leat/cli/words.def").read_text(), re.MULTILINE)
        self.assertGreater(len(rows), 100)
        nouns = {c.split()[0] for c in self.commands}
        for where, typed, here in rows:
            for noun, verb in re.findall(r"leat (\w+)(?: ([a-z]+))?", here):
                self.assertIn(noun, nouns, typed)
                if verb and noun not in self.commands:
                    self.assertIn(f"{noun} {verb}", self.commands, typed)
            if where == "NOUN":
                self.assertNotIn(typed, nouns)
                said = self.leat([program("leat"), typed]).stderr
                self.assertIn(here, said)

    def test_global_flags_stand_before_and_behind(self):
        flags = ["-b", "h:1", "-P", "p", "-X", "acks=all", "-o", "json", "-q", "--timeout", "1s",
                 "-y", "-n", "--no-header"]

        def run(command):
            noun, *verb = command.split()
            plain = self.leat([program("leat"), noun, *verb, "-h"])
            self.assertEqual(plain.returncode, DONE)
            for words in ([*flags, noun, *verb, "-h"], [noun, *verb, "-h", *flags],
                          [noun, *flags, *verb, "-h"]):
                done = self.leat([program("leat"), *words])
                self.assertEqual((done.returncode, done.stdout), (DONE, plain.stdout), words)

        self.each(self.commands, run)


class Nobody(EveryCommand):
    def try_all(self, address, says):
        def run(command):
            done = self.leat(self.words(command, "-b", address, "--timeout", "400ms"))
            if re.search(says, done.stderr):
                return done
            # A busy machine may not even have tried within the time.
            return self.leat(self.words(command, "-b", address, "--timeout", "20s"))

        for command, done in self.each(self.online, run).items():
            with self.subTest(command):
                expected = UNMET if command == "cluster wait" else UNREACHABLE
                self.assertEqual(done.returncode, expected, done.stderr)
                self.assertRegex(done.stderr, says)
                self.assertEqual(done.stdout, "")

    def test_nothing_listens(self):
        with socket.socket() as taken:  # and nobody else can
            taken.bind(("127.0.0.1", 0))
            self.try_all(f"127.0.0.1:{taken.getsockname()[1]}", "refused")

    def test_a_broker_takes_connections_and_never_answers(self):
        with socket.create_server(("127.0.0.1", 0), backlog=128) as silent:
            self.try_all(f"127.0.0.1:{silent.getsockname()[1]}", "no answer|in time")

    def test_a_broker_greets_and_says_no_more(self):
        self.try_all(self.liar("silence"), ".")

    def test_people_hear_of_it_before_the_timeout(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", 0))
            address = f"127.0.0.1:{taken.getsockname()[1]}"
            process = self.start([program("leat"), "topic", "list", "-b", address,
                                  "--timeout", "59s"])
            self.assertIn("trying for 59s", process.stderr.readline())

    def test_offline_commands_ask_nobody(self):
        stopped = Broker(self.folder)  # for `cluster recover`
        pathlib.Path(self.folder, "stopped").symlink_to(stopped.data)
        try:
            stopped.start()
        finally:
            stopped.stop()
        for command in self.commands:  # in the table's order: a profile is made, then used
            if command not in self.online:
                done = self.leat(self.words(command, "-b", "127.0.0.1:1"))
                self.assertEqual(done.returncode, DONE, (command, done.stderr))


class Lies(EveryCommand):
    """What a terminal gets when all that brokers say is HOSTILE (liar.c)."""

    def on_terminal(self, words, columns):
        """(exit code, what the terminal was sent)"""
        ours, theirs = pty.openpty()
        fcntl.ioctl(theirs, termios.TIOCSWINSZ, struct.pack("HHHH", 24, columns, 0, 0))
        with subprocess.Popen(words, stdin=subprocess.DEVNULL, stdout=theirs, stderr=theirs,
                              env=self.environment, cwd=self.folder) as process:
            os.close(theirs)
            sent = b""
            try:
                while piece := os.read(ours, 65536):
                    sent += piece
            except OSError:  # the end of a terminal
                pass
            os.close(ours)
            return process.wait(PATIENCE_S), sent

    def check(self, command, sent, columns):
        """Only what the tool itself paints with, and no line that it has not begun."""
        ours = re.sub(rb"\x1b\[[HJK]|\r\n", lambda m: b"\n" if m[0] == b"\r\n" else b"", sent)
        text = ours.decode().replace("\r", "")
        self.assertNotRegex(text, "[\x00-\x08\x0b-\x1f\x7f-\x9f\u202e]", command)
        self.assertNotRegex(text, "(?m)^FORGED", command)
        if self.commands[command]["noun"] in ("topic", "group", "broker", "partition") and \
                self.commands[command]["verb"] in ("list", "describe", "lag", "moves"):
            for line in text.splitlines():
                if line.isupper() or line.startswith(" "):
                    self.assertLessEqual(len(line), columns, command)

    def test_a_terminal_is_not_driven_and_tables_fit_it(self):
        liars = {"answers": self.liar(), "refuses": self.liar("refuse")}
        tries = [(command, who, form, columns) for command in self.online for who in liars
                 for form, columns in (("text", 40), ("text", 80), ("json", 80), ("tsv", 80))]

        def run(one):
            command, who, form, columns = one
            return self.on_terminal(self.words(
                command, "-b", liars[who], "-o", form, "--timeout", "1s"), columns)

        told = 0
        for one, (_, sent) in self.each(tries, run).items():
            with self.subTest(one):
                self.check(one[0], sent, one[3])
                told += b"FORGED" in sent
        self.assertGreater(told, 150, "the lies were told")


class Pipes(EveryCommand):
    def endless(self):
        """Commands that go on until somebody stops them."""
        yield "consume", ("consume", "t")
        yield "consume -g", ("consume", "t", "-g", "g")
        for command, row in self.commands.items():
            if any(f["name"] == "watch" for f in row["flags"]):
                yield command, (*command.split(), *SAMPLES[command].split(), "--watch")

    def test_a_closed_pipe_ends_everything_in_silence(self):
        address = self.liar()
        lines = [(c, (*c.split(), *SAMPLES[c].split())) for c in self.online if c != "verify"]
        lines += self.endless()

        def run(line):
            ours, theirs = os.pipe()
            os.close(ours)
            process = self.start([program("leat"), *line[1], "-b", address, "--timeout", "2s"],
                                 stdin=subprocess.DEVNULL, stdout=theirs)
            os.close(theirs)
            return process.wait(PATIENCE_S), process.stderr.read()

        for (command, _), (code, said) in self.each(lines, run).items():
            with self.subTest(command):
                self.assertNotRegex(said, "(?i)broken pipe|could not write")
                self.assertGreaterEqual(code, 0)

    @staticmethod
    def is_listening(process):
        """It handles SIGINT by now, or has ended."""
        status = pathlib.Path(f"/proc/{process.pid}/status").read_text()
        caught = int(re.search(r"SigCgt:\s*(\w+)", status)[1], 16)
        return caught >> (signal.SIGINT - 1) & 1 or "State:\tZ" in status

    def test_one_interrupt_ends_everything(self):
        address = self.liar()

        def run(line):
            process = self.start([program("leat"), *line[1], "-b", address],
                                 stdin=subprocess.PIPE, stdout=subprocess.DEVNULL)
            self.addCleanup(process.stdin.close)
            until(lambda: self.is_listening(process), PATIENCE_S, "a handler")
            process.send_signal(signal.SIGINT)
            return process.wait(PATIENCE_S)

        lines = [("produce", ("produce", "t")), *self.endless()]
        for (command, _), code in self.each(lines, run).items():
            with self.subTest(command):
                if command in ("produce", "consume", "consume -g"):
                    self.assertEqual(code, INTERRUPTED)


class Quorum(ClusterTest, EveryCommand):
    """One of two brokers is gone, and with it the controller."""

    def test_without_a_quorum_nothing_hangs_and_nothing_is_claimed(self):
        EveryCommand.setUp(self)
        cluster = self.cluster(2)
        cluster.create("t", partitions=1, replication=1, **{"min.insync.replicas": "1"})
        cluster.node(2).kill()
        address = cluster.node(1).address

        def is_lost():
            done = self.leat([program("leat"), "cluster", "status", "-b", address])
            return "no controller" in done.stdout

        until(is_lost, PATIENCE_S, "the quorum is lost")

        def run(command):
            return self.leat(self.words(command, "-b", address, "--timeout", "500ms"))

        for command, done in self.each(self.online, run).items():
            with self.subTest(command):
                self.assertNotEqual(done.returncode, USAGE, done.stderr)
                if CHANGES.fullmatch(command):
                    self.assertNotEqual(done.returncode, DONE, done.stdout)
                if done.returncode not in (DONE, UNMET):
                    self.assertNotEqual(done.stdout + done.stderr, "")


if __name__ == "__main__":
    main()
