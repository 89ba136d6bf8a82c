#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Generates the reference pages, the man pages and the example configuration.
Checks all links, and the file names in backticks.

    docs.py [--leat TOOL] [ROOT]           write them, and the tables of proto/tables.py
    docs.py --check [--leat TOOL] [ROOT]   fail if one is out of date

The page of the command-line tool is included only with --leat, the path of a built tool.
"""
import argparse
import functools
import pathlib
import subprocess
import sys
from collections.abc import Callable, Iterator

import cli_page
import errors_pages
import links
import log_events
import man
import metrics_page
import settings_pages
from c_source import Incomplete
from c_source import rows as rows  # for words.py

Generator = Callable[[], dict[str, str]]


def update(root: pathlib.Path, generator: Generator, check: bool) -> Iterator[str]:
    try:
        pages = generator()
    except Incomplete as error:
        yield from str(error).splitlines()
        return
    for name, text in pages.items():
        path = root / name
        if path.exists() and path.read_text() == text:
            continue
        if check:
            yield f"{name} is out of date: run tools/check/docs.py"
        else:
            path.write_text(text)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__,
                                     formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--check", action="store_true")
    parser.add_argument("--leat", type=pathlib.Path, metavar="TOOL")
    parser.add_argument("root", type=pathlib.Path, nargs="?", default=".")
    options = parser.parse_args()
    root = options.root.resolve()
    generators: list[Generator] = [functools.partial(pages, root) for pages in (
        settings_pages.pages, metrics_page.pages, errors_pages.pages, log_events.pages, man.pages)]
    if options.leat:
        generators.append(functools.partial(cli_page.pages, options.leat))
    findings = [line for generator in generators for line in update(root, generator, options.check)]
    if not options.check and subprocess.run([sys.executable, root / "proto/tables.py", "--write"],
                                            stdout=subprocess.DEVNULL, check=False).returncode:
        findings.append("proto/tables.py --write failed")
    findings += [*settings_pages.wrong_defaults(root), *links.findings(root)]
    print(*findings, f"{len(findings)} findings", sep="\n")
    return 1 if findings else 0


if __name__ == "__main__":
    sys.exit(main())
