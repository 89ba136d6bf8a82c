#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mutate random conditions and statements, and count how many the tests kill.

All mutants are compiled into one copy of the tree, in build/mutate, and switched on one at a
time. A run without any shows which test functions each mutant can affect. Those are then run
until one fails, leaks memory or hangs: unit tests, crash sweeps, simulations, the cheapest
first. The exit status is 1 if fewer are killed than subjects.py requires, with --only if any
survives, and if a test fails without a mutant.

--part K/N tests every Nth mutant of the sample and stores the verdicts. Part N/N judges the
whole sample, and first tests any mutant that has no verdict for the same test programs. An
earlier part fails if its survivors alone are too many for the whole sample."""
import argparse
import collections
import concurrent.futures
import fcntl
import hashlib
import json
import math
import os
import pathlib
import re
import sys
import tempfile
from collections.abc import Callable
from typing import NamedTuple, TypeVar, cast

import mutants
import runner
import subjects
from mutants import Mutant
from runner import Inconclusive, Trial
from scratch import HERE, ROOT, Scratch

SWEEP_SEEDS = range(1, 5)
# CPU seconds that a stage may spend on one mutant. The file's own unit test comes on top.
STAGE_CPU_S = {"unit": 6.0, "sweep": 3.0, "simulator": 3.0}
OWN_FOLDER_WEIGHT = 10  # tests of the mutant's folder rank as if they were so much cheaper

T = TypeVar("T")


class Verdict(NamedTuple):
    is_killed: bool
    how: str


def file_digest(path: str | pathlib.Path) -> str:
    return hashlib.sha256(pathlib.Path(path).read_bytes()).hexdigest()


def stored(folder: pathlib.Path, key: str, compute: Callable[[], T], *, reuse: bool = True) -> T:
    """The result of `compute`, kept as JSON. The key must cover all that it depends on."""
    path = folder / "results" / hashlib.sha256(key.encode()).hexdigest()
    if not (reuse and path.exists()):
        path.parent.mkdir(exist_ok=True)
        path.with_suffix(".new").write_text(json.dumps(compute()))
        path.with_suffix(".new").replace(path)
    return cast(T, json.loads(path.read_text()))


def run_unmutated(trial: Trial, folder: pathlib.Path, **environment: str) -> runner.Outcome:
    outcome = runner.run(trial, folder, environment)
    if outcome.failure is not None:
        raise Inconclusive(
            f"without a mutant, {outcome.failure} in {trial}\n{outcome.output[-600:]}")
    return outcome


def list_trials(program: str, source: str, folder: pathlib.Path) -> list[Trial]:
    listing = run_unmutated(Trial("unit", [program], {"MUTANT_TEST": "?"}), folder).output
    trials = []
    for name in dict.fromkeys(re.findall(r"^test function (\w+)", listing, re.M)):
        only = {"MUTANT_TEST": name}
        body = source.partition(f"START_TEST({name})")[2].partition("END_TEST")[0]
        if "SWEEP_SEED" in source and "sweep(" in body:
            trials += [Trial("sweep", [program],
                             {**only, "SWEEP_SEED": str(seed), "SWEEP_SEEDS": str(seed)})
                       for seed in SWEEP_SEEDS]
        else:
            trials.append(Trial("unit", [program], only))
    if not trials:
        raise Inconclusive(f"{program} lists no test function")
    return trials


def measure(trial: Trial, folder: pathlib.Path) -> tuple[float, list[int]]:
    """Its CPU seconds without a mutant, and the mutants that would change what it does."""
    with tempfile.NamedTemporaryFile("r", dir=folder) as report:
        return run_unmutated(trial, folder, MUTANT_REPORT=report.name).cpu_s, [*map(int, report)]


def plan(number: int, mutant: Mutant, trials: list[Trial], effort: float) -> list[Trial]:
    own_program = f"test_{pathlib.Path(mutant.file).stem}"
    own_folder = f"/tests/unit/{os.path.dirname(mutant.file)}/"
    affected = sorted((t for t in trials if number in t.notices), key=lambda t: t.cpu_s / (
        OWN_FOLDER_WEIGHT if own_folder in t.command[0] else 1))
    planned = []
    for stage, cpu_s in STAGE_CPU_S.items():
        left = cpu_s * effort
        for trial in (t for t in affected if t.stage == stage):
            is_own = os.path.basename(trial.command[0]) == own_program
            if is_own or left > 0:
                planned.append(trial)
                left -= 0 if is_own else trial.cpu_s
    return planned


def confirmed_failure(number: int, trial: Trial, folder: pathlib.Path) -> str | None:
    """A failure counts only if the test then passes without the mutant, and fails again with
    it. That rules out an unstable test, and a machine that is short of memory or space."""
    limit = {"MUTANT_CPU_S": str(math.ceil(1 + 5 * trial.cpu_s))}
    mutated = {**limit, "MUTANT_ON": str(number)}
    if runner.run(trial, folder, mutated).failure is None:
        return None
    run_unmutated(trial, folder, **limit)
    return runner.run(trial, folder, mutated).failure


def judge(number: int, mutant: Mutant, trials: list[Trial], effort: float,
          folder: pathlib.Path) -> Verdict:
    planned = plan(number, mutant, trials, effort)
    for trial in planned:
        if failure := confirmed_failure(number, trial, folder):
            return Verdict(True, f"{failure} in {trial.stage}: {trial}")
    affected = sum(number in t.notices for t in trials)
    return Verdict(False, f"passed {len(planned)} of {affected} tests")


def part_numbers(count: int, part: int, parts: int) -> dict[int, bool]:
    """The mutants that a part reports, and whether each may have a stored verdict."""
    own = range(part - 1, count, parts)
    return {number: number not in own for number in (range(count) if part == parts else own)}


def meets_threshold(verdicts: list[Verdict], count: int, killed_min_percent: int) -> bool:
    """Whether a sample of `count` mutants may have the survivors among these."""
    survivors = sum(not verdict.is_killed for verdict in verdicts)
    return bool(verdicts) and 100 * (count - survivors) >= killed_min_percent * count


def score(verdicts: list[Verdict]) -> str:
    killed = sum(verdict.is_killed for verdict in verdicts)
    return f"{killed} of {len(verdicts)} killed ({killed / len(verdicts):.1%})"


def print_scores(verdicts: dict[Mutant, Verdict], paths: tuple[str, ...]) -> None:
    kills = collections.Counter(v.how.partition(":")[0] for v in verdicts.values() if v.is_killed)
    print(", ".join(f"{count} by a {how}" for how, count in kills.most_common()))
    by_path: dict[str, list[Verdict]] = collections.defaultdict(list)
    for mutant, verdict in verdicts.items():
        by_path[mutant.file if mutant.file in paths else os.path.dirname(mutant.file)] += [verdict]
    for path, own in by_path.items():
        print(f"{path}: {score(own)}")
    print(f"{score([*verdicts.values()])} in {sum(os.times()[:4]) / 60:.1f} CPU minutes")


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--subject", choices=subjects.SUBJECTS, default="storage",
                        help="what to mutate (storage)")
    parser.add_argument("--count", type=int, help="mutants to draw (see subjects.py)")
    parser.add_argument("--seed", type=int, default=1, help="which ones (1)")
    parser.add_argument("--part", default="1/1", metavar="K/N", help="one part of the sample")
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME",
                        help="these mutants instead, named as in the brackets of a report")
    parser.add_argument("--effort", type=float, default=1,
                        help="multiplies the CPU time that one mutant may take")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="processes at a time")
    parser.add_argument("--verbose", action="store_true", help="print killed mutants too")
    options = parser.parse_args()
    if options.only or options.count is None:
        options.count = len(set(options.only)) or subjects.SUBJECTS[options.subject].count
    if not 0 < options.count <= 16384:  # MUTANTS_MAX
        parser.error("--count must be from 1 to 16384")
    part = re.fullmatch(r"(\d+)/(\d+)", options.part)
    if part is None or not 1 <= int(part[1]) <= int(part[2]) <= options.count:
        parser.error("--part must be K/N with 1 <= K <= N <= the number of mutants")
    options.part, options.parts = int(part[1]), int(part[2])
    return options


def draw_sample(scratch: Scratch, options: argparse.Namespace) -> list[Mutant]:
    assertions = subjects.invariant_names(ROOT)
    sites = [site for file, text in scratch.sources.items()
             for site in mutants.find_sites(file, text, assertions)]
    chosen = scratch.choose([m for site in sites for m in site if m.name in options.only]
                            if options.only else mutants.draw(sites, options.seed), options.count)
    if unknown := set(options.only) - {m.name for m in chosen}:
        raise Inconclusive(f"no such mutant in {options.subject}: {' '.join(sorted(unknown))}")
    if len(chosen) < options.count:
        raise Inconclusive(f"{options.subject} has only {len(chosen)} mutants that compile")
    print(f"{len(chosen)} mutants of {len(sites)} conditions and statements", flush=True)
    return chosen


def measure_trials(scratch: Scratch, programs: dict[str, str], seeds: range, folder: pathlib.Path,
                   pool: concurrent.futures.Executor) -> tuple[list[Trial], str]:
    """Also returns a key that changes with any test program."""
    trials = [trial for program, source in programs.items()
              for trial in list_trials(program, (ROOT / source).read_text(), folder)]
    trials += [Trial("simulator", [scratch.simulator, "--seed", str(seed)], {}) for seed in seeds]
    digests = {program: file_digest(program) for program in {t.command[0] for t in trials}}
    measured = pool.map(
        lambda t: stored(folder, f"{digests[t.command[0]]} {t}", lambda: measure(t, folder)),
        trials)
    for trial, (cpu_s, notices) in zip(trials, measured, strict=True):
        trial.cpu_s, trial.notices = cpu_s, frozenset(notices)
    print(f"{len(trials)} tests take {sum(t.cpu_s for t in trials):.0f} CPU seconds", flush=True)
    return trials, " ".join(sorted(digests.values()))


def run_sample(options: argparse.Namespace, folder: pathlib.Path,
               pool: concurrent.futures.Executor) -> bool:
    subject = subjects.SUBJECTS[options.subject]
    scratch = Scratch(folder, subjects.read_sources(ROOT, subject), options.jobs)
    chosen = draw_sample(scratch, options)
    trials, key = measure_trials(scratch, scratch.build_tests(chosen, subject),
                                 subject.simulator_seeds, folder, pool)
    key += f" {options.effort} {sorted(map(file_digest, HERE.glob('*.py')))}"
    numbers = part_numbers(len(chosen), options.part, options.parts)

    def verdict_of(n: int) -> Verdict:
        return Verdict(*stored(folder, f"{key} {chosen[n].name}",
                               lambda: judge(n, chosen[n], trials, options.effort, folder),
                               reuse=numbers[n]))

    verdicts = {}
    for number, verdict in zip(numbers, pool.map(verdict_of, numbers), strict=True):
        verdicts[chosen[number]] = verdict
        if options.verbose or not verdict.is_killed:
            print("killed" if verdict.is_killed else "SURVIVED", chosen[number], verdict.how,
                  flush=True)
    print_scores(verdicts, subject.paths)
    percent = 100 if options.only else subject.killed_min_percent
    print(f"{percent}% of all {len(chosen)} must be killed")
    return meets_threshold([*verdicts.values()], len(chosen), percent)


def main() -> int:
    options = parse_options()
    folder = ROOT / "build/mutate" / options.subject
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # parts share the scratch tree
        pool = concurrent.futures.ThreadPoolExecutor(options.jobs)
        try:
            return int(not run_sample(options, folder, pool))
        except Inconclusive as error:
            sys.exit(f"mutate: {error}")
        finally:
            pool.shutdown(cancel_futures=True)


if __name__ == "__main__":
    sys.exit(main())
