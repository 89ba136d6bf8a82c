# SPDX-License-Identifier: Apache-2.0
"""paho as a program of README.md. It takes one host, so after a disconnect it is given the next."""
import itertools
import os
import select
import sys

from paho.mqtt import client as mqtt
from paho.mqtt.packettypes import PacketTypes
from paho.mqtt.properties import Properties

hosts, name = itertools.cycle(sys.argv[1].split(",")), sys.argv[4]
version, qos = int(sys.argv[2]), int(sys.argv[3])
if version == mqtt.MQTTv5:
    properties = Properties(PacketTypes.CONNECT)
    properties.SessionExpiryInterval = 3600
    client = mqtt.Client(name, protocol=version)
    session = {"clean_start": False, "properties": properties}
else:
    client, session = mqtt.Client(name, clean_session=False), {}
waiting = {}
client.on_publish = lambda _client, _data, mid: print("acknowledged", waiting.pop(mid), flush=True)
client.on_message = lambda _client, _data, got: print("received", got.payload.decode(), flush=True)
client.on_subscribe = lambda *_: print("subscribed", flush=True)
client.connect(next(hosts), 1883, **session)
client.subscribe(name, qos)
rest = ""
while True:
    # Before CONNACK, paho would send a new message ahead of those that it has to repeat.
    if client.is_connected() and select.select([sys.stdin], [], [], 0)[0]:
        if not (data := os.read(0, 4096)):
            break
        *lines, rest = (rest + data.decode()).split("\n")
        for line in lines:
            waiting[client.publish(name, line, qos).mid] = line
    if client.loop(0.01) != mqtt.MQTT_ERR_SUCCESS:
        try:
            client.connect(next(hosts), 1883, **session)
        except OSError:
            continue
