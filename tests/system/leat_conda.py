# SPDX-License-Identifier: Apache-2.0
"""Programs from conda-forge, installed once beside the Debian roots of leat_root.py."""
import pathlib
import shutil
import subprocess
import unittest

from leat_root import HOME


def conda_prefix(name: str, program: str, *packages: str) -> pathlib.Path:
    """The environment `name`, which has bin/`program`. Skips the test if it cannot be had."""
    prefix = HOME / name
    if not (prefix / "bin" / program).exists():
        if not shutil.which("micromamba"):
            raise unittest.SkipTest(f"NOT RUN: {name} needs micromamba")
        shutil.rmtree(prefix, ignore_errors=True)
        if subprocess.run(["micromamba", "create", "-qy", "-p", prefix, "--override-channels",
                           "-c", "conda-forge", *packages], check=False, timeout=3600).returncode:
            raise unittest.SkipTest(f"NOT RUN: {name} cannot be installed from conda-forge")
    return prefix
