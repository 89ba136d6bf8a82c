#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A broker fetches the keys for tokens from an HTTPS server that rotates them, fails in various
ways, and recovers."""
import concurrent.futures
import contextlib
import http.server
import json
import pathlib
import signal
import ssl
import struct
import threading

from leat_certificates import Authority, openssl
from leat_login import url64
from leat_system import Peer, SystemTest, kafka_frame, main, until

SASL_HANDSHAKE, SASL_AUTHENTICATE = 17, 36
RETRY = "closed without an error"
UNKNOWN_KEY = "the broker does not know the key that the token was signed with"
KEY_SET_BYTES_MAX = 256 * 1024


class SigningKey:
    def __init__(self, directory, kid):
        self.kid, self.path = kid, pathlib.Path(directory) / f"{kid}.key"
        public = self.path.with_suffix(".der")
        openssl("genpkey", "-algorithm", "ed25519", "-out", self.path)
        openssl("pkey", "-in", self.path, "-pubout", "-outform", "der", "-out", public)
        self.jwk = {"kty": "OKP", "crv": "Ed25519", "kid": kid,
                    "x": url64(public.read_bytes()[-32:])}

    def token(self, **claims):
        claims = {"iss": "us", "aud": "leat", "sub": "app", "exp": 4e9, **claims}
        text, signature = self.path.with_suffix(".text"), self.path.with_suffix(".signature")
        text.write_text(".".join(url64(json.dumps(part).encode())
                                 for part in ({"alg": "EdDSA", "kid": self.kid}, claims)))
        openssl("pkeyutl", "-sign", "-rawin", "-inkey", self.path, "-in", text, "-out", signature)
        return f"{text.read_text()}.{url64(signature.read_bytes())}"


def key_set(*keys):
    return json.dumps({"keys": [key.jwk for key in keys]}).encode()


def response(body, status="200 OK"):
    return f"HTTP/1.1 {status}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


class Provider(http.server.ThreadingHTTPServer):
    """Answers every request with the bytes in `response`, once `may_answer` is set."""

    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            self.server.requests.append((self.headers["Host"], self.path))
            self.server.may_answer.wait()
            self.wfile.write(self.server.response)

    def __init__(self, pair):
        super().__init__(("127.0.0.1", 0), self.Handler)
        self.requests, self.response, self.may_answer = [], b"", threading.Event()
        self.may_answer.set()
        self.show(pair)
        threading.Thread(target=self.serve_forever, args=(0.01,), daemon=True).start()

    def show(self, pair):
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(pair.chain, pair.key)
        self.context = context

    def finish_request(self, request, address):
        with contextlib.suppress(OSError), self.context.wrap_socket(request, True) as secure:
            super().finish_request(secure, address)

    def stop(self):
        self.may_answer.set()
        self.shutdown()
        self.server_close()


def log_in(broker, token):
    """With Kafka's protocol: "" on success, else the error message, or RETRY."""
    with Peer(broker, greet=False) as peer:
        peer.send(kafka_frame(SASL_HANDSHAKE, 1, b"\0\x0bOAUTHBEARER"))
        peer.kafka_answer()
        for message in f"n,,\1auth=Bearer {token}\1\1".encode(), b"\1":
            peer.send(kafka_frame(SASL_AUTHENTICATE, 0, struct.pack(">i", len(message)) + message))
            answer = peer.kafka_answer()
            if not answer:
                return RETRY
            error, length = struct.unpack(">hh", answer[4:8])
            if error or b"invalid_token" not in answer:
                return answer[8:8 + max(length, 0)].decode()
    raise AssertionError("the login did not end")


class TokenKeys(SystemTest):
    def setUp(self):
        super().setUp()
        self.root = Authority(self.directory)
        self.provider = Provider(self.root.issue("provider"))
        self.addCleanup(self.provider.stop)
        self.old, self.new = SigningKey(self.directory, "old"), SigningKey(self.directory, "new")
        self.provider.response = response(key_set(self.old))

    def start(self, host="127.0.0.1", refresh="1h", backoff="1h"):
        told = {"jwks.endpoint.url": f"https://{host}:{self.provider.server_port}/keys?v=2",
                "jwks.endpoint.ca.location": str(self.root.chain),
                "jwks.endpoint.refresh.ms": refresh, "jwks.endpoint.retry.backoff.max.ms": backoff,
                "expected.issuer": "us", "expected.audience": "leat"}
        self.b = self.broker(args=[
            "--login", "OAUTHBEARER", "--connection.failed.authentication.delay.ms", "0",
            *(word for k, v in told.items() for word in (f"--sasl.oauthbearer.{k}", v))])

    def accepted(self, token):
        until(lambda: log_in(self.b, token) == "", 30, "a login")

    def has_problem(self, kind):
        return self.b.metrics()[f'leat_problems{{kind="{kind}"}}'] > 0

    def test_an_unknown_key_causes_one_fetch(self):
        self.start("localhost")
        old, new = self.old.token(), self.new.token()
        self.accepted(old)
        self.assertEqual(self.provider.requests,
                         [(f"localhost:{self.provider.server_port}", "/keys?v=2")])

        # While the provider hangs, known keys work, and clients of the new key try again.
        self.provider.may_answer.clear()
        self.provider.response = response(key_set(self.new))
        until(lambda: log_in(self.b, new) == RETRY and len(self.provider.requests) == 2)
        self.assertEqual((log_in(self.b, old), log_in(self.b, new)), ("", RETRY))
        refused = self.b.metrics()["leat_logins_refused_total"]
        with concurrent.futures.ThreadPoolExecutor() as pool:
            client = pool.submit(
                self.b.leat, "topic", "list", "-X", "security.protocol=sasl_plaintext", "-X",
                "sasl.mechanism=OAUTHBEARER", "-X", f"sasl.oauthbearer.token={new}")
            until(lambda: self.b.metrics()["leat_logins_refused_total"] > refused)
            self.provider.may_answer.set()
            self.assertEqual(client.result().returncode, 0, client.result().stderr)

        # The withdrawn key is refused, and further unknown keys have to wait for a fetch.
        until(lambda: log_in(self.b, old) == UNKNOWN_KEY)
        for _ in range(20):
            self.assertEqual(log_in(self.b, old), UNKNOWN_KEY)
        self.assertEqual(len(self.provider.requests), 2)

        self.provider.response = response(key_set(self.old, self.new))
        self.b.signal(signal.SIGHUP)
        self.accepted(old)

        # A fetch that hangs does not delay the stop.
        self.provider.may_answer.clear()
        self.b.signal(signal.SIGHUP)
        until(lambda: len(self.provider.requests) == 4)
        self.assertEqual(self.b.stop(), 0)
        self.assertEqual([e for e in self.b.events("login.keys") if "error" in e], [])

    def test_the_timer_picks_up_a_rotation(self):
        """Also from a chunked response, and from one that ends with the connection."""
        self.start(refresh="100ms")
        body = key_set(self.new)
        chunks = b"".join(b"%x\r\n%s\r\n" % (len(part), part)
                          for part in (body[:9], body[9:], b""))
        for kids, answer in (
                ("new", b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks),
                ("old,new", b"HTTP/1.0 200 OK\r\n\r\n" + key_set(self.old, self.new)),
                ("new,old", response(key_set(self.new, self.old).ljust(KEY_SET_BYTES_MAX)))):
            self.provider.response = answer
            until(lambda kids=kids: self.b.event("login.keys").get("kids") == kids, 30, kids)

    def test_keys_stay_through_an_outage(self):
        self.start(refresh="100ms", backoff="150ms")
        old, body = self.old.token(), key_set(self.new)
        self.accepted(old)

        def fails_with(reason):
            until(lambda: reason in self.b.event("login.keys").get("error", ""), 30, reason)
            self.assertEqual(log_in(self.b, old), "")

        for answer, reason in (
                (response(body, "503 Unavailable"), "HTTP status 503"),
                (response(body, "302 Found"), "redirects are not followed"),
                (response(b"<html>"), "is not JSON"),
                (response(body)[:-5], "ended early"),
                (response(body.ljust(KEY_SET_BYTES_MAX + 1)), "larger than 262144 bytes"),
                (response(key_set()), "holds no RSA")):
            self.provider.response = answer
            fails_with(reason)
        self.provider.show(self.root.issue("elsewhere", hosts="DNS:elsewhere.test"))
        fails_with("IP address mismatch")
        self.provider.response = response(body)
        self.provider.show(Authority(self.directory, "stranger").issue("provider"))
        fails_with("issuer certificate")
        until(lambda: self.has_problem("token_keys_stale"))

        self.provider.show(self.root.issue("provider"))
        self.accepted(self.new.token())
        until(lambda: not self.has_problem("token_keys_stale"))

    def test_a_broker_starts_during_an_outage(self):
        self.provider.response = response(b"", "500 Error")
        self.start(backoff="150ms")
        token = self.old.token()
        until(lambda: self.has_problem("token_keys_missing"))
        self.assertEqual(log_in(self.b, token), RETRY)
        self.provider.response = response(key_set(self.old))
        self.accepted(token)
        until(lambda: not self.has_problem("token_keys_missing"))

    def test_refusals_have_a_cause(self):
        self.start()
        self.b.event("login.keys")
        self.accepted(self.old.token(groups="g" * 24000))
        self.assertIn("larger than 32 KiB", log_in(self.b, self.old.token(groups="g" * 25000)))
        self.assertIn("audience does not match", log_in(self.b, self.old.token(aud=["web", "api"])))
        event = self.b.event("login.token_refused")
        self.assertEqual((event["field"], event["expected"], event["actual"]),
                         ("aud", "leat", '["web","api"]'))


if __name__ == "__main__":
    main()
