#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""HTTP and MQTT beside the native protocol and Mosquitto: http_mqtt.py [--rounds N] [--ms N]

One broker with one shard and default settings. The loads take turns within each round, all through
request_load.c, and a ratio is that of one round. A load counts only if the broker has stored as
many records as were acknowledged.
"""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import resource
import socket
import statistics
import struct
import subprocess
import sys
import tempfile

TESTS = pathlib.Path(__file__).resolve().parents[1]
sys.path[:0] = [str(TESTS / "system"), str(TESTS / "odd")]
import native
from leat_build import built
from leat_gateway import MQTT, address_of, field, packet
from leat_system import Broker, free_port, until

VALUE = json.dumps({"sensor": "hall-7", "celsius": 21.5, "ok": True, "note": "x" * 39})  # 100 bytes
SMALL_CONNECTIONS, BATCH_CONNECTIONS, BATCH_RECORDS, IDLE = 100, 8, 5000, 10000
CONNECT = packet(0x10, field("MQTT") + struct.pack(">BBH", 4, 2, 0) + field(""))
PUBLISH = packet(0x32, field("a") + b"\0\1" + VALUE.encode())


@dataclasses.dataclass
class Load:
    protocol: str
    port: int
    request: bytes
    records: int = 1
    greeting: bytes = b""
    base: str = ""  # the load that it is compared with
    rates: list[float] = dataclasses.field(default_factory=list)
    per_cpu: list[float] = dataclasses.field(default_factory=list)


def native_load(port: int, records: int) -> Load:
    batch = {"count": records, "key": None, "value": VALUE, "attributes": 0, "time": 2**41,
             "time_max": 2**41, "epoch": -1, "sequence": -1, "leader_epoch": -1, "producer_id": -1}
    request = native.frame(
        next(api for api in native.APIS if api.name == "Produce"), 1,
        {"acks": -1, "topics": [{"name": "mqtt", "partitions": [{"batch_bytes": batch}]}]}, {})
    return Load("native", port, request, records, native.hello())


def http_load(port: int, records: int, content_type: str, base: str) -> Load:
    body = "\n".join([VALUE] * records)
    request = (f"POST /v1/topics/mqtt/records?lines={str(records > 1).lower()} HTTP/1.1\r\n"
               f"Host: localhost\r\nContent-Type: {content_type}\r\n"
               f"Content-Length: {len(body)}\r\n\r\n{body}")
    return Load("http", port, request.encode(), records, base=base)


def start_mosquitto(directory: pathlib.Path, stack: contextlib.ExitStack, *settings: str) -> int:
    port: int = free_port()
    config = directory / f"mosquitto-{port}.conf"
    config.write_text("\n".join([
        f"listener {port} 127.0.0.1", "allow_anonymous true", "user root", "log_dest none",
        "persistence true", f"persistence_location {directory}/", f"persistence_file {port}.db",
        "max_queued_messages 0", "set_tcp_nodelay true", *settings, ""]))
    stack.callback(stack.enter_context(subprocess.Popen(["mosquitto", "-c", config])).kill)
    # Mosquitto keeps a message only for a subscriber that has a session.
    until(lambda: subprocess.run(["mosquitto_sub", "-p", str(port), "-c", "-i", "reader", "-q", "1",
                                  "-t",
                                  "a", "-E"], capture_output=True, check=False).returncode == 0)
    return port


def run(load: Load, broker: Broker, directory: pathlib.Path, ms: int, is_leat: bool) -> None:
    (directory / "greeting").write_bytes(load.greeting)
    (directory / "request").write_bytes(load.request)
    stored, cpu = broker.metrics()["leat_produced_records_total"], broker.cpu_s()
    responses, seconds = map(float, subprocess.check_output(
        [built("tests/bench/request_load"), load.protocol, str(load.port),
         str(BATCH_CONNECTIONS if load.records == BATCH_RECORDS else SMALL_CONNECTIONS), str(ms),
         directory / "greeting", directory / "request"]).split())
    records = responses * load.records
    load.rates.append(records / seconds)
    if is_leat:
        load.per_cpu.append(records / (broker.cpu_s() - cpu))
        assert broker.metrics()["leat_produced_records_total"] - stored == records
        os.sync()


def spread(values: list[float], form: str) -> str:
    return f"{statistics.median(values):{form}} ({min(values):{form}} to {max(values):{form}})"


def compare(directory: pathlib.Path, rounds: int, ms: int) -> None:
    with contextlib.ExitStack() as stack:
        broker = Broker(directory, args=[*MQTT, "--shards", "1"]).start()
        stack.callback(broker.stop)
        broker.leat("topic", "create", "mqtt", "-p", "1", "-c", "retention.bytes=1G", check=True)
        http, mqtt = (address_of(broker, name)[1] for name in ("http", "mqtt"))
        loads = {
            "native": native_load(broker.port, 1),
            "HTTP, JSON": http_load(http, 1, "application/json", "native"),
            "MQTT": Load("mqtt", mqtt, PUBLISH, 1, CONNECT, "native"),
            "Mosquitto, persistence": Load("mqtt", start_mosquitto(directory, stack), PUBLISH, 1,
                                           CONNECT, "MQTT"),
            "Mosquitto, saving each change": Load(
                "mqtt", start_mosquitto(directory, stack, "autosave_interval 1",
                                        "autosave_on_changes true"),
                PUBLISH, 1, CONNECT, "MQTT"),
            "MQTT, 20 in flight": Load("mqtt20", mqtt, PUBLISH * 20, 20, CONNECT),
            "Mosquitto, persistence, 20 in flight": Load(
                "mqtt20", start_mosquitto(directory, stack), PUBLISH * 20, 20, CONNECT,
                "MQTT, 20 in flight"),
            "native, batches": native_load(broker.port, BATCH_RECORDS),
            "HTTP, lines": http_load(http, BATCH_RECORDS, "text/plain", "native, batches"),
            "HTTP, JSON Lines": http_load(http, BATCH_RECORDS, "application/x-ndjson",
                                          "native, batches")}
        for number in range(rounds):
            for name in list(loads)[::-1 if number % 2 else 1]:
                run(loads[name], broker, directory, ms, not name.startswith("Mosquitto"))
    for name, load in loads.items():
        line = f"{name}: {spread(load.rates, ',.0f')} records/s"
        if load.per_cpu:
            line += f", {statistics.median(load.per_cpu) * len(VALUE) / 1e6:.1f} MB per CPU second"
        if load.base:
            ratios = [a / b for a, b in zip(load.rates, loads[load.base].rates, strict=True)]
            line += f"; to {load.base}: {spread(ratios, '.2f')}"
        print(line, flush=True)


def memory(directory: pathlib.Path) -> None:
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    with contextlib.ExitStack() as stack:
        off = Broker(directory, "off", ["--http.api", "false"]).start()
        stack.callback(off.stop)
        broker = Broker(directory, "idle", MQTT).start()
        stack.callback(broker.stop)
        before, address = broker.rss_kib(), address_of(broker, "mqtt")
        for _ in range(IDLE):
            peer = stack.enter_context(socket.create_connection(address))
            peer.sendall(CONNECT)
            assert peer.recv(4) == b"\x20\2\0\0"
        print(f"{IDLE:,} idle MQTT connections: {(broker.rss_kib() - before) / IDLE:.2f} KiB each")
        print(f"idle, HTTP API and MQTT off: {off.rss_kib() * 1024 / 1e6:.1f} MB")


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--rounds", type=int, default=7)
    options.add_argument("--ms", type=int, default=1000, help="of each load in each round")
    chosen = options.parse_args()
    assert len(VALUE) == 100
    with tempfile.TemporaryDirectory(prefix="leat-bench-", dir="/var/tmp") as directory:
        compare(pathlib.Path(directory), chosen.rounds, chosen.ms)
        memory(pathlib.Path(directory))


if __name__ == "__main__":
    main()
