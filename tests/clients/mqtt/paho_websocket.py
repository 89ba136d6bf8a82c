# SPDX-License-Identifier: Apache-2.0
"""`paho_websocket.py PORT VERSION [CA]`: paho gets its own messages back over WebSocket."""
import sys

from paho.mqtt import client as mqtt

sent = [b"small", bytes(range(251)) * 400]
received: list[bytes] = []
client = mqtt.Client(protocol=int(sys.argv[2]), transport="websockets")
if sys.argv[3:]:
    client.tls_set(sys.argv[3])
client.on_connect = lambda *_: client.subscribe("paho", 1)
client.on_subscribe = lambda *_: [client.publish("paho", payload, 1) for payload in sent]
client.on_message = lambda _client, _data, message: received.append(message.payload)
client.connect("127.0.0.1", int(sys.argv[1]))
while len(received) < len(sent):
    assert client.loop(0.1) == mqtt.MQTT_ERR_SUCCESS
assert received == sent
client.disconnect()
