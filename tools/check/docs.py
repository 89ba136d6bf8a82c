#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The pages that are read from tables: settings, metrics, the example configuration, man pages.

`docs.py ROOT` writes them, `docs.py --check ROOT` fails if one is not what it would write. Both
fail if a link between any two pages leads nowhere, or CONTRIBUTING.md names a file that is not there.
"""
import pathlib
import re
import sys

import man

SCALES = {
    "BYTES": [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)],
    "DURATION": [("d", 86400000), ("h", 3600000), ("m", 60000), ("s", 1000), ("ms", 1)],
}
TYPES = {"CHOICES": "list"}
UNBOUNDED = (1 << 63) - 1
NAMES = {"INT64_MAX": str(UNBOUNDED), "INT32_MAX": str((1 << 31) - 1)}


def number(text):
    """A constant expression of the tables: INT64_C(1) << 30, INT64_MAX, -1."""
    text = re.sub(r"INT64_C\((\d+)\)", r"\1", text)
    for name, value in NAMES.items():
        text = text.replace(name, value)
    if not re.fullmatch(r"[-\d <]+", text):
        sys.exit(f"not a constant: {text}")
    return eval(text)  # digits, minus and shifts only


def rows(path: pathlib.Path, macro: str) -> list[list[str]]:
    """The arguments of each MACRO(...) line, strings without their quotes."""
    found = []
    for line in path.read_text().splitlines():
        if line.startswith(macro + "("):
            parts = re.findall(r'\s*("(?:[^"\\]|\\.)*"|[^,]+)', line[len(macro) + 1:line.rindex(")")])
            found.append([p.strip().strip('"') for p in parts])
    if not found:
        sys.exit(f"no rows in {path}")
    return found


def choices(path, prefix):
    """The alternatives of each CHOICE row, from the arrays beside the table's reader."""
    text = path.read_text()
    arrays = {name: re.findall(r'"([^"]*)"', body) for name, body in
              re.findall(r"\*const (\w+)\[\] = \{(.*?)\};", text, re.S)}
    return {key: arrays[name] for key, name in
            re.findall(prefix + r"_(\w+)\)?\s*\?\s*(\w+)", text) if name in arrays}


def quantity(value, unit):
    if unit == "BYTES" and value > 0:
        for suffix, factor in SCALES[unit]:
            if value % factor == 0:
                return f"{value // factor}{suffix}"
    if unit in SCALES and value == UNBOUNDED:
        return "max"
    if unit == "DURATION" and value > 0:
        text = ""
        for suffix, factor in SCALES[unit]:
            if value >= factor:
                text += f"{value // factor}{suffix}"
                value %= factor
        return text
    return str(value / 1000000 if unit == "RATIO" else value)


def fallback_text(value, unit, alternatives):
    if unit == "CHOICE":
        return alternatives[value]
    if unit == "BOOL":
        return "true" if value else "false"
    if unit == "LIST":
        return ""
    if unit == "CHOICES":
        return ",".join(a for i, a in enumerate(alternatives) if value >> i & 1)
    return quantity(value, unit)


def span(unit, low, high, alternatives):
    if unit == "CHOICE":
        return " \\| ".join(f"`{a}`" for a in alternatives)
    if unit == "CHOICES":
        return ", ".join(f"`{a}`" for a in alternatives)
    if unit in ("TEXT", "LIST", "SECRET", "BOOL"):
        return ""
    if number(high) == UNBOUNDED:
        return f"{quantity(number(low), unit)} or more"
    return f"{quantity(number(low), unit)} .. {quantity(number(high), unit)}"


def config_page(config, topic, single):
    out = ["# Settings", "",
           "Written by `tools/check/docs.py` from `core/settings/config.def` and `core/settings/topic_config.def`.", "",
           "A setting is looked for on the command line (`--name value`), in the environment",
           "(`LEAT_` and the name in capitals, `.` as `_`), in the file that `--config` names, and",
           "has a default otherwise. Bytes are written with K, M, G or T (powers of 1024), durations",
           "with ms, s, m, h, d or w, several of them in a row if need be (`1h30m`), or `max`; plain",
           "numbers are bytes and milliseconds.", "",
           "The file has a line `name = value` for each. `#` begins a comment, at the start of a line",
           "or behind a blank; a value that needs one, or blanks around it, stands in quotes.", "",
           "## The broker", "",
           "Those marked * can be changed while the broker runs: on one broker (`leat config set`, kept in",
           "its data directory) or on all of them (`leat config set --all`, kept in the cluster's",
           "metadata). Such a change beats all of the above, and one broker's own beats the cluster's.", "",
           "A listener with a name (`listen = 0.0.0.0:9092, EXTERNAL://0.0.0.0:9093`) can have its own",
           f"{single}: `listener.external.tls = required`. The same name without that", "beginning holds for all others.", "",
           "| name | type | range | default | |", "|---|---|---|---|---|"]
    for name, unit, where, fallback, dynamic, text in config:
        star = "*" if dynamic else ""
        out.append(f"| `{name}`{star} | {TYPES.get(unit, unit.lower())} | {where} | "
                   f"{'`' + fallback + '`' if fallback else ''} | {text} |")
    out += ["", "## Topics", "",
            "Set on a topic when it is created or later (`leat topic set`). The same names in the",
            "broker's file, or `leat config set --all`, say what holds for topics on which they are not set.", "",
            "| name | type | range | default | |", "|---|---|---|---|---|"]
    for name, unit, where, fallback, text in topic:
        out.append(f"| `{name}` | {TYPES.get(unit, unit.lower())} | {where} | "
                   f"{'`' + fallback + '`' if fallback else ''} | {text} |")
    return "\n".join(out) + "\n"


def example_page(config, topic):
    out = ["# leatd.conf: every setting with its default. Nothing needs to be set.",
           "# Read with: leatd --config FILE.   Written by tools/check/docs.py.", ""]
    for name, unit, where, fallback, _, text in config:
        out += [f"# {text}", f"#{name} = {fallback}".rstrip(), ""]
    out += ["# ---- what topics follow unless they are told otherwise ----", ""]
    for name, unit, where, fallback, text in topic:
        out += [f"# {text}", f"#{name} = {fallback}".rstrip(), ""]
    return "\n".join(out).rstrip() + "\n"


def metrics_page(metrics, problems):
    out = ["# Metrics", "",
           "Written by `tools/check/docs.py` from `core/shard/metrics.def`. Served as `/metrics` on",
           "`http.listen`, summed over the shards.", "",
           "| name | kind | |", "|---|---|---|"]
    out += [f"| `{name}` | {kind.lower()} | {text} |" for _, name, kind, text in metrics]
    out += ["", "Where `tls` is on, the gauge `leat_tls_certificate_days_left` says how many days are left until",
            "the broker's certificate expires. The counter `leat_log_lines_dropped_total` counts log lines that",
            "were dropped because stderr was not read, and `leat_audit_lines_dropped_total` those of the audit log.", "", "## Problems", "",
            "What is wrong in the cluster or on a broker, as `leat cluster status`, `leat cluster problems`,",
            "the log (the kind is the event's name) and the gauge `leat_problems{kind=\"...\"}` tell it.",
            "From `core/shard/problems.def`. [Monitoring](../operate/monitoring.md) explains the severities.", "",
            "| kind | severity | | what to do |", "|---|---|---|---|"]
    out += [f"| `{name}` | {severity.lower()} | {sentence} | {advice} |"
            for _, name, severity, sentence, advice in problems]
    return "\n".join(out) + "\n"


def pages(root):
    core = root / "broker/core"
    config_choices = choices(core / "settings/config.c", "CONFIG")
    topic_choices = choices(core / "settings/topic_config.c", "TOPIC_KEY")
    config = [(name, unit, span(unit, low, high, config_choices.get(key)), fallback,
               dynamic == "true", text)
              for key, name, unit, low, high, fallback, dynamic, text
              in rows(core / "settings/config.def", "CONFIG")]
    topic = [(name, unit, span(unit, low, high, topic_choices.get(key)),
              fallback_text(number(fallback), unit, topic_choices.get(key)), text)
             for key, name, unit, low, high, fallback, text
             in rows(core / "settings/topic_config.def", "TOPIC_KEY")]
    names = {key: name for key, name, *_ in rows(core / "settings/config.def", "CONFIG")}
    single = ", ".join(f"`{names[key]}`" for key, in rows(core / "settings/listener_keys.def", "LISTENER_KEY"))
    return {"docs/reference/settings.md": config_page(config, topic, single),
            "deploy/leatd.conf.example": example_page(config, topic),
            "docs/reference/metrics.md": metrics_page(rows(core / "shard/metrics.def", "METRIC"),
                                                rows(core / "shard/problems.def", "PROBLEM")),
            **man.pages(root, config, topic)}


LINK = re.compile(r"\[[^]]*\]\(([^)\s#:]+)(?:#[^)]*)?\)")


def broken_links(root):
    """Links from page to page that lead nowhere."""
    broken = 0
    for page in sorted(root.rglob("*.md")):
        if "build" in page.relative_to(root).parts:
            continue
        for link in LINK.findall(page.read_text()):
            if not (page.parent / link).exists():
                print(f"{page.relative_to(root)}: {link} is not there")
                broken += 1
    return broken


NAMED = re.compile(r"(?<![\w/.*-])(?:broker|client|deploy|proto|storage|tests|tools)/[\w./*-]*[\w*]")


def missing_files(root):
    """Paths in the page for contributors that name nothing; NAME in one is the reader's, and
    ninja's are made by it."""
    missing = 0
    text = re.sub(r"ninja .*", "", (root / "CONTRIBUTING.md").read_text())
    for path in sorted(set(NAMED.findall(text))):
        if "NAME" not in path and not any(root.glob(path)):
            print(f"CONTRIBUTING.md: {path} is not there")
            missing += 1
    return missing


def main(arguments):
    check = "--check" in arguments
    root = pathlib.Path(next((a for a in arguments if not a.startswith("-")), "."))
    stale = 0
    written = pages(root)
    for name, text in written.items():
        path = root / name
        if not check:
            path.write_text(text)
        elif not path.exists() or path.read_text() != text:
            print(f"{name} is not what the tables say: run tools/check/docs.py")
            stale += 1
    broken = broken_links(root) + missing_files(root)
    print(f"{len(written)} pages" + (f", {stale} out of date" if check else " written"),
          f"{broken} broken links", sep=", ")
    return 1 if stale or broken else 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
