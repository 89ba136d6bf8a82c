# SPDX-License-Identifier: Apache-2.0
"""The tier `long`: jobs on a checkout of one commit, with stored results.

build/long/source is that checkout, so the working tree may change meanwhile. Each finished attempt
is a file build/long/COMMIT/JOB.N.json, with its output in JOB.N.txt. An interrupted attempt leaves
no result."""
import concurrent.futures
import dataclasses
import json
import pathlib
import re
import shutil
import subprocess
import sys
import time

from run_process import GRACE_S, ROOT, execute, locked, log_tail, report
from run_tiers import LANES, LAST_LANE, Job, lane_jobs

HOME = ROOT / "build/long"
SOURCE = HOME / "source"


@dataclasses.dataclass(frozen=True)
class Attempt:
    commit: str
    passed: bool
    ended: float  # seconds since 1970
    seconds: float
    cpu_seconds: float


def git(*words: str | pathlib.Path) -> str:
    done = subprocess.run(["git", *words], cwd=ROOT, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        sys.exit(f"tests/run: long needs a Git checkout: {done.stderr.strip()}")
    return done.stdout.strip()


def head_commit() -> str:
    return git("rev-parse", "HEAD")[:12]


def write_atomically(path: pathlib.Path, text: str) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    draft = path.with_suffix(".new")
    draft.write_text(text)
    draft.rename(path)


def read_attempts(job: Job, commit: str = "*") -> list[Attempt]:
    """Oldest first."""
    return sorted((Attempt(**json.loads(path.read_text()))
                   for path in HOME.glob(f"{commit}/{job.name}.*.json")), key=lambda a: a.ended)


def last_pass(job: Job) -> Attempt | None:
    return next((attempt for attempt in reversed(read_attempts(job)) if attempt.passed), None)


def first_seed(commit: str) -> str:
    """Drawn once for a commit, so that its jobs share no seed and a repeat has the same ones."""
    path = HOME / commit / "seed"
    if not path.exists():
        write_atomically(path, f"{int(time.time())}00000")
    return path.read_text()


def check_out_commit(commit: str) -> None:
    if not (SOURCE / ".git").exists():
        git("init", "--quiet", SOURCE)
    git("-C", SOURCE, "fetch", "--quiet", "--update-shallow", ROOT, "HEAD")
    git("-C", SOURCE, "checkout", "--quiet", "--force", "--detach", commit)


def run_job(job: Job, commit: str, niceness: int) -> Attempt:
    log = HOME / commit / f"{job.name}.{len(read_attempts(job, commit)) + 1}.txt"
    report(f"{job.name}: started; its output goes to {log.relative_to(ROOT)}")
    done = execute([SOURCE / "tests/run", "job", job.name], log, niceness=niceness,
                   env={"LEAT_TEST_FIRST_SEED": first_seed(commit)}, grace_s=2 * GRACE_S)
    text = log.read_text(errors="replace")
    passed = done.status == 0 and bool(re.search(r"^\d+ passed, 0 failed.*\n\Z", text, re.M))
    for failed in re.findall(r"^    \(all of it: (build/log/.*)\)$", text, re.M):
        copy = log.with_suffix("." + pathlib.Path(failed).name)
        shutil.copy(SOURCE / failed, copy)
        text = text.replace(failed, str(copy.relative_to(ROOT)))
    log.write_text(text)
    attempt = Attempt(commit, passed, time.time(), done.seconds, done.cpu_seconds)
    write_atomically(log.with_suffix(".json"), json.dumps(dataclasses.asdict(attempt)))
    report(f"{job.name}: " + (f"passed in {done.seconds / 60:.1f} min" if passed
                              else "FAILED" + log_tail(log)))
    return attempt


def run_lane(lane: str, due: list[Job], commit: str, budget_s: float) -> float:
    """Jobs whose last pass is oldest go first. One that is not expected to fit is left out.
    Returns what remains of the budget."""
    passes = {job: last_pass(job) for job in lane_jobs(lane) if job in due}
    for job, last in sorted(passes.items(), key=lambda row: row[1].ended if row[1] else 0):
        expected_s = last.seconds if last else job.minutes * 60
        if expected_s <= budget_s:
            budget_s -= run_job(job, commit, 10 if lane == "compute" else 0).seconds
        else:
            report(f"{job.name}: left out; it is expected to take {expected_s / 60:.1f} min")
    return budget_s


def run_jobs(jobs: list[Job], commit: str, budget_s: float, repeats: bool) -> None:
    """Runs those without a result for this commit; with `repeats`, all."""
    if git("status", "--porcelain", "--untracked-files=no"):
        report(f"Testing commit {commit}, without the uncommitted changes.")
    with locked(HOME / "lock"), concurrent.futures.ThreadPoolExecutor(len(LANES)) as pool:
        check_out_commit(commit)
        first_seed(commit)
        due = [job for job in jobs if repeats or not read_attempts(job, commit)]
        lanes = [pool.submit(run_lane, lane, due, commit, budget_s)
                 for lane in LANES if lane != LAST_LANE]
        run_lane(LAST_LANE, due, commit, min(lane.result() for lane in lanes))


def report_status(jobs: list[Job], commit: str) -> int:
    """Prints the table. The exit status is 0 only if every job has passed at this commit."""
    states = []
    report(f"\n{'job':22}{'at ' + commit:28}{'last passed':26}minutes  CPU minutes")
    for job in jobs:
        attempts, last = read_attempts(job, commit), last_pass(job)
        state = "not run" if not attempts else "passed" if attempts[-1].passed else "FAILED"
        states.append(state)
        if failures := sum(not attempt.passed for attempt in attempts[:-1]):
            state += f", {failures} failed before"
        report(f"{job.name:22}{state:28}" + ("never" if last is None else
               f"{last.commit} {time.strftime('%Y-%m-%d', time.localtime(last.ended))}"
               f"{last.seconds / 60:10.1f}{last.cpu_seconds / 60:13.1f}"))
    report(f"\njobs: {states.count('passed')} passed, {states.count('FAILED')} failed, "
           f"{states.count('not run')} not run")
    return 0 if set(states) == {"passed"} else 1
