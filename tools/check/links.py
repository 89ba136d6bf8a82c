# SPDX-License-Identifier: Apache-2.0
"""Checks what refers to pages: links, the manual's index, tests, and the product's messages."""
import collections
import functools
import pathlib
import re
from collections.abc import Iterator

from c_source import code, literals
from tree import source_files

FENCED = re.compile(r"^ *```.*?^ *```", re.M | re.S)
CODE_SPAN = re.compile(r"`[^`\n]*`")
LINK = re.compile(r"\]\(([^)\s:]+)\)")
NAMED = re.compile(r"(?<![\w/.*-])(?:broker|client|deploy|docs|proto|storage|tests|tools)/"
                   r"[\w./*-]*[\w*]")
PAGE_PATH = re.compile(r"(?<![\w/.%:-])\w[\w/.-]*\.md\b(?:#[\w-]+)?")


def anchors(page: pathlib.Path) -> set[str]:
    """As GitHub derives them from headings; a repeated one gets -1, -2 and so on."""
    text = FENCED.sub("", page.read_text())
    counts = collections.Counter(
        re.sub(r"\]\([^)]*\)|[^\w -]", "", heading.strip().lower()).replace(" ", "-")
        for heading in re.findall(r"^#{1,6} (.*)", text, re.M))
    return {f"{anchor}-{n}" if n else anchor for anchor in counts for n in range(counts[anchor])}


def links(page: pathlib.Path) -> list[str]:
    return LINK.findall(CODE_SPAN.sub("", FENCED.sub("", page.read_text())))


def broken_links(root: pathlib.Path, files: list[pathlib.Path]) -> Iterator[str]:
    """Links between pages, and pages that strings of the product name by their path."""
    known = functools.cache(anchors)
    for source in files:
        name = source.relative_to(root)
        if source.suffix == ".md":
            base, targets = source.parent, links(source)
        elif source.suffix in (".c", ".h", ".def") and name.parts[0] != "tests":
            base, targets = root, PAGE_PATH.findall("\n".join(literals(code(source))))
        else:
            continue
        for link in targets:
            path, _, anchor = link.partition("#")
            target = base / path if path else source
            page = target / "README.md" if target.is_dir() else target
            if not target.exists():
                yield f"{name}: {path} does not exist"
            elif anchor and page.suffix == ".md" and not (page.exists() and anchor in known(page)):
                yield f"{name}: {link} leads to no heading"


def unlisted_pages(root: pathlib.Path) -> Iterator[str]:
    index = root / "docs/README.md"
    listed = {index.resolve()}
    for link in links(index) if index.exists() else []:
        target = (index.parent / link.partition("#")[0]).resolve()
        listed |= {target, target / "README.md"}
    for page in sorted(index.parent.rglob("*.md")):
        if page.resolve() not in listed:
            yield f"{page.relative_to(root)}: docs/README.md has no link to it"


def untested_pages(root: pathlib.Path, files: list[pathlib.Path]) -> Iterator[str]:
    """Commands in sh blocks are run by tests, which name the page in a string."""
    tests = "".join(path.read_text() for path in files
                    if path.suffix == ".py" and path.is_relative_to(root / "tests"))
    for page in sorted((root / "docs").rglob("*.md")):
        name = str(page.relative_to(root / "docs"))
        if (re.search(r"^ *```sh\b", page.read_text(), re.M)
                and not re.search(rf"[\"'](docs/)?{re.escape(name)}[\"']", tests)):
            yield f'docs/{name}: has sh blocks, but no test under tests/ names "{name}"'


def missing_files(root: pathlib.Path) -> Iterator[str]:
    """Paths in CONTRIBUTING.md, except placeholders with NAME and the targets of ninja."""
    text = re.sub(r"ninja .*", "", (root / "CONTRIBUTING.md").read_text())
    for path in sorted(set(NAMED.findall(text))):
        if "NAME" not in path and not any(root.glob(path)):
            yield f"CONTRIBUTING.md: {path} does not exist"


def findings(root: pathlib.Path) -> list[str]:
    files = list(source_files(root, root))
    return [*broken_links(root, files), *unlisted_pages(root), *untested_pages(root, files),
            *missing_files(root)]
