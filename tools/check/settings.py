# SPDX-License-Identifier: Apache-2.0
"""The settings of brokers, topics and libleat, with ranges and defaults as a user writes them."""
import pathlib
import re
from typing import NamedTuple

from c_source import Incomplete, rows

SCALES = {
    "BYTES": [("TiB", 1 << 40), ("GiB", 1 << 30), ("MiB", 1 << 20), ("KiB", 1 << 10)],
    "DURATION": [("d", 86400000), ("h", 3600000), ("m", 60000), ("s", 1000), ("ms", 1)],
}
TYPES = {"CHOICES": "list", "NUMBER": "int"}
UNBOUNDED = (1 << 63) - 1
NAMES = {"INT64_MAX": str(UNBOUNDED), "INT32_MAX": str((1 << 31) - 1)}
FOLDER = "broker/core/settings"


class Setting(NamedTuple):
    key: str  # the constant in C
    name: str
    unit: str
    values: str  # the range or the choices, in Markdown
    default: str
    text: str
    dynamic: bool = False

    @property
    def type(self) -> str:
        return TYPES.get(self.unit, self.unit.lower())


def number(text: str) -> int:
    """A constant expression of the tables: INT64_C(1) << 30, INT64_MAX, -1."""
    text = re.sub(r"INT64_C\((\d+)\)", r"\1", NAMES.get(text, text))
    found = re.fullmatch(r"(-?\d+)(?: << (\d+))?", text)
    if not found:
        raise Incomplete(f"not a constant: {text}")
    return int(found[1]) << int(found[2] or 0)


def choices(path: pathlib.Path, prefix: str) -> dict[str, list[str]]:
    """The alternatives of each CHOICE row, from the arrays beside the table's reader."""
    text = path.read_text()
    arrays = {name: re.findall(r'"([^"]*)"', body) for name, body in
              re.findall(r"\*const (\w+)\[\] = \{(.*?)\};", text, re.S)}
    return {key: arrays[name] for key, name in
            re.findall(prefix + r"_(\w+)\)?\s*\?\s*(\w+)", text) if name in arrays}


def quantity(value: int, unit: str) -> str:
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


def default_text(value: int, unit: str, alternatives: list[str]) -> str:
    if unit == "CHOICE":
        return alternatives[value]
    if unit == "BOOL":
        return "true" if value else "false"
    if unit == "LIST":
        return ""
    if unit == "CHOICES":
        return ",".join(a for i, a in enumerate(alternatives) if value >> i & 1)
    return quantity(value, unit)


def span(key: str, unit: str, low: str, high: str, alternatives: list[str]) -> str:
    if unit in ("CHOICE", "CHOICES"):
        if not alternatives:
            raise Incomplete(f"the choices of the setting {key} cannot be read")
        return ", ".join(f"`{a}`" for a in alternatives)
    if unit in ("TEXT", "LIST", "SECRET", "BOOL"):
        return ""
    if number(high) == UNBOUNDED:
        return f"{quantity(number(low), unit)} or more"
    return f"{quantity(number(low), unit)} to {quantity(number(high), unit)}"


def broker(root: pathlib.Path) -> list[Setting]:
    known = choices(root / FOLDER / "config.c", "CONFIG")
    return [Setting(key, name, unit, span(key, unit, low, high, known.get(key, [])), default, text,
                    dynamic == "true")
            for key, name, unit, low, high, default, dynamic, text
            in rows(root / FOLDER / "config.def", "CONFIG")]


def topic(root: pathlib.Path) -> list[Setting]:
    known = choices(root / FOLDER / "topic_config.c", "TOPIC_KEY")
    return [Setting(key, name, unit, span(key, unit, low, high, known.get(key, [])),
                    default_text(number(default), unit, known.get(key, [])), text)
            for key, name, unit, low, high, default, text
            in rows(root / FOLDER / "topic_config.def", "TOPIC_KEY")]


def client(root: pathlib.Path) -> list[Setting]:
    return [Setting(key, name, unit, span(key, unit, low, high, known.split("|")), default, text)
            for key, name, unit, default, low, high, known, text
            in rows(root / "client/runtime/conf.def", "CONF")]
