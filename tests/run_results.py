# SPDX-License-Identifier: Apache-2.0
"""Counts the cases of a test program from its exit status and its output.

A program with a summary (check's "100%: Checks: 12, Failures: 0, Errors: 0" or unittest's
"Ran 9 tests") counts with its cases, any other as one."""
import dataclasses
import pathlib
import re

SKIPPED = 77  # the exit status of a program that did not run


@dataclasses.dataclass
class Counts:
    passed: int = 0
    failures: list[str] = dataclasses.field(default_factory=list)  # a reason for each case
    skips: list[str] = dataclasses.field(default_factory=list)


def parse_summary(text: str) -> tuple[int, int, int]:
    """Cases that were run, that failed and that were skipped."""
    run = failed = skipped = 0
    for checks, failures, errors in re.findall(
            r"^\d+%: Checks: (\d+), Failures: (\d+), Errors: (\d+)", text, re.M):
        run += int(checks)
        failed += int(failures) + int(errors)
    run += sum(map(int, re.findall(r"^Ran (\d+) tests? in ", text, re.M)))
    for what in re.findall(r"^(?:OK|FAILED|NO TESTS RAN) \((.*)\)$", text, re.M):
        failed += sum(map(int, re.findall(r"(?:failures|errors)=(\d+)", what)))
        skipped += sum(map(int, re.findall(r"skipped=(\d+)", what)))
    return run, failed, skipped


def first_failure(text: str) -> str:
    """The line that says best why a program failed: unittest's exception, check's assertion,
    a sanitizer's summary, or else the program's last line."""
    for pattern in (r"^(?:FAIL|ERROR): \w+ .*?^([\w.]+(?:Error|Expired)\b[^\n]*(?:\n[^\n]*){0,3})",
                    r"^(\S+:\d+:[FE]:[^\n]*)", r"^(SUMMARY: [^\n]*)"):
        if found := re.search(pattern, text, re.M | re.S):
            return " ".join(found[1].split())[:600]
    return text.strip().rpartition("\n")[2][:600] or "no output"


def skip_is_allowed(reason: str, is_strict: bool) -> bool:
    always, environment = (pathlib.Path(__file__).with_name("skips.txt").read_text()
                           .split("\n[environment]\n"))
    lines = always.splitlines() + ([] if is_strict else environment.splitlines())
    return any(re.search(line, reason) for line in lines if line and not line.startswith("#"))


def count_cases(status: int | None, text: str, *, needs_summary: bool, is_strict: bool) -> Counts:
    """`status` is None after a timeout. With `is_strict`, what the machine lacks is a failure."""
    counts = Counts()
    run, failed, skipped = parse_summary(text)
    if status == SKIPPED:
        skipped, reasons = 1, re.findall(r"NOT RUN: (.+)", text)
    else:
        reasons = re.findall(r"(?:^|\.\.\. )skipped ['\"](?:NOT RUN: )?(.+)['\"]$", text, re.M)
        counts.passed = max(run - failed - skipped, 0)
    if status not in (0, SKIPPED) or failed:
        ending = "timeout" if status is None else f"exit status {status}"
        counts.failures = [f"{ending}: {first_failure(text)}"] * max(failed, 1)
    elif run + skipped == 0 and needs_summary:
        counts.failures = ["it ended without the result of any case"]
    elif run + skipped == 0:
        counts.passed = 1
    for reason in (reasons + ["no reason given"] * skipped)[:skipped]:
        if skip_is_allowed(reason, is_strict):
            counts.skips.append(reason)
        else:
            counts.failures.append(f"skipped, which tests/skips.txt does not allow here: {reason}")
    return counts
