#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""libleat in other people's programs: the project in client/examples/project is copied out of the
tree, into a folder with a blank in its name, and built against libleat from git and against the one
that `meson install` leaves. Each program then publishes a record."""
import pathlib
import shlex
import shutil
import subprocess
import unittest

from leat_build import build
from leat_system import ROOT, SANITIZED, SystemTest, clean_environment, main

PROJECT = ROOT / "client/examples/project"
COMPILERS = {"gcc": ["-std=c11"],
             "g++": ["-xc++", "-std=c++20", "-Wno-missing-field-initializers"],
             "clang": ["-std=c11"], "clang++": ["-xc++", "-std=c++20"]}


@unittest.skipIf(SANITIZED, "a sanitized library is nothing to embed")
class Embedding(SystemTest):
    def setUp(self):
        super().setUp()
        self.place = pathlib.Path(self.directory) / "my projects"
        self.project = self.place / "greeter"
        shutil.copytree(PROJECT, self.project)
        self.offset = 0
        self.broker_here = self.broker()
        made = self.broker_here.leat("topic", "create", "t", "-p", "1")
        self.assertEqual(made.returncode, 0, made.stderr)

    def run_here(self, *command, **environment):
        done = subprocess.run([str(word) for word in command], cwd=self.project, text=True,
                              capture_output=True, timeout=500, check=False,
                              env=clean_environment(**environment))
        self.assertEqual(done.returncode, 0, done.stdout + done.stderr)
        return done.stdout

    def greets(self, program, **environment):
        said = self.run_here(program, self.broker_here.address, "t", "hello", **environment)
        self.assertEqual(said, f"t/0@{self.offset}\n")
        self.offset += 1

    def needs(self, program):
        """The shared libraries that it names itself."""
        lines = self.run_here("readelf", "-d", program).splitlines()
        return {line.split("[")[1].rstrip("]") for line in lines if "(NEEDED)" in line}


class FromGit(Embedding):
    def repository(self):
        """What somebody clones: these sources, as they are now."""
        clone = self.place / "leat"
        shutil.copytree(ROOT, clone, ignore=shutil.ignore_patterns("build", ".git", "build-*"))
        for command in (["init", "-q", "-b", "main"], ["add", "."],
                        ["-c", "user.name=x", "-c", "user.email=x", "commit", "-qm", "all"]):
            self.run_here("git", "-C", clone, *command)
        return clone

    def setUp(self):
        super().setUp()
        wrap = self.project / "subprojects/libleat.wrap"
        wrap.write_text(wrap.read_text().replace("ADDRESS", self.repository().as_uri()))
        # Whatever is installed on this machine is not what this is about.
        self.options = ["--wrap-mode=forcefallback", "-Dbuildtype=debug"]

    def install(self):
        """Everything that the parent installs, without its folders."""
        root = self.place / "root"
        self.run_here("meson", "install", "-C", "out", "--destdir", root)
        return {path.name: path for path in root.rglob("*") if not path.is_dir()}

    def test_it_becomes_part_of_a_program(self):
        self.run_here("meson", "setup", "out", *self.options, CC="gcc")
        self.run_here("ninja", "-j2", "-C", "out")
        files = self.install()
        self.assertEqual(list(files), ["greeter"])
        self.assertNotIn("libleat.so.0", self.needs(files["greeter"]))
        self.greets(files["greeter"])
        sources = self.project / "subprojects/libleat"
        self.assertTrue((sources / "broker").is_dir())
        built = {path.name for path in (self.project / "out/subprojects/libleat").iterdir()}
        self.assertEqual(built, {"client", "proto"})

    @unittest.skipUnless(shutil.which("clang++"), "clang++ is not here")
    def test_a_cpp_program_can_have_it_as_a_shared_library(self):
        recipe = self.project / "meson.build"
        recipe.write_text(recipe.read_text()
                          .replace("'c',", "'cpp', default_options: ['cpp_std=c++20'],")
                          .replace("greeter.c", "greeter.cpp"))
        (self.project / "greeter.c").rename(self.project / "greeter.cpp")
        self.run_here("meson", "setup", "out", *self.options,
                      "-Dlibleat:default_library=shared", CC="clang", CXX="clang++")
        self.run_here("ninja", "-j2", "-C", "out")
        files = self.install()
        self.assertEqual({name.split(".so")[0] for name in files}, {"greeter", "libleat"})
        self.assertIn("libleat.so.0", self.needs(files["greeter"]))
        self.greets(files["greeter"], LD_LIBRARY_PATH=str(files["libleat.so.0"].parent))


class Installed(Embedding):
    def setUp(self):
        super().setUp()
        self.root = pathlib.Path(self.directory) / "root"  # pkg-config escapes no blanks in it
        self.run_here("meson", "install", "-C", build(), "--no-rebuild", "--destdir", self.root)
        package, = self.root.rglob("libleat.pc")
        self.libraries = package.parents[1]
        self.packages = package.parent

    def flags(self, *options):
        said = self.run_here("pkg-config", *options, "libleat", PKG_CONFIG_PATH=str(self.packages),
                             PKG_CONFIG_SYSROOT_DIR=str(self.root))
        return shlex.split(said)

    def test_pkg_config_names_what_a_program_needs(self):
        for compiler, options in COMPILERS.items():
            if shutil.which(compiler) is None:
                continue
            with self.subTest(compiler=compiler):
                self.run_here(compiler, *options, "-Wall", "-Wextra", "-Wpedantic", "-Werror",
                              "greeter.c", "-o", compiler, *self.flags("--cflags", "--libs"))
                self.assertIn("libleat.so.0", self.needs(compiler))
                self.greets(self.project / compiler, LD_LIBRARY_PATH=str(self.libraries))

    def test_static_names_all_libraries(self):
        """Also those of the system are linked in: what is missing would be undefined."""
        self.run_here("gcc", "-static", "greeter.c", "-o", "whole",
                      *self.flags("--static", "--cflags", "--libs"))
        self.assertEqual(self.needs("whole"), set())
        self.greets(self.project / "whole")


if __name__ == "__main__":
    main()
