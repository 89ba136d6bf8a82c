#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The console behind nginx, configured as the manual says."""
import json
import re

from leat_browser import BrowserTest, console_url, expect
from leat_gateway import ENVELOPES, Api
from leat_nginx import start_nginx
from leat_system import ROOT, free_port, main


class Proxy(BrowserTest):
    def start_nginx(self, broker, without=None):
        """The console's URL. `without` names a directive of the manual to leave out."""
        manual = (ROOT / "docs/start/console.md").read_text()
        block = re.search(r"```nginx\n(.*?)```", manual, re.DOTALL)[1]
        self.assertIn("http://127.0.0.1:9644$uri", block)
        block = block.replace("http://127.0.0.1:9644", console_url(broker).rstrip("/"))
        block = re.sub(f"{without} .*", "", block) if without else block
        return f"http://127.0.0.1:{start_nginx(self, block)}/leat/"

    def test_a_wide_topic_a_change_and_a_broker_that_dies(self):
        broker = self.broker(args=["--http.listen", f"127.0.0.1:{free_port()}"])
        api = Api(self, broker)
        api.create("t", 1000)
        records = [{"partition": n % 1000, "value": "1"} for n in range(11_000)]
        api.ok("POST", "/v1/topics/t/records", json.dumps(records), ENVELOPES)

        self.open(broker, "topics/t/chart", self.start_nginx(broker, "large_client_header_buffers"))
        self.sees("let the proxy accept 32 KiB")

        page = self.open(broker, "topics/t/chart", self.start_nginx(broker))
        expect(self.cells(2)).to_have_text("1")
        self.dialog("Publish a record", Value="7")
        self.submit()
        expect(self.cells(2)).to_have_text("7")
        page.get_by_role("link", name="Overview").click()
        self.sees("The cluster is healthy")
        broker.kill()
        self.sees("The cluster's health is unknown")
        expect(page.get_by_text("Healthy", exact=True)).to_have_count(0)
        broker.start()
        self.sees("The cluster is healthy")


if __name__ == "__main__":
    main()
