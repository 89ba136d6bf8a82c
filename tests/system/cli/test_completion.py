#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Completion: which candidates a line gets, and the Tab key in real shells."""
import pathlib
import socket
import subprocess

from leat_secure import Secured
from leat_system import SystemTest, clean_environment, free_port, main, program, until
from tmux_terminal import PATIENCE_S, Terminal

ODD_GROUPS = ["a b", "b'c\"d", "c$(touch ran)`touch ran`", "d*;!x\\ #{1,2}~", "e:f=g", "'f'",
              "grüße"]


def candidates(env: dict[str, str], line: str) -> list[str]:
    """The cursor is at the ^, or else at the end."""
    words = (line if "^" in line else line + "^").split(" ")
    current = next(at for at, word in enumerate(words) if "^" in word)
    done = subprocess.run([program("leat"), "__complete", "zsh", "--", str(current),
                           *(word.replace("^", "") for word in words)],
                          env=env, capture_output=True, text=True, check=True, timeout=PATIENCE_S)
    assert done.stderr == "", done.stderr
    kind, *names = done.stdout.split("\0")[:-1]
    return sorted(names) if kind == "words" else [kind]


class Completion(SystemTest):
    def start(self, groups: list[str]) -> None:
        """The environment's default broker is not the one that runs."""
        self.server = self.broker()
        self.server.leat("topic", "create", "orders", "payments", "-p", "2", check=True)
        self.server.leat("produce", "orders", input="x\n", check=True)
        for group in groups:
            self.server.leat("group", "reset", group, "--to", "latest", "-t", "orders", "-y",
                             cwd=self.directory, check=True)
        self.env = clean_environment(XDG_CONFIG_HOME=self.directory, GOOD=self.server.address)
        for words in (["create", "good", f"bootstrap.servers={self.server.address}"],
                      ["create", "bad", f"bootstrap.servers=127.0.0.1:{free_port()}"],
                      ["use", "bad"]):
            subprocess.run([program("leat"), "profile", *words], env=self.env, check=True,
                           capture_output=True)

    def expect(self, env: dict[str, str], line: str, expected: list[str]) -> None:
        """On a busy machine a broker may miss the time that completion allows."""
        until(lambda: candidates(env, line) == expected, PATIENCE_S, f"{line}: {expected}")


class Candidates(Completion):
    def test_each_place_gets_its_kind_of_name(self) -> None:
        self.start(["billing", "audit"])
        topics, groups = ["orders", "payments"], ["audit", "billing"]
        partitions = [f"{topic}/{n}" for topic in topics for n in (0, 1)]
        for line, expected in {
            "produce ": topics, "produce orders ": [], "consume orders -e ": topics,
            "consume orders -eg ": groups, "consume --group=b": [f"--group={g}" for g in groups],
            "consume -gb": [f"-g{g}" for g in groups], "consume -c ": [], "backup ": topics,
            "topic -q describe ": topics, "topic list ": topics, "topic create ": [],
            "topic set orders ": [], "group lag ": groups, "group reset billing -t ": topics,
            "group reset billing --to ": ["earliest", "latest"], "explain group ": groups,
            "explain topic ": topics, "explain topic orders/": partitions,
            "partition move ": partitions, "bench produce --topic ": topics,
            "acl add ann --consumer ": topics, "acl add ann read ": ["cluster", *topics],
            "acl list --on group:": [f"group:{g}" for g in groups], "produce t -f ": ["files"],
            "top ": ["brokers", "groups", "problems", "topics"], "-o ": ["json", "text", "tsv"],
            "explain ": ["group", "topic"], "help explain ": ["group", "topic"], "nothing ": [],
        }.items():
            self.expect({**self.env, "LEAT_PROFILE": "good"}, line, expected)
        self.assertIn("--members", candidates(self.env, "group describe --"))
        self.assertNotIn("__complete", candidates(self.env, ""))

    def test_the_line_chooses_the_brokers(self) -> None:
        self.start([])
        address = self.server.address
        for line in (f"-b {address} produce ", f"produce ^ --brokers={address}", "produce -Pgood ",
                     f"produce -X bootstrap.servers={address} ", "produce -b ${GOOD} "):
            self.expect(self.env, line, ["orders", "payments"])
        for line in ("produce ", "produce -P missing -o json ", "produce -b $UNSET "):
            self.assertEqual(candidates(self.env, line), [])

    def test_a_broker_that_never_answers_gives_no_names(self) -> None:
        with socket.create_server(("127.0.0.1", 0)) as silent:
            line = f"--timeout 1h -b 127.0.0.1:{silent.getsockname()[1]} produce "
            env = clean_environment(XDG_CONFIG_HOME=self.directory)
            self.assertEqual(candidates(env, line), [])

    def test_names_with_newlines_and_escapes_are_not_offered(self) -> None:
        with subprocess.Popen([program("liar")], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                              text=True) as liar:
            assert liar.stdout is not None
            env = clean_environment(LEAT_BROKERS=liar.stdout.readline().strip())
            self.expect(env, "produce ", ["t"])
            self.assertIn("\nFORGED", subprocess.run(
                [program("leat"), "group", "list"], env=env, capture_output=True, text=True,
                check=True).stdout)
            self.assertEqual(candidates(env, "group lag "), [])

    def test_no_password_is_asked_for(self) -> None:
        secured = Secured(self).start()
        env = {key: value for key, value in secured.env.items() if key != "LEAT_PROFILE"}
        env["XDG_CONFIG_HOME"] = self.directory
        terminal = Terminal(self, ["bash", "--norc"], env)
        login = (f"-b {secured.addresses} -X security.protocol=sasl_ssl -X sasl.username=admin "
                 f"-X ssl.ca.location={secured.ca}")
        terminal.type(f"leat __complete topics {login}; echo ended $?; leat topic list {login}\n")
        self.assertEqual(terminal.wait_for("^ended 0\nPassword of admin:").count("Password"), 1)
        self.expect(secured.env, "user remove ", ["admin"])


class Shells(Completion):
    def try_shell(self, shell: list[str], load: str, quoted: dict[str, str]) -> None:
        """`record` stands in for the tool when a completed line is run, and saves its words."""
        self.start(ODD_GROUPS)
        terminal = Terminal(self, shell, self.env, columns=200)
        (terminal.home / "input.txt").touch()
        record = terminal.home / "record"
        record.write_text('#!/bin/sh\nprintf "%s\\n" "$@" >words.new && mv words.new words\n')
        record.chmod(0o700)
        terminal.type(f"{load}; echo loaded$HOME\n")
        terminal.wait_for("loaded/")

        def last_words(typed: str, count: int) -> list[str]:
            words = terminal.home / "words"
            words.unlink(missing_ok=True)
            terminal.type(f"leat {typed}\x01./record \n")
            until(words.exists, PATIENCE_S, f"the line {typed}")
            return words.read_text().splitlines()[-count:]

        def expect(typed: str, *expected: str) -> None:
            with self.subTest(typed):
                seen = [last_words(typed, len(expected))]
                while seen[-1] != list(expected) and len(seen) < 5:  # the broker may be late
                    seen.append(last_words(typed, len(expected)))
                self.assertEqual(seen[-1], list(expected), terminal.screen())

        expect("expl\tgro\t", "explain", "group")
        expect(f"-b {self.server.address} topic describe pay\t", "payments")
        expect("consume -P good orders --group=gr\t", "--group=grüße")
        if shell[0] != "fish":  # it hides the words after the cursor
            expect("produce pay -P good" + "\x02" * len(" -P good") + "\t",
                   "payments", "-P", "good")
        expect("produce orders -f inp\t", "input.txt")
        expect("produce pay\t", "pay")
        for typed, group in {"a": "a b", "a\\ ": "a b", "b": ODD_GROUPS[1], "c": ODD_GROUPS[2],
                             "d": ODD_GROUPS[3], "e:f=": "e:f=g", "'a ": "a b",
                             '"c': ODD_GROUPS[2], **quoted}.items():
            expect(f'group describe -b "$GOOD" {typed}\t', group)
        self.assertEqual(list(pathlib.Path(self.directory).rglob("ran")), [])

    def test_bash(self) -> None:
        self.try_shell(["bash", "--norc"], "source <(leat completion bash)",
                       {"'b": ODD_GROUPS[1], '"d': ODD_GROUPS[3], "\\''": "'f'"})

    def test_zsh(self) -> None:
        self.try_shell(["zsh", "-f"], "bindkey -e; autoload compinit; compinit -u -D; "
                       "source <(leat completion zsh)", {"'b": ODD_GROUPS[1]})

    def test_zsh_with_the_installed_file(self) -> None:
        terminal = Terminal(self, ["zsh", "-f"], clean_environment())
        terminal.type("leat completion zsh >_leat; fpath+=$PWD; autoload compinit; compinit -u -D\n"
                      "leat expl\t")
        terminal.wait_for("leat explain")

    def test_fish(self) -> None:
        self.try_shell(["fish", "--no-config"], "set fish_autosuggestion_enabled 0; "
                       "fish_default_key_bindings; leat completion fish | source",
                       {"'b": ODD_GROUPS[1]})


if __name__ == "__main__":
    main()
