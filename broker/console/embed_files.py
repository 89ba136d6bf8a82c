#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""embed_files.py C FOLDER FILE...: writes a C file with what broker/io/http/console.h declares.

FOLDER has the libraries. If it is empty, npm gets them; if that fails, the console is one page
that says so, and the next build tries again."""
import base64
import gzip
import hashlib
import pathlib
import re
import sys

import libraries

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


def collect(target: pathlib.Path, folder: str, sources: tuple[str, ...]) -> dict[str, bytes]:
    depfile = target.with_suffix(".d")
    try:
        found = (libraries.read(pathlib.Path(folder)) if folder
                 else libraries.fetch(target.parent / "libraries"))
    except libraries.MissingError as missing:
        if folder:
            sys.exit(f"console_libraries={folder}: {missing}")
        print(f"warning: building without the console: {missing}", file=sys.stderr)
        depfile.write_text(f"{target}: console-libraries-are-missing\n")
        names = ", ".join(f"{name} {version}" for name, version in libraries.versions().items())
        page = (HERE / "missing.html").read_text().replace("@LIBRARIES@", names)
        return {"index.html": page.replace("@REASON@", str(missing)).encode()}
    depfile.write_text(f"{target}:\n")
    paths = [pathlib.Path(name).resolve() for name in sources]
    return {**{path.relative_to(HERE).as_posix(): path.read_bytes() for path in paths},
            **{f"vendor/{name}": data for name, data in found.items()}}


def main(target: str, folder: str, *sources: str) -> None:
    arrays, rows = [], []
    for number, (name, data) in enumerate(collect(pathlib.Path(target), folder, sources).items()):
        packed = gzip.compress(data, 9, mtime=0)
        arrays += [c_array(f"plain_{number}", data), c_array(f"gzip_{number}", packed)]
        path = "/" if name == "index.html" else f"/console/{name}"
        kind = TYPES[pathlib.PurePath(name).suffix]
        rows.append(f'{{"{path}", "{kind}", {{plain_{number}, {len(data)}}}, '
                    f"{{gzip_{number}, {len(packed)}}}}},\n")
    pathlib.Path(target).write_text(
        '#include "broker/io/http/console.h"\n' + "".join(arrays)
        + "const struct console_file console_files[] = {\n" + "".join(rows) + "{0}};\n"
        + f'const char console_security_policy[] = "{security_policy()}";\n')


if __name__ == "__main__":
    main(*sys.argv[1:])
