# SPDX-License-Identifier: Apache-2.0
"""What a comparison needs: a release build, and the other brokers."""
import os
import pathlib
import re
import shutil
import subprocess
import sys
from typing import Any

from brokers import BENCH, JARS, PEERS, Broker, clean_environment, say
from leat_build import ROOT, program

RELEASE = ROOT / "build/release"
TARGETS = ["broker/io/leatd", "tools/leat/leat", *(f"tests/bench/{name}" for name in (
    "load/load", "load/bare_server", "libleat_load", "mqtt_load", "request_load",
    "failover_libleat"))]
NATS = "github.com/nats-io/nats-server/v2@v2.15.3"  # newer ones need Go 1.27
CONFLUENT = "confluent-kafka==2.16.1"
# Without librdkafka or libfuse, the loads that need them are left out.
OPTIONAL = ["tests/bench/kafka/librdkafka_load", "tests/bench/volume"]


def quietly(command: list[str]) -> None:
    ran = subprocess.run(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    if ran.returncode:
        sys.exit(f"{ran.stdout[-4000:]}\n{' '.join(command)} failed")


def build() -> None:
    """Unless somebody names a build of theirs (LEAT_TEST_BUILD)."""
    if "LEAT_TEST_BUILD" in os.environ:
        return
    ninja = RELEASE / "build.ninja"
    say(f"building {RELEASE.relative_to(ROOT)} ...")
    if not ninja.exists() or not all(target in ninja.read_text() for target in OPTIONAL):
        quietly(["meson", "setup", *(["--reconfigure"] if ninja.exists() else []),
                 "-Dtests=enabled", str(RELEASE), str(ROOT)])
    extra = [target for target in OPTIONAL if target in ninja.read_text()]
    quietly(["ninja", "-C", str(RELEASE), *TARGETS, *extra])
    os.environ["LEAT_TEST_BUILD"] = str(RELEASE)


def fetch(what: str, command: list[str], **options: Any) -> None:
    say(f"fetching {what} ...")
    try:
        ran = subprocess.run(command, capture_output=True, text=True, timeout=600, **options)
        problem = ran.stderr.strip().splitlines()[-1:] if ran.returncode else []
    except (OSError, subprocess.TimeoutExpired) as error:
        problem = [str(error)]
    for line in problem:
        say(f"  that failed: {line}")


def fetch_kafka() -> None:
    if not any(JARS.glob("kafka_*.jar")):
        fetch("Apache Kafka", ["mvn", "-q", "-B", "-f", str(BENCH / "kafka/pom.xml"),
                               "dependency:copy-dependencies", f"-DoutputDirectory={JARS}"])


def current_librdkafka() -> pathlib.Path | None:
    """From Confluent's wheel. Debian 12's cannot log in to Kafka 4 with SCRAM."""
    home = PEERS / CONFLUENT.replace("==", "-")
    if not home.exists():
        fetch("librdkafka", [sys.executable, "-m", "pip", "install", "--quiet", "--target",
                             str(home), CONFLUENT])
    return next(home.glob("confluent_kafka.libs/librdkafka*"), None)


def install() -> None:
    """Redis and fio come from Debian, NATS from Go's proxy, Kafka from Maven Central."""
    if not (shutil.which("redis-server") and shutil.which("fio")
            and pathlib.Path("/usr/include/fuse3").exists()):
        fetch("Redis and fio", [str(ROOT / "deploy/packages"), "bench"])
    if not (PEERS / "nats-server").exists():
        fetch("NATS", ["go", "install", NATS],
              env=clean_environment(GOBIN=str(PEERS)))
    fetch_kafka()


def version(command: list[str], pattern: str) -> str:
    """"" if it cannot be run."""
    try:
        ran = subprocess.run(command, capture_output=True, text=True, timeout=60)
    except OSError:
        return ""
    found = re.search(pattern, ran.stdout + ran.stderr)
    return found[1] if found else ""


def versions() -> dict[str, str]:
    """Of each kind that is there."""
    jar = next(iter(JARS.glob("kafka_*.jar")), None)
    found = {
        "Leat": version([program("leat"), "version"], r"(\d+\.\d+\.\d+)"),
        "Kafka": jar.stem.rsplit("-", 1)[1] if jar and shutil.which("java") else "",
        "NATS": version([str(PEERS / "nats-server"), "-v"], r"v(\d\S+)"),
        "Redis": version(["redis-server", "--version"], r"v=(\S+)"),
    }
    return {name: number for name, number in found.items() if number}


def available(kinds: tuple[type[Broker], ...]) -> list[type[Broker]]:
    there = versions()
    return [kind for kind in kinds if kind.label.split(",")[0] in there]
