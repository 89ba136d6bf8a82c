# SPDX-License-Identifier: Apache-2.0
"""A broker that wants to know who its clients are, and what each client is told so that it
can say it.

    issuer = Issuer(directory)             # signs tokens
    broker = self.broker(args=secured(directory, issuer))
    Producer(librdkafka(broker.address, "SCRAM-SHA-256", "alice", "pencil"))
"""
import base64
import functools
import hashlib
import hmac
import json
import pathlib
import subprocess
import time

MECHANISMS = ("SCRAM-SHA-256", "SCRAM-SHA-512", "PLAIN", "OAUTHBEARER")
USER, PASSWORD = "alice", "pencil"
ITERATIONS = 4096


def with_short_logins(case):
    """For a case whose clients must act within a login's lifetime, which it multiplies by `scale`.
    If it fails after a login has expired, it runs again with longer ones. A client that renews
    late or never fails with all of them."""
    @functools.wraps(case)
    def run(test):
        for scale in 1, 4:
            try:
                return case(test, scale)
            except AssertionError:
                if not any("has expired" in broker.log() for broker in test.brokers):
                    raise
            test.doCleanups()
            test.setUp()
        return case(test, 16)
    return run


def credentials(user: str, password: str) -> str:
    """Lines of first.users.file: keys for both hashes."""
    lines = []
    for bits in (256, 512):
        name, salt = f"sha{bits}", hashlib.sha256(user.encode()).digest()[:16]
        salted = hashlib.pbkdf2_hmac(name, password.encode(), salt, ITERATIONS)
        client = hmac.digest(salted, b"Client Key", name)
        keys = (hashlib.new(name, client).digest(), hmac.digest(salted, b"Server Key", name))
        stored, server = (base64.b64encode(key).decode() for key in keys)
        lines.append(f"{user} SCRAM-SHA-{bits}${ITERATIONS}:{base64.b64encode(salt).decode()}"
                     f"${stored}:{server}\n")
    return "".join(lines)


def url64(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


class Issuer:
    """Signs tokens with an RSA key that openssl made, and publishes the other half."""

    def __init__(self, directory: pathlib.Path) -> None:
        self.key = directory / "issuer.pem"
        self.published = directory / "issuer.jwks"
        subprocess.run(["openssl", "genrsa", "-out", self.key, "2048"], check=True,
                       capture_output=True)
        modulus = subprocess.run(["openssl", "rsa", "-in", self.key, "-noout", "-modulus"],
                                 check=True, capture_output=True, text=True).stdout
        number = bytes.fromhex(modulus.strip().removeprefix("Modulus="))
        self.published.write_text(json.dumps({"keys": [
            {"kty": "RSA", "kid": "1", "alg": "RS256", "use": "sig", "n": url64(number),
             "e": "AQAB"}]}))

    def token(self, user: str, seconds: float = 3600, audience: str = "leat") -> str:
        now = time.time()
        claims = {"iss": "https://issuer.test", "aud": audience, "sub": user, "iat": int(now),
                  "exp": int(now + seconds)}
        text = ".".join(url64(json.dumps(part).encode())
                        for part in ({"alg": "RS256", "kid": "1"}, claims))
        signature = subprocess.run(["openssl", "dgst", "-sha256", "-sign", self.key],
                                   input=text.encode(), check=True, capture_output=True).stdout
        return f"{text}.{url64(signature)}"

    def trusted(self) -> list[str]:
        """The flags of a broker that believes it."""
        prefix = "--sasl.oauthbearer."
        return [prefix + "jwks.endpoint.url", f"file://{self.published}",
                prefix + "expected.issuer", "https://issuer.test",
                prefix + "expected.audience", "leat"]


def secured(directory: pathlib.Path, issuer: Issuer | None = None, *more: str) -> list[str]:
    """The flags of a broker where alice may log in by any mechanism."""
    users = directory / "first.users"
    users.write_text(credentials(USER, PASSWORD))
    mechanisms = MECHANISMS if issuer else MECHANISMS[:3]
    flags = ["--login", ",".join(mechanisms), "--login.plain.without.tls", "true",
             "--first.users.file", str(users)]
    return [*flags, *(issuer.trusted() if issuer else ()), *more]


# ---- what each client is told --------------------------------------------------------------


def login(user: str, password: str, mechanism: str = MECHANISMS[0]) -> list[str]:
    """For `leat`; like all words of a command, others can read them."""
    told = {"security.protocol": "sasl_plaintext", "sasl.mechanism": mechanism,
            "sasl.username": user, "sasl.password": password}
    return [word for key, value in told.items() for word in ("-X", f"{key}={value}")]


def librdkafka(address: str, mechanism: str, user: str, password: str) -> dict[str, str]:
    """Also for kcat, with -X before each, and for all that are built on librdkafka. A token
    comes from a callback."""
    told = {"bootstrap.servers": address, "security.protocol": "sasl_plaintext",
            "sasl.mechanism": mechanism}
    if mechanism != "OAUTHBEARER":
        told |= {"sasl.username": user, "sasl.password": password}
    return told


def kafka_python(address: str, mechanism: str, user: str, password: str) -> dict[str, str]:
    return {"bootstrap_servers": address, "security_protocol": "SASL_PLAINTEXT",
            "sasl_mechanism": mechanism, "sasl_plain_username": user,
            "sasl_plain_password": password}


def java(address: str, mechanism: str, user: str, password: str) -> dict[str, str]:
    """As lines of a properties file."""
    module = "plain.Plain" if mechanism == "PLAIN" else "scram.Scram"
    return {"bootstrap.servers": address, "security.protocol": "SASL_PLAINTEXT",
            "sasl.mechanism": mechanism, "sasl.jaas.config":
            f"org.apache.kafka.common.security.{module}LoginModule required "
            f'username="{user}" password="{password}";'}
