#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Tables in our pages come from status.def, api.def and the schema of Kafka's messages.

    tables.py           fail if a page says anything else
    tables.py --write   write them into the pages
"""
import pathlib
import re
import sys

PROTO = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(PROTO / "kafka"))
import schema  # noqa: E402

STATUS = re.compile(r'^STATUS\((\w+), (-?\d+), (\w+),\s*"((?:[^"\\]|\\.)*)"\)', re.M)
API = re.compile(r"^API\((\w+), (\d+), (\w+)[,)]", re.M)
HANDLER = re.compile(r"^KAFKA_ROW\(\w+, (\w+)\)", re.M)


def statuses():
    rows = STATUS.findall((PROTO / "base/status.def").read_text())
    rows.sort(key=lambda row: (int(row[1]) < -1, abs(int(row[1]))))
    yield "| code | name | class | |\n|---|---|---|---|\n"
    for name, code, retry, sentence in rows:
        yield f"| {code} | `{name}` | {retry} | {sentence} |\n"


def apis():
    messages = re.findall(r"^message (\w+) \{", (PROTO / "rpc/leat.proto").read_text(), re.M)
    yield "| api | name | request and answer |\n|---|---|---|\n"
    for name, number, stem in API.findall((PROTO / "rpc/api.def").read_text()):
        camel = "".join(part.capitalize() for part in stem.split("_"))
        for message in (camel + "Request", camel + "Response"):
            if message not in messages:
                sys.exit(f"leat.proto has no message {message}")
        yield f"| {number} | {name} | `{camel}Request`, `{camel}Response` |\n"


def span(first, last):
    return f"{first}" if first == last else f"{first}–{last}"


def kafka():
    yield "| key | request | versions | flexible from | described to |\n|---|---|---|---|---|\n"
    for api in schema.read()[0]:
        flexible = "" if api.flexible == schema.NEVER else api.flexible
        described = api.known if api.known > api.serve[1] else ""
        yield f"| {api.key} | {api.name} | {span(*api.serve)} | {flexible} | {described} |\n"


def served():
    """The requests that are both described and handled."""
    handled = HANDLER.findall((PROTO.parent / "broker/core/kafka/handlers.def").read_text())
    yield "| key | API | versions | area |\n|---|---|---|---|\n"
    for api in schema.read()[0]:
        if api.stem in handled and not api.refused:
            yield f"| {api.key} | {api.name} | {span(*api.serve)} | {api.family} |\n"


PAGES = {
    "PROTOCOL.md": {"statuses": statuses, "apis": apis},
    "kafka/README.md": {"kafka": kafka},
    "../docs/reference/kafka-apis.md": {"kafka": served},
}


def main(write):
    for name, tables in PAGES.items():
        before = page = (PROTO / name).read_text()
        for table, make in tables.items():
            rows = list(make())
            if len(rows) < 3:
                sys.exit(f"the table of {table} cannot be read")
            page, found = re.subn(rf"(<!-- table: {table} -->\n).*?(<!-- end -->)",
                                  lambda m: m[1] + "".join(rows) + m[2], page, flags=re.S)
            if found != 1:
                sys.exit(f"{name} has no place for the table of {table}")
            print(f"{name}: {table}, {len(rows) - 1} rows")
        if write:
            (PROTO / name).write_text(page)
        elif page != before:
            sys.exit(f"{(PROTO / name).resolve().name} is out of date: run proto/tables.py --write")


if __name__ == "__main__":
    main(sys.argv[1:] == ["--write"])
