#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""`wslay_source.py FOLDER` puts the source of wslay's frame layer into FOLDER.

Debian has no static library of wslay, so the static program needs Debian 13's source package."""
import pathlib
import shutil
import sys
import tempfile

sys.dont_write_bytecode = True
import sysroot

FILES = "wslay_frame.c", "wslay_frame.h", "wslay_net.c", "wslay_net.h"


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        tree = sysroot.unpack_source(pathlib.Path(folder), "wslay")
        for name in FILES:
            shutil.copyfile(tree / "lib" / name, pathlib.Path(sys.argv[1], name))


if __name__ == "__main__":
    main()
