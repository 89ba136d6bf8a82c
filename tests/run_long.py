# SPDX-License-Identifier: Apache-2.0
"""The tier `long`: jobs on a checkout of one commit, with stored results.

build/long/source is that checkout, so the working tree may change meanwhile. Each finished attempt
is a file build/long/COMMIT/JOB.N.json, with its output in JOB.N.txt. An interrupted attempt leaves
no result. A result holds for every commit at which the job has the same inputs (run_inputs.py)."""
import concurrent.futures
import dataclasses
import json
import pathlib
import re
import shutil
import time

from run_inputs import git, inputs_hash
from run_process import GRACE_S, ROOT, execute, locked, log_tail, report
from run_tiers import LANES, Job, lane_jobs
from run_trees import log_path

HOME = ROOT / "build/long"
SOURCE = HOME / "source"


@dataclasses.dataclass(frozen=True)
class Attempt:
    commit: str
    passed: bool
    ended: float  # seconds since 1970
    seconds: float
    cpu_seconds: float
    tests: list[str] = dataclasses.field(default_factory=list)  # their files
    inputs: str = ""  # the hash


def tests_list(job: Job) -> pathlib.Path:
    """Where `tests/run job` lists the files of the job's tests, relative to its checkout."""
    return log_path(f"tests of {job.name}").relative_to(ROOT)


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


def valid_attempts(job: Job, commit: str) -> list[Attempt]:
    """Those that had the inputs of this commit, oldest first."""
    return [a for a in read_attempts(job) if a.inputs == inputs_hash(commit, *a.tests)]


def last_pass(job: Job) -> Attempt | None:
    return next((attempt for attempt in reversed(read_attempts(job)) if attempt.passed), None)


def first_seed(commit: str) -> str:
    """Drawn once for a commit, so that its jobs share no seed."""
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
    earlier, listed = valid_attempts(job, commit), SOURCE / tests_list(job)
    seed = first_seed(earlier[0].commit if earlier else commit)  # a repeat has the same seeds
    listed.unlink(missing_ok=True)
    done = execute([SOURCE / "tests/run", "job", job.name], log, niceness=niceness,
                   env={"LEAT_TEST_FIRST_SEED": seed}, grace_s=2 * GRACE_S)
    text = log.read_text(errors="replace")
    passed = done.status == 0 and bool(re.search(r"^\d+ passed, 0 failed.*\n\Z", text, re.M))
    for failed in re.findall(r"^    \(all of it: (build/log/.*)\)$", text, re.M):
        copy = log.with_suffix("." + pathlib.Path(failed).name)
        shutil.copy(SOURCE / failed, copy)
        text = text.replace(failed, str(copy.relative_to(ROOT)))
    log.write_text(text)
    tests = listed.read_text().splitlines() if listed.exists() else []
    attempt = Attempt(commit, passed, time.time(), done.seconds, done.cpu_seconds, tests,
                      inputs_hash(commit, *tests))
    write_atomically(log.with_suffix(".json"), json.dumps(dataclasses.asdict(attempt)))
    report(f"{job.name}: " + (f"passed in {done.seconds / 60:.1f} min" if passed
                              else "FAILED" + log_tail(log)))
    return attempt


def run_lane(lane: str, due: list[Job], commit: str, budget_s: float) -> None:
    """Jobs whose last pass is oldest go first. One that is not expected to fit is left out."""
    passes = {job: last_pass(job) for job in lane_jobs(lane) if job in due}
    for job, last in sorted(passes.items(), key=lambda row: row[1].ended if row[1] else 0):
        expected_s = last.seconds if last else job.minutes * 60
        if expected_s <= budget_s:
            budget_s -= run_job(job, commit, 10 if lane == "compute" else 0).seconds
        else:
            report(f"{job.name}: left out; it is expected to take {expected_s / 60:.1f} min")


def run_jobs(jobs: list[Job], commit: str, budget_s: float, repeats: bool) -> None:
    """Runs those without a valid result; with `repeats`, all."""
    if git("status", "--porcelain", "--untracked-files=no"):
        report(f"Testing commit {commit}, without the uncommitted changes.")
    with locked(HOME / "lock"), concurrent.futures.ThreadPoolExecutor(len(LANES)) as pool:
        check_out_commit(commit)
        first_seed(commit)
        due = [job for job in jobs if repeats or not valid_attempts(job, commit)]
        for running in [pool.submit(run_lane, lane, due, commit, budget_s) for lane in LANES]:
            running.result()


def report_status(jobs: list[Job], commit: str) -> int:
    """Prints the table. The exit status is 0 only if every job has passed with these inputs."""
    states = []
    report(f"\n{'job':22}{'at ' + commit:28}{'last passed':26}minutes  CPU minutes")
    for job in jobs:
        attempts, last = valid_attempts(job, commit), last_pass(job)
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
