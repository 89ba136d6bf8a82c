#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT subscribers beside Mosquitto: mqtt_delivery.py [--rounds N] [--other LEATD]

Each load of each round has a new broker, Leat's with one shard, and the brokers take turns. --other
compares delivery and publishing with another build.
"""
import argparse
import collections
import contextlib
import functools
import pathlib
import resource
import subprocess
import tempfile
import time
from collections.abc import Callable, Iterator

from http_mqtt import spread, start_mosquitto
from leat_build import built
from leat_gateway import MQTT, address_of
from leat_system import Broker

SESSIONS = 10000
SUBSCRIPTIONS = ["--mqtt.subscriptions", "true"]
Start = Callable[[pathlib.Path, contextlib.ExitStack], int]


def start_broker(directory: pathlib.Path, stack: contextlib.ExitStack, settings: list[str],
                 leatd: str | None = None) -> Broker:
    broker = Broker(directory, "broker", [*MQTT, "--shards", "1", "--connections.max",
                                              str(2 * SESSIONS), *settings])
    if leatd is not None:
        command = broker.command
        broker.command = lambda *more: [leatd, *command(*more)[1:]]
    stack.callback(broker.start().kill)
    broker.leat("topic", "create", "mqtt", "-p", "1", check=True)
    return broker


def start_leat(settings: list[str], leatd: str | None, directory: pathlib.Path,
               stack: contextlib.ExitStack) -> int:
    return int(address_of(start_broker(directory, stack, settings, leatd), "mqtt")[1])


@contextlib.contextmanager
def clients(port: int, publishers: int, subscribers: int, messages: int,
            name: str = "load") -> Iterator[list[float]]:
    """What mqtt_load prints; the clients stay connected meanwhile."""
    with subprocess.Popen([built("tests/bench/mqtt_load"), str(port), str(publishers),
                           str(subscribers), str(messages), name], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE) as load:
        assert load.stdout
        yield [float(word) for word in load.stdout.readline().split()]


@contextlib.contextmanager
def scene() -> Iterator[tuple[pathlib.Path, contextlib.ExitStack]]:
    with (tempfile.TemporaryDirectory(prefix="leat-bench-", dir="/var/tmp") as directory,
          contextlib.ExitStack() as stack):
        yield pathlib.Path(directory), stack


def compare(brokers: dict[str, Start], load: tuple[int, int, int], rounds: int) -> None:
    publishers, subscribers, messages = load
    rates = collections.defaultdict(list)
    for number in range(rounds):
        for name in list(brokers)[::-1 if number % 2 else 1]:
            with scene() as place, clients(brokers[name](*place), *load) as (_, _, seconds):
                rates[name].append(publishers * messages * max(subscribers, 1) / seconds)
    *ours, base = brokers
    for name in brokers:
        ratios = [a / b for a, b in zip(rates[name], rates[base], strict=True)]
        print(f"{publishers} to {subscribers}, {name}: {spread(rates[name], ',.0f')} messages/s"
              + (f"; to {base}: {spread(ratios, '.2f')}" if name in ours else ""), flush=True)


def sessions(rounds: int) -> None:
    seconds, kib = [], []
    for _ in range(rounds):
        with scene() as place:
            broker = start_broker(*place, SUBSCRIPTIONS)
            before = broker.rss_kib()
            with clients(address_of(broker, "mqtt")[1], 0, SESSIONS, 0):
                time.sleep(3)  # all of them save their positions once
                kib.append((broker.rss_kib() - before) / SESSIONS)
                broker.kill()
            with clients(address_of(broker.start(), "mqtt")[1], 0, SESSIONS, 0) as (took, found, _):
                assert found == SESSIONS
                seconds.append(took)
    print(f"{SESSIONS:,} sessions: {spread(kib, '.1f')} KiB each; they reconnect after a kill in "
          f"{spread(seconds, '.1f')} s")


def main() -> None:
    options = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    options.add_argument("--rounds", type=int, default=7)
    options.add_argument("--other", metavar="LEATD")
    chosen = options.parse_args()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    leat = functools.partial(start_leat, SUBSCRIPTIONS, None)
    if chosen.other:
        other = functools.partial(start_leat, SUBSCRIPTIONS, chosen.other)
        for load in (1, 1000, 1000), (1000, 1, 500), (100, 0, 10000):
            compare({"Leat": leat, "the other build": other}, load, chosen.rounds)
        return
    for load in (1, 1000, 200), (1000, 1, 100):
        compare({"Leat": leat, "Mosquitto": start_mosquitto}, load, chosen.rounds)
    sessions(chosen.rounds)


if __name__ == "__main__":
    main()
