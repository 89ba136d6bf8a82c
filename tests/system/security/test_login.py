#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Users of a cluster that asks who they are: on every broker, through restarts, new passwords and
logins that expire."""
import pathlib
import subprocess
import time

from leat_cluster import ClusterTest, Node, free_port, spread
from leat_login import login, secured, with_short_logins
from leat_system import Broker, clean_environment, main, program, until
from leat_verify import Verifier

DONE, DENIED = 0, 4


def logins_of(broker: Broker) -> float:
    return broker.metrics()["leat_logins_total"]


class Login(ClusterTest):
    def network(self, needed: bool = False) -> None:
        """Loopback is enough."""

    def leat(self, *words: str, user: str = "alice", password: str = "pencil", code: int = DONE,
             **options: str) -> str:
        done = self.c.leat(*words, *login(user, password), **options)
        self.assertEqual(done.returncode, code, f"{words}\n{done.stdout}{done.stderr}")
        return done.stdout + done.stderr

    def test_users_are_the_same_on_every_broker(self) -> None:
        self.c = self.cluster(3, secured(pathlib.Path(self.directory)))
        self.leat("topic", "create", "t", "-r", "3")
        self.leat("produce", "t", input="one\n")
        self.leat("user", "add", "bob", input="first\n")
        spread(self.leat)
        for node in self.c.nodes:
            self.assertIn("bob", self.leat("user", "list", "-b", node.public, user="bob",
                                           password="first"))
        self.leat("user", "password", "bob", input="second\n")
        spread(self.leat)
        said = self.leat("topic", "list", user="bob", password="first", code=DENIED)
        self.assertIn("the user name or the password is wrong", said)
        self.leat("topic", "list", user="bob", password="second")

        # What the file said counts no more, and it may be gone.
        (pathlib.Path(self.directory) / "first.users").unlink()
        self.leat("user", "remove", "bob", "--yes")
        self.c.node(1).kill()
        self.leat("produce", "t", input="two\n")
        self.c.node(1).start()
        for node in self.c.nodes:
            until(lambda node=node: self.knows(node, "alice"), 30, "alice can log in")
            self.assertFalse(self.knows(node, "bob"))
        self.assertEqual(self.leat("consume", "t", "-e").split(), ["one", "two"])

    def knows(self, node: Node, user: str) -> bool:
        done = self.c.leat("topic", "list", "-b", node.public, *login(user, "pencil"))
        return done.returncode == DONE

    def test_an_open_cluster_is_closed_without_an_outage(self) -> None:
        """Who logs in gets a listener of his own first. Once nobody uses the old one, it wants
        logins, too. Meanwhile no record is lost or late."""
        self.c = self.cluster()
        self.c.create("open", partitions=3)
        self.c.create("closed", partitions=3)
        self.c.ask("user", "add", "ann", input="pencil\n")
        doors = {node.id: f"127.0.0.1:{free_port()}" for node in self.c.nodes}

        client = self.verify(self.c, "open", 15, 1000, ["--calm"])
        self.restart_each(doors, "--listener.closed.login", "SCRAM-SHA-256")
        client.verdict()

        client = Verifier(self, ",".join(doors.values()), "closed", 15, 1000,
                          ["--calm", *login("ann", "pencil")])
        self.restart_each(doors, "--login", "SCRAM-SHA-256")
        client.verdict()
        for node in self.c.nodes:
            for where in (node.public, doors[node.id]):
                self.leat("topic", "list", "-b", where, user="ann")
                self.assertNotEqual(self.c.leat("topic", "list", "-b", where).returncode, DONE)

    def restart_each(self, doors: dict[int, str], *args: str) -> None:
        """One after the other, each once the replicas of the one before have caught up."""
        for node in self.c.nodes:
            self.assertEqual(node.stop(), DONE, node.log())
            node.args = list(args)
            node.listen = f"{node.public}, CLOSED://{doors[node.id]}"
            node.start()
            until(lambda node=node: node.http("/readyz")[0] == 200, 30, "it has caught up")

    @with_short_logins
    def test_who_stays_logs_in_again(self, scale: int) -> None:
        """On the same connections, and no record waits for it."""
        broker = self.broker(args=secured(pathlib.Path(self.directory), None,
                                          "--connections.max.reauth.ms", f"{2 * scale}s"))
        created = broker.leat("topic", "create", "t", *login("alice", "pencil"))
        self.assertEqual(created.returncode, DONE, created.stderr)
        command = [program("leat"), "produce", "t", "-b", broker.address, *login("alice", "pencil")]
        with subprocess.Popen(command, stdin=subprocess.PIPE, text=True,
                              env=clean_environment()) as producer:
            def write() -> bool:
                producer.stdin.write("x\n")
                producer.stdin.flush()
                time.sleep(0.01)
                return logins_of(broker) >= logins + 3

            producer.stdin.write("x\n")
            producer.stdin.flush()
            until(lambda: broker.metrics()["leat_produced_records_total"] > 0, 30, "a record")
            logins = logins_of(broker)
            accepted = broker.metrics()["leat_connections_accepted_total"]
            until(write, 120 * scale, "three more logins")
            self.assertEqual(broker.metrics()["leat_connections_accepted_total"], accepted)
            producer.stdin.close()
            self.assertEqual(producer.wait(30), 0)


if __name__ == "__main__":
    main()
