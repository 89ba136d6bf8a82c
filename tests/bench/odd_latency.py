#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Searches for requests that delay another client by more than 0.5 s:

    odd_latency.py [gateway] [OPTION...]

Runs tests/odd/odd.py, or tests/odd/gateway.py, with these options. Use it for --replay, too.
"""
import pathlib
import runpy
import sys

TESTS = pathlib.Path(__file__).resolve().parent.parent
sys.path[:0] = [str(TESTS / "odd"), str(TESTS / "system")]
import watch

if __name__ == "__main__":
    watch.WAIT_S = 0.5
    program = sys.argv.pop(1) if sys.argv[1:2] == ["gateway"] else "odd"
    runpy.run_path(str(TESTS / f"odd/{program}.py"), run_name="__main__")
