# SPDX-License-Identifier: Apache-2.0
"""The reference page of log events, from log_events.txt, which must agree with the sources.

A function writes events if it has the parameter `const char *event`. The names are the string
literals that are passed there, or assigned to a variable or field called `event`.
"""
import functools
import pathlib
import re
from collections.abc import Iterator
from typing import NamedTuple

from c_source import Incomplete, calls, code, literals, rows
from errors_pages import PROBLEMS
from page_text import literal, page, table

TABLE = "tools/check/log_events.txt"
PARAMETER = "const char *event"
WRITER = re.compile(r"(static )?\w+ (\(\*)?(\w+)\)?\(([^()]*)const char \*event\b([^()]*)")
LEVEL = re.compile(r"(?:^|LOG_LEVEL_|MACHINE_)(DEBUG|INFO|WARN|ERROR)\b")
ANY = "?"  # a level that is computed
TEXT = """
The broker writes one line per event to stderr: text on a terminal, JSON otherwise (`log.format`).
`log.level` sets the lowest level that is written. Match on the event's name, not on its message.

| JSON field | content |
|---|---|
| `time` | when the event happened |
| `level` | `debug`, `info`, `warn` or `error` |
| `event` | a name from the tables below |
| `message` | a description for people |
| `suppressed` | how many lines of this event were omitted before this one, if any |

Some events have further fields. Each event is limited to 10 lines per second, except audit events
and those that account for [deleted or repaired data](../operate/deletions.md).
"""


class Event(NamedTuple):
    section: str
    name: str
    levels: list[str]
    meaning: str


@functools.cache
def declarations(text: str) -> list[tuple[str, ...]]:
    return WRITER.findall(text)


def writers(sources: dict[str, str], path: str) -> dict[str, tuple[int, int]]:
    """Patterns of the functions that `path` can call: the event's position, least arguments."""
    found = {r"\bSAY": (1, 3), r"\bAUDIT": (1, 3)}
    for other, text in sources.items():
        for is_static, is_pointer, name, before, after in declarations(text):
            if other == path or not is_static:
                pattern = (r"[.>]" if is_pointer else r"(?<![\w.>])") + name
                found[pattern] = before.count(","), (before + after).count(",") + 1 - ("." in after)
    return found


def uses(sources: dict[str, str]) -> Iterator[tuple[str, set[str]]]:
    """The name and the levels of an event, for each place that writes one."""
    declaring = {path: text for path, text in sources.items() if PARAMETER in text}
    for path, text in sources.items():
        for assigned in re.findall(r"\bevent = ([^;,]*)", text):
            yield from ((name, {ANY}) for name in literals(assigned))
        for pattern, (position, least) in writers(declaring, path).items():
            for call in calls(text, pattern):
                if len(call) < least:  # another function of that name
                    continue
                names = literals(call[position])
                levels = {level.lower() for level in LEVEL.findall(call[position - 1])}
                is_problem = path.endswith("/problems.c") and call[position] == "row->name"
                if not (names or is_problem or re.search(r"\bevent$", call[position])):
                    raise Incomplete(f"{path}: cannot tell which log event is {call[position]}")
                yield from ((name, levels or {ANY}) for name in names)


def written(root: pathlib.Path) -> dict[str, set[str]]:
    sources = {str(path.relative_to(root)): code(path) for folder in ("broker", "storage")
               for path in sorted((root / folder).rglob("*.[ch]"))}
    found: dict[str, set[str]] = {}
    for name, levels in uses(sources):
        found.setdefault(name, set()).update(levels)
    return found


def described(root: pathlib.Path) -> Iterator[Event]:
    section = ""
    for line in (root / TABLE).read_text().splitlines():
        if line.startswith("["):
            section = line.strip("[]")
        elif line and not line.startswith("#"):
            name, levels, meaning = line.split(maxsplit=2)
            yield Event(section, name, levels.split(","), meaning)


def findings(events: list[Event], found: dict[str, set[str]]) -> Iterator[str]:
    for name in sorted(set(found) - {event.name for event in events}):
        yield f"{TABLE}: the broker writes the event {name}: add a row"
    for event in events:
        levels = found.get(event.name)
        if levels is None:
            yield f"{TABLE}: the broker does not write the event {event.name}: remove its row"
        elif levels - {ANY, *event.levels} or (ANY not in levels and levels != set(event.levels)):
            yield f"{TABLE}: {event.name} is written as {', '.join(sorted(levels - {ANY}))}"


def pages(root: pathlib.Path) -> dict[str, str]:
    events = list(described(root))
    if wrong := list(findings(events, written(root))):
        raise Incomplete("\n".join(wrong))
    blocks = []
    for section in dict.fromkeys(event.section for event in events):
        blocks += [f"## {section}", table(["event", "level", "meaning"], (
            [literal(e.name), ", ".join(e.levels), e.meaning]
            for e in events if e.section == section))]
    kinds = ", ".join(literal(row[1]) for row in rows(root / PROBLEMS, "PROBLEM"))
    blocks += ["## Problems", "When a problem begins, the broker writes an event of level `warn` "
               "named after its kind. [Problems](problems.md) gives the meaning of each:", kinds]
    return {"docs/reference/log-events.md": page("Log events", TABLE, TEXT, *blocks)}
