#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Every C file compiles without a warning with gcc 12 to 15 and clang 14 to 19.

Each compiler runs in a Debian that has it (leat_root.py), with the flags of a release build and
-Werror. gcc 15 comes from conda-forge, if `micromamba` is installed. A compiler that cannot be
installed is skipped as NOT RUN.

clang only parses. Many of gcc's warnings come from its optimizer, so gcc compiles the product in
full and only parses the tests. gcc 14 compiles and links the whole tree, as tests/run does on
Debian 13."""
import json
import os
import pathlib
import platform
import shlex
import unittest

from leat_conda import conda_prefix
from leat_root import Root
from leat_system import main

BUILD = "build/warnings"
INSTALL = "DEBIAN_FRONTEND=noninteractive apt-get install -qy --no-install-recommends"


def ninja_file(entries: list[dict[str, str]], name: str, compiler: list[str]) -> str:
    """The commands of compile_commands.json, for another compiler. A file that has passed gets a
    stamp, and is compiled again only when it or one of its headers changes."""
    text = (f"builddir = {name}\nrule check\n  description = {name} $in\n"
            "  command = $compile -MD -MF $out.d && touch $out\n  depfile = $out.d\n  deps = gcc\n")
    for entry in entries:
        words = shlex.split(entry["command"])
        flags = [word for word in words[1:words.index("-MD")] if "diagnostics-color" not in word]
        assert "-Werror" in flags, entry
        optimized = name.startswith("gcc") and not entry["output"].startswith("tests/")
        depth = ["-S", "-o", "-"] if optimized else ["-fsyntax-only"]
        command = shlex.join([*compiler, *flags, *depth, entry["file"]]).replace("$", "$$")
        text += (f"build {name}/{entry['output']}.passed: check {entry['file']}\n"
                 f"  compile = >/dev/null {command}\n")
    return text


class Compilers(unittest.TestCase):
    version: int
    root: Root

    @classmethod
    def setUpClass(cls) -> None:
        cls.root = Root(cls.version, "compilers")
        cls.addClassCleanup(cls.root.close)
        cls.root.run(f"""
            deploy/packages test
            [ -f {BUILD}/build.ninja ] || meson setup {BUILD} -Dtests=enabled -Dwerror=true
            ninja -C {BUILD} build.ninja
            ninja -C {BUILD} $(ninja -C {BUILD} --quiet -t targets all |
                               sed -n 's/\\(\\.[ch]\\): CUSTOM_COMMAND.*/\\1/p')""")

    def compiles(self, name: str, compiler: list[str], bind: pathlib.Path | None = None) -> None:
        build = self.root.sources / BUILD
        entries = json.loads((build / "compile_commands.json").read_text())
        self.assertIn("../../storage/store/log/log.c", [entry["file"] for entry in entries])
        (build / f"{name}.ninja").write_text(ninja_file(entries, name, compiler))
        # sed drops the commands: they are long, and the compiler's message names the file.
        self.root.run(f"ninja -C {BUILD} -f {name}.ninja --quiet -k 0 -j {os.cpu_count()} |"
                      " sed '/^>.dev.null /d; /^FAILED: /d'", network=False, bind=bind)

    def from_debian(self, name: str) -> None:
        try:
            self.root.run(f"{INSTALL} {name}")
        except AssertionError as error:
            print(error)
            self.skipTest(f"NOT RUN: {name} cannot be installed on Debian {self.version}")
        self.compiles(name, [name])

    def from_conda_forge(self, major: int) -> None:
        name, cpu = f"gcc-{major}", platform.machine()
        gcc = f"{cpu}-conda-linux-gnu-gcc"
        package = f"gcc_impl_linux-{'64' if cpu == 'x86_64' else cpu}={major}"
        prefix = conda_prefix(name, gcc, package)
        # Debian's headers instead of those that come with the compiler.
        headers = ["--sysroot=/", f"-idirafter/usr/include/{cpu}-linux-gnu"]
        self.compiles(name, [f"{prefix}/bin/{gcc}", *headers], bind=prefix)


class Debian12(Compilers):
    version = 12

    def test_gcc_12(self) -> None:
        self.from_debian("gcc-12")

    def test_clang_14(self) -> None:
        self.from_debian("clang-14")

    def test_clang_15(self) -> None:
        self.from_debian("clang-15")

    def test_clang_16(self) -> None:
        self.from_debian("clang-16")


class Debian13(Compilers):
    version = 13

    def test_gcc_13(self) -> None:
        self.from_debian("gcc-13")

    def test_gcc_14(self) -> None:
        self.assertEqual(self.root.run("cc -dumpversion"), "14\n")
        self.root.run(f"ninja -C {BUILD} --quiet -k 0 -j {os.cpu_count()} | sed '/^cc /d'")

    def test_gcc_15(self) -> None:
        self.from_conda_forge(15)

    def test_clang_17(self) -> None:
        self.from_debian("clang-17")

    def test_clang_18(self) -> None:
        self.from_debian("clang-18")

    def test_clang_19(self) -> None:
        self.from_debian("clang-19")


if __name__ == "__main__":
    main()
