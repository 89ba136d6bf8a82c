# SPDX-License-Identifier: Apache-2.0
"""Groups of Leat's brokers that replicate everything among themselves, and a load for them."""
import json
import secrets
import subprocess

from brokers import Figures, Leat, clean_environment
from leat_build import program
from session import SLICE_MS, Cost, Session

PARTITIONS = 6


class Member(Leat):
    """One of several; `settings` tell it who the others are."""
    settings: tuple[str, ...] = ()

    def command(self) -> list[str]:
        return [*super().command(), *self.settings]


class Group:
    def __init__(self, session: Session, size: int) -> None:
        self.label = f"{size} replicas" if size > 1 else "1 broker"
        home = session.home / f"group-{size}"
        self.members = [Member(home / str(n + 1), session.ports) for n in range(size)]
        self.addresses = ",".join(f"127.0.0.1:{member.port}" for member in self.members)
        secret = home / "secret"
        secret.write_text(secrets.token_hex(32) + "\n")
        secret.chmod(0o600)
        voters = ",".join(f"{n}@127.0.0.1:{member.port}"
                          for n, member in enumerate(self.members, 1))
        for n, member in enumerate(self.members, 1):
            member.settings = ("--node.id", str(n), "--controllers", voters,
                               "--cluster.secret.file", str(secret))

    def leat(self, *command: str) -> str:
        return subprocess.run([program("leat"), "-b", self.addresses, *command], check=True,
                              capture_output=True, text=True, env=clean_environment()).stdout

    def produce(self, size: int, in_flight: int) -> Figures:
        """`leat bench`, for it finds each partition's leader. 0: as many as fit."""
        cost = Cost(*self.members)
        ran = json.loads(self.leat(
            "bench", "produce", "--topic", "load", "-d", f"{SLICE_MS}ms", "-s", str(size),
            "-o", "json", *(["--in-flight", str(in_flight)] if in_flight else [])))
        figures = {"records": ran["records"], "seconds": ran["seconds"],
                   "bytes": ran["records"] * size}
        return cost.add_to({**figures, **{f"ack_{name}_us": ran[f"{name}_us"]
                                          for name in ("p50", "p99")}})

    def end(self) -> None:
        for member in self.members:
            member.kill()


def start(session: Session, size: int) -> Group:
    group = Group(session, size)
    for member in group.members:
        member.start()
    group.leat("cluster", "wait", "--count", str(size))
    group.leat("topic", "create", "load", "-p", str(PARTITIONS), "-r", str(size))
    return group
