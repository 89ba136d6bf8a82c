#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker follows a change of /etc/hosts, which is a file of its own mount namespace here."""
import os
import pathlib
import select
import socket
import subprocess

from leat_system import SystemTest, free_port, main, until

WITH_HOSTS = ["unshare", "--mount", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"']


class Hosts(SystemTest):
    def test_another_broker_is_found_at_its_new_address(self):
        hosts, secret = (pathlib.Path(self.directory, name) for name in ("hosts", "secret"))
        hosts.write_text("127.0.0.2 second.test\n")
        secret.touch(0o600)
        secret.write_text("s" * 64)
        if subprocess.run([*WITH_HOSTS, hosts, "true"], check=False).returncode:
            self.skipTest("NOT RUN: a mount namespace needs root")
        port = free_port()
        old, new = (self.enterContext(socket.create_server((address, port)))
                    for address in ("127.0.0.2", "127.0.0.3"))
        node = self.broker(start=False)
        node.args = ["--node.id", "1", "--cluster.secret.file", str(secret),
                     "--controllers", f"1@{node.listen},2@second.test:{port}"]
        command = node.command
        node.command = lambda *more: [*WITH_HOSTS, hosts, *command(*more)]
        self.addCleanup(os.close, node.launch().ready_fd)
        self.assertEqual(select.select([old, new], [], [], 60)[0], [old])
        old.close()
        until(lambda: node.events("peer.lost"))

        hosts.write_text("127.0.0.3 second.test # moved\n")
        self.assertEqual(select.select([new], [], [], 60)[0], [new])


if __name__ == "__main__":
    main()
