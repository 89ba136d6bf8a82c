#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""A fleet returns after an outage: mqtt_catch_up.py [--rounds N] [--megabytes N] [--sessions N]

Each session has missed ten commands, which are spread over the telemetry of the same topic. In each
round one session and a fleet return in turn, and are timed from their first CONNECT to their last
command. Meanwhile new clients connect, subscribe, and wait for a message of their own.
"""
import argparse
import concurrent.futures
import resource
import socket
import statistics
import threading
import time

from http_mqtt import spread
from leat_gateway import address_of, field, packet
from mqtt_delivery import SESSIONS, SUBSCRIPTIONS, clients, scene, start_broker

COMMANDS = 10
MEGABYTE = b"".join(packet(0x30, field(f"tele/{n:04}/SENSOR") + b"x" * 80) for n in range(10000))


def exchange(connection: socket.socket, request: bytes, response_bytes: int) -> bytes:
    connection.sendall(request)
    response = b""
    while len(response) < response_bytes:
        part = connection.recv(response_bytes - len(response))
        assert part, "the broker has closed the connection"
        response += part
    return response


def connect(port: int) -> socket.socket:
    connection = socket.create_connection(("127.0.0.1", port), 120)
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    assert exchange(connection, packet(0x10, field("MQTT") + b"\4\2\0\0" + field("")), 4)[3] == 0
    return connection


def publish_backlog(port: int, megabytes: int, fleets: dict[str, int]) -> None:
    with connect(port) as publisher:
        for _ in range(COMMANDS):
            for _ in range(megabytes // COMMANDS):
                publisher.sendall(MEGABYTE)
            for name, count in fleets.items():
                exchange(publisher, b"".join(packet(0x32, field(f"{name}/{n}/set") + b"\0\1on")
                                             for n in range(count)), 4 * count)


def first_message_ms(port: int) -> float:
    message = packet(0x30, field("new") + b"x")
    began = time.monotonic()
    with connect(port) as subscriber:
        exchange(subscriber, packet(0x82, b"\0\1" + field("new") + b"\0"), 5)
        assert exchange(subscriber, message, len(message)) == message
    return (time.monotonic() - began) * 1000


def probe_until(port: int, done: threading.Event) -> list[float]:
    waits = [first_message_ms(port)]
    while not done.wait(0.05):
        waits.append(first_message_ms(port))
    return waits


def catch_up(port: int, name: str, count: int) -> tuple[float, list[float]]:
    """The seconds until all have their commands, and the waits of new subscribers meanwhile."""
    done = threading.Event()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        waits = pool.submit(probe_until, port, done)
        try:
            with clients(port, 0, count, COMMANDS, name) as (connecting, present, delivering):
                done.set()
                assert present == count
                return connecting + delivering, waits.result()
        finally:
            done.set()


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--rounds", type=int, default=7)
    options.add_argument("--megabytes", type=int, default=1000)
    options.add_argument("--sessions", type=int, default=SESSIONS)
    chosen = options.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    fleets = {f"{kind}{number}": count for number in range(chosen.rounds)
              for kind, count in (("one", 1), ("fleet", chosen.sessions))}
    alone, together, typical, longest = [], [], [], []
    with scene() as place:
        port = int(address_of(start_broker(*place, SUBSCRIPTIONS), "mqtt")[1])
        for name, count in fleets.items():
            with clients(port, 0, count, 0, name):
                pass
        publish_backlog(port, chosen.megabytes, fleets)
        for number in range(chosen.rounds):
            alone.append(catch_up(port, f"one{number}", 1)[0])
            seconds, waits = catch_up(port, f"fleet{number}", chosen.sessions)
            together.append(seconds)
            typical.append(statistics.median(waits))
            longest.append(max(waits))
            time.sleep(2)  # the fleet's sessions are saved before the next round
    ratios = [a / b for a, b in zip(together, alone, strict=True)]
    print(f"behind {chosen.megabytes:,} MB, 1 session: {spread(alone, '.2f')} s")
    print(f"{chosen.sessions:,} sessions: {spread(together, '.2f')} s; "
          f"to 1: {spread(ratios, '.2f')}")
    print(f"a new subscriber's first message meanwhile: median {spread(typical, '.0f')} ms, "
          f"longest {spread(longest, '.0f')} ms")


if __name__ == "__main__":
    main()
