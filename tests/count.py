#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Turn meson's test log into one line per test case: `pass NAME`, `fail NAME`, `skip NAME`;
and one per program, `cpu SECONDS NAME`. A skip for a reason that skips.txt lacks is a failure.

A test program that prints a summary of its own (check's "100%: Checks: 12, Failures: 0,
Errors: 0" or unittest's "Ran 9 tests") counts with its cases, any other as one.
"""
import json
import pathlib
import re
import sys


def cases(text):
    """(run, failed, skipped) by the program's own words, or None if it has none."""
    run = failed = skipped = 0
    for checks, failures, errors in re.findall(
            r"^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)", text, re.M):
        run += int(checks)
        failed += int(failures) + int(errors)
    for ran in re.findall(r"^Ran (\d+) tests? in ", text, re.M):
        run += int(ran)
    for what in re.findall(r"^(?:OK|FAILED) \((.*)\)$", text, re.M):
        for kind, number in re.findall(r"(failures|errors|skipped)=(\d+)", what):
            if kind == "skipped":
                skipped += int(number)
            else:
                failed += int(number)
    return (run, failed, skipped) if run else None


def first_failure(text):
    """The line that says best why a program failed: unittest's exception, check's assertion,
    a sanitizer's summary, or else the program's first line."""
    for pattern in (r"^(?:FAIL|ERROR): \w+ .*?^([\w.]+(?:Error|Expired)\b[^\n]*(?:\n[^\n]*){0,3})",
                    r"^(\S+:\d+:[FE]:[^\n]*)", r"^(SUMMARY: [^\n]*)", r"(\S[^\n]*)"):
        if found := re.search(pattern, text, re.M | re.S):
            return " ".join(found[1].split())[:600]
    return "no output"


def skip_line(name: str, reason: str) -> str:
    listed = pathlib.Path(__file__).with_name("skips.txt").read_text().splitlines()
    if any(re.search(line, reason.removeprefix("NOT RUN: "))
           for line in listed if line and not line.startswith("#")):
        return f"skip {name}: {reason}"
    return f"fail {name}: skipped for a reason that tests/skips.txt does not allow: {reason}"


def main(path, build):
    try:
        lines = open(path, encoding="utf-8", errors="replace").read().splitlines()
    except FileNotFoundError:
        print(f"fail {build}: no test ran")
        return
    for line in lines:
        test = json.loads(line)
        name = f"{build}: {test['name']}"
        text = (test.get("stdout") or "") + (test.get("stderr") or "")
        for user, system in re.findall(r"^CPU: ([\d.]+) \+ ([\d.]+)$", text, re.M):
            print(f"cpu {float(user) + float(system):6.1f} {name}")
        if test["result"] == "SKIP":
            why = re.search(r"NOT RUN: (.+)", text)
            print(skip_line(name, why[1] if why else ""))
            continue
        good = test["result"] in ("OK", "EXPECTEDFAIL")
        run, failed, skipped = cases(text) or (1, 0 if good else 1, 0)
        if not good and failed == 0:
            failed = 1  # it crashed, or ran out of time, after its last word
        for _ in range(run - failed - skipped):
            print(f"pass {name}")
        for _ in range(failed):
            print(f"fail {name}: {test['result']}: {first_failure(text)}")
        reasons = re.findall(r"\.\.\. skipped ['\"](.+)['\"]$", text, re.M)
        for i in range(skipped):
            print(skip_line(name, reasons[i] if i < len(reasons) else ""))


if __name__ == "__main__":
    main(*sys.argv[1:])
