# SPDX-License-Identifier: Apache-2.0
"""The inputs of a job of `long`: the files of a commit that its result depends on.

1. The job's tests, the test modules that they import, and the pages that any of these name.
2. The folders in SOURCES, without their pages and tests.
3. For a test that compiles or runs other tests, the files in OTHER_TESTS."""
import ast
import fnmatch
import functools
import hashlib
import pathlib
import subprocess
import sys
from collections.abc import Collection

from run_process import ROOT

ALWAYS = "meson* tests/run* tests/meson.build tests/skips.txt deploy/packages tools/*meson.build"
CORE = "proto/* storage/* broker/meson.build broker/core/* tests/support/* tests/sim/*"
PRODUCT = "proto/* storage/* broker/* client/* tools/leat/*"
SYSTEM = "tests/system/* tests/clients/* tests/odd/*"
# The first row that matches a test applies.
SOURCES = {
    "tests/sim/*": CORE,
    "tests/unit/storage/*": "proto/* storage/* tests/support/* tests/unit/meson.build "
                            "tests/unit/storage/*",
    "tests/unit/*.c tests/fuzz/*": f"{PRODUCT} tests/support/* tests/unit/* tests/fuzz/*",
    "tests/coverage/* tests/mutate/*": f"{CORE} broker/io/* tests/unit/* tests/coverage/* "
                                       "tests/mutate/*",
    SYSTEM: f"{PRODUCT} {SYSTEM} deploy/* tests/bench/kafka/*",
    "*": "*",
}
OTHER_TESTS = {
    "tests/sim/plants": "tests/unit/storage/*",
    "tests/coverage/* tests/mutate/*": "tests/unit/storage/* tests/unit/broker/*",
    "*/test_compilers.py": "*.[ch] *.def */meson.build",
    "*/test_clean_debian.py tests/lint": "*",
}
PAGES = "*.md docs/*"
SHIPPED_PAGES = {"proto/PROTOCOL.md", "deploy/archive/README.md"}
TESTS = "tests/test_* tests/*/test_* tests/fuzz/fuzz_*"


def git(*words: str | pathlib.Path) -> str:
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"tests/run: long needs a Git checkout: {done.stderr.strip()}")
    return done.stdout.strip()


def matching(paths: Collection[str], patterns: str) -> set[str]:
    return {path for pattern in patterns.split() for path in fnmatch.filter(paths, pattern)}


@functools.cache
def commit_files(commit: str) -> dict[str, str]:
    """Each path with its mode and the hash of its content."""
    rows = (row.split("\t", 1) for row in git("ls-tree", "-rz", commit).split("\0") if row)
    return {path: entry for entry, path in rows}


@functools.cache
def named_files(commit: str, path: str) -> set[str]:
    """The test modules that a Python file imports, and the pages that its strings name."""
    try:
        nodes = ast.walk(ast.parse(git("show", f"{commit}:{path}")))
    except SyntaxError:
        return set()  # the job fails until this file changes
    modules, pages = [], []
    for node in nodes:
        if isinstance(node, ast.Import | ast.ImportFrom):
            modules += [getattr(node, "module", None) or "", *(name.name for name in node.names)]
        elif isinstance(node, ast.Constant) and str(node.value).endswith(".md"):
            pages.append(str(node.value))
    sources = tuple(f"/{module.replace('.', '/')}.py" for module in modules)
    return {file for file in commit_files(commit)
            if file.startswith("tests/") and file.endswith(sources) or file in pages
            or file.startswith("docs/") and any(file.endswith(f"/{page}") for page in pages)}


def input_files(commit: str, tests: Collection[str]) -> set[str]:
    """Without `tests`, the job only compiles or could not be configured: all but the pages."""
    files = commit_files(commit).keys()
    code = files - matching(files, PAGES)
    shared = code - matching(code, TESTS)
    inputs: set[str] = set()
    added = files & set(tests)
    if not added:
        return code
    while added:
        inputs |= added
        added = {file for path in added if path.endswith(".py")
                 for file in named_files(commit, path)} - inputs
    for row in {next(row for row in SOURCES if matching([test], row)) for test in tests}:
        inputs |= matching(shared, f"{ALWAYS} {SOURCES[row]}")
    for row, patterns in OTHER_TESTS.items():
        if matching(tests, row):
            inputs |= matching(code, patterns)
    if matching(tests, "tests/system/deploy/*"):
        inputs |= files & SHIPPED_PAGES
    return inputs


@functools.cache
def inputs_hash(commit: str, *tests: str) -> str:
    entries = [(path, commit_files(commit)[path]) for path in sorted(input_files(commit, tests))]
    return hashlib.sha256(repr(entries).encode()).hexdigest()
