#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`leat top`: its figures, its snapshots, and its screen in a real terminal."""
import json
import math
import os
import pathlib
import re
import signal
import subprocess
from typing import Any

from leat_cluster import ClusterTest
from leat_secure import Secured
from leat_system import SystemTest, clean_environment, main, program, until
from leat_proxy import Fronts, Weather
from tmux_terminal import PATIENCE_S, Terminal

Items = dict[tuple[str, str | None], dict[str, Any]]


def items(text: str) -> Items:
    return {(row["kind"], row["name"]): row for row in json.loads(text)["items"]}


class Top(SystemTest):
    def start(self) -> None:
        """`billing` has read 10 of 100 records in one partition, and none of 5 in the other."""
        self.server = self.broker()
        self.env = clean_environment(LEAT_BROKERS=self.server.address)
        self.ask("topic", "create", "orders", "-p", "2")
        self.ask("topic", "create", "audit")
        self.ask("produce", "orders", "-p", "0", input="x\n" * 100)
        self.ask("produce", "orders", "-p", "1", input="x\n" * 5)
        self.ask("group", "reset", "billing", "--to", "10", "-t", "orders:0", "-y")

    def ask(self, *words: str, **options: object) -> str:
        return str(self.server.leat(*words, cwd=self.directory, check=True, **options).stdout)


class Snapshots(Top):
    def test_figures_agree_with_the_other_commands(self) -> None:
        self.start()
        seen = items(self.ask("top", "-d", "100ms", "-o", "json"))
        listed = json.loads(self.ask("topic", "list", "orders", "-o", "json"))["items"][0]
        lag = json.loads(self.ask("group", "lag", "-o", "json"))["items"][0]["records"]
        orders = seen["topic", "orders"]
        self.assertEqual((orders["records"], orders["bytes"], orders["records_per_s"]),
                         (105, listed["bytes"], 0))
        self.assertEqual((lag, seen["group", "billing"]["lag"], orders["lag"]), (95, 95, 95))
        self.assertEqual(seen["cluster", None]["state"], "healthy")
        self.assertEqual(seen["broker", "1"]["records"], 105)
        rows = self.ask("top", "topics", "-d", "100ms", "--sort", "size", "-o", "tsv").splitlines()
        self.assertEqual([row.split("\t")[1] for row in rows], ["orders", "audit"])
        self.assertRegex(self.ask("top", "-d", "100ms", "--filter", "AUD"),
                         r"(?s)^healthy: 2 topics.*\nTOPIC [^\n]*\naudit [^\n]*\n\nno groups\n$")
        for wrong in (["queues"], ["groups", "--sort", "size"], ["-d", "0"], ["--once", "--watch"]):
            self.assertEqual(self.server.leat("top", *wrong).returncode, 2, wrong)

    def test_rates_and_trends_follow_a_producer(self) -> None:
        self.start()
        with subprocess.Popen([program("leat"), "top", "-d", "100ms", "--watch", "-o", "json"],
                              env=self.env, stdout=subprocess.PIPE, text=True) as top:
            try:
                def shows_more_records() -> bool:
                    """A batch adds bytes when it is written and records when it is committed,
                    and the lag is another request, so a snapshot may show only one of them."""
                    assert top.stdout is not None
                    self.ask("produce", "orders", input=("y" * 1000 + "\n") * 500)
                    seen = items(top.stdout.readline())
                    orders = seen["topic", "orders"]
                    self.assertEqual(seen["topic", "audit"]["records_per_s"], 0)
                    return bool(orders["bytes_per_s"] > orders["records_per_s"] * 100 > 0
                                and seen["group", "billing"]["lag_per_s"] > 0)

                until(shows_more_records, PATIENCE_S, "rates of records, bytes and lag")
            finally:
                top.terminate()

    def test_a_user_sees_what_the_acls_allow(self) -> None:
        secured = Secured(self).start()
        secured.ask("topic", "create", "orders", "private")
        secured.ask("produce", "orders", input="x\n" * 3)
        for group in ("billing", "other"):
            secured.ask("group", "reset", group, "--to", "0", "-t", "orders", "-y",
                        cwd=self.directory)
        secured.user("ann", "pencil")
        secured.ask("acl", "add", "ann", "--consumer", "orders", "--group", "billing")
        top = ("top", "-d", "100ms", "-o", "json", "-X", "sasl.username=ann", "-X")
        seen = items(secured.ask(*top, "sasl.password=pencil"))
        self.assertEqual(set(seen), {("cluster", None), ("missing", None), ("broker", "1"),
                                     ("topic", "orders"), ("group", "billing")})
        self.assertIn("may not describe the cluster", seen["missing", None]["detail"])
        self.assertEqual(seen["group", "billing"]["lag"], 3)
        secured.ask("acl", "add", "ann", "describe", "cluster")
        seen = items(secured.ask(*top, "sasl.password=pencil"))
        self.assertEqual((seen["group", "billing"]["lag"], seen["group", "other"]["lag"]),
                         (3, None))
        self.assertIn("lag of 1 group", seen["missing", None]["detail"])
        self.assertEqual(secured.leat(*top, "sasl.password=wrong").returncode, 4)


class DeadLeader(ClusterTest):
    def test_the_partitions_of_the_other_leaders_are_counted(self) -> None:
        """The broker that dies stays the leader of the first partition: its session is long,
        and its proxy still accepts connections."""
        fronts = Fronts(Weather())
        self.addCleanup(fronts.close)
        cluster = self.cluster(3, args=("--broker.session.timeout.ms", "10m"), front=fronts.front)
        cluster.create("t", partitions=3, replication=1, **{"min.insync.replicas": "1"})
        cluster.ask("produce", "t", "-p", "2", input="x\n")
        cluster.create("live", partitions=1, replication=3)
        for name in "t", "live":
            cluster.ask("group", "reset", name, "--to", "0", "-t", name, "-y", cwd=self.directory)
        cluster.node(cluster.leaders("t")[0]).kill()

        def is_counted() -> bool:
            done = cluster.leat("top", "-d", "100ms", "--timeout", "1s", "-o", "json")
            seen = items(done.stdout) if done.returncode == 0 else {}
            topic = seen.get(("topic", "t"), {})
            counted = [row["records"] for (kind, _), row in seen.items() if kind == "broker"]
            if 1 not in counted or topic.get("state") != "no answer":
                return False
            total = seen["cluster", None]
            self.assertEqual([topic["records"], total["records"], total["bytes"], total["lag"]],
                             [None] * 4)
            return True

        until(is_counted, PATIENCE_S, "the record of a live leader")


class Outage(Weather):
    """Resets every connection once `remaining` requests and responses have passed."""
    remaining = math.inf

    def fate(self) -> str | None:
        self.remaining -= 1
        return "resets" if self.remaining < 0 else None


class InterruptedReading(ClusterTest):
    def test_the_figures_stay_whichever_request_fails_first(self) -> None:
        outage = Outage()
        fronts = Fronts(outage)
        self.addCleanup(fronts.close)
        cluster = self.cluster(1, front=fronts.front)
        cluster.create("orders", partitions=1, replication=1, **{"min.insync.replicas": "1"})
        cluster.ask("produce", "orders", input="x\n" * 7)
        cluster.ask("group", "reset", "billing", "--to", "0", "-t", "orders", "-y",
                    cwd=self.directory)
        env = clean_environment(LEAT_BROKERS=cluster.nodes[0].public)
        terminal = Terminal(self, ["bash", "--norc"], env)
        for requests in range(30, 36):  # a reading has 6
            outage.remaining = 2 * requests
            Screen.run_top(terminal)
            until(lambda: outage.remaining < 0, PATIENCE_S, "the outage")
            terminal.wait_for(r"^no update for(.*\n)+orders .* 7 (.*\n)+billing .* 7 ",
                              absent="does not answer")
            terminal.press("q")
            terminal.wait_for(r"^bash.*[$#]\s*\Z")


class Screen(Top):
    def open(self, env: dict[str, str]) -> Terminal:
        terminal = Terminal(self, ["bash", "--norc"], env)
        terminal.type("ulimit -c 0; stty -g >before\n")
        return terminal

    @staticmethod
    def run_top(terminal: Terminal) -> int:
        """Its process id."""
        terminal.type("clear; sh -c 'echo $$ >pid; exec leat top -d 100ms'\n")
        terminal.wait_for("^q quit")
        return int((terminal.home / "pid").read_text())

    def expect_restored(self, terminal: Terminal, code: int) -> None:
        until(lambda: terminal.state("alternate_on") == "0", PATIENCE_S, "the main screen")
        terminal.wait_for(r"^bash.*[$#]\s*\Z")
        terminal.type("echo code $? $(stty -g | cmp - before && echo same)\n")
        terminal.wait_for(f"^code {code} same")
        self.assertEqual((terminal.state("cursor_flag"), terminal.state("wrap_flag")), ("1", "1"))

    def test_keys_and_sizes(self) -> None:
        self.start()
        self.ask("topic", "create", *(f"events-{n}" for n in range(40)))
        terminal = self.open(self.env)
        self.run_top(terminal)
        terminal.wait_for(r"^healthy: 42 topics(.*\n)+BROKER.*\n1 (.*\n)+^billing .* 95 +steady")
        terminal.press("Tab", "Tab")
        terminal.wait_for(r"RECORDS/S↓.*\naudit (.*\n)+1-17 of 42 topics", absent="GROUP")
        terminal.press("End")
        terminal.wait_for("^orders .*\n26-42 of 42 topics")
        terminal.press("PageUp", "Up")
        terminal.wait_for("^8-24 of 42")
        terminal.press("s", "s")
        terminal.wait_for("RECORDS↓.*\norders ")
        terminal.press("r")
        terminal.wait_for("RECORDS↑.*\naudit ")
        terminal.type("/s-3q\x7f9\n")
        terminal.wait_for("TOPIC.*\nevents-39 .*\n\n(.*\n)+/s-39 ")
        terminal.press("Escape")
        terminal.wait_for("of 42 topics")
        terminal.resize(160, 50)
        terminal.wait_for(r"REPLICAS(.*\n){42}orders (.*\n){3}q quit.*\n\Z")
        for columns, rows in ((1, 1), (7, 3), (30, 10)):
            terminal.resize(columns, rows)
            terminal.wait_for(r"\A\s*\Z" if columns == 1 else "^q quit", absent="REPLICAS")
        terminal.wait_for(r"^TOPIC +RECORDS/S +RECORDS↑\naudit +0 +0$")
        terminal.resize(80, 24)
        terminal.press("5")
        terminal.wait_for("^no broker reports a problem")
        terminal.press("q")
        self.expect_restored(terminal, 0)

    def test_every_exit_restores_the_terminal(self) -> None:
        """dash, unlike bash, does not restore the modes itself when a job is killed or stopped."""
        self.start()
        terminal = Terminal(self, ["dash", "-i"], {**self.env, "PS1": "bash$ "})
        terminal.type("ulimit -c 0; stty -g >before\n")
        for number in (signal.SIGTERM, signal.SIGHUP, signal.SIGQUIT, signal.SIGABRT):
            os.kill(self.run_top(terminal), number)
            self.expect_restored(terminal, 130 if number == signal.SIGTERM else 128 + number)
        self.run_top(terminal)
        terminal.press("C-z")
        self.expect_restored(terminal, 128 + signal.SIGTSTP)
        terminal.type("clear; fg\n")
        terminal.wait_for("^healthy")
        terminal.press("4")
        terminal.wait_for("^GROUP", absent="BROKER")
        terminal.press("C-c")
        self.expect_restored(terminal, 130)

    def test_it_outlives_its_broker(self) -> None:
        self.start()
        self.server.kill()
        terminal = self.open({**self.env, "LEAT_TIMEOUT": "500ms"})
        self.run_top(terminal)
        terminal.wait_for("^no update for .*refused")
        self.server.start()
        terminal.wait_for("^healthy(.*\n)+orders", absent="no update")
        self.server.kill()
        terminal.wait_for("^no update for .*refused(.*\n)+orders")

    def test_it_quits_while_a_broker_does_not_answer(self) -> None:
        self.start()
        terminal = self.open({**self.env, "LEAT_TIMEOUT": "1h"})
        self.run_top(terminal)
        terminal.wait_for("^healthy")
        self.server.signal(signal.SIGSTOP)
        terminal.wait_for("^no update for")
        terminal.press("q")
        self.expect_restored(terminal, 0)

    def test_names_do_not_drive_the_terminal(self) -> None:
        with subprocess.Popen([program("liar")], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as liar:
            assert liar.stdout is not None
            env = clean_environment(LEAT_BROKERS=liar.stdout.readline().strip())
            terminal = self.open(env)
            sent = pathlib.Path(self.directory, "sent")
            terminal.tmux("pipe-pane", f"cat >{sent}")
            terminal.resize(200, 24)
            self.run_top(terminal)
            terminal.wait_for(r"^GROUP.*\n\\x1b\[2J")
            terminal.press("5")
            terminal.wait_for("FORGED", absent="GROUP")
            terminal.press("q")
            until(lambda: b"\x1b[?1049l" in sent.read_bytes(), PATIENCE_S, "all output")
            piped = subprocess.run([program("leat"), "top", "-d", "100ms"], env=env, check=True,
                                   capture_output=True, text=True).stdout
        painted = sent.read_bytes().split(b"\x1b[?1049h")[1].split(b"\x1b[?1049l")[0].decode()
        self.assertNotRegex(re.sub(r"\x1b\[(\d+H|K|2J|[\d;]*m|\?\d+[hl])", "", painted),
                            "[\x00-\x1f\x7f-\x9f\u202e]")
        self.assertIn("\\nFORGED", piped)
        self.assertNotRegex(piped, "[\x00-\x09\x0b-\x1f\x7f-\x9f\u202e]")


if __name__ == "__main__":
    main()
