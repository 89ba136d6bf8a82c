# SPDX-License-Identifier: Apache-2.0
"""Decides which uncovered lines fail the run. exempt.txt describes its own format."""
import re
from typing import NamedTuple

from gcov_data import Line

REQUIRED = ("storage/", *(f"broker/core/{folder}/" for folder in (
    "records", "replication", "quorum", "cluster", "node", "metadata", "transaction",
    "group", "coordinator", "recovery", "gateway", "mqtt")))
UNREACHABLE = re.compile(r'CHECK\((false|!"[^"]*")\);( */\*.*\*/)?')


class Exemption(NamedTuple):
    file: str
    function: str
    text: str


def parse(listing: str) -> list[Exemption]:
    """Raises ValueError for an entry that lacks its reason or its lines."""
    entries: list[Exemption] = []
    listing = re.sub(r"(?m)^#.*$", "", listing).strip()
    for entry in re.split(r"\n+(?=\S)", listing) if listing else []:
        head, *texts = entry.splitlines()
        place = re.fullmatch(r"(\S+) (\w+): \S.*", head)
        if place is None or not texts:
            raise ValueError(f"expected 'FILE FUNCTION: reason' and indented lines: {head}")
        entries += [Exemption(place[1], place[2], text.strip()) for text in texts]
    return entries


def apply(lines: list[Line], entries: list[Exemption]) -> tuple[list[Line], list[Exemption]]:
    """The uncovered lines without an exemption, and the stale entries. An entry exempts one
    line, so a function's second line of the same text needs a second entry."""
    unused = list(entries)
    uncovered = []
    for line in lines:
        if line.count > 0 or UNREACHABLE.fullmatch(line.text):
            continue
        entry = Exemption(line.file, line.function, line.text)
        if entry in unused:
            unused.remove(entry)
        else:
            uncovered.append(line)
    return uncovered, unused
