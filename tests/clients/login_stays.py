# SPDX-License-Identifier: Apache-2.0
"""librdkafka stays for longer than its logins last: login_stays.py SETTINGS TOKENS

Publishes a record every 50 ms, and prints how many were acknowledged. TOKENS are a JSON list;
each is used for two seconds.
"""
import json
import sys
import time

from confluent_kafka import Producer

RECORDS = 180


def main() -> None:
    tokens = json.loads(sys.argv[2])
    errors: list[str] = []

    def refresh(_: str) -> tuple[str, float]:
        return tokens.pop(0), time.time() + 2

    settings = {**json.loads(sys.argv[1]), "error_cb": lambda e: errors.append(e.str())}
    if tokens:
        settings["oauth_cb"] = refresh
    producer = Producer(settings)
    acknowledged: list[int] = []
    for _ in range(RECORDS):
        producer.produce("t", b"x", on_delivery=lambda e, m: acknowledged.append(m.offset()))
        due = time.monotonic() + 0.05
        while time.monotonic() < due:
            producer.poll(0.01)
    producer.flush(30)
    print(len(acknowledged), *errors)


main()
