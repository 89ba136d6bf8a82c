# SPDX-License-Identifier: Apache-2.0
"""An emulated cloud volume: ext4 on a loop device on tests/bench/volume. It needs root."""
import contextlib
import os
import pathlib
import subprocess
import time
from collections.abc import Iterator
from typing import NamedTuple

from leat_build import built


class Limits(NamedTuple):
    """See tests/support/volume_limits.h."""
    latency_us: int
    operations: int
    bytes_per_second: int
    refill_us: int = 0


CLOUD = Limits(900, 3000, 125 * 10**6)
QUOTA = Limits(50, 3000, 500 * 10**6, 100_000)  # quick until its operations are used up
SIZE_GB = 8
UNMOUNT_S = 60


def run(*command: object) -> str:
    return subprocess.run(list(map(str, command)), check=True, stdout=subprocess.PIPE, text=True,
                          timeout=300).stdout.strip()


def unmount(path: pathlib.Path) -> None:
    """A killed process or a detached loop device releases its files a little later."""
    deadline = time.monotonic() + UNMOUNT_S
    while subprocess.run(["umount", path], capture_output=True).returncode:
        if time.monotonic() > deadline:
            raise SystemExit(f"{path} is still in use")
        time.sleep(0.1)


class Volume:
    def __init__(self, path: pathlib.Path, device: pathlib.Path) -> None:
        self.path, self.device = path, device

    def written(self) -> tuple[int, int]:
        """Operations and bytes so far."""
        fields = (self.device / "stat").read_text().split()
        return int(fields[4]), int(fields[6]) * 512


@contextlib.contextmanager
def mounted(path: pathlib.Path, limits: Limits = CLOUD) -> Iterator[Volume]:
    """A new volume at `path`. No process may use it at the end."""
    shown = path.with_suffix(".fuse")
    path.mkdir(parents=True)
    shown.touch()
    with contextlib.ExitStack() as stack:
        # In memory, because the writeback of a file stalls the volume for seconds.
        memory = os.memfd_create("volume")
        stack.callback(os.close, memory)
        image = f"/proc/{os.getpid()}/fd/{memory}"
        run("mkfs.ext4", "-q", "-E", "lazy_itable_init=0,lazy_journal_init=0", image,
            f"{SIZE_GB}G")
        server = stack.enter_context(subprocess.Popen(
            [built("tests/bench/volume"), shown, image, *map(str, limits)], stdout=subprocess.PIPE))
        if not (server.stdout and server.stdout.readline()):
            raise SystemExit("the emulated volume needs root, FUSE and loop devices")
        stack.callback(unmount, shown)
        loop = run("losetup", "--find", "--show", "--direct-io=on", "--sector-size=4096", shown)
        stack.callback(run, "losetup", "--detach", loop)
        run("mount", "-o", "discard", loop, path)
        stack.callback(unmount, path)
        yield Volume(path, pathlib.Path("/sys/block") / pathlib.Path(loop).name)
