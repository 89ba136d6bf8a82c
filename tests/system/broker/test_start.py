#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How a broker starts and stops, what it refuses, and what it tells its operator."""
import pathlib
import re
import signal
import socket
import subprocess
import time

from leat_system import (PREFACE, ROOT, SANITIZED, SystemTest, clean_environment, has_ipv6, main,
                         program, until)


def run(*args, **options):
    return subprocess.run([program("leatd"), *args], text=True, capture_output=True,
                          timeout=30, env=clean_environment(**options))


class Start(SystemTest):
    def test_empty_directory_is_ready_at_once(self):
        broker = self.broker()
        ready = broker.event("broker.ready")
        self.assertEqual(ready["address"], broker.address)
        self.assertEqual(ready["data"], str(broker.data))
        self.assertIn(ready["disk"], ("io_uring", "posix"))
        self.assertEqual((ready["recovered_frames"], ready["logs"]), (0, 0))
        self.assertEqual(broker.stop(), 0)

    def test_restart_keeps_its_identity(self):
        broker = self.broker()
        before = (broker.data / "identity").read_text()
        broker.restart()
        self.assertEqual((broker.data / "identity").read_text(), before)
        broker.kill()
        broker.start()
        self.assertEqual(broker.stop(), 0)

    def test_second_broker_on_a_directory_is_refused(self):
        first = self.broker()
        second = run("--data", str(first.data), "--listen", "127.0.0.1:0",
                     "--http.listen", "")
        self.assertEqual(second.returncode, 1)
        self.assertIn("another broker is running", second.stderr)
        self.assertIn(str(first.process.pid), second.stderr)

    def test_other_peoples_directory_is_refused(self):
        (pathlib.Path(self.directory) / "thesis.txt").write_text("precious")
        result = run("--data", self.directory, "--listen", "127.0.0.1:0")
        self.assertEqual(result.returncode, 1)
        self.assertIn("thesis.txt", result.stderr)

    def test_newer_format_is_refused_by_name(self):
        broker = self.broker()
        broker.stop()
        identity = broker.data / "identity"
        identity.write_text(re.sub(r"version = \d", "version = 7", identity.read_text()))
        result = run("--data", str(broker.data), "--listen", "127.0.0.1:0")
        self.assertEqual(result.returncode, 1)
        self.assertIn("format version 7", result.stderr)

    def test_port_in_use_is_refused(self):
        with socket.socket() as taken:
            taken.bind(("127.0.0.1", 0))
            taken.listen()
            address = f"127.0.0.1:{taken.getsockname()[1]}"
            result = run("--data", self.directory + "/d", "--listen", address,
                         "--http.listen", "")
        self.assertEqual(result.returncode, 1)
        self.assertIn(address, result.stderr)
        self.assertIn("in use", result.stderr)

    def test_localhost_has_two_addresses(self):
        if not has_ipv6():
            self.skipTest("there is no ::1 here")
        b = self.broker()
        for host in ("127.0.0.1", "::1"):
            with self.subTest(host), socket.create_connection((host, b.port)) as s:
                s.sendall(PREFACE)
                self.assertEqual(s.recv(8), PREFACE)

    def test_no_data_directory_says_what_to_type(self):
        result = run()
        self.assertEqual(result.returncode, 2)
        self.assertIn("--data DIR", result.stderr)
        self.assertIn("--dev", result.stderr)

    def test_mistakes_are_named(self):
        for args, words in (
                (["--lisen", "x"], "did you mean --listen"),
                (["--data"], "needs a value"),
                (["--set", "shards"], "KEY=VALUE"),
                (["--set", "num.partitions=many"], "num.partitions"),
                (["nonsense"], "'nonsense'"),
                (["--config", "/nowhere/leatd.conf"], "/nowhere/leatd.conf"),
                (["--shards", "9999"], "shards")):
            result = run(*args)
            self.assertEqual(result.returncode, 2, args)
            self.assertIn(words, result.stderr)

    def test_precedence_of_flag_environment_and_file(self):
        config = pathlib.Path(self.directory) / "leatd.conf"
        config.write_text("# ours\nnum.partitions = 2\nconnections.max = 20\nshards = 3\n"
                          "retention.ms = 2d\n")
        result = run("--config", str(config), "--num.partitions=4", "--print-config",
                     LEAT_NUM_PARTITIONS="3", LEAT_CONNECTIONS_MAX="30")
        self.assertEqual(result.returncode, 0, result.stderr)
        for line in ("num.partitions = 4", "connections.max = 30", "shards = 3",
                     "retention.ms = 2d"):
            self.assertIn("\n" + line + "\n", result.stdout)
        # What it prints is a configuration file.
        config.write_text(result.stdout)
        self.assertEqual(run("--config", str(config), "--data", "x", "--check").returncode, 0)
        config.write_text((ROOT / "deploy/leatd.conf.example").read_text())
        self.assertEqual(run("--config", str(config), "--data", "x", "--check").returncode, 0)

    def test_bad_file_names_its_line(self):
        config = pathlib.Path(self.directory) / "leatd.conf"
        config.write_text("shards = 1\n\nshard = 2\n")
        result = run("--config", str(config), "--check")
        self.assertEqual(result.returncode, 2)
        self.assertRegex(result.stderr, r"line 3.*shards")

    def test_dev_needs_nothing_and_leaves_nothing(self):
        broker = self.broker(start=False)
        process = subprocess.Popen(
            [program("leatd"), "--dev", "--listen", "127.0.0.1:0", "--http.listen", ""],
            stdout=subprocess.PIPE, stderr=subprocess.DEVNULL, text=True,
            env=clean_environment(TMPDIR=self.directory))
        self.addCleanup(process.kill)
        self.assertRegex(process.stdout.readline(), r"127\.0\.0\.1:\d+")
        self.assertTrue(list(pathlib.Path(self.directory).glob("leatd-*")))
        process.send_signal(signal.SIGINT)
        self.assertEqual(process.wait(20), 0)
        process.stdout.close()
        self.assertFalse(list(pathlib.Path(self.directory).glob("leatd-*")))
        self.assertFalse(broker.data.exists())

    def test_nothing_is_left_of_a_temporary_broker_that_was_killed(self):
        log = pathlib.Path(self.directory) / "log"
        for data, place in ((["--dev"], self.directory), (["--data", ":memory:"], "/dev/shm")):
            with self.subTest(data), log.open("w") as to:
                process = subprocess.Popen(
                    [program("leatd"), *data, "--listen", "127.0.0.1:0", "--http.listen", "",
                     "--log.format", "json"],
                    stdout=to, stderr=to, env=clean_environment(TMPDIR=self.directory))
                self.addCleanup(process.wait)
                self.addCleanup(process.kill)
                until(lambda: "leatd is listening on" in log.read_text(), 90, "the broker serves")
                address, = re.findall(r"is listening on ([\d.:]+);", log.read_text())
                where = pathlib.Path(re.findall(r'"data":"([^"]+)"', log.read_text())[0])
                self.assertEqual(str(where.parent), place)
                subprocess.run([program("leat"), "-b", address, "topic", "create", "orders"],
                               check=True, capture_output=True, timeout=30)
                self.assertTrue(where.exists())
                process.kill()
                until(lambda path=where: not path.exists(), 90, "the directory is removed")

    def test_a_command_has_a_broker_of_its_own(self):
        """Also where PATH does not lead to leatd, as it is for ordinary users."""
        def dev(*words):
            return subprocess.run([program("leat"), "dev", *words], text=True, timeout=60,
                                  capture_output=True, env=clean_environment(PATH="/usr/bin:/bin"))
        leat = program("leat")
        script = (f"{leat} topic create orders -q && echo one | {leat} produce orders -q && "
                  f"{leat} consume orders -e && {leat} topic describe orders -o tsv | wc -l; "
                  "echo $BOOTSTRAP_SERVERS; exit 7")
        result = dev("-c", "num.partitions=3", "--", "sh", "-c", script)
        self.assertEqual(result.returncode, 7, result.stderr)
        self.assertNotIn("change_requested", result.stderr)
        self.assertIn("change_requested", dev("-c", "audit.log.file=", "--", leat, "topic",
                                              "create", "orders").stderr)
        self.assertRegex(result.stdout, r"^one\n3\n127\.0\.0\.1:\d+\n$")
        address = result.stdout.split()[-1]
        with self.assertRaises(OSError):
            socket.create_connection(("127.0.0.1", int(address.rpartition(":")[2])), 1)
        settings = dev("--", leat, "config", "list", "-o", "tsv").stdout
        self.assertIn("group.initial.rebalance.delay.ms\t0\t", settings)
        self.assertEqual(dev("--", "no-such-command").returncode, 127)
        refused = dev("-c", "shards=9999", "--", "true")
        self.assertEqual(refused.returncode, 1)
        self.assertIn("shards", refused.stderr)

    def test_the_log_goes_into_no_file_of_ours(self):
        broker = self.broker(start=False)
        broker.leatd = pathlib.Path(self.directory) / "closed"
        broker.leatd.write_text(f'#!/bin/sh\nexec {program("leatd")} "$@" 2>&-\n')
        broker.leatd.chmod(0o755)
        broker.start()
        self.assertEqual((broker.data / "lock").read_text(), f"{broker.process.pid}\n")
        self.assertEqual(broker.stop(), 0)

    def test_hangup_and_broken_pipes_are_survived(self):
        broker = self.broker()
        broker.signal(signal.SIGHUP)
        broker.signal(signal.SIGPIPE)
        broker.event("broker.hangup")
        self.assertEqual(broker.http("/healthz")[0], 200)
        self.assertEqual(broker.stop(), 0)

    def test_journals_may_lie_on_another_disk(self):
        """As docs/operate/tuning.md tells; without that disk the broker does not start."""
        broker = self.broker(args=["--shards", "2"])
        broker.leat("topic", "create", "t", "-p", "2")
        self.assertEqual(broker.stop(), 0)
        other = pathlib.Path(self.directory) / "other"
        other.mkdir()
        for journal in broker.data.glob("journal-*"):
            journal.rename(other / journal.name)
            journal.symlink_to(other / journal.name)
        broker.start()
        lines = "".join(f"{n}\n" for n in range(20000))
        self.assertEqual(broker.leat("produce", "t", input=lines).returncode, 0)
        broker.kill()
        away = other.rename(other.with_name("away"))
        self.assertEqual(broker.launch().wait(), 1)
        self.assertIn("no such file", broker.log())
        away.rename(other)
        broker.start("--shards", "1")
        told = broker.leat("consume", "t", "-e").stdout.split()
        self.assertEqual(sorted(map(int, told)), list(range(20000)))
        self.assertEqual(broker.stop(), 0)

    def test_several_shards_and_plain_disk(self):
        for args in (["--shards", "3"], ["--disk.io", "posix"]):
            broker = self.broker(name=args[1], args=args)
            broker.restart()
            self.assertEqual(broker.stop(), 0)


class Check(SystemTest):
    """--check and a start agree."""

    def assert_both_refuse(self, args, code, words):
        common = ["--data", self.directory + "/broker", "--listen", "127.0.0.1:0",
                  "--http.listen", ""]
        for more in (["--check"], []):
            result = run(*common, *args, *more)
            self.assertEqual((result.returncode, result.stdout), (code, ""), args + more)
            self.assertIn(words, result.stderr)

    def test_wrong_settings_end_with_the_status_that_is_not_restarted(self):
        for args, words in (
                (["--listen", "9092"], "HOST:PORT"),
                (["--listen", "PLAINTEXT://127.0.0.1:0"], "address without a name"),
                (["--listen", "127.0.0.1:1,B://0.0.0.0:1"], "port 1 is used twice"),
                (["--listen", "127.0.0.1:1", "--http", "127.0.0.1:1"], "port 1 is used twice"),
                (["--http", "9644"], "http.listen must be"),
                (["--advertise", "host"], "advertise: 'host'"),
                (["--advertise", "B://host:1"], "no listener B"),
                (["--cluster.id", "prod"], "32 hexadecimal digits"),
                (["--controllers", "127.0.0.1:1"], "ID@HOST:PORT"),
                (["--controllers", "2@127.0.0.1:1"], "no cluster.secret.file"),
                (["--controllers", "1@127.0.0.1:1"], "node 1 is this broker")):
            self.assert_both_refuse(args, 2, words)
        self.assertEqual(list(pathlib.Path(self.directory).iterdir()), [])

    def test_missing_files_are_found(self):
        absent = self.directory + "/absent"
        for args, words in (
                (["--cluster.secret.file", absent], absent),
                (["--first.users.file", absent], absent),
                (["--audit.log.file", absent + "/audit.log"], "audit.log.file"),
                (["--tls", "required", "--ssl.keystore.certificate.chain", absent,
                  "--ssl.keystore.key", absent], "ssl.keystore"),
                (["--login", "OAUTHBEARER"], "sasl.oauthbearer")):
            self.assert_both_refuse(args, 1, words)

    def test_a_running_broker_passes_and_another_identity_does_not(self):
        broker = self.broker()
        result = run("--data", str(broker.data), "--listen", broker.address, "--http", "",
                     "--advertise", "0.0.0.0:1", "--check")
        self.assertEqual((result.returncode, result.stderr), (0, ""))
        self.assertEqual(broker.stop(), 0)
        self.assert_both_refuse(["--node.id", "2"], 1, "belongs to broker 1")
        self.assert_both_refuse(["--cluster.id", "ab" * 16], 1, "cluster.id says")

    def test_doubtful_lines_keep_their_meaning_and_get_a_warning(self):
        config = pathlib.Path(self.directory) / "leatd.conf"
        config.write_text("rack = a ; comment\nnum.partitions = 2\nnum.partitions = 3\n")
        checked = run("--config", str(config), "--dev", "--listen", "127.0.0.1:0", "--check")
        self.assertEqual(checked.returncode, 0)
        self.assertRegex(checked.stderr, r"line 1: rack has ';'.*\n.*line 3: num.partitions is set")
        broker = self.broker(args=["--config", str(config)])
        self.assertEqual(len(broker.events("config.warning")), 2)
        printed = run("--config", str(config), "--print-config").stdout
        self.assertIn("\nrack = a ; comment\n", printed)
        self.assertIn("\nnum.partitions = 3\n", printed)


class Operators(SystemTest):
    def test_health_and_readiness(self):
        broker = self.broker()
        self.assertEqual(broker.http("/healthz")[0], 200)
        self.assertEqual(broker.http("/readyz")[0], 200)

    def test_other_pages_and_methods_are_refused(self):
        broker = self.broker()
        self.assertEqual(broker.http("/console/nothing.js")[0], 404)
        self.assertEqual(broker.http("/metrics/../etc")[0], 404)
        status, headers, _ = broker.http("/metrics", "POST")
        self.assertEqual((status, headers["Allow"]), (405, "GET, HEAD"))
        self.assertEqual(broker.http("/metrics", "DELETE")[0], 405)
        status, headers, text = broker.http("/metrics", "HEAD")
        self.assertEqual((status, text), (200, ""))

    def test_metrics_are_well_formed(self):
        broker = self.broker()
        _, headers, text = broker.http("/metrics")
        self.assertTrue(headers["Content-Type"].startswith("text/plain; version=0.0.4"))
        seen = set()
        for line in text.splitlines():
            if line.startswith("#"):
                self.assertRegex(line, r"^# (HELP|TYPE) [a-z_]+ \S")
                continue
            self.assertRegex(line, r'^[a-z_]+(\{[a-z_]+="[^"]*"(,[a-z_]+="[^"]*")*\})? [0-9.]+$')
            name = line.rsplit(" ", 1)[0]
            self.assertNotIn(name, seen)
            seen.add(name)
        self.assertLess(len(seen), 550)  # docs/reference/limits.md
        metrics = broker.metrics()
        self.assertEqual(metrics["leat_ready"], 1)
        self.assertGreater(metrics["process_resident_memory_bytes"], 1 << 20)

    def test_idle_broker_is_small_and_quiet(self):
        broker = self.broker()
        began = time.monotonic()
        before = broker.metrics()["leat_loop_turns_total"]
        time.sleep(0.3)
        turns = broker.metrics()["leat_loop_turns_total"] - before
        # No event loop spins. A slow machine makes fewer iterations.
        self.assertLess(turns, 500 * broker.event("broker.ready")["shards"]
                        * (time.monotonic() - began))
        if not SANITIZED:
            self.assertLess(broker.rss_kib(), 10 * 1024)


if __name__ == "__main__":
    main()
