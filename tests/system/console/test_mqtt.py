#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The console's pages of MQTT sessions."""
from leat_browser import BrowserTest, expect
from leat_mqtt import SUBSCRIPTIONS, Device
from leat_system import main

MARKUP = "<img src=x onerror=alert(1)>/'a' \"b\"?c#d%2F"


class Sessions(BrowserTest):
    def test_the_menu_has_no_entry_without_a_listener(self):
        menu = self.open(self.broker()).get_by_role("navigation", name="Main")
        expect(menu.get_by_role("link", name="Groups")).to_be_visible()
        expect(menu.get_by_role("link", name="MQTT")).to_have_count(0)

    def test_sessions_are_paged_found_described_and_deleted(self):
        node = self.broker(args=SUBSCRIPTIONS)
        for n in range(51):
            Device(self, node).open(f"sensor-{n:02}", keep=True).leave()
        device = Device(self, node).open(MARKUP, keep=True)
        device.subscribe("<b>bold</b>\n/#", qos=1)
        page = self.open(node)
        page.get_by_role("link", name="MQTT").click()
        expect(self.cells(1)).to_have_count(50)
        self.click("Next")
        expect(self.cells(1)).to_have_text(["sensor-49", "sensor-50"])
        self.fill(Find_a_client_id_or_user="OR-5")
        expect(self.cells(1)).to_have_text(["sensor-50"])
        expect(self.cells(3)).to_have_text(["offline"])
        self.fill(Find_a_client_id_or_user="c#d%")
        page.get_by_role("link", name=MARKUP).click()
        expect(page.get_by_role("heading", level=1)).to_have_text(MARKUP)
        expect(self.cells(1)).to_have_text(["<b>bold</b>\\x0a/#"])
        self.dialog("Delete")
        command = self.submit()
        device.reason()
        expect(self.cells(1).first).to_have_text("sensor-00")
        device = Device(self, node).open(MARKUP, keep=True)
        self.run_command(command, node)
        device.reason()

    def test_a_long_client_id_is_shortened(self):
        node, client_id = self.broker(args=SUBSCRIPTIONS), "é" * 8000
        Device(self, node).open(client_id, keep=True).leave()
        page = self.open(node, "mqtt")
        page.get_by_role("link", name="é" * 80 + "…").click()
        self.sees(client_id)
        self.dialog("Delete")
        self.submit()
        self.sees("No MQTT sessions")


if __name__ == "__main__":
    main()
