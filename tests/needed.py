#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""What has to be built for the tests of some suites: needed.py BUILD SUITE... The linters
(`lint`) need the headers that are generated, and `plain` what is installed or packed."""
import json
import os
import pathlib
import sys


def main(build: str, suites: set[str]) -> None:
    info = pathlib.Path(build, "meson-info")
    needed = {target
              for test in json.loads((info / "intro-tests.json").read_text())
              if suites & {suite.split(":")[-1] for suite in test["suite"]}
              for target in test["depends"]}
    for target in json.loads((info / "intro-targets.json").read_text()):
        is_header = any(file.endswith(".h") for file in target["filename"])
        is_shipped = target["installed"] or target["name"] == "leat-static"
        if (target["id"] in needed or ("lint" in suites and is_header)
                or ("plain" in suites and is_shipped)):
            for file in target["filename"]:
                print(os.path.relpath(file, pathlib.Path(build).resolve()))


if __name__ == "__main__":
    main(sys.argv[1], set(sys.argv[2:]))
