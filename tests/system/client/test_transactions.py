#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libleat's transactions and isolation levels against a broker."""
from leat_secure import Secured
from leat_system import SystemTest, main, until
from leat_transactor import Transactor

LATEST, COMMITTED = -1, -1000


class Transactions(SystemTest):
    def setUp(self):
        super().setUp()
        self.b = self.broker()
        self.b.leat("topic", "create", "t", "-p", "1", check=True)

    def client(self, *commands, **settings):
        client = Transactor(self, self.b.address, **settings)
        client.do(*commands)
        return client

    def test_isolation_levels(self):
        writer = self.client("init", "begin", "send t a", "abort", "begin", "send t b", "commit",
                             "begin", "send t c", client_threads="0", transaction_timeout_ms="15m")
        self.assertEqual(self.client("assign t 0", isolation_level="read_uncommitted").read(3),
                         ["a", "b", "c"])
        reader, late = self.client("assign t 0"), self.client(f"assign t {LATEST}")
        self.assertEqual(reader.read(), ["b"])
        self.assertEqual(until(lambda: late.do("position t")), "4")
        writer.close()  # aborts
        until(lambda: self.assertEqual(reader.do("next"), "") or reader.do("position t") == "6")

    def test_offsets_count_with_their_transaction(self):
        self.b.leat("produce", "t", input="a\nb\nc\nd\n", check=True)
        first = self.client("init", "begin", f"assign t {COMMITTED}")
        self.assertEqual(first.read(), ["a"])
        first.do("offsets", "commit", "begin")
        self.assertEqual(first.read(2), ["b", "c"])
        first.do("offsets", "abort", "rewind", "begin")
        self.assertEqual(first.read(), ["b"])
        first.do("offsets")
        second = self.client(f"assign t {COMMITTED}", request_timeout_ms="500")
        until(lambda: second.call("next") == "UNSTABLE_OFFSET_COMMIT")
        first.do("commit")
        self.assertEqual(until(lambda: second.call("next") == "OK" and second.text), "c")

    def test_a_newer_producer_fences_the_older(self):
        oldest = self.client("init", "begin", "send t a")
        older = self.client("init", "begin", "send t b")
        newest = self.client("init", "begin", "send t c")
        oldest.expect("commit", "fatal PRODUCER_FENCED")
        oldest.expect("begin", "fatal PRODUCER_FENCED")
        older.expect("send t late", "TRANSACTION_ABORTABLE")
        older.expect("abort", "fatal PRODUCER_FENCED")
        newest.do("send t d", "commit", "assign t 0")
        self.assertEqual(newest.read(2), ["c", "d"])

    def test_a_producer_goes_on_after_a_timeout(self):
        client = self.client("init", "assign t 0", transaction_timeout_ms="700")

        def succeeds(*commands):
            """A slow machine may exceed the timeout by itself."""
            return all(client.call(c) == "OK" for c in commands) or client.do("abort")

        for late in ("commit", "send t late"):
            until(lambda: succeeds("begin", "send t a"))
            self.b.leat("produce", "t", input="plain\n", check=True)
            self.assertEqual(client.read(), ["plain"])
            client.expect(late, "TRANSACTION_ABORTABLE")
            client.do("abort")
        until(lambda: succeeds("begin", "send t b", "commit"))
        self.assertEqual(client.read(), ["b"])
        Transactor(self, self.b.address, transaction_timeout_ms="1h").expect(
            "init", "fatal INVALID_TRANSACTION_TIMEOUT")


class Permissions(SystemTest):
    def test_the_id_the_topic_and_the_group_each_need_one(self):
        secured = Secured(self).start()
        secured.user("alice", "pencil")
        secured.ask("topic", "create", "t", "closed", "-p", "1")
        rule = ("alice", "write", "transactional-id:mine-*")
        secured.ask("acl", "add", *rule)
        for operation in ("read", "write"):
            secured.ask("acl", "add", "alice", operation, "t")

        def alice(name):
            return Transactor(self, secured.addresses, transactional_id=name,
                              security_protocol="sasl_ssl", ssl_ca_location=secured.ca,
                              sasl_username="alice", sasl_password="pencil")

        alice("other").expect("init", "fatal TRANSACTIONS_NOT_ALLOWED")
        client = alice("mine-1")
        client.do("init", "assign t 0")
        for command, cause in (("send closed x", "TOPIC"), ("offsets", "GROUP")):
            client.do("begin", "send t aborted")
            client.expect(command, "TRANSACTION_ABORTABLE")
            client.expect("commit", "TRANSACTION_ABORTABLE")
            client.expect("cause", f"{cause}_AUTHORIZATION_FAILED")
            client.do("abort")
        client.do("begin", "send t a", "commit", "begin", "send t open")
        secured.ask("acl", "remove", *rule, "-y")
        client.expect("send t refused", "TRANSACTION_ABORTABLE")
        client.expect("abort", "fatal TRANSACTIONS_NOT_ALLOWED")
        self.assertEqual(secured.ask("consume", "t", "-O", "earliest", "-e", "-q").split(),
                         ["aborted", "aborted", "a", "open"])


if __name__ == "__main__":
    main()
