# SPDX-License-Identifier: Apache-2.0
"""Reads tables, calls and string literals from C sources and .def files."""
import pathlib
import re
from collections.abc import Iterator

STRING = r'"(?:[^"\\\n]|\\.)*"'
TOKEN = re.compile(rf"{STRING}|'(?:[^'\\\n]|\\.)+'|/\*.*?\*/|//[^\n]*|[(){{}},]", re.S)
ADJACENT = re.compile(rf"{STRING}(?:\s*{STRING})*|'(?:[^'\\\n]|\\.)+'")


class Incomplete(Exception):
    """The sources have something that a page would omit, or the reverse. One finding a line."""


def code(path: pathlib.Path) -> str:
    """The text of a file without its comments."""
    return TOKEN.sub(lambda m: " " if m[0].startswith("/") else m[0], path.read_text())


def literals(text: str) -> list[str]:
    """The strings in a piece of code; adjacent ones are joined as by the compiler."""
    return [re.sub(r'\\(["\\])', r"\1", "".join(part[1:-1] for part in re.findall(STRING, found)))
            for found in ADJACENT.findall(text) if found.startswith('"')]


def arguments(text: str, start: int) -> list[str]:
    """The comma-separated items from `start` to the bracket that closes them."""
    found, depth = [], 0
    for token in TOKEN.finditer(text, start):
        if depth == 0 and token[0] in (",", ")", "}"):
            found.append(text[start:token.start()].strip())
            start = token.end()
            if token[0] != ",":
                break
        else:
            depth += (token[0] in ("(", "{")) - (token[0] in (")", "}"))
    return found


def calls(text: str, name: str) -> Iterator[list[str]]:
    """The arguments of each call, or the parameters of each declaration. `name` is a pattern."""
    for found in re.finditer(rf"{name}\(", text):
        yield arguments(text, found.end())


def value(argument: str) -> str:
    """A string without its quotes; anything else as it is written."""
    return literals(argument)[0] if argument.startswith('"') else argument


def rows(path: pathlib.Path, macro: str) -> list[list[str]]:
    """The arguments of each MACRO(...) row of a .def file."""
    found = [[value(argument) for argument in row] for row in calls(code(path), rf"(?m)^{macro}")]
    if not found:
        raise Incomplete(f"{path} has no {macro} rows")
    return found
