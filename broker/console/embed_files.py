#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embed_files.py C FILE...: writes a C file with what broker/io/http/console.h declares."""
import base64
import gzip
import hashlib
import pathlib
import re
import sys

HERE = pathlib.Path(__file__).resolve().parent
TYPES = {".html": "text/html; charset=utf-8", ".css": "text/css; charset=utf-8",
         ".js": "text/javascript; charset=utf-8", ".svg": "image/svg+xml",
         ".LICENSE": "text/plain; charset=utf-8"}


def c_array(name: str, data: bytes) -> str:
    rows = (",".join(map(str, data[at:at + 32])) for at in range(0, len(data), 32))
    return f"static const uint8_t {name}[] = {{\n" + ",\n".join(rows) + "\n};\n"


def security_policy() -> str:
    """The import map has to be inline, so it is allowed by its hash."""
    import_map, = re.findall(rb'"importmap">(.*?)</script>', (HERE / "index.html").read_bytes())
    digest = base64.b64encode(hashlib.sha256(import_map).digest()).decode()
    return (f"default-src 'self'; script-src 'self' 'sha256-{digest}'; object-src 'none'; "
            "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
            "require-trusted-types-for 'script'")


def main(target: str, *sources: str) -> None:
    arrays, rows = [], []
    for number, source in enumerate(pathlib.Path(name).resolve() for name in sources):
        name, data = source.relative_to(HERE).as_posix(), source.read_bytes()
        packed = gzip.compress(data, 9, mtime=0)
        arrays += [c_array(f"plain_{number}", data), c_array(f"gzip_{number}", packed)]
        path = "/" if name == "index.html" else f"/console/{name}"
        rows.append(f'{{"{path}", "{TYPES[source.suffix]}", {{plain_{number}, {len(data)}}}, '
                    f"{{gzip_{number}, {len(packed)}}}}},\n")
    pathlib.Path(target).write_text(
        '#include "broker/io/http/console.h"\n' + "".join(arrays)
        + "const struct console_file console_files[] = {\n" + "".join(rows) + "{0}};\n"
        + f'const char console_security_policy[] = "{security_policy()}";\n')


if __name__ == "__main__":
    main(*sys.argv[1:])
