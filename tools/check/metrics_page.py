# SPDX-License-Identifier: Apache-2.0
"""The reference page of metrics: those of metrics.def, and those that the HTTP server adds."""
import pathlib
import re

from c_source import Incomplete, arguments, calls, code, literals, rows, value
from page_text import literal, page, prose, table

TABLE = "broker/core/shard/metrics.def"
SERVER = "broker/io/http"
LABELS = {
    "leat_build_info": "version disk shards",
    "leat_requests_total": "api",
    "leat_request_errors_total": "api",
    "leat_request_seconds_total": "api",
    "leat_problems": "kind",
    "leat_problem_since_seconds": "kind severity place advice node_id shard",
}
TEXT = """
The broker serves these metrics in Prometheus text format at `/metrics` on `http.listen`. Counters
and gauges are summed over its shards. [Monitoring](../operate/monitoring.md) says which to alert
on. The label `api` names a request of the [native protocol](../../proto/PROTOCOL.md); `kind` and
`severity` are those of a [problem](problems.md).
"""


def added(source: str) -> dict[str, tuple[str, str]]:
    """Name, type and description of each metric that the server writes outside the table."""
    found = {}
    for call in calls(source, r"\w"):
        if len(call) >= 4 and call[1].startswith('"') and call[2].startswith("KIND_"):
            found[value(call[1])] = (call[2].removeprefix("KIND_"), value(call[3]))
    for start in re.finditer(r'\{(?="leat_\w+_total",)', source):  # rows of per_api
        name, text, *_ = arguments(source, start.end())
        found[value(name)] = ("COUNTER", value(text))
    return found


def metrics(root: pathlib.Path) -> dict[str, tuple[str, str]]:
    source = "".join(code(path) for path in sorted((root / SERVER).glob("*.c")))
    found = {name: (kind, text) for _, name, kind, text in rows(root / TABLE, "METRIC")}
    found |= added(source)
    strings = "\n".join(literals(source))
    named = set(re.findall(r"\b(?:leat|process)_\w+", strings))
    labels = {*re.findall(r'[{,](\w+)="', strings), *re.findall(r'_label\(w,\s*"(\w+)"', source)}
    listed = set(" ".join(LABELS.values()).split())
    findings = [
        *(f"the metric {name} has no type and description that can be read"
          for name in sorted(named - set(found))),
        *(f"LABELS has {name}, which is not served" for name in sorted(set(LABELS) - set(found))),
        *(f"LABELS and {SERVER} disagree on the label {name}" for name in sorted(labels ^ listed)),
    ]
    if findings:
        raise Incomplete("\n".join(f"tools/check/metrics_page.py: {f}" for f in findings))
    return found


def pages(root: pathlib.Path) -> dict[str, str]:
    cells = ([literal(name), kind.lower(), ", ".join(map(literal, LABELS.get(name, "").split())),
              prose(text)] for name, (kind, text) in sorted(metrics(root).items()))
    return {"docs/reference/metrics.md": page(
        "Metrics", f"{TABLE} and {SERVER}", TEXT,
        table(["name", "type", "labels", "description"], cells))}
