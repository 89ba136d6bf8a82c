#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""The time of each step of tests/system/cluster/test_thin_link.py."""
import pathlib
import sys
import time
from collections.abc import Callable

SYSTEM = pathlib.Path(__file__).resolve().parent.parent / "system"
sys.path[:0] = [str(SYSTEM), str(SYSTEM / "cluster")]
import test_thin_link
from leat_system import main


class ThinLink(test_thin_link.ThinLink):  # type: ignore[misc]
    def step(self, name: str, task: Callable[[], object]) -> None:
        began = time.monotonic()
        task()
        print(f"{name}: {time.monotonic() - began:.1f} s", flush=True)


if __name__ == "__main__":
    print(f"a transfer at the link's full rate: {test_thin_link.BYTES / test_thin_link.RATE:.1f} s")
    main()
