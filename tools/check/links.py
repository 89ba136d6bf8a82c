# SPDX-License-Identifier: Apache-2.0
"""Checks links, the manual's index and tests, and the files that pages and messages name."""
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
SOURCE_NAME = re.compile(r"(?:\.\./)*\w[\w./*-]*\.(?:c|h|def|py|js|java|go|md)")
FILE_TABLE = re.compile(r"^\| files? \| (?:holds?|job) \|\n((?:\|.*\n)+)", re.M)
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


def named_files(text: str) -> set[str]:
    """Source files in backticks, and paths from the root, except placeholders with NAME and the
    targets of ninja. A table of files may leave out `.c` and `.h`."""
    text = re.sub(r"ninja .*", "", LINK.sub("]", text))
    spans = [span.strip("`") for span in CODE_SPAN.findall(FENCED.sub("", text))]
    names = {*NAMED.findall(text), *filter(SOURCE_NAME.fullmatch, spans)}
    for rows in FILE_TABLE.findall(text):
        for row in rows.splitlines():
            names |= {f"{stem}.[ch]" for stem in re.findall(r"`([\w./]*/\w+|\w+)`",
                                                            row.split("|")[1])}
    return {name for name in names if "NAME" not in name}


def missing_files(root: pathlib.Path, files: list[pathlib.Path]) -> Iterator[str]:
    """A name is a path from the page's folder, or the end of a path in the tree. In a source
    folder's page, a name without a folder must lie in or below that folder."""
    paths = "".join(f"{path}\n" for path in files)
    for page in (path for path in files if path.suffix == ".md"):
        for name in sorted(named_files(page.read_text())):
            is_local = "/" not in name and not page.is_relative_to(root / "docs")
            folder = page.parent if is_local else root
            ending = name.replace(".", r"\.").replace("*", r"[^/\n]*")
            if not (any(page.parent.glob(name)) or any(root.glob(name))
                    or re.search(rf"^{re.escape(str(folder))}(/.*)?/{ending}$", paths, re.M)):
                yield f"{page.relative_to(root)}: {name} does not exist"


def findings(root: pathlib.Path) -> list[str]:
    files = list(source_files(root, root))
    return [*broken_links(root, files), *unlisted_pages(root), *untested_pages(root, files),
            *missing_files(root, files)]
