# SPDX-License-Identifier: Apache-2.0
"""The console in Debian's Chromium, driven by Playwright, which is installed in build/clients.

    class Topics(BrowserTest):
        def test_it(self):
            self.open(self.broker(), "topics")
            expect(self.page.get_by_text("No topics yet")).to_be_visible()

A test fails if a page throws, breaks its security policy, or asks another host for anything.
"""
import os
import pathlib
import shutil
import subprocess
import sys

from leat_cluster import Cluster, ClusterTest, namespaces_work
from leat_gateway import address_of
from leat_system import ROOT, clean_environment, program

sys.path.append(str(ROOT / "tests/clients"))
from programs import pip

PIN = "playwright==1.66.1"
PATIENCE_MS = 240_000
WIDE, NARROW = {"width": 1280, "height": 800}, {"width": 390, "height": 800}

PYTHON, _ = pip(PIN)(None)
if pathlib.Path(sys.prefix) != PYTHON.parents[1]:
    # Chromium aborts its requests when an interface changes, as those of other tests do.
    isolated = ["unshare", "--net", "sh", "-c", 'ip link set lo up && exec "$@"', "sh"]
    command = [*(isolated if namespaces_work() else ()), PYTHON, *sys.argv]
    os.execvp(command[0], command)

from playwright.sync_api import expect, sync_playwright  # noqa: E402

expect.set_options(timeout=PATIENCE_MS)


def launch(playwright):
    chromium = shutil.which("chromium")
    if chromium is None:
        sys.exit("Chromium is missing: run deploy/packages clients")
    return playwright.chromium.launch(executable_path=chromium, args=["--disable-gpu"])


def console_url(broker):
    return "http://{}:{}/".format(*address_of(broker, "http"))


class BrowserTest(ClusterTest):
    init_script = ""  # runs in each page before the console's own

    @classmethod
    def setUpClass(cls):
        playwright = sync_playwright().start()
        cls.addClassCleanup(playwright.stop)
        cls.browser = launch(playwright)

    def loopback_cluster(self, *args):
        cluster = Cluster(self.directory, 3, args=args)
        self.brokers.extend(cluster.nodes)
        return cluster.start()

    def open(self, broker, route="", url=None, **options):
        """A new browser profile. `url`: that of a proxy. `options`: of Playwright's contexts."""
        context = self.browser.new_context(
            **{"viewport": WIDE, "timezone_id": "Europe/Berlin", **options})
        context.add_init_script(self.init_script)
        url, faults = url or console_url(broker), []
        self.node, self.page = broker, context.new_page()
        self.page.set_default_timeout(PATIENCE_MS)
        self.page.on("pageerror", lambda error: faults.append(error.stack or error.message))
        self.page.on("request", lambda request: request.url.removeprefix("blob:").startswith(url)
                     or faults.append(request.url))
        self.page.on("console", lambda line: line.type != "error"
                     or line.text.startswith("Failed to load resource") or faults.append(line.text))
        self.addCleanup(self.assertEqual, faults, [])
        self.addCleanup(context.close)
        self.addCleanup(lambda: self._failed() and print(self.page.inner_text("body")[:3000]))
        self.page.goto(f"{url}#/{route}")
        return self.page

    def go(self, route):
        self.page.goto(f"{console_url(self.node)}#/{route}")

    def click(self, name):
        self.page.get_by_role("button", name=name, exact=True).click()

    def fill(self, within=None, **values):
        """Inputs by their labels, with underscores for spaces."""
        for label, value in values.items():
            field = (within or self.page).get_by_label(label.replace("_", " "), exact=True)
            if field.evaluate("element => element.tagName") == "SELECT":
                field.select_option(value)
            else:
                field.fill(value)

    def dialog(self, button, **values):
        """Opens a dialog, and fills it in."""
        self.click(button)
        dialog = self.page.get_by_role("dialog")
        self.fill(dialog, **values)
        return dialog

    def submit(self):
        """Makes the open dialog's change, and returns the command that it has shown."""
        dialog = self.page.get_by_role("dialog")
        button = dialog.locator("footer button").last
        expect(button).to_be_enabled()
        command = dialog.locator(".command code").text_content()
        button.click()
        expect(dialog).to_have_count(0)
        return command

    def run_command(self, command, broker, **options):
        """In bash, as a user would paste it, with `-y` for the confirmation."""
        script = f'leat() {{ "{program("leat")}" "$1" -y "${{@:2}}"; }}\n{command}'
        done = subprocess.run(["bash", "-c", script], text=True, capture_output=True, timeout=90,
                              env=clean_environment(LEAT_BROKERS=broker.address),
                              cwd=self.directory, check=False, **options)
        self.assertEqual(done.returncode, 0, f"{command}: {done.stderr}")

    def cells(self, column, within=None):
        """The cells of a table's column, counted from 1."""
        return (within or self.page).locator(
            f".scroll tbody tr:not(.detail) > td:nth-child({column})"
        )

    def sees(self, text):
        expect(self.page.get_by_text(text).first).to_be_visible()
