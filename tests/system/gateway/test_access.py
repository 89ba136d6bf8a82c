#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Who may use HTTP and MQTT: addresses, origins, logins, certificates, ACLs and quotas."""
import base64
import contextlib
import http.client
import pathlib
import socket
import ssl
import struct

from leat_certificates import Authority
from leat_cluster import ClusterTest
from leat_gateway import MQTT, PINGRESP, Api, Mqtt, packet
from leat_login import PASSWORD, USER, Issuer, login, secured, with_short_logins
from leat_system import main, until

RECORDS = "/v1/topics/t/records"


def basic(user, password):
    return {"Authorization": "Basic " + base64.b64encode(f"{user}:{password}".encode()).decode()}


class AccessTest(ClusterTest):
    def start_with_logins(self, *more):
        self.issuer = Issuer(pathlib.Path(self.directory))
        self.node = self.broker(args=secured(pathlib.Path(self.directory), self.issuer, *MQTT,
                                             "--super.users", f"User:{USER}", *more))
        self.admin("user", "add", "bob", input="secret\n")
        self.admin("topic", "create", "t", "-p", "1")
        return self.node

    def admin(self, *args, **options):
        done = self.node.leat(*args, *login(USER, PASSWORD), **options)
        self.assertEqual(done.returncode, 0, done.stderr)


class Anonymous(AccessTest):
    def test_other_machines_get_only_the_pages(self):
        cluster = self.cluster(1, needs_network=True)
        api = Api(self, cluster.node(1))
        self.assertIn("'login'", api.fails(403, "LOOPBACK_ONLY", "POST", RECORDS, "a")["hint"])
        self.assertEqual(api.ok("GET", "/healthz"), b"ok\n")
        cluster.node(1).stop()
        Api(self, cluster.node(1).start("--http.allow.anonymous", "true")).ok("POST", RECORDS, "a")

    def test_host_and_origin(self):
        api = Api(self, self.broker(args=["--http.hosts", "leat.test"]))
        for host in "localhost:1", "LEAT.test", "10.0.0.1", "[::1]:9644":
            api.ok("GET", "/topics", None, {"Host": host, "Origin": f"http://{host}"})
        api.fails(403, "HOST_NOT_ALLOWED", "GET", "/v1/topics", None, {"Host": "rebound.test"})
        for origin in "http://other.test", "null":
            for method in "POST", "OPTIONS":
                response = api.request(method, RECORDS, "a", {"Origin": origin})
                self.assertEqual(response.body["error"], "ORIGIN_NOT_ALLOWED")
                self.assertNotIn("Access-Control-Allow-Origin", response.headers)
        self.assertEqual(api.ok("GET", "/topics"), [])

    def test_cors_needs_no_credentials_for_its_preflight(self):
        node = self.start_with_logins("--http.cors.origins", "https://app.test")
        api = Api(self, node, {"Origin": "https://app.test"})
        for status, method, more in ((204, "OPTIONS", {}), (401, "POST", {}),
                                     (200, "POST", basic("bob", "secret"))):
            response = api.request(method, RECORDS, None, more)
            self.assertEqual((response.status, response.headers["Access-Control-Allow-Origin"]),
                             (status, "https://app.test"))

    def test_any_origin_may_use_a_token_but_no_password(self):
        api = Api(self, self.start_with_logins("--http.cors.origins", "*"),
                  {"Origin": "https://other.test"})
        api.fails(403, "ORIGIN_NOT_ALLOWED", "GET", "/topics", None, basic("bob", "secret"))
        self.assertEqual(api.request("GET", "/topics", None, {"Authorization": "Bearer x"}).status,
                         401)

    def test_a_client_that_was_never_admitted_keeps_no_connection(self):
        api = Api(self, self.start_with_logins())
        for headers, expected in ({}, "close"), (basic("bob", "wrong"),
                                                 "close"), (basic("bob", "secret"), None):
            self.assertEqual(api.request("GET", "/topics", None, headers).headers["Connection"],
                             expected)


class Logins(AccessTest):
    def test_a_page_with_a_login_form_gets_a_challenge_that_opens_no_dialog(self):
        api = Api(self, self.broker(args=secured(pathlib.Path(self.directory))))
        response = api.request("GET", "/v1/topics", None, {"X-Requested-With": "fetch"})
        self.assertEqual((response.status, response.headers.get_all("WWW-Authenticate")),
                         (401, ['Form realm="Leat"']))

    def test_a_viewer_who_loses_the_permission_leaves_the_shared_fetch(self):
        node = self.start_with_logins("--acl", "enforce")
        self.admin("acl", "add", "bob", "--consumer", "t", "--group", "g")
        admin, bob = Api(self, node, basic(USER, PASSWORD)), Api(self, node, basic("bob", "secret"))
        viewers = [api.follow("t") for api in (admin, bob, admin)]
        admin.ok("POST", RECORDS, "shared")
        for events in viewers:
            self.assertEqual(events.values(1), ["shared"])
        self.admin("acl", "remove", "bob", "--consumer", "t", "--group", "g", "-y")
        for value in "its fetch was waiting", "hidden":
            admin.ok("POST", RECORDS, value)
            self.assertEqual(viewers[0].values(1) + viewers[2].values(1), [value] * 2)
        rest = viewers[1].response.read()
        self.assertIn(b"TOPIC_AUTHORIZATION_FAILED", rest)
        self.assertNotIn(b"hidden", rest)

    def test_each_request_has_the_rights_of_its_own_credentials(self):
        api = Api(self, self.start_with_logins("--acl", "enforce"))
        alice, bob = basic(USER, PASSWORD), basic("bob", "secret")
        token = {"Authorization": f"Bearer {self.issuer.token('bob')}"}
        self.assertIn("Basic", api.request("GET", "/v1/topics").headers["WWW-Authenticate"])
        api.ok("POST", RECORDS, "a", alice)
        api.fails(401, "AUTHENTICATION_REQUIRED", "GET", RECORDS)
        for wrong in ({"Authorization": "Bearer a.b.c"}, {"Authorization": "Basic *"},
                      basic("bob", "wrong"), basic("bob\0", ""), basic("b" * 300, "c" * 2000)):
            api.fails(401, "AUTHENTICATION_FAILED", "POST", RECORDS, "b", wrong)
        for method, path, body in (
                ("POST", RECORDS, "b"), ("POST", "/v1/topics/missing/records", "b"),
                ("GET", RECORDS, None), ("GET", "/v1/topics/t/events", None),
                ("GET", "/v1/topics/t", None), ("DELETE", "/v1/topics/t", None),
                ("PATCH", "/v1/topics/t", {"partitions": 2}), ("POST", "/v1/topics", {"name": "u"}),
                ("GET", "/v1/groups/g", None), ("GET", "/v1/groups/g/offsets", None),
                ("POST", "/v1/groups/g/reset", {"offset": 0, "topics": ["t"]}),
                ("GET", "/v1/brokers", None), ("GET", "/v1/problems", None)):
            api.ok("GET", "/topics", None, alice)
            self.assertEqual(api.request(method, path, body, bob).status, 403, path)
        self.assertEqual(api.ok("GET", "/topics", None, token), [])
        self.admin("acl", "add", "bob", "--producer", "t")
        api.ok("POST", RECORDS, "c", token)
        self.assertIsNone(api.ok("GET", "/v1/topics/t", None, bob)["config"])
        for path in RECORDS, "/v1/topics/t/events":
            api.fails(403, "TOPIC_AUTHORIZATION_FAILED", "GET", path, None, bob)
        self.assertEqual(Api(self, self.node, alice).values("t"), ["a", "c"])
        self.assertEqual(api.ok("GET", "/healthz"), b"ok\n")

    @with_short_logins
    def test_access_ends_with_the_password_the_user_or_the_token(self, scale):
        api = Api(self, self.start_with_logins(), basic("bob", "secret"))
        api.ok("GET", "/topics")
        self.admin("user", "password", "bob", input="newer\n")
        api.fails(401, "AUTHENTICATION_FAILED", "GET", "/topics")
        events = Api(self, self.node, basic("bob", "newer")).follow("t")
        device = Mqtt(self, self.node).connect(user="bob", password="newer", will=("will", b""))
        self.admin("user", "remove", "bob", "-y")
        self.assertEqual(device.receive(), (None, b""))
        with contextlib.suppress(http.client.IncompleteRead):
            self.assertIsNone(events.next())
        short = {"Authorization": f"Bearer {self.issuer.token('eve', seconds=4 * scale)}"}
        self.assertIsNone(Api(self, self.node, short).follow("t").next())
        self.assertEqual(Api(self, self.node, basic(USER, PASSWORD)).ok("GET", "/topics"), ["t"])

    def test_mqtt(self):
        node = self.start_with_logins("--acl", "enforce", "--mqtt.rules", "ours/#=t")
        self.admin("acl", "add", "bob", "--producer", "t")
        for version, missing, wrong in (4, 5, 4), (5, 0x87, 0x86):
            self.assertEqual(Mqtt(self, node, version).try_connect(), missing)
            self.assertEqual(Mqtt(self, node, version).try_connect(user="bob", password="x"), wrong)
        device = Mqtt(self, node).connect(user="bob", password="secret")
        self.assertEqual([device.publish(name, b"1") for name in ("ours", "theirs")], [0, 0x87])
        device = Mqtt(self, node, 4).connect(user="any", password=self.issuer.token("bob"))
        self.assertEqual([device.publish(name, b"2") for name in ("ours", "theirs")], [0, None])
        eager = Mqtt(self, node)
        eager.exchange(eager.connect_packet(user="bob", password="x")
                       + eager.publish_packet("ours", b"3"))
        self.assertEqual(Api(self, node, basic(USER, PASSWORD)).values("t"), ["1", "2"])

    def test_certificates(self):
        authority = Authority(self.directory)
        node = self.broker(args=[*MQTT, "--acl", "enforce", "--super.users", "User:CN=app,O=Shop",
                                 *authority.broker_args("required", client_auth="required")])

        def context(name=None):
            made = ssl.create_default_context(cafile=authority.chain)
            if name:
                made.load_cert_chain(*authority.issue(name))
            return made

        app = context("app")
        for api in Api(self, node), Api(self, node, context=context()):
            self.assertEqual(api.ok("GET", "/healthz"), b"ok\n")
            api.fails(403, "CERTIFICATE_REQUIRED", "GET", "/v1/topics")
        Api(self, node, context=context("other")).fails(403, "TOPIC_AUTHORIZATION_FAILED", "POST",
                                                        RECORDS, "a")
        # More connections at once than the main thread keeps, all in mid-handshake.
        apis = [Api(self, node, context=app) for _ in range(40)]
        for api in apis:
            api.connection.connect()
        for api in apis:
            api.ok("POST", RECORDS, "x" * 100000)
        self.assertEqual(len(apis[0].values("t")), 40)
        self.assertEqual(Mqtt(self, node, context=app).connect().publish("a", b"1"), 0)
        plain = Mqtt(self, node)
        self.assertEqual(plain.exchange(plain.connect_packet()), (None, b""))


class Quotas(AccessTest):
    def test_http_and_mqtt_are_throttled(self):
        node = self.broker(args=MQTT)
        api = Api(self, node)
        api.create("t")
        api.ok("POST", f"{RECORDS}?lines=true", ("x" * 9999 + "\n") * 50)
        rate = 100000
        self.assertEqual(node.leat("quota", "set", "--user", "ANONYMOUS",
                                   f"producer_byte_rate={rate}",
                                   f"consumer_byte_rate={rate}").returncode, 0)
        device = Mqtt(self, node).connect()
        for work in (lambda: self.assertTrue(api.ok("GET", RECORDS)["records"]),
                     lambda: api.ok("POST", RECORDS, "x" * rate),
                     lambda: self.assertEqual(device.publish("a", b"x" * rate), 0)):
            before = node.metrics()["leat_connections_throttled_total"]
            for _ in range(100):
                work()
                if node.metrics()["leat_connections_throttled_total"] > before:
                    break
            else:
                self.fail("it is not throttled")

    def test_a_reader_pays_for_its_records_and_not_for_their_batch(self):
        node = self.broker()
        Api(self, node).ok("POST", f"{RECORDS}?lines=true", ("x" * 999 + "\n") * 900)
        node.leat("quota", "set", "--user", "ANONYMOUS", "consumer_byte_rate=5000", check=True)
        for offset in range(20):  # 20 kB: within the burst, each on a new connection
            page = Api(self, node).ok("GET", f"{RECORDS}?limit=1&offset={offset}")
            self.assertEqual(len(page["records"]), 1)
        self.assertEqual(node.metrics()["leat_connections_throttled_total"], 0)
        until(lambda: Api(self, node).ok("GET", f"{RECORDS}?limit=5")["records"]
              and node.metrics()["leat_connections_throttled_total"] > 0)

    def test_streams_and_other_consumers_share_a_quota(self):
        self.check_sharing(self.broker(), 1000)

    def test_so_they_do_with_records_above_the_budget_of_one_fetch(self):
        self.check_sharing(self.broker(), 20000)

    def check_sharing(self, node, size):
        api = Api(self, node)
        api.ok("POST", "/v1/topics/small/records?lines=true", ("y" * 999 + "\n") * 20)
        for _ in range(10):  # minutes of the quota for four streams
            api.ok("POST", f"{RECORDS}?lines=true", ("x" * (size - 1) + "\n") * (900000 // size))
        node.leat("quota", "set", "--user", "ANONYMOUS", "consumer_byte_rate=50000", check=True)
        streams = [api.follow("t", "offset=earliest") for _ in range(4)]
        until(lambda: node.metrics()["leat_connections_throttled_total"] > 0)
        self.assertEqual(len(node.leat("consume", "small", "-e", check=True).stdout), 20000)
        for events in streams:
            self.assertEqual(len(events.values(20000 // size)), 20000 // size)

    def test_a_throttled_device_is_kept_alive_and_leaves_its_will(self):
        node = self.broker(args=MQTT)
        node.leat("quota", "set", "--user", "ANONYMOUS", "producer_byte_rate=1000", check=True)
        api, device = Api(self, node), Mqtt(self, node).connect(will=("w", b"gone"), keep_alive=4)
        api.create("mqtt")
        device.socket.sendall(device.publish_packet("a", b"x" * 500000))
        self.assertEqual(device.exchange(packet(0xC0)), (PINGRESP, b""))
        unread = device.publish_packet("a", b"x" * 600000) * 2 + packet(0xC0)
        device.socket.sendall(unread)
        self.assertEqual(device.receive(), (PINGRESP, b""))
        device.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        device.drop()
        until(lambda: api.values("mqtt") == ["gone"])


if __name__ == "__main__":
    main()
