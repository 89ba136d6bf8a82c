# SPDX-License-Identifier: Apache-2.0
"""A minimal Debian in a folder, with a copy of these sources, for tests of the build.

debootstrap makes each release once, in build/roots, from the mirror that this machine's apt uses.
Tests work on copies, which are deleted afterwards. With LEAT_TEST_ROOTS=FOLDER all of it is kept in
that folder instead, so that the next run installs and compiles only what has changed; such a root
is no longer clean, and a package that is missing from deploy/packages may go unnoticed."""
import fcntl
import os
import pathlib
import platform
import re
import shutil
import ssl
import subprocess
import unittest

from leat_build import ROOT

CODENAMES = {12: "bookworm", 13: "trixie"}
KEPT = os.environ.get("LEAT_TEST_ROOTS")
HOME = pathlib.Path(KEPT).resolve() if KEPT else ROOT / "build/roots"
SOURCES = "/root/leat"
CERTIFICATES = "/etc/host-certificates.pem"
# How this machine reaches its mirror and PyPI. It is asked for npm's registry.
APT_OPTIONS = re.compile(r"^Acquire::(?:https?::Proxy|Check-Date|Check-Valid-Until)\b.*\n", re.M)
VARIABLES = ("http_proxy", "https_proxy", "no_proxy", "PIP_INDEX_URL")


def run(*command: str | pathlib.Path) -> str:
    """Run a command on this machine. It must succeed."""
    done = subprocess.run(command, capture_output=True, text=True, check=False, timeout=3600)
    assert done.returncode == 0, f"{command}: {done.stdout[-3000:]}{done.stderr[-3000:]}"
    return done.stdout


def mirror() -> list[str]:
    """The address from which apt gets this machine's release; none if it is no Debian mirror."""
    targets = run("apt-get", "indextargets", "--no-release-info", "--format",
                  "$(RELEASE) $(REPO_URI)")
    system = platform.freedesktop_os_release()
    if system["ID"] != "debian":
        return []
    return re.findall(rf"^{system['VERSION_CODENAME']} (https?://\S+)", targets, re.M)[:1]


def bootstrap(version: int) -> pathlib.Path:
    """The minimal system of this release. It is only ever copied."""
    base, new = HOME / f"debian-{version}", HOME / f"debian-{version}.new"
    HOME.mkdir(parents=True, exist_ok=True)
    with open(HOME / "lock", "w", encoding="ascii") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if base.is_dir():
            return base
        run(ROOT / "deploy/packages", "machine")
        run("rm", "-rf", new)
        # Its mounts end with the namespace, also if it is killed.
        run("unshare", "--mount", "debootstrap", "--variant=minbase", CODENAMES[version], new,
            *mirror())
        options = "".join(APT_OPTIONS.findall(run("apt-config", "dump")))
        (new / "etc/apt/apt.conf.d/90host").write_text(
            f'{options}Acquire::https::CAInfo "{CERTIFICATES}";\n')
        (new / "etc/dpkg/dpkg.cfg.d/90fast").write_text("force-unsafe-io\n")
        (new / "etc/hosts").write_text("127.0.0.1 localhost\n")
        if trusted := ssl.get_default_verify_paths().cafile:
            shutil.copyfile(trusted, new / CERTIFICATES[1:])
        return new.rename(base)


class Root:
    """A copy of a minimal Debian that has the sources in SOURCES, without their history."""

    def __init__(self, version: int, name: str) -> None:
        if os.getuid() != 0:
            raise unittest.SkipTest("NOT RUN: only root can run debootstrap")
        base = bootstrap(version)
        self.path = HOME / f"debian-{version}-{name}"
        self.sources = self.path / SOURCES[1:]
        self.close()  # what an interrupted run has left
        if not self.sources.is_dir():
            run("cp", "-aT", "--reflink=auto", base, self.path)
            self.sources.mkdir()
        self.copy_sources()

    def copy_sources(self) -> None:
        """Files keep their times, so a kept root compiles only those that have changed."""
        run("find", self.sources, "-mindepth", "1", "-maxdepth", "1", "!", "-name", "build",
            "-exec", "rm", "-rf", "{}", "+")
        for entry in ROOT.iterdir():
            if entry.name not in ("build", ".git") and not (entry / "build.ninja").exists():
                self.copy(entry)

    def copy(self, entry: pathlib.Path) -> None:
        """Put a file or folder of this machine into SOURCES."""
        run("cp", "-a", "--no-preserve=ownership", entry, self.sources)

    def run(self, script: str, *, network: bool = True, bind: pathlib.Path | None = None) -> str:
        """Run a script in SOURCES; each of its commands must succeed. Returns stdout and stderr.

        Without `network` it has a loopback device of its own and nothing else. The folder `bind`
        is visible under its own path. Processes and mounts end with the script."""
        variables = {name: os.environ[name] for name in VARIABLES if name in os.environ}
        if (self.path / CERTIFICATES[1:]).exists():
            variables["PIP_CERT"] = variables["NODE_EXTRA_CA_CERTS"] = CERTIFICATES
        if shutil.which("npm"):
            variables["npm_config_registry"] = run("npm", "config", "get", "registry").strip()
        done = subprocess.run(
            ["systemd-nspawn", "--quiet", "--register=no", "--keep-unit", "--as-pid2",
             "--console=pipe", "--link-journal=no", "--directory", self.path, "--chdir", SOURCES,
             "--resolv-conf=copy-host" if network else "--private-network",
             *([f"--bind-ro={bind}"] if bind else []),
             *(f"--setenv={name}={value}" for name, value in variables.items()),
             "bash", "-e", "-o", "pipefail", "-c", f"exec 2>&1\n{script}"],
            stdin=subprocess.DEVNULL, capture_output=True, text=True, errors="replace",
            check=False, timeout=4 * 3600)
        assert done.returncode == 0, (f"exit code {done.returncode} in {self.path.name}:\n"
                                      f"{script}\n{done.stdout[-100_000:]}{done.stderr}")
        return done.stdout

    def close(self) -> None:
        """Delete the copy, unless LEAT_TEST_ROOTS keeps it."""
        if not KEPT:
            run("rm", "-rf", "--one-file-system", self.path)
