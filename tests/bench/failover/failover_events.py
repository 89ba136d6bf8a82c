# SPDX-License-Identifier: Apache-2.0
"""One event on one cluster, repeatedly: failover_events.py EVENT SYSTEM HOME

failover_main.py runs it as the first process of new namespaces. It prints lines of JSON: one when
it is ready; for each line of input, one when the round only has to wait, and one with the round's
figures; and one with the number of verified records when the input ends.
"""
import itertools
import json
import os
import pathlib
import random
import signal
import socket
import sys
import threading
import time
from collections.abc import Callable
from typing import NamedTuple

from failover_cluster import PARTITIONS, SYSTEMS, WAIT_S
from failover_load import BACKOFFS, LIBRARIES, Client, Load
from leat_system import until
from production import IDS

LIMIT_S = 45  # for which a broker stays dead or cut off, at most
DNS_CACHE_S = 30
KAFKA_ELECTION_S = 75  # after the restart: a JVM caches the old address for another 30 s
NEW_LEADERS, NO_EVENT = "new leaders", "no event"

Pauses = dict[str, float]


def report(**figures: float) -> None:
    print(json.dumps(figures), flush=True)


class Scenario:
    def __init__(self, event: str, system: str, home: pathlib.Path) -> None:
        self.event, self.system = event, system
        self.random = random.Random(1)
        self.cluster = cluster = SYSTEMS[system](home)
        cluster.coordinator("first", 1)  # creates the topic of the groups
        cluster.wait_until_balanced(elects=True)
        self.victim = cluster.controller() % len(IDS) + 1
        kinds = [(library, backoff) for library in LIBRARIES for backoff in BACKOFFS
                 if system == "Leat" or library != "libleat"]
        names = (name for n in range(1000)
                 if cluster.coordinator(name := f"group-{n}", self.victim) == self.victim)
        self.groups = list(itertools.islice(names, len(kinds) if event == "cut-off" else 0))
        self.load = Load([Client(home, *kind) for kind in kinds] + [
            Client(home, *kind, group) for kind, group in zip(kinds, self.groups, strict=False)],
            EVENTS[event].tick_s)
        self.restore()

    def restore(self) -> None:
        """Afterwards the preferred replicas lead, and all clients know that."""
        if self.event != "controller" and self.cluster.controller() == self.victim:
            self.cluster.stop(self.victim, signal.SIGTERM)
        if self.victim not in self.cluster.processes:
            self.cluster.start(self.victim)
        self.cluster.wait_until_balanced(elects=True)
        self.load.write_to_all_partitions()
        if self.event == "controller":
            self.victim = self.cluster.controller()

    def victim_has_its_roles(self) -> bool:
        cluster, victim = self.cluster, self.victim
        led = sum(row["leader_id"] == victim for row in cluster.partitions(victim))
        return (cluster.is_balanced() and led >= PARTITIONS // len(IDS)
                and (cluster.controller() == victim) == (self.event == "controller")
                and all(cluster.coordinator(group, victim) == victim for group in self.groups))

    def run_round(self) -> Pauses:
        for _ in range(5):
            with self.load.running():
                time.sleep(self.random.random())  # a new phase of the clients' and brokers' timers
                before = self.load.take_pauses(time.monotonic() + WAIT_S)
                if self.victim_has_its_roles():
                    print(f"{time.time():.3f} {self.event}: broker {self.victim}", file=sys.stderr)
                    return {**EVENTS[self.event].run(self), NO_EVENT: max(before.values())}
            self.restore()
        raise AssertionError("the cluster is not stable without an event")

    def observe_failover(self, began: float) -> Pauses:
        self.load.tick()  # so that the figure does not depend on the time of the next tick
        self.cluster.wait_for_new_leaders(self.victim)
        elected_s = time.monotonic() - began
        pauses = self.load.take_pauses(began + LIMIT_S)
        report()
        return {NEW_LEADERS: elected_s, **pauses}

    def kill(self) -> Pauses:
        began = time.monotonic()
        process = self.cluster.processes.pop(self.victim)
        process.kill()
        pauses = self.observe_failover(began)
        assert process.wait() == -signal.SIGKILL and self.cluster.controller() != self.victim
        return pauses

    def cut_off(self) -> Pauses:
        began = time.monotonic()
        self.cluster.set_cut_off(self.victim, True)
        pauses = self.observe_failover(began)
        assert all(self.cluster.coordinator(group, self.victim % len(IDS) + 1) != self.victim
                   for group in self.groups), "the groups have kept their coordinator"
        self.cluster.set_cut_off(self.victim, False)
        return pauses

    def restart_at_new_address(self) -> Pauses:
        cluster, victim = self.cluster, self.victim
        cluster.stop(victim, signal.SIGTERM)
        cluster.wait_for_new_leaders(victim)
        cluster.move_to_new_address(victim)
        assert socket.gethostbyname(f"broker-{victim}.test") != cluster.address(victim)
        began, expiry = time.monotonic(), threading.Timer(DNS_CACHE_S, cluster.publish_addresses)
        expiry.start()
        cluster.start(victim)
        until(lambda: cluster.partitions(victim), WAIT_S, "the start of the broker")
        report()
        expiry.join()
        if self.system == "Kafka":
            time.sleep(max(0, began + KAFKA_ELECTION_S - time.monotonic()))
        cluster.wait_until_balanced(elects=self.system == "Kafka")
        return {"leaders back": time.monotonic() - began,
                **self.load.take_pauses(time.monotonic() + LIMIT_S)}


class Event(NamedTuple):
    title: str
    run: Callable[[Scenario], Pauses]
    mostly_waits: bool

    @property
    def tick_s(self) -> float:
        return 0.25 if self.mostly_waits else 0.1


EVENTS = {
    "leader": Event("kill -9 of a leader", Scenario.kill, False),
    "controller": Event("kill -9 of the controller", Scenario.kill, False),
    "address": Event("restart at a new address", Scenario.restart_at_new_address, True),
    "cut-off": Event("broker cut off", Scenario.cut_off, True),
}


def serve_rounds(event: str, system: str, home: str) -> None:
    assert os.getpid() == 1, "this needs namespaces of its own: use tests/bench/failover/run"
    scenario = Scenario(event, system, pathlib.Path(home))
    report()
    for _ in sys.stdin:
        pauses = scenario.run_round()
        scenario.restore()
        report(**pauses)
    report(records=scenario.load.check_records())


if __name__ == "__main__":
    serve_rounds(*sys.argv[1:])
