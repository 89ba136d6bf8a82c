#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""docs/secure/audit-log.md and docs/secure/acls.md on a secured broker."""
import json
import os
import pathlib
import re
import signal
import struct

from leat_cluster import free_port
from leat_pages import Page
from leat_secure import Secured
from leat_system import Peer, kafka_frame, ROOT, SystemTest, main, until


def events(path):
    return [json.loads(line) for line in pathlib.Path(path).read_text("utf-8").split("\n")[:-1]]


class AuditLog(SystemTest):
    def start(self, path):
        cluster = Secured(self, size=1)
        cluster.nodes[0].args += ["--audit.log.file", path, "--log.level", "info"]
        return cluster.start()

    def test_a_file_gets_every_line_and_is_rotated(self):
        path = os.path.join(self.directory, "audit.log")
        cluster = self.start(path)
        cluster.ask("config", "set", "log.level=error")
        names = [f"topic{number}" for number in range(40)]
        cluster.ask("topic", "create", *names)
        cluster.user("Über", "pencil")
        until(lambda: "user Über" in pathlib.Path(path).read_text("utf-8"))
        said = [event["message"] for event in events(path) if event["event"] == "change_requested"]
        for name in names:
            self.assertIn(f"User:admin from 127.0.0.1 asks to create topic {name}", said)
        self.assertIn("admin", [event.get("user") for event in events(path)
                                if event["event"] == "login.accepted"])
        self.assertEqual(cluster.nodes[0].events("change_requested"), [])
        self.assertEqual(os.stat(path).st_mode & 0o777, 0o600)

        os.rename(path, path + ".1")
        cluster.nodes[0].process.send_signal(signal.SIGHUP)
        until(lambda: os.path.exists(path) and cluster.ask("topic", "list") and events(path))
        os.remove(path)
        until(lambda: os.path.exists(path) and cluster.ask("topic", "list") and events(path), 30)

    def test_one_request_cannot_flood_the_log(self):
        broker = self.broker(args=["--acl", "enforce", "--super.users", "User:admin"])
        topics = b"".join(b"\0\5%05d\0\0\0\0" % number for number in range(1500))
        with Peer(broker, greet=False) as peer:
            for _ in range(2):
                peer.send(kafka_frame(2, 1, struct.pack(">ii", -1, 1500) + topics))
                peer.kafka_answer()
        self.assertEqual(sum(value for name, value in broker.metrics().items()
                             if name.startswith("leat_requests_denied_total")), 3000)
        self.assertEqual(broker.stop(), 0)
        self.assertEqual(len(broker.events("denied")), 2 * 1001)

    def test_made_up_topics_hide_no_deletion_of_offsets(self):
        broker = self.broker()
        broker.leat("topic", "create", "known")
        names = [b"%05d" % number for number in range(1500)] + [b"known"] * 2
        topics = b"".join(b"\0\5%s\0\0\0\0" % name for name in names)
        with Peer(broker, greet=False) as peer:
            peer.send(kafka_frame(47, 0, b"\0\1g" + struct.pack(">i", len(names)) + topics))
            peer.kafka_answer()
        self.assertEqual(broker.stop(), 0)
        said = [event["message"] for event in broker.events("change_requested")
                if event["request"] == "offset_delete"]
        self.assertEqual(len(said), 1002)
        self.assertIn("delete offsets of group g in topic known", said[-2])
        self.assertIn("501 more names", said[-1])

    def test_a_reset_names_its_target_and_all_existing_topics(self):
        broker = self.broker()
        topics = [f"t{number}" for number in range(1001)]
        broker.leat("topic", "create", *topics, "-p", "1")
        offsets = pathlib.Path(self.directory) / "offsets"
        offsets.write_text("".join(f"{topic} 0 0\n" for topic in topics))
        done = broker.leat("group", "reset", "g", "--file", offsets, "-y", cwd=self.directory)
        self.assertEqual(done.returncode, 0, done.stderr)
        self.assertEqual(broker.stop(), 0)
        said = [event["message"] for event in broker.events("change_requested")
                if event["request"] == "group_reset"]
        self.assertRegex(said[0], r"reset the offsets of group g: target EXPLICIT")
        self.assertEqual(len(said), 1002)
        self.assertIn("reset group g to 1 given offsets in topic t", said[-1])

    def test_lines_that_the_disk_refuses_are_reported(self):
        cluster = self.start("/dev/full")
        cluster.ask("topic", "create", "orders")
        until(lambda: cluster.nodes[0].events("audit.dropped"))


class Acls(SystemTest):
    def test_the_page(self):
        cluster = Secured(self, size=1).start()
        node = cluster.nodes[0]
        page = Page(self, "secure/acls.md")
        page.run(LEAT_PROFILE="secure", XDG_CONFIG_HOME=cluster.env["XDG_CONFIG_HOME"])

        rescue = f"127.0.0.1:{free_port()}"
        text = (ROOT / "docs/secure/acls.md").read_text()
        lines = re.search(r"```ini\n(.*?)```", text, re.DOTALL)[1]
        lines = lines.replace("0.0.0.0:9092", cluster.addresses).replace("127.0.0.1:9099", rescue)
        node.stop()
        for line in lines.splitlines():
            key, value = line.split("=", 1)
            node.args += ["--" + key.strip(), value.strip()]
        node.start()
        page.run(PASSWORD="another one", RESCUE=rescue)
        self.assertEqual(cluster.leat("topic", "list").returncode, 4)
        self.assertIn("User:admin", cluster.ask("acl", "list", "-X", "sasl.password=another one"))


if __name__ == "__main__":
    main()
