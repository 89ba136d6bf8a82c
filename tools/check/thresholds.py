#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every size or count constant of `storage` and `broker/core` is a THRESHOLD, which tests draw
per seed (proto/base/threshold.h), or is listed in fixed_constants.txt: thresholds.py ROOT

A constant is a member of an unnamed enum, a #define or a static const integer. Durations
(NAME_MS, NAME_US, NAME_SECONDS) and values without a literal above 1 need no entry."""
import pathlib
import re
import sys
from collections.abc import Iterator

FOLDERS = ("storage", "broker/core")
LIST = "tools/check/fixed_constants.txt"
COMMENT_OR_STRING = re.compile(r'/\*.*?\*/|"(?:\\.|[^"\\\n])*"', re.S)
UNNAMED_ENUM = re.compile(r"\benum\s*\{([^}]*)\}\s*;")
DEFINITIONS = (re.compile(r"^#define (\w+)[ \t]+([^\\\n]+)$", re.M),
               re.compile(r"\bstatic const (?:u?int\w*|size_t|unsigned|long) (\w+) =([^;]+);"))
DURATION = re.compile(r".*_(MS|US|SECONDS)", re.I)
LITERAL_ABOVE_ONE = re.compile(r"\b(0x\w+|[2-9]|\d\d+)[uUlL]*\b|\bU?INT\d*_MAX\b")


def constant_names(source: str) -> Iterator[str]:
    code = COMMENT_OR_STRING.sub("", source)
    found = [pair for pattern in DEFINITIONS for pair in pattern.findall(code)]
    for members in UNNAMED_ENUM.findall(code):
        found += re.findall(r"(\w+)\s*=([^,]+)", members)
    for name, value in found:
        if LITERAL_ABOVE_ONE.search(value) and not DURATION.fullmatch(name):
            yield name


def listed_constants(listing: str) -> Iterator[tuple[str, str]]:
    has_reason = False
    for line in listing.splitlines():
        if line.startswith("#") or not line:
            has_reason = False
        elif not line[0].isspace():
            has_reason = True
        elif has_reason:
            file, *names = line.split()
            yield from ((file, name) for name in names)
        else:
            sys.exit(f"{LIST}: no reason stands above '{line.strip()}'")


def main(root: pathlib.Path) -> int:
    found = {(str(path.relative_to(root)), name)
             for folder in FOLDERS for path in (root / folder).rglob("*.[ch]")
             for name in constant_names(path.read_text())}
    listed = set(listed_constants((root / LIST).read_text()))
    for file, name in sorted(found - listed):
        print(f"{file}: {name}: make it a THRESHOLD, or add it to {LIST} with the reason")
    for file, name in sorted(listed - found):
        print(f"{LIST}: {file} has no constant {name}; remove the entry")
    print(f"{len(found)} fixed constants, {len(found ^ listed)} findings")
    return int(found != listed or not found)


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".")))
