#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The libraries inside Leat's programs, as CycloneDX 1.5.

`sbom.py VERSION ARCH` prints the list for Debian packages that are built on this machine. It leaves
out their shared libraries, which are packages of their own."""
import json
import pathlib
import subprocess
import sys
import urllib.parse

ROOT = pathlib.Path(__file__).resolve().parents[2]
# Debian's packages of all that the static program links, and their licences.
PARTS = {"libssl-dev": "Apache-2.0", "libevent-dev": "BSD-3-Clause",
         "libprotobuf-c-dev": "BSD-2-Clause", "liblz4-dev": "BSD-2-Clause",
         "zlib1g-dev": "Zlib", "libzstd-dev": "BSD-3-Clause", "liburing-dev": "MIT",
         "libjansson-dev": "MIT", "libllhttp-dev": "MIT", "libpcre2-dev": "BSD-3-Clause",
         "libwslay-dev": "MIT", "libxxhash-dev": "BSD-2-Clause", "libc6-dev": "LGPL-2.1-or-later"}
LLHTTP_SOURCE = "node-llhttp"
# The console's libraries, by their names in npm.
CONSOLE_PARTS = {"htm": "Apache-2.0", "preact": "MIT", "uplot": "MIT"}


def installed_versions(arch: str) -> dict[str, str]:
    """Of PARTS on this machine. Debian 12 has only llhttp's source, which meson.build compiles,
    and its LZ4 contains xxHash."""
    names = {package: f"{package}:{arch}" for package in PARTS}
    if not pathlib.Path("/usr/include/llhttp.h").exists():
        del names["libllhttp-dev"], names["libxxhash-dev"]
        names[LLHTTP_SOURCE] = LLHTTP_SOURCE
    return {package: subprocess.check_output(["dpkg-query", "-W", "-f", "${Version}", name],
                                             text=True) for package, name in names.items()}


def component(name: str, version: str, licence: str, purl: str) -> dict[str, object]:
    return {"type": "library", "name": name, "version": version, "purl": purl,
            "licenses": [{"license": {"id": licence}}]}


def sbom(version: str, arch: str, packages: dict[str, str]) -> str:
    """`packages` has the version of each Debian package that is compiled in."""
    licences = {**PARTS, LLHTTP_SOURCE: PARTS["libllhttp-dev"]}
    whole = component("leat", version, "Apache-2.0", f"pkg:generic/leat@{version}?arch={arch}")
    parts = [component(name, found, licences[name],
                       f"pkg:deb/debian/{name}@{urllib.parse.quote(found, ':')}?arch={arch}")
             for name, found in packages.items()]
    pins = json.loads((ROOT / "broker/console/package.json").read_text())["dependencies"]
    parts += [component(name, pins[name], licence, f"pkg:npm/{name}@{pins[name]}")
              for name, licence in CONSOLE_PARTS.items()]
    return json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.5", "version": 1,
                       "metadata": {"component": {**whole, "type": "application"}},
                       "components": parts}, indent=1) + "\n"


if __name__ == "__main__":
    inside = {name: found for name, found in installed_versions(sys.argv[2]).items()
              if name == LLHTTP_SOURCE}
    print(sbom(sys.argv[1], sys.argv[2], inside), end="")
