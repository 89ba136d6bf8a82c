# SPDX-License-Identifier: Apache-2.0
"""The reference page of metrics: those of the tables, and those that the HTTP server adds."""
import pathlib
import re

from c_source import Incomplete, arguments, calls, code, literals, rows, value
from page_text import literal, page, prose, table

TABLE = "broker/core/shard/metrics.def"
HISTOGRAMS = "broker/core/shard/histograms.def"
SERIES = "broker/core/stats/series.def"
SERVER = "broker/io/http"
SCOPE_LABELS = {
    "ONCE": "",
    "BROKER": "address id",
    "TOPIC": "topic",
    "PARTITION": "topic partition",
    "GROUP": "group",
    "GROUP_TOPIC": "group topic",
    "GROUP_PARTITION": "group topic partition",
}
LABELS = {
    "leat_build_info": "version disk shards",
    "leat_requests_total": "api",
    "leat_request_errors_total": "api",
    "leat_request_seconds_total": "api",
    "leat_problems": "kind",
    "leat_memory_bytes": "part",
    "leat_problem_since_seconds": "kind severity place advice node_id shard",
}
TEXT = """
The broker serves these metrics in Prometheus text format at `/metrics` on `http.listen`. Counters
and gauges are summed over its shards. [Monitoring](../operate/monitoring.md) says which to alert
on. The label `api` names a request of the [native protocol](../../proto/PROTOCOL.md); `kind` and
`severity` are those of a [problem](problems.md). Series with the labels `topic` and `group` depend
on the settings `metrics.names` and `metrics.series.max`.
"""
KAFKA_TEXT = """
## `/metrics/kafka`

Every broker serves these for the whole cluster, as a route of the HTTP API. The names that begin
with `kafka_` are those of kafka_exporter.
"""
Metric = tuple[str, str, str, str]  # name, type, labels, description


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
    found = {name: ("GAUGE" if kind == "MAXIMUM" else kind, text)
             for _, name, kind, text in rows(root / TABLE, "METRIC")}
    found |= added(source)
    strings = "\n".join(literals(source))
    named = set(re.findall(r"\b(?:leat|process)_\w+", strings))
    labels = {*re.findall(r'[{,](\w+)="', strings), *re.findall(r'_label\(w,[^"]*"(\w+)"', source)}
    listed = {"le", *" ".join(LABELS.values()).split()}
    findings = [
        *(f"the metric {name} has no type and description that can be read"
          for name in sorted(named - set(found))),
        *(f"LABELS has {name}, which is not served" for name in sorted(set(LABELS) - set(found))),
        *(f"LABELS and {SERVER} disagree on the label {name}" for name in sorted(labels ^ listed)),
    ]
    if findings:
        raise Incomplete("\n".join(f"tools/check/metrics_page.py: {f}" for f in findings))
    return found


def histograms(root: pathlib.Path) -> list[Metric]:
    return list({(name, "histogram", "api le" if api else "le", text)
                 for _, name, api, text in rows(root / HISTOGRAMS, "HISTOGRAM")})


def series(root: pathlib.Path, of_page: str, group_label: str) -> list[Metric]:
    return [(name, "gauge" if kind == "SECONDS" else kind,
             SCOPE_LABELS[scope].replace("group", group_label), text)
            for _, on_page, name, kind, scope, _, text in rows(root / SERIES, "SERIES")
            if on_page == of_page]


def metric_table(found: list[Metric]) -> str:
    return table(["name", "type", "labels", "description"], (
        [literal(name), kind.lower(), ", ".join(map(literal, labels.split())), prose(text)]
        for name, kind, labels, text in sorted(found)))


def pages(root: pathlib.Path) -> dict[str, str]:
    plain = [(name, kind, LABELS.get(name, ""), text)
             for name, (kind, text) in metrics(root).items()]
    return {"docs/reference/metrics.md": page(
        "Metrics", f"{TABLE}, {HISTOGRAMS}, {SERIES} and {SERVER}", TEXT,
        metric_table(plain + histograms(root) + series(root, "BROKER", "group")),
        KAFKA_TEXT, metric_table(series(root, "KAFKA", "consumergroup")))}
