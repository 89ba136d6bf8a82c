#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""MQTT over WebSocket: mqtt.js in Chromium, and paho, also behind the manual's nginx."""
import pathlib
import re
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))
from programs import DEBIAN_PYTHON, npm

# Before leat_browser, which moves this process into a namespace without a network.
MQTT_JS = npm(HERE / "mqtt/mqttjs/client.js")[1].parent / "node_modules/mqtt/dist/mqtt.js"

from leat_browser import BrowserTest
from leat_certificates import Authority
from leat_gateway import address_of
from leat_mqtt import SUBSCRIPTIONS
from leat_nginx import start_nginx
from leat_system import ROOT, main, until

# The length of a message that has come back, or "closed".
ROUND_TRIP = """([url, protocolVersion]) => new Promise(resolve => {
    const client = mqtt.connect(url, {protocolVersion, reconnectPeriod: 0});
    client.on("close", () => resolve("closed"));
    client.on("error", () => {});
    client.on("message", (topic, payload) => { resolve(payload.length); client.end(); });
    client.subscribe("page", {qos: 2}, () => client.publish("page", "x".repeat(300000), {qos: 2}));
})"""


class WebSocketClients(BrowserTest):
    def start_broker(self, *args):
        """Sets the ports of the broker, and of nginx in front of it."""
        self.authority = Authority(self.directory)
        self.node = self.broker(args=[*SUBSCRIPTIONS, *self.authority.broker_args("optional"),
                                      *args])
        self.port = address_of(self.node, "mqtt")[1]
        manual = (ROOT / "docs/secure/http-mqtt.md").read_text()
        block = re.search(r"```nginx\n(.*?)```", manual, re.DOTALL)[1]
        self.proxy_port = start_nginx(self, block.replace(":1883", f":{self.port}"))

    def test_paho_needs_no_setting(self):
        self.start_broker()
        for args in ((self.port, 4), (self.port, 5, self.authority.chain), (self.proxy_port, 4),
                     (self.proxy_port, 5)):
            subprocess.run([DEBIAN_PYTHON, HERE / "mqtt/paho_websocket.py", *map(str, args)],
                           check=True, timeout=120)
        self.assertEqual(self.node.events("connection.refused"), [])

    def test_only_a_page_of_a_listed_origin_connects(self):
        site = start_nginx(self, "default_type text/html; return 200 '<title>page</title>';")
        self.start_broker("--mqtt.websocket.origins", f"http://localhost:{site}")
        context = self.browser.new_context(ignore_https_errors=True)
        self.addCleanup(context.close)
        page = context.new_page()
        for host, expected in ("localhost", 300_000), ("127.0.0.1", "closed"):
            page.goto(f"http://{host}:{site}/")
            page.add_script_tag(path=MQTT_JS)
            for scheme, port, version in (("ws", self.port, 4), ("wss", self.port, 5),
                                          ("ws", self.proxy_port, 5)):
                url = f"{scheme}://127.0.0.1:{port}/mqtt"
                self.assertEqual(page.evaluate(ROUND_TRIP, [url, version]), expected, url)
        until(lambda: f"'http://127.0.0.1:{site}': add that origin" in self.node.log())


if __name__ == "__main__":
    main()
