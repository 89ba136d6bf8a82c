#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""How long the console takes with 10,000 topics and 1,000 groups: console.py

One broker, and Chromium on the same machine. Each round starts with an empty browser profile. A
time runs from the navigation, click or key press to the frame after the one with the rows.
"""
import collections
import gzip
import pathlib
import statistics
import sys
import tempfile
import unittest
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1] / "system"))
from leat_browser import WIDE, console_url, launch, sync_playwright
from leat_gateway import Api
from leat_system import ROOT, Broker

TOPICS, GROUPS, TOPICS_PER_GROUP, ROUNDS = 10_000, 1_000, 10, 7
# Runs in the page: acts, and waits for the heading and a table that begins with the text.
MEASURE = """async ([action, argument, heading, text]) => {
    const from = action === "load" ? 0 : performance.now();
    const frame = () => new Promise(requestAnimationFrame);
    const element = ["click", "type"].includes(action) && document.querySelector(argument);
    if (action === "click") element.click();
    if (action === "type") {
        element.value = text;
        element.dispatchEvent(new Event("input"));
    }
    const has = (selector, wanted) =>
        [...document.querySelectorAll(selector)].some((each) => each.textContent.trim() === wanted);
    while (!has("h1", heading) || !has("tr:first-child td:first-child", text)) await frame();
    await frame();
    return performance.now() - from;
}"""
STEPS = {
    "first screen, with all its figures": ("load", "", "Overview", "group-0"),
    "list of topics": ("click", "nav a[href='#/topics']", "Topics", "topic-0"),
    "sorting it": ("click", "th button", "Topics", f"topic-{TOPICS - 1}"),
    "filtering it": ("type", "input[type=search]", "Topics", "topic-4711"),
    "list of groups": ("click", "nav a[href='#/groups']", "Groups", "group-0"),
}


def populate(broker: Broker) -> None:
    api = Api(unittest.TestCase(), broker)
    names = [f"topic-{n}" for n in range(TOPICS)]
    for at in range(0, TOPICS, 1000):
        assert broker.leat("topic", "create", *names[at:at + 1000], "-p", "1").returncode == 0
    for n in range(GROUPS):
        topics = names[n * TOPICS_PER_GROUP:][:TOPICS_PER_GROUP]
        api.ok("POST", f"/v1/topics/{topics[0]}/records?lines=true", "a\n" * (GROUPS - n))
        api.ok("POST", f"/v1/groups/group-{n}/reset", {"offset": "earliest", "topics": topics})


def measure(browser: Any, url: str) -> dict[str, list[float]]:
    times = collections.defaultdict(list)
    for _ in range(ROUNDS):
        with browser.new_context(viewport=WIDE) as context:
            page = context.new_page()
            page.goto(url)
            for name, step in STEPS.items():
                times[name].append(page.evaluate(MEASURE, step))
                page.wait_for_timeout(300)
    return times


def main() -> None:
    console = ROOT / "broker/console"
    files = [path.read_bytes() for path in console.rglob("*")
             if path.suffix in (".js", ".css", ".html", ".svg") and path.parent.name != "lint"]
    print(f"{len(files)} files, {sum(map(len, files)):,} bytes, "
          f"{sum(len(gzip.compress(data)) for data in files):,} with gzip")
    with tempfile.TemporaryDirectory() as directory, sync_playwright() as playwright:
        broker = Broker(directory).start()
        try:
            populate(broker)
            for name, times in measure(launch(playwright), console_url(broker)).items():
                print(f"{name:<40}{statistics.median(times):5.0f} ms "
                      f"({min(times):.0f} to {max(times):.0f})")
        finally:
            broker.kill()


if __name__ == "__main__":
    main()
