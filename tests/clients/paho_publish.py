# SPDX-License-Identifier: Apache-2.0
"""paho_publish.py HOST,... VERSION TOPIC: publishes 0, 1, 2, ... with QoS 1 until its input ends,
and prints each number that is acknowledged. After a disconnect it goes to the next host."""
import itertools
import select
import sys

from paho.mqtt import client as mqtt

IN_FLIGHT = 20
hosts, version, topic = itertools.cycle(sys.argv[1].split(",")), int(sys.argv[2]), sys.argv[3]
client = mqtt.Client(topic, protocol=version)
numbers, waiting = itertools.count(), {}
client.on_publish = lambda _client, _data, mid: print(waiting.pop(mid), flush=True)
is_connected = False
while (goes_on := not select.select([sys.stdin], [], [], 0)[0]) or waiting:
    if not is_connected:
        try:
            client.connect(next(hosts), 1883)
        except OSError:
            continue
    if goes_on and len(waiting) < IN_FLIGHT and client.is_connected():
        number = next(numbers)
        waiting[client.publish(topic, str(number), qos=1).mid] = number
    is_connected = client.loop(0.005) == mqtt.MQTT_ERR_SUCCESS
client.disconnect()
