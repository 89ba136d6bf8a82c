#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Files as people save them: what `leat produce` sends of them, and what the broker and the
tool's profiles make of their settings."""
import base64
import json
import os
import pathlib
import subprocess
import unittest

from leat_system import SystemTest, clean_environment, program


class Produce(SystemTest):
    def setUp(self):
        super().setUp()
        self.b = self.broker()
        self.topics = 0

    def path(self, name, data):
        path = pathlib.Path(self.directory) / name
        path.write_bytes(data)
        return str(path)

    def leat(self, *args, code=0):
        done = subprocess.run([program("leat"), *args, "-b", self.b.address],
                              capture_output=True, check=False,
                              env=clean_environment(XDG_CONFIG_HOME=self.directory))
        self.assertEqual(done.returncode, code, done)
        return done

    def sent(self, data, *args):
        """The records that a file becomes, and what is said about it."""
        topic = f"t{self.topics}"
        self.topics += 1
        self.leat("topic", "create", topic, "-q")
        said = self.leat("produce", topic, "-f", self.path("input", data), *args).stderr
        return self.records(topic), said.decode()

    def records(self, topic):
        lines = self.leat("consume", topic, "-e", "-o", "json").stdout.splitlines()
        return [json.loads(line) for line in lines]

    def values(self, data, *args):
        return [base64.b64decode(r["value_base64"]) if "value_base64" in r
                else r["value"].encode() for r in self.sent(data, *args)[0]]

    def test_a_text_file_gives_the_same_records_wherever_it_was_saved(self):
        for data in (b"a:1\nb:2\n", b"a:1\nb:2", b"\xef\xbb\xbfa:1\nb:2\n", b"a:1\r\nb:2\r\n",
                     b"\xef\xbb\xbfa:1\r\nb:2"):
            records, said = self.sent(data, "-K", ":")
            self.assertEqual([(r["key"], r["value"]) for r in records],
                             [("a", "1"), ("b", "2")], data)
            self.assertEqual(said.count("Windows"), int(b"\r" in data))

    def test_other_bytes_stay(self):
        self.assertEqual(self.values(b"a\nb\r\n\nc\xff\x00\n"), [b"a", b"b\r", b"", b"c\xff\x00"])
        marked = b"\xef\xbb\xbfa\r\nb\r\n"
        self.assertEqual(self.values(marked, "--raw"), [b"\xef\xbb\xbfa\r", b"b\r"])

    def test_input_that_does_not_fit_the_flags_is_named_once(self):
        for data, args, words, count in (
                (b"a\rb\rc\r", (), "line 1 has a CR", 1),
                (b"a:1\nb;2\nc;3\n", ("-K", ":"), "line 2 does not contain the separator", 3),
                ("a\nb".encode("utf-16-le"), (), "line 1 has NUL bytes", 2),
                (b'{\n "a": 1\n}\n', (), "line 1 begins JSON", 3),
                (b"a\n\n\n", ("--tombstone",), "line 2 becomes a tombstone without a key", 3)):
            records, said = self.sent(data, *args)
            self.assertEqual((len(records), said.count("leat: line")), (count, 1), said)
            self.assertIn(words, said)
        for data, args in ((b"a\rb\0", ("--raw",)), (b":1\na:\n", ("-K", ":", "--tombstone"))):
            self.assertNotIn("leat: line", self.sent(data, *args)[1])

    def test_utf_16_is_named(self):
        self.leat("topic", "create", "t")
        path = self.path("export.csv", "a;b\n".encode("utf-16"))
        said = self.leat("produce", "t", "-f", path, code=2).stderr.decode()
        self.assertIn(f"{path} is saved as UTF-16", said)
        self.assertEqual(self.records("t"), [])
        self.leat("produce", "t", "-f", path, "--raw")
        self.assertEqual(len(self.records("t")), 2)

    def test_a_whole_file_is_one_record(self):
        picture = b"\x89PNG\r\n\x1a\n" + bytes(range(256)) * 300
        self.leat("topic", "create", "t")
        self.leat("produce", "t", "--whole", self.path("p.png", picture), "-k", "p.png",
                  "-H", "type:image/png")
        record, = self.records("t")
        self.assertEqual(record["key"], "p.png")
        self.assertEqual(base64.b64decode(record["value_base64"]), picture)
        self.assertNotIn("key_base64", record)
        self.leat("produce", "t", "--whole", self.path("empty", b""))
        self.assertEqual(self.records("t")[1]["value"], "")
        self.leat("topic", "create", "large", "-c", "max.message.bytes=64M")
        self.leat("produce", "large", "--whole", self.path("film", bytes(40 << 20)))
        self.assertEqual(self.leat("consume", "large", "-e", "-f", "%s").stdout, b"%d" % (40 << 20))
        self.leat("produce", "t", "--whole", "a", "-f", "b", code=2)
        self.leat("produce", "t", "--whole", "/no/such", code=2)


class Offsets(SystemTest):
    def test_a_file_of_offsets_may_come_from_a_spreadsheet(self):
        b = self.broker()
        b.leat("topic", "create", "t")
        b.leat("produce", "t", input="x\n" * 1300)
        path = pathlib.Path(self.directory) / "offsets"

        def reset(data, code=0):
            path.write_bytes(data)
            done = b.leat("group", "reset", "g", "--file", str(path), "-y", cwd=self.directory)
            self.assertEqual(done.returncode, code, done)
            rows = json.loads(b.leat("group", "describe", "g", "-o", "json").stdout)["items"]
            return rows[0]["committed"]

        for n, data in enumerate((b"t 0 10\n", b"t\t0\t11\t1300\t9\n", b"\xef\xbb\xbft;0;12\r\n",
                                  "t 0 13\n".encode("utf-16"), b"# mine\n\nt,0,14")):
            self.assertEqual(reset(data), 10 + n)
        for data in (b"t,0,1,200\n", b"t 0 1,200\n", b"t 0\n", b"t\t0\t1 200\n",
                     b"t 0 5\nt 0 6\n", b"t 0 5\n" * 100_001):
            self.assertEqual(reset(data, code=2), 14, data[:40])
        for data in (b"t 0 5\nT 0 5\n", b"t 0 5\nt 1 5\n", b"t 0 5\rt 1 5\r"):
            self.assertEqual(reset(data, code=1), 14, data)

    def test_offsets_outside_a_partition_become_its_nearer_end(self):
        b = self.broker()
        b.leat("topic", "create", "t", "-p", "7")
        b.leat("produce", "t", "-p", "0", input="x\n" * 10)
        b.leat("topic", "trim", "t", "-p", "0", "--before", "4", "-y")
        path = pathlib.Path(self.directory) / "offsets"
        path.write_text("t 0 3\n" + "".join(f"t {p} 1\n" for p in range(1, 7)))
        done = b.leat("group", "reset", "g", "--file", str(path), "-y", "-q", "-o", "json",
                      cwd=self.directory)
        self.assertEqual([r["after"] for r in json.loads(done.stdout)["items"]], [4] + [0] * 6)
        self.assertIn("t/0: offset 3 is before the start of the partition; using 4", done.stderr)
        self.assertEqual(done.stderr.count("is past the end"), 4)
        self.assertIn("7 offsets in all", done.stderr)


class Times(SystemTest):
    def test_what_a_time_was_taken_for_is_said(self):
        b = self.broker()
        b.leat("topic", "create", "t")
        b.leat("produce", "t", input="x\n")
        for when, said in (("2h", ""), ("yesterday", "local time"), ("2020-01-01", "UTC"),
                           ("2020-01-01 08:00", "local time"), ("2020-01-01T08:00Z", "")):
            for more in ((), ("-g", f"at {when}")):
                done = b.leat("consume", "t", "-e", "-O", f"@{when}", *more)
                self.assertEqual((done.returncode, done.stdout), (0, "x\n"), done.stderr)
                self.assertIn(said, done.stderr)
                self.assertEqual(said == "", done.stderr == "")
        for where in ("yesterday", "-2h", "2020-01-01 08:00"):  # which can be no offset
            self.assertEqual(b.leat("consume", "t", "-e", "-O", where).stdout, "x\n")
        self.assertEqual(b.leat("consume", "t", "-e", "-O", "-1").stdout, "x\n")
        for command in (("consume", "t", "-O", "@1.2.2020"), ("topic", "trim", "t", "-y",
                        "--before", "@1.2.2020"), ("group", "reset", "g", "--to", "@1.2.2020")):
            done = b.leat(*command)
            self.assertEqual(done.returncode, 2)
            self.assertIn("'1.2.2020' is not a valid time: write 20", done.stderr)


class Settings(SystemTest):
    AS_SAVED = {
        "plain": "data = {0}\nrack = r 1\n",
        "quotes and comments": "data = '{0}'  # here\nrack = \"r 1\" # there\n",
        "Notepad": "\ufeffdata = {0}\r\nrack = r 1\r\n",
        "a word processor": "data = \u201c{0}\u201d\nrack =\u00a0r 1\u00a0",
        "YAML": "data: {0}\nrack: r 1\n",
    }

    def test_the_broker_reads_them_all_alike(self):
        path = pathlib.Path(self.directory) / "leatd.conf"
        for who, text in self.AS_SAVED.items():
            path.write_text(text.format("/srv/leat"), encoding="utf-8", newline="")
            done = subprocess.run([program("leatd"), "--config", path, "--print-config"],
                                  capture_output=True, text=True, check=False,
                                  env=clean_environment())
            self.assertIn("# file\ndata = /srv/leat\nrack = r 1\n#", done.stdout, who)

    def test_what_cannot_be_understood_is_refused(self):
        path = pathlib.Path(self.directory) / "leatd.conf"
        for text, why in (("data = /x\n".encode("utf-16"), "UTF-16"),
                          (b'data = "/x\n', "not closed"), (b"\ndata /x\n", "line 2: ")):
            path.write_bytes(text)
            done = subprocess.run([program("leatd"), "--config", path, "--check"],
                                  capture_output=True, text=True, check=False,
                                  env=clean_environment())
            self.assertEqual(done.returncode, 2)
            self.assertIn(why, done.stderr)


class Profiles(SystemTest):
    def leat(self, *args, code=0):
        done = subprocess.run([program("leat"), "profile", *args], capture_output=True,
                              text=True, check=False,
                              env=clean_environment(XDG_CONFIG_HOME=self.directory))
        self.assertEqual(done.returncode, code, done)
        return done.stdout

    def settings(self, name):
        rows = json.loads(self.leat("show", "--profile", name, "-o", "json"))["items"]
        return {r["key"]: r["value"] for r in rows if r["origin"] == "profile"}

    def test_a_file_that_cannot_be_read_is_an_error_unless_brokers_are_given(self):
        path = pathlib.Path(self.directory) / "leat/profiles.conf"
        os.makedirs(path)
        self.leat("list", code=2)
        env = clean_environment(XDG_CONFIG_HOME=self.directory)
        address = self.broker().address
        # The wrong time-out ends the command before it connects to the built-in address.
        for args, code, words in (
                (["topic", "list", "--timeout", "never"], 2, "cannot read the profiles"),
                (["topic", "list", "-b", address, "-P", "a"], 2, "cannot read the profiles"),
                (["topic", "list", "-b", address], 0, "no profile is read"),
                (["version"], 0, "no profile is read")):
            done = subprocess.run([program("leat"), *args], capture_output=True, text=True,
                                  check=False, env=env)
            self.assertEqual(done.returncode, code, done)
            self.assertIn(words, done.stderr)
        path.rmdir()
        path.symlink_to("absent")
        self.leat("list", code=2)

    def test_doubtful_lines_of_the_profile_in_use_get_a_warning(self):
        path = pathlib.Path(self.directory) / "leat/profiles.conf"
        os.mkdir(path.parent)
        path.write_text("[a]\nclient.id = x\nclient.id = y\n[b]\nclient.id = z ; me\n")
        done = subprocess.run([program("leat"), "profile", "show", "-P", "a"], text=True,
                              capture_output=True, check=True,
                              env=clean_environment(XDG_CONFIG_HOME=self.directory))
        self.assertRegex(done.stderr, r"^leat: \S+, line 3: client.id is set more than once.*\n$")
        self.assertEqual(self.settings("a"), {"client.id": "x"})

    def test_a_key_that_was_pasted_in_place_of_its_path_is_not_shown(self):
        path = pathlib.Path(self.directory) / "leat/profiles.conf"
        os.mkdir(path.parent)
        path.write_text(f"[a]\nssl.ca.location = ca.pem\nssl.key.location = {'MIIE' * 40}\n")
        self.assertEqual(self.settings("a"),
                         {"ssl.ca.location": "ca.pem", "ssl.key.location": "(hidden)"})

    def test_what_its_owner_wrote_stays(self):
        path = pathlib.Path(self.directory) / "leat/profiles.conf"
        os.mkdir(path.parent)
        path.write_text("\ufeff# mine\r\ncurrent = 'a'\r\n\r\n# the house\r\n[a]\r\n"
                        "client.id = \u201cann #1\u201d # me\r\n[b]\r\nclient.id: bob",
                        encoding="utf-8", newline="")
        self.assertEqual(self.settings("a"), {"client.id": "ann #1"})
        self.leat("use", "b")
        self.leat("create", "c", "client.id=cat #3", "linger.ms=5")
        self.assertEqual(self.settings("c"), {"client.id": "cat #3", "linger.ms": "5"})
        self.leat("delete", "b")
        self.assertEqual(path.read_bytes().decode(),
                         "# mine\r\n\r\n# the house\r\n[a]\r\n"
                         "client.id = \u201cann #1\u201d # me\r\n"
                         "\n[c]\nclient.id = \"cat #3\"\nlinger.ms = 5\n")
        self.leat("create", "d", "client.id=two\nlines", code=2)


if __name__ == "__main__":
    unittest.main(verbosity=2)
