#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The console's screens and changes. Most changes are made twice: in the dialog, and by the
command that it shows, on a second broker."""
import gzip
import pathlib
import re
import subprocess

from leat_browser import NARROW, BrowserTest, expect
from leat_gateway import Api
from leat_login import PASSWORD, USER, Issuer, login, secured
from leat_system import ROOT, clean_environment, main, program, until

GROUP = "-<b>'a b'/%2F $(x)?#\\\u202e"
GROUP_IN_URL = "-%3Cb%3E'a%20b'%2F%252F%20%24(x)%3F%23%5C%E2%80%AE"
SCREENS = {"": "Busiest topics", "topics": "Records in", "topics/t/records": "1 record",
           "topics/t/chart": "Maximum", "topics/t/partitions": "Leader", "topics/t/groups": "Lag",
           "topics/t/settings": "retention.ms", "groups": "Behind", "groups/g": "t/0",
           "brokers": "No partition is being moved", "security/users": "No users yet",
           "security/acls": "No ACLs yet", "security/check": "Name a user",
           "events": "accepting connections", "nothing": "There is no such page"}


class Changes(BrowserTest):
    def setUp(self):
        super().setUp()
        self.twin = self.broker("twin", args=["--acl", "log"])
        self.node = self.broker(args=["--acl", "log"])
        self.apis = Api(self, self.node), Api(self, self.twin)

    def on_both(self, *request):
        for api in self.apis:
            api.ok(*request)

    def submit_on_both(self, path, **options):
        """Returns what `path` gives afterwards, which is the same for both."""
        self.run_command(self.submit(), self.twin, **options)
        ours, twins = (api.ok("GET", path) for api in self.apis)
        self.assertEqual({**ours, "topic_id": None}, {**twins, "topic_id": None})  # ids are random
        return ours

    def test_topics(self):
        page, path = self.open(self.node, "topics"), "/v1/topics/-t"
        self.dialog("Create topic", Name="-t", Replicas="2").get_by_role(
            "button", name="Create"
        ).click()
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("replication")
        self.fill(Replicas="", Partitions="2", Retention="3d", Cleanup="compact")
        topic = self.submit_on_both(path)
        self.assertEqual((len(topic["partitions"]), topic["config"]["retention.ms"],
                          topic["config"]["cleanup.policy"]), (2, "3d", "compact"))
        page.get_by_role("link", name="Partitions").click()
        self.dialog("Add partitions", New_total="3")
        self.submit_on_both(path)
        expect(self.cells(1)).to_have_text(["0", "1", "2"])
        page.get_by_role("link", name="Settings").click()
        expect(self.dialog("Edit retention.ms", Value="7")).to_contain_text("7 milliseconds")
        self.fill(Value="-1")
        self.assertEqual(self.submit_on_both(path)["config"]["retention.ms"], "-1")
        self.dialog("Reset retention.ms")
        self.assertEqual(self.submit_on_both(path)["config"]["retention.ms"], "7d")
        dialog = self.dialog("Delete")
        expect(dialog.get_by_role("button", name="Delete")).to_be_disabled()
        dialog.get_by_role("textbox").fill("-t")
        self.assertEqual(self.submit_on_both("/v1/topics"), {"topics": []})
        self.sees("No topics yet")

    def test_groups(self):
        path = f"/v1/groups/{GROUP_IN_URL}"
        self.on_both("POST", "/v1/topics", {"name": "t", "partitions": 1})
        for second in range(5):
            self.on_both("POST", f"/v1/topics/t/records?timestamp_ms={1767225600 + second}000", "a")
        self.on_both("POST", f"{path}/reset", {"offset": 1, "topics": ["t"]})
        page = self.open(self.node, "topics/t/groups")
        expect(self.cells(5)).to_have_text("4")
        self.cells(1).get_by_role("link").click()
        expect(page.get_by_role("heading", level=1)).to_have_text(GROUP)
        for form, effect, offset in (
            ({"To": "latest"}, "skips 4", 5),
            ({"To": "time", "Time": "2026-01-01T01:00:03"}, "reads 2 again", 3),
            ({"To": "offset", "Offset": "2", "Topic": "t"}, "reads 1 again", 2),
        ):
            before = self.apis[0].ok("GET", path)
            expect(self.cells(4, self.dialog("Reset offsets", **form))).to_have_text(effect)
            self.assertEqual(self.apis[0].ok("GET", path), before)
            self.assertEqual(self.submit_on_both(path)["offsets"][0]["offset"], offset)
            expect(page.locator(".figures dd").first).to_have_text(str(5 - offset))

        expect(self.cells(4, self.dialog("Reset offsets", To="latest"))).to_have_text("skips 3")
        self.on_both("POST", "/v1/topics/t/records", "arrives after the plan")
        self.submit()
        self.assertEqual(self.apis[0].ok("GET", path)["lag"], 1)
        self.apis[0].create("new")

        with subprocess.Popen(
            [program("leat"), "consume", "t", "new", "-g", GROUP, "-X", "client.id=<i>"],
            env=clean_environment(LEAT_BROKERS=self.node.address),
            stdout=subprocess.DEVNULL,
        ) as consumer:
            try:
                expect(self.cells(1, page.get_by_role("region", name="Members"))).to_have_text(
                    "<i>"
                )
                expect(self.dialog("Reset offsets").get_by_role("alert")).to_contain_text(
                    "Stop the group"
                )
                self.sees("records, in 2 partitions")
                self.sees("(client <i>) joined")
            finally:
                consumer.terminate()
        self.sees("records skipped")
        self.click("Close")
        self.dialog("Delete")
        self.assertEqual(self.submit_on_both("/v1/groups"), {"groups": []})

    def test_users_and_acls(self):
        page = self.open(self.node, "security")
        self.dialog("Add user", Name="a b", Password="one", Password_again="one")
        self.submit_on_both("/v1/users", input="one\n")
        self.dialog("Password of a b", Password="two", Password_again="two")
        self.submit_on_both("/v1/users", input="two\n")
        page.get_by_role("link", name="ACLs").click()
        self.sees("ACLs are not enforced")
        self.dialog("Add ACLs", User="a b", Name="or*").get_by_label("write", exact=True).check()
        self.assertEqual(
            [
                (a["operation"], a["pattern"], a["name"])
                for a in self.submit_on_both("/v1/acls")["acls"]
            ],
            [("read", "prefixed", "or"), ("write", "prefixed", "or")],
        )
        self.dialog("Add ACLs", User="a b", Permission="deny", Name="or*", From="10.0.0.0/8")
        self.submit_on_both("/v1/acls")
        self.go("security/check")
        self.fill(User="a b", Name="orders")
        self.sees("Yes: allow User:a b read")
        self.fill(From="10.1.1.1")
        self.sees("No: deny")
        self.go("security/acls")
        self.dialog("Remove allow User:a b read on every topic that begins with or")
        self.assertEqual(len(self.submit_on_both("/v1/acls")["acls"]), 2)
        self.apis[0].ok("PATCH", "/v1/acls", {"add": [
            {"principal": "User:c", "operation": "read", "resource": "group", "name": "g*"}]})
        self.dialog("Remove allow User:c read on group g*")
        self.assertRegex(self.submit(), "^# ")
        self.go("security/users")
        self.dialog("Remove a b")
        self.assertEqual(self.submit_on_both("/v1/users"), {"users": []})
        self.apis[0].ok("POST", "/v1/users", {"name": "..", "password": "x"})
        self.dialog("Remove ..").get_by_role("button", name="Remove").click()
        self.sees("one or two dots")
        self.go("events?kind=changes&filter=asks remove a b")
        expect(self.cells(4).first).to_contain_text("asks to remove user a b")

    def test_the_plan_of_a_reset_keeps_its_topic_and_its_epochs(self):
        api, name = self.apis[0], "x" * 249
        plan = {"offset": "latest", "topics": [name]}
        api.create(name, 2001)
        api.ok("POST", f"/v1/topics/{name}/records?partition=2000", "a")
        api.ok("POST", "/v1/groups/g/reset", {**plan, "offset": 0})
        page = self.open(self.node, "groups/g")
        self.dialog("Reset offsets", To="latest")
        self.sees("2,001 partitions: 1 record skipped, 0 read again")
        with page.expect_response(lambda r: '"leader_epoch":1' in (r.request.post_data or "")):
            self.submit()
        self.assertEqual(api.ok("GET", "/v1/groups/g")["lag"], 0)

        api.create("y")
        api.ok("POST", "/v1/groups/g/reset", {"offset": 0, "topics": ["y"]})
        api.ok("POST", f"/v1/topics/{name}/records?partition=0", "b")
        dialog = self.dialog("Reset offsets", To="latest")
        self.sees("2,002 partitions: 1 record skipped")
        api.ok("DELETE", "/v1/topics/y")
        api.create("y")
        dialog.get_by_role("button", name="Reset offsets").click()
        expect(dialog.get_by_role("alert")).to_contain_text("topic was deleted since the plan")
        group = api.ok("GET", "/v1/groups/g")
        self.assertEqual((len(group["offsets"]), group["lag"]), (2001, 1))
        self.click("Close")
        self.go(f"topics/{name}/partitions?filter=1999")
        expect(self.cells(1)).to_have_text(["1999"])


class Frame(BrowserTest):
    def populated(self, *args):
        node = self.broker(args=args)
        for command in (("topic", "create", "t", "x" * 249, "-p", "1"), ("produce", "t"),
                        ("consume", "t", "-g", "g", "-e", "-O", "earliest")):
            self.assertEqual(node.leat(*command, input="1\n").returncode, 0)
        return node

    def test_every_screen_fits_a_phone_and_read_only_offers_no_change(self):
        page = self.open(self.populated("--http.access", "read-only"), viewport=NARROW)
        changes = re.compile("^(Create|Delete|Publish|Add|Move|Edit|Reset|Drain|Elect|Plan|Remove)")
        self.sees("Read-only")
        for route, text in SCREENS.items():
            self.go(route)
            expect(
                page.locator("main").get_by_text(text).locator("visible=true").first
            ).to_be_visible()
            self.assertEqual(
                page.evaluate("document.documentElement.scrollWidth"), NARROW["width"], route
            )
            expect(page.get_by_role("button", name=changes)).to_have_count(0)

    def test_keyboard_address_and_theme(self):
        node = self.broker()
        node.leat("topic", "create", *(f"t{n}" for n in range(120)), "-p", "1")
        page = self.open(node, "topics", color_scheme="dark")
        self.sees("1–50 of 120")
        self.click("Topic")
        self.click("Next")
        page.reload()
        expect(self.cells(1).first).to_have_text("t69")
        page.keyboard.press("/")
        page.keyboard.type("11")
        expect(self.cells(1)).to_have_count(11)
        page.keyboard.press("Tab")
        page.keyboard.press("Enter")
        expect(page.get_by_label("Name")).to_be_focused()
        page.keyboard.type("new")
        page.keyboard.press("Enter")
        expect(page).to_have_title("new · Leat")
        page.go_back()
        expect(self.cells(1).first).to_have_text("t119")
        self.dialog("Create topic").press("Escape")
        expect(page.get_by_role("button", name="Create topic")).to_be_focused()

        expect(page.locator("aside")).to_have_css("background-color", "rgb(23, 28, 35)")
        self.click("Theme: system")
        page.reload()
        expect(page.locator("aside")).to_have_css("background-color", "rgb(255, 255, 255)")

    def test_login_and_acls_are_those_of_the_api(self):
        issuer = Issuer(pathlib.Path(self.directory))
        node = self.broker(args=secured(pathlib.Path(self.directory), issuer, "--acl", "enforce",
                                        "--super.users", f"User:{USER}"))
        for command in (("topic", "create", "open", "closed"), ("user", "add", "bob"),
                        ("acl", "add", "bob", "read,delete", "open")):
            self.assertEqual(
                node.leat(*command, *login(USER, PASSWORD), input="sécret\n").returncode, 0
            )
        challenges = Api(self, node).request(
            "GET", "/v1/session", None, {"X-Requested-With": "fetch"}
        )
        self.assertEqual(challenges.headers.get_all("WWW-Authenticate"), ['Bearer realm="Leat"'])
        page = self.open(node, "topics")
        self.fill(User="bob", Password="wrong")
        self.click("Log in")
        expect(page.get_by_role("alert")).to_contain_text("password")
        self.fill(Password="sécret")
        self.click("Log in")
        expect(self.cells(1)).to_have_text(["open"])
        self.go("topics/open")
        expect(page.locator(".page-head").get_by_role("button")).to_have_text(["Delete", "Trim"])
        self.go("topics/open/settings")
        self.sees("leat acl add USER describe-configs topic:open")
        self.go("topics")
        self.dialog("Create topic", Name="a").get_by_role("button", name="Create").click()
        expect(page.get_by_role("dialog").get_by_role("alert")).to_contain_text("leat acl add")
        self.go("security")
        self.sees("leat acl add USER describe cluster")
        self.click("Log out")
        self.click("Use an OAuth token")
        self.fill(Token=issuer.token(USER))
        self.click("Log in")
        expect(self.cells(1)).to_have_text(sorted([USER, "bob"]))

    def test_the_files_are_served_unless_a_setting_says_no(self):
        api, console = Api(self, self.broker()), ROOT / "broker/console"
        for file in (
            path
            for folder in ("lib", "ui", "views")
            for path in (console / folder).iterdir()
        ):
            path = f"/console/{file.relative_to(console)}"
            self.assertEqual(api.ok("GET", path), file.read_bytes())
            self.assertEqual(
                gzip.decompress(api.ok("GET", path, None, {"Accept-Encoding": "gzip, br"})),
                file.read_bytes(),
            )
        self.assertIn(
            "default-src 'self'", api.request("GET", "/").headers["Content-Security-Policy"]
        )
        for setting in "http.console", "http.api":
            self.assertEqual(self.broker(setting, args=[f"--{setting}", "false"]).http("/")[0], 404)


class ThreeBrokers(BrowserTest):
    def test_moves_balance_and_a_broker_that_dies(self):
        cluster = self.loopback_cluster()
        cluster.create("t", 3)
        cluster.create("one", 1, 1, **{"min.insync.replicas": "1"})
        cluster.ask("produce", "one", input=("x" * 999 + "\n") * 8000)
        (source,), = (row["replicas"] for row in cluster.partitions("one"))
        target = source % 3 + 1
        page = self.open(cluster.node(1), "topics/one/partitions")

        def replicas():
            return [row["replicas"] for row in cluster.partitions("one")]

        def check(command):
            self.run_command(f"{command} --dry-run", cluster.node(1))

        cluster.ask("partition", "move", "one/0", "--to", str(target), "--rate", "1KiB", "-y")
        self.go("brokers")
        expect(page.get_by_role("region", name="Moves").get_by_role("progressbar")).to_be_visible()
        self.dialog("Cancel one/0")
        self.assertEqual(self.submit(), "leat partition cancel one/0")
        self.sees("No partition is being moved")
        self.assertEqual(replicas(), [[source]])
        self.go("topics/one/partitions")
        self.dialog("Move partition 0", Brokers=f"{target}", Throttle="0")
        check(self.submit())
        until(lambda: replicas() == [[target]], 60, "the move")

        cluster.create("two", 2, 1, **{"min.insync.replicas": "1"})
        for partition in "two/0", "two/1":
            cluster.ask("partition", "move", partition, "--to", str(target), "-y")
        until(lambda: not cluster.json("partition", "moves")["items"], 60, "the moves")
        self.go("brokers")
        expect(self.dialog("Plan a balance")).to_contain_text("copies 2 replicas")
        self.assertEqual(self.submit(), "leat cluster balance --rate 50MiB")
        expect(self.cells(2, page.get_by_role("region", name="Balance"))).to_have_text(["20"] * 3)
        self.dialog("Elect preferred leaders")
        check(self.submit())
        self.dialog("Drain broker 2")
        self.assertEqual(self.submit(), "leat broker drain 2")
        self.dialog("Undrain broker 2")
        check(self.submit())

        self.go("")
        self.sees("The cluster is healthy")
        cluster.ask("produce", "t", input="a\n" * 1000)
        expect(page.locator(".figures")).to_contain_text(re.compile(r"Records in[\d.]+K?/s"))
        cluster.node(3).kill()
        health = page.get_by_role("region", name="Health")
        expect(health).to_contain_text("Broker 3 is fenced")
        expect(health.locator("code", has_text="leat broker drain 3")).to_be_visible()
        self.sees("2 of 3")
        self.go("topics/t/partitions")
        expect(page.get_by_text("3 (out of sync)")).to_have_count(3)
        self.go("events")
        self.sees("brokers that did not answer: 3")
        self.go("")
        cluster.node(1).kill()
        self.sees("The cluster's health is unknown")
        cluster.node(3).start()
        cluster.node(1).start()
        self.sees("The cluster is healthy")


if __name__ == "__main__":
    main()
