# SPDX-License-Identifier: Apache-2.0
"""paho: subscribers.py PORT COUNT SIZE...

The clients subscribe to `all`, with QoS 0 and 1, and the program prints `subscribed`. Message N has
the Nth SIZE, and each of its bytes is N. Nine of ten clients read them all; the others begin after
a line of input. The number of deliveries is printed after both. The others have persistent
sessions and QoS 1, and reconnect if the broker has closed their connection."""
import resource
import selectors
import sys

from paho.mqtt import client as mqtt

PORT, COUNT, *SIZES = map(int, sys.argv[1:])
PAYLOADS = [bytes([n]) * size for n, size in enumerate(SIZES)]
received = {}  # by client, once it has subscribed


def on_subscribe(client, _data, _id, granted):
    assert granted[0] <= 1, granted
    received[client] = 0


def on_message(client, _, message):
    if not (message.dup and message.payload[0] < received[client]):
        assert message.payload == PAYLOADS[received[client]]
        received[client] += 1


def subscriber(n):
    is_paused = n % 10 == 0
    client = mqtt.Client(f"paused-{n}" if is_paused else "", clean_session=not is_paused)
    client.on_subscribe, client.on_message = on_subscribe, on_message
    client.connect("127.0.0.1", PORT, keepalive=0)  # a pause lasts as long as the others read
    client.subscribe("all", 1 - n % 2)
    return client


def read_until(clients, messages):
    with selectors.DefaultSelector() as selector:
        for client in clients:
            selector.register(client.socket(), selectors.EVENT_READ, client)
        while selector.get_map():
            for key, _ in selector.select():
                client = key.data
                is_closed = client.loop_read() != mqtt.MQTT_ERR_SUCCESS or not client.socket()
                if is_closed or received.get(client) == messages:
                    selector.unregister(key.fd)
                if is_closed and received[client] < messages:
                    assert client in everyone[::10], "a reader's connection was closed"
                    client.reconnect()
                    selector.register(client.socket(), selectors.EVENT_READ, client)


resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
everyone = [subscriber(n) for n in range(COUNT)]
read_until(everyone, 0)
print("subscribed", flush=True)
read_until([client for n, client in enumerate(everyone) if n % 10], len(PAYLOADS))
input(f"{sum(received.values())}\n")
read_until(everyone[::10], len(PAYLOADS))
print(sum(received.values()))
