# SPDX-License-Identifier: Apache-2.0
"""The reference pages of problems and of error codes."""
import pathlib
import re

from c_source import Incomplete, code, rows
from page_text import literal, page, prose, table

PROBLEMS = "broker/core/shard/problems.def"
STATUSES = "proto/base/status.def"
HEADER = "client/include/leat/leat.h"
PROBLEMS_TEXT = """
A problem is a condition of the cluster or of one broker that needs attention. Problems are reported
by `leat cluster status`, `leat cluster problems`, the [metric](metrics.md) `leat_problems` and the
[log](log-events.md#problems). The name of a kind never changes, so alerts can use it. ID stands for
a broker's id.

[Monitoring](../operate/monitoring.md) explains the severities, and
[Troubleshooting](../troubleshoot/README.md) has the procedures.
"""
ERRORS_TEXT = """
The codes that brokers return and that [libleat](../develop/libleat.md) reports in
`leat_error.code`. `leat_code_name` returns the name of any code; `<leat/leat.h>` has constants for
those that programs commonly handle. Treat a code that is not listed like `UNKNOWN`. The exit codes
of the `leat` tool are [separate](../develop/cli.md#exit-codes).

| retry class | what a client should do |
|---|---|
| RETRY | send the same request again later |
| REFRESH | refresh the metadata, then retry |
| NEVER | change the request; a retry fails again |
| FATAL | start again with a new client or group member |
"""
SECTIONS = (
    ("Codes shared with Kafka", "The numbers are Kafka's. Some names are shorter than Kafka's.",
     range(-1, 1000)),
    ("Codes of Leat's brokers", "The native protocol adds these codes.", range(1000, 1 << 15)),
    ("Local codes", "These come from libleat or from file access, never from a broker's response.",
     range(-(1 << 15), -1)),
)


def problems_page(root: pathlib.Path) -> str:
    cells = ([literal(name), severity.lower(), prose(sentence), prose(advice)]
             for _, name, severity, sentence, advice in rows(root / PROBLEMS, "PROBLEM"))
    return page("Problems", PROBLEMS, PROBLEMS_TEXT,
                table(["kind", "severity", "meaning", "what to do"], cells))


def errors_page(root: pathlib.Path) -> str:
    statuses = {int(number): (name, retry, text)
                for name, number, retry, text in rows(root / STATUSES, "STATUS")}
    constants = {int(number): name for name, number in
                 re.findall(r"\b(LEAT_OK|LEAT_E_\w+) = (-?\d+)", code(root / HEADER))}
    if unknown := [name for number, name in constants.items() if number not in statuses]:
        raise Incomplete(f"{HEADER}: {', '.join(unknown)}: not in {STATUSES}")
    blocks = []
    for title, text, numbers in SECTIONS:
        cells = ([str(n), literal(statuses[n][0]), literal(constants.get(n, "")), statuses[n][1],
                  prose(statuses[n][2])] for n in sorted(statuses, key=abs) if n in numbers)
        blocks += [f"## {title}", text,
                   table(["code", "name", "constant", "retry class", "meaning"], cells)]
    return page("Error codes", f"{STATUSES} and {HEADER}", ERRORS_TEXT, *blocks)


def pages(root: pathlib.Path) -> dict[str, str]:
    return {"docs/reference/problems.md": problems_page(root),
            "docs/reference/errors.md": errors_page(root)}
