# SPDX-License-Identifier: Apache-2.0
"""Debian 13's libraries for one architecture, unpacked in a folder, whichever Debian this is.

The static program contains them, so they must be ones that upstream still maintains."""
import pathlib
import platform
import re
import shutil
import subprocess

CODENAME = "trixie"
KEYRING = "/usr/share/keyrings/debian-archive-keyring.gpg"


def output(*command: str | pathlib.Path) -> str:
    return subprocess.run(command, check=True, text=True, stdout=subprocess.PIPE).stdout


def sources(kind: str) -> str:
    """This machine's mirrors, with their updates and security updates."""
    host = platform.freedesktop_os_release().get("VERSION_CODENAME")
    targets = output("apt-get", "indextargets", "--no-release-info", "--format",
                     "$(RELEASE) $(COMPONENT) $(REPO_URI)")
    found = re.findall(rf"^{host}(|-updates|-security) main (\S+)$", targets, re.M)
    mirrors = {"-security": "http://deb.debian.org/debian-security/", **dict(reversed(found))}
    if "" not in mirrors:
        raise SystemExit("deploy/archive/build: apt has no Debian mirror")
    return "".join(f"{kind} [signed-by={KEYRING}] {uri} {CODENAME}{suffix} main\n"
                   for suffix, uri in mirrors.items())


def private_apt(folder: pathlib.Path, arch: str, source_list: str) -> list[str]:
    """The command of an apt-get that has its state in `folder`, with up-to-date lists."""
    for part in ("lists/partial", "cache/archives/partial"):
        (folder / part).mkdir(parents=True, exist_ok=True)
    (folder / "status").touch()
    (folder / "sources.list").write_text(source_list)
    options = {"APT::Architecture": arch, "APT::Architectures": arch, "APT::Sandbox::User": "root",
               "APT::Default-Release": "", "Dir::Etc::SourceList": folder / "sources.list",
               "Dir::Etc::SourceParts": "-", "Dir::State::Lists": folder / "lists",
               "Dir::State::status": folder / "status", "Dir::Cache": folder / "cache"}
    apt = ["apt-get", "-qq", *(f"-o{name}={value}" for name, value in options.items())]
    output(*apt, "--error-on=any", "update")
    return apt


def unpack_source(folder: pathlib.Path, package: str) -> pathlib.Path:
    """The tree of a source package, with Debian's patches."""
    apt = private_apt(folder, output("dpkg", "--print-architecture").strip(), sources("deb-src"))
    subprocess.run([*apt, "--download-only", "source", package], check=True, cwd=folder,
                   stdout=subprocess.DEVNULL)
    # apt has checked the files against the mirror's signed index.
    output("dpkg-source", "--no-check", "-x", next(folder.glob("*.dsc")), folder / "source")
    return folder / "source"


def update(folder: pathlib.Path, arch: str, packages: list[str]) -> bool:
    """Puts the newest versions into folder/root. True if that has changed anything."""
    apt = private_apt(folder, arch, sources("deb"))
    wanted, complete = output(*apt, "--print-uris", "download", *packages), folder / "complete"
    if complete.exists() and complete.read_text() == wanted:
        return False
    complete.unlink(missing_ok=True)
    for part in ("debs", "root"):
        shutil.rmtree(folder / part, ignore_errors=True)
    (folder / "debs").mkdir()
    subprocess.run([*apt, "download", *packages], check=True, cwd=folder / "debs")
    for package in sorted((folder / "debs").iterdir()):
        output("dpkg-deb", "-x", package, folder / "root")
    complete.write_text(wanted)
    return True


def version(folder: pathlib.Path, package: str) -> str:
    return output("dpkg-deb", "-f", next(folder.glob(f"debs/{package}_*")), "Version").strip()
