#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The container image is built, unpacked, and run in namespaces of its own as an engine would:
its user, its files, its port 9092, and nothing of this machine's but the kernel."""
import hashlib
import json
import os
import pathlib
import signal
import subprocess
import tarfile
import time
import unittest

from leat_build import build
from leat_system import ROOT, SystemTest, main, until

PROGRAM = build() / "deploy/archive/leat-static"
ISOLATED = ["unshare", "--net", "--mount", "--pid", "--fork", "--kill-child"]


def may_isolate():
    return subprocess.run([*ISOLATED, "true"], capture_output=True).returncode == 0


class Container:
    """What an engine makes of an image."""

    def __init__(self, image, directory):
        self.root = directory / "root"
        self.log_path = directory / "container.log"
        with tarfile.open(image) as tar:
            def read(name):
                return tar.extractfile(name).read()

            def blob(of):
                data = read("blobs/" + of["digest"].replace(":", "/"))
                assert of["digest"] == "sha256:" + hashlib.sha256(data).hexdigest()
                return data

            manifest = json.loads(blob(json.loads(read("index.json"))["manifests"][0]))
            self.config = json.loads(blob(manifest["config"]))["config"]
            for layer in manifest["layers"]:
                path = directory / "layer.tar.gz"
                path.write_bytes(blob(layer))
                with tarfile.open(path) as files:
                    files.extractall(self.root, numeric_owner=True)
        for name in ("proc", "dev"):
            (self.root / name).mkdir()

    def start(self, *args, **env):
        variables = [f"{name}={value}" for name, value in env.items()]
        script = ('ip link set lo up && mount -t proc proc "$0/proc" && mount --bind /dev "$0/dev"'
                  ' && exec chroot --userspec="$1" --groups= "$0" "${@:2}"')
        with open(self.log_path, "wb") as log:
            self.engine = subprocess.Popen(
                [*ISOLATED, "env", "-i", f"PATH={os.environ['PATH']}", *variables, "bash", "-c",
                 script, str(self.root), self.config["User"], *self.config["Entrypoint"], *args],
                stdin=subprocess.DEVNULL, stdout=log, stderr=log)
        children = pathlib.Path(f"/proc/{self.engine.pid}/task/{self.engine.pid}/children")
        self.pid = int(until(children.read_text).split()[0])

    def log(self):
        return [json.loads(line) for line in self.log_path.read_text().splitlines()]

    def run(self, *command, **more):
        """As `docker exec` does."""
        user, group = self.config["User"].split(":")
        return subprocess.run(
            ["nsenter", "-t", str(self.pid), "-n", "-m", "-p", "-r", "-w", "-S", user, "-G", group,
             *command], capture_output=True, text=True, timeout=60, env={"PATH": "/usr/bin"},
            **more)

    def is_healthy(self):
        return self.run(*self.config["Healthcheck"]["Test"][1:]).returncode == 0

    def stop(self):
        """The exit status, and how long it took."""
        began = time.monotonic()
        os.kill(self.pid, getattr(signal, self.config["StopSignal"]))
        return self.engine.wait(40), time.monotonic() - began


@unittest.skipUnless(PROGRAM.exists(), "NOT RUN: this build has no static program")
@unittest.skipUnless(may_isolate(), "NOT RUN: namespaces need root")
class Image(SystemTest):
    def image(self):
        """Built twice from one archive: the same bytes."""
        out = pathlib.Path(self.directory)
        subprocess.run([ROOT / "deploy/archive/build", "--build", build(), "--out", out],
                       check=True, capture_output=True)
        archive = next(out.glob("leat-*.tar.gz"))
        self.assertLess(archive.stat().st_size, 8_000_000)
        images = []
        for _ in range(2):
            done = subprocess.run([ROOT / "deploy/image/build", archive], check=True, text=True,
                                  capture_output=True)
            images.append(pathlib.Path(done.stdout.split()[0]).read_bytes())
        self.assertEqual(*images)
        return done.stdout.split()[0]

    def leat(self, container, *args, **more):
        done = container.run("leat", *args, **more)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout

    def start(self, container, *args, **env):
        container.start(*args, **env)
        self.addCleanup(container.engine.kill)
        until(container.is_healthy, 30, "a healthy container")

    def test_it_works_at_once_and_keeps_its_data(self):
        container = Container(self.image(), pathlib.Path(self.directory))
        self.start(container)
        self.assertEqual(container.log()[0]["event"], "broker.open")  # nobody has to log in
        status = pathlib.Path(f"/proc/{container.pid}/status").read_text()
        self.assertRegex(status, r"Uid:\s10001\s10001\s10001")
        self.assertRegex(status, r"CapEff:\s0+\n")

        self.leat(container, "topic", "create", "t")
        self.leat(container, "produce", "t", input="kept\n")
        self.assertIn("localhost:9092", self.leat(container, "broker", "list"))
        self.leat(container, "config", "set", "advertise=localhost:19092")
        until(lambda: "localhost:19092" in container.run("leat", "broker", "list").stdout)
        self.leat(container, "config", "unset", "advertise")

        code, took_s = container.stop()
        self.assertEqual(code, 0, container.log())
        print(f"stopped in {took_s:.2f} s")
        self.start(container, LEAT_ADVERTISE="127.0.0.1:9092")
        self.assertEqual(self.leat(container, "consume", "t", "-e"), "kept\n")
        self.assertIn("127.0.0.1:9092", self.leat(container, "broker", "list"))
        self.assertEqual(container.stop()[0], 0)


if __name__ == "__main__":
    main()
