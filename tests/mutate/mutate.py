#!/usr/bin/env python3
# SPDX-License-Identifier: Apache-2.0
"""Mutate random conditions and statements of storage, and count how many the tests kill.

All mutants are compiled into one copy of the tree, in build/mutate, and switched on one at a
time. A run without any shows which test functions each mutant can affect. Those are then run
until one fails, leaks memory or hangs: unit tests, crash sweeps, simulations, the cheapest
first. The exit status is 1 if fewer than 90 % are killed, or with --only if any survives."""
import argparse
import collections
import concurrent.futures
import json
import math
import os
import pathlib
import re
import subprocess
import sys
import tempfile

import mutants
import runner
from mutants import Mutant
from runner import Trial

HERE = pathlib.Path(__file__).resolve().parent
ROOT = HERE.parent.parent
SCRATCH = ROOT / "build/mutate"
TREE = SCRATCH / "tree"
BUILD = TREE / "build/release"
SIMULATOR = "tests/sim/leat-sim"
KILLED_MIN = 0.9
SWEEP_SEEDS = range(1, 5)
SIMULATOR_SEEDS = range(1, 13)
# CPU seconds that a stage may spend on one mutant. The file's own unit test comes on top.
STAGE_CPU_S = {"unit": 6.0, "sweep": 3.0, "simulator": 3.0}


def build_step(*command: str) -> None:
    done = subprocess.run(command, cwd=TREE, env={**os.environ, "CC": str(HERE / "cc")},
                          check=False, text=True, stdout=subprocess.PIPE, stderr=subprocess.STDOUT)
    if done.returncode != 0:
        sys.exit(f"{done.stdout[-8000:]}\nmutate: {command[0]} failed")


def copy_tree(replaced: dict[str, str]) -> None:
    """Unchanged files keep their times, so that a second run builds little."""
    names = subprocess.run(["git", "ls-files", "-z", "-co", "--exclude-standard"], cwd=ROOT,
                           check=True, text=True, stdout=subprocess.PIPE).stdout.split("\0")
    for name in names:
        source, copy = ROOT / name, TREE / name
        if not source.is_file():
            continue
        data = replaced[name].encode() if name in replaced else source.read_bytes()
        if not copy.exists() or copy.read_bytes() != data:
            copy.parent.mkdir(parents=True, exist_ok=True)
            copy.write_bytes(data)
            copy.chmod(source.stat().st_mode)


def compiles(text: str, chosen: list[Mutant]) -> bool:
    return subprocess.run(
        ["cc", "-fsyntax-only", "-w", "-std=gnu17", "-D_GNU_SOURCE", f"-I{ROOT}", "-include",
         str(HERE / "runtime.h"), "-xc", "-"], check=False, text=True, stderr=subprocess.DEVNULL,
        input=mutants.instrument(text, dict(enumerate(chosen)))).returncode == 0


def choose(sources: dict[str, str], candidates: list[Mutant], count: int) -> list[Mutant]:
    """The first `count` that compile."""
    chosen: list[Mutant] = []
    while len(chosen) < count and candidates:
        missing = count - len(chosen)
        drawn, candidates = candidates[:missing], candidates[missing:]
        for file, text in sources.items():
            own = [m for m in drawn if m.file == file]
            if own and not compiles(text, own):
                if not compiles(text, []):
                    sys.exit(f"mutate: {file} does not compile")
                own = [m for m in own if compiles(text, [m])]
            chosen += own
    return sorted(chosen, key=lambda m: (m.file, m.start))


def build(sources: dict[str, str], chosen: list[Mutant], jobs: int) -> list[str]:
    """Returns the programs of storage's unit tests."""
    copy_tree({file: mutants.instrument(
        text, {n: m for n, m in enumerate(chosen) if m.file == file})
        for file, text in sources.items()})
    if not (BUILD / "build.ninja").exists():
        build_step("meson", "setup", str(BUILD), "-Dwerror=true", "-Dtests=enabled")
    build_step("cc", "-O1", "-fPIC", f"-I{ROOT}", "-c", str(HERE / "runtime.c"), "-o",
               str(BUILD / "mutant_runtime.o"))
    build_step("ninja", "-C", str(BUILD), "build.ninja")
    programs = sorted({
        test["cmd"][0] for test in json.loads((BUILD / "meson-info/intro-tests.json").read_text())
        if "leat:unit" in test["suite"] and test["name"].startswith("tests/unit/storage/")})
    build_step("ninja", "-C", str(BUILD), f"-j{jobs}", SIMULATOR,
               *(os.path.relpath(program, BUILD) for program in programs))
    return programs


def list_trials(programs: list[str]) -> list[Trial]:
    trials = []
    for program in programs:
        listing = runner.run(Trial("unit", [program], {"MUTANT_TEST": "?"}), SCRATCH, {}).output
        source = (TREE / os.path.relpath(program, BUILD)).with_suffix(".c").read_text()
        for name in dict.fromkeys(re.findall(r"^test function (\w+)", listing, re.M)):
            only = {"MUTANT_TEST": name}
            body = source.partition(f"START_TEST({name})")[2].partition("END_TEST")[0]
            if "SWEEP_SEED" in source and "sweep(" in body:
                trials += [Trial("sweep", [program],
                                 {**only, "SWEEP_SEED": str(seed), "SWEEP_SEEDS": str(seed)})
                           for seed in SWEEP_SEEDS]
            else:
                trials.append(Trial("unit", [program], only))
    return trials + [Trial("simulator", [str(BUILD / SIMULATOR), "--seed", str(seed)], {})
                     for seed in SIMULATOR_SEEDS]


def measure(trial: Trial) -> bool:
    """Runs it without a mutant. A trial that fails then kills nothing."""
    with tempfile.NamedTemporaryFile("r", dir=SCRATCH) as report:
        outcome = runner.run(trial, SCRATCH, {"MUTANT_REPORT": report.name})
        if outcome.failure is not None:
            print(f"without a mutant, {outcome.failure} in {trial}\n{outcome.output[-600:]}")
            return False
        trial.cpu_s, trial.notices = outcome.cpu_s, frozenset(map(int, report))
    return True


def plan(number: int, mutant: Mutant, trials: list[Trial], effort: float) -> list[Trial]:
    own_program = f"test_{pathlib.Path(mutant.file).stem}"
    affected = sorted((t for t in trials if number in t.notices), key=lambda t: t.cpu_s)
    planned = []
    for stage, cpu_s in STAGE_CPU_S.items():
        left = cpu_s * effort
        for trial in (t for t in affected if t.stage == stage):
            is_own = os.path.basename(trial.command[0]) == own_program
            if is_own or left > 0:
                planned.append(trial)
                left -= 0 if is_own else trial.cpu_s
    return planned


def judge(number: int, mutant: Mutant, trials: list[Trial], effort: float) -> tuple[bool, str]:
    """Whether it is killed, and how or how not."""
    planned = plan(number, mutant, trials, effort)
    for trial in planned:
        limits = {"MUTANT_ON": str(number), "MUTANT_CPU_S": str(math.ceil(2 + 5 * trial.cpu_s))}
        failure = runner.run(trial, SCRATCH, limits).failure
        if failure is not None:
            return True, f"{failure} in {trial.stage}: {trial}"
    return False, f"passed {len(planned)} of {sum(number in t.notices for t in trials)} tests"


def parse_options() -> argparse.Namespace:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--count", type=int, default=300, help="mutants to draw (300)")
    parser.add_argument("--seed", type=int, default=1, help="which ones (1)")
    parser.add_argument("--only", nargs="+", default=[], metavar="NAME",
                        help="these mutants instead, named as in the brackets of a report")
    parser.add_argument("--effort", type=float, default=1,
                        help="multiplies the CPU time that one mutant may take")
    parser.add_argument("--jobs", type=int, default=os.cpu_count(), help="processes at a time")
    parser.add_argument("--verbose", action="store_true", help="print killed mutants too")
    options = parser.parse_args()
    if not 0 < options.count <= 16384:  # MUTANTS_MAX
        parser.error("--count must be from 1 to 16384")
    return options


def main() -> int:
    options = parse_options()
    sources = {str(path.relative_to(ROOT)): path.read_text()
               for path in sorted((ROOT / "storage").rglob("*.c"))}
    sites = [site for file, text in sources.items() for site in mutants.find_sites(file, text)]
    if options.only:
        named = [m for site in sites for m in site if m.name in options.only]
        chosen = choose(sources, named, len(named))
        if unknown := set(options.only) - {m.name for m in chosen}:
            sys.exit(f"mutate: no such mutant: {' '.join(sorted(unknown))}")
    else:
        chosen = choose(sources, mutants.draw(sites, options.seed), options.count)
    print(f"{len(chosen)} mutants of {len(sites)} conditions and statements", flush=True)
    trials = list_trials(build(sources, chosen, options.jobs))

    kills: collections.Counter[str] = collections.Counter()
    with concurrent.futures.ThreadPoolExecutor(options.jobs) as pool:
        broken = sum(not passed for passed in pool.map(measure, trials))
        print(f"{len(trials)} tests take {sum(t.cpu_s for t in trials):.0f} CPU seconds",
              flush=True)
        verdicts = pool.map(lambda n: judge(n, chosen[n], trials, options.effort),
                            range(len(chosen)))
        for mutant, (is_killed, how) in zip(chosen, verdicts, strict=True):
            if is_killed:
                kills[how.partition(":")[0]] += 1
            if options.verbose or not is_killed:
                print(f"{'killed' if is_killed else 'SURVIVED'} {mutant} {how}", flush=True)

    killed, times = kills.total(), os.times()
    print(", ".join(f"{count} by a {how}" for how, count in kills.most_common()))
    print(f"{killed} of {len(chosen)} killed ({killed / len(chosen):.1%}) in "
          f"{(times.children_user + times.children_system) / 60:.1f} CPU minutes; "
          f"{broken} tests fail without a mutant")
    return int(broken > 0 or killed < len(chosen) * (1 if options.only else KILLED_MIN))


if __name__ == "__main__":
    sys.exit(main())
