# SPDX-License-Identifier: Apache-2.0
"""librdkafka stays for longer than its logins last: login_stays.py SETTINGS TOKENS

Publishes each line of input, and prints the errors. TOKENS are a JSON list of pairs: a token, and
the time until which to use it.
"""
import json
import sys
import time

from confluent_kafka import Producer


def main() -> None:
    tokens = json.loads(sys.argv[2])
    errors: list[str] = []

    def refresh(_: str) -> tuple[str, float]:
        return next((token, end) for token, end in tokens if end > time.time() + 1)

    settings = {**json.loads(sys.argv[1]), "error_cb": lambda e: errors.append(e.str())}
    if tokens:
        settings["oauth_cb"] = refresh
    producer = Producer(settings)
    for line in sys.stdin:
        producer.produce("t", line, on_delivery=lambda e, _: e and errors.append(e.str()))
        producer.poll(0)
    producer.flush()
    print(*errors)


main()
