#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embed.py NAME JSON C: writes a C file with the document, without white space, as the array NAME
and its length as NAME_bytes."""
import json
import pathlib
import sys


def main(name: str, source: str, target: str) -> None:
    data = json.dumps(json.loads(pathlib.Path(source).read_text()), separators=(",", ":")).encode()
    rows = (",".join(map(str, data[at:at + 32])) for at in range(0, len(data), 32))
    pathlib.Path(target).write_text(
        f"#include <stddef.h>\nconst size_t {name}_bytes = {len(data)};\n"
        f"const unsigned char {name}[] = {{\n" + ",\n".join(rows) + "\n};\n")


if __name__ == "__main__":
    main(*sys.argv[1:])
