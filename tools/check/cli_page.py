#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The reference page of the leat tool, from its help. `cli_page.py LEAT ROOT` checks the page."""
import json
import os
import pathlib
import re
import subprocess
import sys
from typing import Any

from c_source import Incomplete
from page_text import literal, page, prose, table

PAGE = "docs/reference/cli.md"
TEXT = """
Every command of the `leat` tool. `leat help NOUN VERB` prints the same text, and `leat help --json`
prints it for programs. [The CLI in scripts](../develop/cli.md) covers output formats and exit
codes.
"""
Row = dict[str, Any]


def help_text(leat: pathlib.Path, *words: str) -> str:
    environment = {key: value for key, value in os.environ.items()
                   if not key.startswith("LEAT_") and key != "COLUMNS"}
    return subprocess.run([leat.resolve(), "help", *words], env=environment, text=True,
                          stdout=subprocess.PIPE, check=True).stdout


def words(command: Row) -> list[str]:
    return [word for word in (command["noun"], command["verb"]) if word]


def flags(rows: list[Row]) -> str:
    def usage(flag: Row) -> str:
        short = f"-{flag['letter']}, " if flag["letter"] else ""
        return literal(f"{short}--{flag['name']} {flag['argument'] or ''}".rstrip())
    cells = ([usage(flag), prose(flag["text"]) + " (repeatable)" * flag["repeats"]]
             for flag in rows)
    return table(["flag", "description"], cells) if rows else ""


def examples(leat: pathlib.Path, command: Row) -> str:
    """They are not in the JSON, only at the end of a command's help."""
    found = re.search(r"^examples?:\n(.*)", help_text(leat, *words(command)), re.I | re.M | re.S)
    return f"Examples:\n\n```text\n{found[1].rstrip()}\n```" if found else ""


def section(leat: pathlib.Path, command: Row) -> list[str]:
    title = " ".join(["leat", *words(command)])
    summary, details = command["summary"], command["details"] or ""
    is_laid_out = re.search(r"^ |\S  +\S", details, re.M)
    return [f"## {title}", literal(f"{title} {command['arguments']}".rstrip()),
            prose(summary[0].upper() + summary[1:] + "."),
            f"```text\n{details}\n```" if is_laid_out else prose(details),
            flags(command["flags"]), examples(leat, command)]


def pages(leat: pathlib.Path) -> dict[str, str]:
    described = json.loads(help_text(leat, "--json"))
    commands = described["commands"]
    index = table(["command", "description"], (
        [f"[{' '.join(words(c))}](#leat-{'-'.join(words(c))})", prose(c["summary"])]
        for c in commands))
    blocks = [block for command in commands for block in section(leat, command)]
    if not any(block.startswith("Examples:") for block in blocks):
        raise Incomplete("tools/check/cli_page.py finds no examples in the help of leat")
    return {PAGE: page("Command-line reference", "the output of leat help", TEXT, index,
                       "## Global flags", flags(described["global_flags"]), *blocks)}


def main(leat: pathlib.Path, root: pathlib.Path) -> int:
    if (root / PAGE).exists() and (root / PAGE).read_text() == pages(leat)[PAGE]:
        return 0
    print(f"{PAGE} is out of date: run tools/check/docs.py --leat {leat}")
    return 1


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])))
