#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libraries.py FOLDER: puts the console's libraries into FOLDER/node_modules, by the lock file.

A build without a network takes that folder: meson setup -Dconsole_libraries=FOLDER."""
import json
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
NPM_SECONDS = 120
# As the console loads them from vendor/, and where npm has them.
FILES = {"htm.js": "htm/dist/htm.mjs", "htm.LICENSE": "htm/LICENSE",
         "preact.js": "preact/dist/preact.mjs", "preact-hooks.js": "preact/hooks/dist/hooks.mjs",
         "preact.LICENSE": "preact/LICENSE", "uplot.css": "uplot/dist/uPlot.min.css",
         "uplot.js": "uplot/dist/uPlot.iife.min.js", "uplot.LICENSE": "uplot/LICENSE"}


class MissingError(Exception):
    """The libraries cannot be had; the text says why."""


def versions() -> dict[str, str]:
    pins: dict[str, str] = json.loads((HERE / "package.json").read_text())["dependencies"]
    return pins


def read(folder: pathlib.Path) -> dict[str, bytes]:
    modules = folder / "node_modules"
    try:
        for name, wanted in versions().items():
            found = json.loads((modules / name / "package.json").read_text())["version"]
            if found != wanted:
                raise MissingError(f"the folder has {name} {found}, not {wanted}")
        return {name: (modules / source).read_bytes() for name, source in FILES.items()}
    except OSError as error:
        raise MissingError("the folder does not have all of their files") from error


def fetch(folder: pathlib.Path) -> dict[str, bytes]:
    """Asks npm, unless the folder has them."""
    try:
        return read(folder)
    except MissingError:
        if shutil.which("npm") is None:
            raise MissingError("npm is not installed") from None
    folder.mkdir(parents=True, exist_ok=True)
    for name in ("package.json", "package-lock.json"):
        shutil.copyfile(HERE / name, folder / name)
    try:
        subprocess.run(["npm", "ci", "--omit=dev", "--ignore-scripts", "--no-audit", "--no-fund",
                        "--loglevel=error", "--fetch-retries=1", "--fetch-retry-mintimeout=1000"],
                       cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL,
                       timeout=NPM_SECONDS, check=True)
    except subprocess.SubprocessError as error:
        raise MissingError("npm could not download them") from error
    return read(folder)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    try:
        fetch(pathlib.Path(sys.argv[1]))
    except MissingError as missing:
        sys.exit(f"the console's libraries are missing: {missing}")
