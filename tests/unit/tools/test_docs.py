#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Each check of tools/check/docs.py passes on a small tree, and fails after one change to it."""

import contextlib
import io
import json
import pathlib
import sys
import tempfile
import unittest
from collections.abc import Callable

ROOT = pathlib.Path(__file__).resolve().parents[3]
sys.path.insert(0, str(ROOT / "tools/check"))
import cli_page
import docs
import errors_pages
import links
import log_events
import metrics_page
import settings
import settings_pages
from c_source import Incomplete


class Tree(unittest.TestCase):
    def setUp(self) -> None:
        self.root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory(prefix="leat-")))
        (self.root / "docs/reference").mkdir(parents=True)

    def append(self, name: str, text: str) -> None:
        path = self.root / name
        path.parent.mkdir(parents=True, exist_ok=True)
        with path.open("a") as file:
            file.write(text + "\n")

    def copy(self, *patterns: str) -> None:
        for pattern in patterns:
            for path in ROOT.glob(pattern):
                self.append(str(path.relative_to(ROOT)), path.read_text())

    def assert_incomplete(self, pages: Callable[[pathlib.Path], dict[str, str]], word: str) -> None:
        with self.assertRaisesRegex(Incomplete, word):
            pages(self.root)


class Links(Tree):
    def setUp(self) -> None:
        super().setUp()
        self.append("CONTRIBUTING.md", "See `docs/area/a.md` and `tests/NAME.c`.")
        self.append("docs/README.md", "[a](area/a.md#kafkas-acks-1) [b](https://example.org/b.md)")
        self.append("docs/area/a.md", "# Kafka's `acks`\n## Kafka's `acks`\n[up](#kafkas-acks)\n"
                    "```text\n# comment\n[no link](gone.md)\n```")
        self.append("broker/a.c", '/* "gone.md" */ say(\'"\', "see docs/area/" "a.md");')
        self.assertEqual(links.findings(self.root), [])

    def assert_found(self, name: str, text: str, word: str) -> None:
        self.append(name, text)
        findings = links.findings(self.root)
        self.assertEqual(len(findings), 1, findings)
        self.assertIn(word, findings[0])

    def test_link_to_no_file(self) -> None:
        self.assert_found("README.md", "[a\nb](docs/gone.md)", "docs/gone.md")

    def test_anchor_of_no_heading(self) -> None:
        self.assert_found("README.md", "[a](docs/area/a.md#comment)", "#comment")

    def test_anchor_within_a_page(self) -> None:
        self.assert_found("docs/area/a.md", "[a](#kafkas-acks-2)", "#kafkas-acks-2")

    def test_page_outside_the_index(self) -> None:
        self.assert_found("docs/area/b.md", "# B", "docs/area/b.md")

    def test_commands_that_no_test_runs(self) -> None:
        self.append("tests/README.md", '"area/a.md"')
        self.assert_found("docs/area/a.md", "```sh\nleat version\n```", "area/a.md")
        self.append("tests/test_a.py", 'Page(self, "area/a.md")')
        self.assertEqual(links.findings(self.root), [])

    def test_message_that_names_no_page(self) -> None:
        self.assert_found("broker/a.c", 'say("see docs/"\n    "gone.md");', "docs/gone.md")

    def test_table_that_names_no_page(self) -> None:
        self.assert_found("broker/a.def", 'ROW(A, "run it (docs/gone.md)")', "docs/gone.md")

    def test_guide_that_names_no_file(self) -> None:
        self.assert_found("CONTRIBUTING.md", "`broker/gone.c`", "broker/gone.c")

    def test_file_that_has_left_the_folder_of_its_page(self) -> None:
        self.append("storage/README.md", "`broker/a.c`, `../broker/a.c` and `broker/*.c`")
        self.append("docs/area/a.md", "`a.c`, and the user's `orders.csv`")
        self.assert_found("storage/README.md", "`a.c`", "storage/README.md: a.c")

    def test_end_of_a_path(self) -> None:
        self.append("broker/io/server/b.c", "")
        self.append("broker/README.md", "`server/b.c` and `b.c`")
        self.assert_found("broker/README.md", "`io/b.c`", "io/b.c")

    def test_pattern_that_matches_only_in_a_subfolder(self) -> None:
        self.append("broker/core/shard/b.def", "")
        self.assert_found("broker/README.md", "`core/*.def`", "core/*.def")

    def test_table_of_files_without_suffixes(self) -> None:
        self.append("broker/README.md", "| file | holds |\n|---|---|\n| `a` | `some_function` |")
        self.assert_found("broker/README.md", "| `gone` | nothing |", "gone.[ch]")


class Events(Tree):
    def setUp(self) -> None:
        super().setUp()
        self.copy(errors_pages.PROBLEMS)
        self.append("broker/log.h",
                    "void emit(struct node *n, int level, const char *event, const char *text);")
        self.append("broker/a.c", 'SAY(INFO, "a.b", "text"); /* SAY(INFO, "comment", "") */\n'
                    'emit(node(x, y), LOG_LEVEL_WARN, is_c ? "c" : "d", "text");\n'
                    'const char *event = "e";')
        self.append(log_events.TABLE, "[All]\na.b info A.\nc warn C.\nd warn D.\ne error E.")
        self.assertIn("| `d` | warn | D. |", "".join(log_events.pages(self.root).values()))

    def test_event_without_a_row(self) -> None:
        self.append("storage/b.c", 'emit(n, MACHINE_WARN, "novel", "text");')
        self.assert_incomplete(log_events.pages, "novel: add")

    def test_event_of_a_new_writer(self) -> None:
        self.append("broker/b.c", "static void tell(int level, const char *event) {}\n"
                    'tell(LOG_LEVEL_INFO, "novel");')
        self.assert_incomplete(log_events.pages, "novel: add")

    def test_row_without_an_event(self) -> None:
        self.append(log_events.TABLE, "gone info Gone.")
        self.assert_incomplete(log_events.pages, "gone: remove")

    def test_other_level(self) -> None:
        self.append("broker/b.c", 'SAY(ERROR, "a.b", "text");')
        self.assert_incomplete(log_events.pages, "a.b is written as error, info")

    def test_computed_name(self) -> None:
        self.append("broker/b.c", 'SAY(INFO, names[i], "text");')
        self.assert_incomplete(log_events.pages, "names")


class Metrics(Tree):
    def setUp(self) -> None:
        super().setUp()
        self.copy(metrics_page.TABLE, metrics_page.HISTOGRAMS, metrics_page.SERIES,
                  f"{metrics_page.SERVER}/*.c")
        self.assertEqual(self.update(check=False) + self.update(check=True), [])

    def update(self, check: bool) -> list[str]:
        return list(docs.update(self.root, lambda: metrics_page.pages(self.root), check))

    def test_new_metric_makes_the_page_stale(self) -> None:
        self.append(f"{metrics_page.SERVER}/a.c", 'head(w, "leat_novel", KIND_GAUGE, "a " "b");')
        self.assertIn("out of date", "".join(self.update(check=True)))
        self.assertEqual(metrics_page.metrics(self.root)["leat_novel"], ("GAUGE", "a b"))

    def test_metric_without_a_description(self) -> None:
        self.append(f"{metrics_page.SERVER}/a.c", r'write_text(w, "leat_novel 1\n");')
        self.assertIn("leat_novel", "".join(self.update(check=True)))

    def test_new_label(self) -> None:
        self.append(f"{metrics_page.SERVER}/a.c", r'write_text(w, "leat_ready{zone=\"a\"} 1");')
        self.assert_incomplete(metrics_page.pages, "zone")

    def test_labels_of_no_metric(self) -> None:
        for path in (self.root / metrics_page.SERVER).iterdir():
            path.write_text(path.read_text().replace("leat_build_info", "leat_info"))
        self.assert_incomplete(metrics_page.pages, "leat_build_info")


class Tables(Tree):
    def test_constant_without_a_status(self) -> None:
        self.copy(errors_pages.PROBLEMS, errors_pages.STATUSES, errors_pages.HEADER)
        errors_pages.pages(self.root)
        self.append(errors_pages.HEADER, "enum { LEAT_E_NOVEL = -999 };")
        self.assert_incomplete(errors_pages.pages, "LEAT_E_NOVEL")

    def test_limit_with_another_default(self) -> None:
        self.copy(f"{settings.FOLDER}/*config.*")
        self.append(settings_pages.LIMITS, "| `log.level` | `info` | |\n| `topics.max` | `0` | |")
        findings = list(settings_pages.wrong_defaults(self.root))
        self.assertEqual(["topics.max" in finding for finding in findings], [True])

    def test_changed_help(self) -> None:
        command: cli_page.Row = {"noun": "topic", "verb": "list", "arguments": "",
                                 "summary": "list topics", "details": None, "flags": []}
        leat, described = self.root / "leat", self.root / "leat.json"
        self.append("leat", '#!/bin/sh\n[ "$2" = --json ] && exec cat "$0.json"\n'
                    "echo examples:; echo leat topic list")
        leat.chmod(0o755)
        described.write_text(json.dumps({"commands": [command], "global_flags": []}))
        (self.root / cli_page.PAGE).write_text(cli_page.pages(leat)[cli_page.PAGE])
        self.assertEqual(cli_page.main(leat, self.root), 0)
        described.write_text(described.read_text().replace("list topics", "show topics"))
        with contextlib.redirect_stdout(io.StringIO()):
            self.assertEqual(cli_page.main(leat, self.root), 1)


if __name__ == "__main__":
    unittest.main()
