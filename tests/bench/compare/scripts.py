# SPDX-License-Identifier: Apache-2.0
"""Benchmarks that are programs of their own, as suites. The page shows what they print."""
import subprocess
import sys
from typing import NamedTuple

from brokers import BENCH
from session import Session


class Script(NamedTuple):
    file: str
    title: str
    text: str

    def run(self, session: Session) -> None:
        ran = subprocess.run([sys.executable, BENCH / self.file], stdout=subprocess.PIPE, text=True,
                             check=True)
        session.note(self.file, "Leat", {"output": ran.stdout})


SCRIPTS = {
    "tls": Script("encrypted.py", "Cost of TLS",
                  "Client and broker share the processors that encrypt and decrypt. Consumers lose "
                  "more than producers, because without TLS records go from the page cache to the "
                  "socket without a copy."),
    "gateways": Script("http_mqtt.py", "HTTP and MQTT",
                       "One broker with one shard, one partition, and values of 100 bytes. "
                       "`native` is Leat's own protocol, and `to native` the ratio to its line. "
                       "The first seven lines have 100 connections with one record in flight on "
                       "each, or 20, the default of paho and libmosquitto; MQTT has QoS 1. The "
                       "next three have 8 connections with 5,000 records in each request. "
                       "Mosquitto queues the messages for an offline subscriber; with "
                       "`persistence true` alone, it acknowledges from memory."),
    "mqtt": Script("mqtt_delivery.py", "MQTT subscribers",
                   "Publishers to subscribers, with persistent sessions, QoS 1 and 20 messages in "
                   "flight. Mosquitto has `persistence true`."),
}
