#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Refuses large files and unknown top-level entries: tree.py ROOT

In a Git checkout the tracked files count. In an unpacked source archive all files do, except
build output.
"""

import fnmatch
import os
import pathlib
import subprocess
import sys
from collections.abc import Iterator

FILE_BYTES_MAX = 256 * 1024
TOP_LEVEL = frozenset({
    ".ci", ".clang-format", ".clang-tidy", ".gitignore", "CONTRIBUTING.md", "LICENSE",
    "README.md", "SECURITY.md", "broker", "client", "deploy", "docs", "meson.build",
    "meson_options.txt", "proto", "storage", "tests", "tools",
})


def tracked_files(root: pathlib.Path) -> list[pathlib.Path]:
    """Empty where Git cannot tell."""
    if not (root / ".git").exists():
        return []
    try:
        listed = subprocess.run(["git", "ls-files", "-z"], cwd=root, capture_output=True,
                                check=True).stdout
    except (OSError, subprocess.CalledProcessError):
        return []
    return [root / os.fsdecode(name) for name in listed.split(b"\0") if name]


def is_build_output(root: pathlib.Path, path: pathlib.Path) -> bool:
    """What .gitignore names, and Meson's build folders under any name."""
    if path.name == "__pycache__" or (path / "meson-private").is_dir():
        return True
    return path.parent == root and (
        path.name in (".git", "compile_commands.json")
        or (path.is_dir() and fnmatch.fnmatch(path.name, "build*")))


def source_files(root: pathlib.Path, folder: pathlib.Path) -> Iterator[pathlib.Path]:
    for path in sorted(folder.iterdir()):
        if is_build_output(root, path):
            continue
        if path.is_dir() and not path.is_symlink():
            yield from source_files(root, path)
        else:
            yield path


def main(root: pathlib.Path) -> int:
    files = [path for path in tracked_files(root) or source_files(root, root)
             if os.path.lexists(path)]
    unknown = {path.relative_to(root).parts[0] for path in files} - TOP_LEVEL
    findings = [f"{name}: unknown top-level entry; move or remove it, or add it to TOP_LEVEL in "
                "tools/check/tree.py" for name in sorted(unknown)]
    findings += [f"{path.relative_to(root)}: {size} bytes, at most {FILE_BYTES_MAX}; generate it "
                 "in the build or the test"
                 for path in files if (size := path.lstat().st_size) > FILE_BYTES_MAX]
    print(*findings, f"{len(files)} files, {len(findings)} findings", sep="\n")
    return 1 if findings or not files else 0


if __name__ == "__main__":
    sys.exit(main(pathlib.Path(sys.argv[1] if len(sys.argv) > 1 else ".")))
