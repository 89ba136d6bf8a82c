#!/usr/bin/python3
# SPDX-License-Identifier: Apache-2.0
"""Well-formed requests of odd meaning against a real broker:

    odd.py [--seed N] [--seconds S | --minutes M] [--shards N]
    odd.py --replay FILE

Scenes follow each other (draw.py): some connections ask in both protocols, read their answers
now, late or never, and go away. A failure is: the process ends, a sanitizer speaks, an answer
does not come in its time, somebody who asks small questions beside it gets no answer,
memory grows beyond bounds. Then the scenes are played again, on a new broker, with
fewer and fewer requests, and the shortest list that still fails is written into a file that
--replay plays.

The broker is that of LEAT_TEST_BUILD, or of build/asan.
"""
from __future__ import annotations

import argparse
import dataclasses
import json
import os
import pathlib
import sys
import tempfile
import time

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent / "system"))

from draw import Draw, Scene, Step  # noqa: E402
from lines import Line, NoAnswer, pump  # noqa: E402
from shape import Heard  # noqa: E402
from watch import Failure, Watched  # noqa: E402

PATIENCE_S = 0.3   # of a step that waits for its answer
LATE_S = 0.2       # until somebody who is late reads
LINGER_S = 2.0     # of somebody who never does
SHRINK_S = 60


class Player:
    """Plays scenes on one broker. Who still waits for an answer when its scene is over does so
    while others play."""

    def __init__(self, broker: Watched) -> None:
        self.broker, self.heard = broker, Heard()
        self.left: list[Line] = []

    def pump(self, lines: list[Line], seconds: float = 0.002) -> bool:
        self.broker.check()
        try:
            gone = [line for line in self.left if not line.is_owed()]
        except NoAnswer as e:
            raise Failure(f"no answer: {e}") from e
        for line in gone:
            line.close()
            self.left.remove(line)
        return pump(lines + self.left, seconds)

    def play(self, scene: Scene) -> None:
        lines = [Line(self.broker.address, protocol, reads, self.heard)
                 for protocol, reads in scene.lines]
        for step in scene.steps:
            line = lines[step.line]
            try:
                for _ in range(step.times):
                    line.ask(step)
            except NoAnswer as e:
                raise Failure(f"no answer: {e}") from e
            self.pump(lines, 0)
            end = time.monotonic() + PATIENCE_S
            while step.wait and line.waits() and time.monotonic() < end:
                self.pump(lines)
        for line in lines:
            line.let_go(LATE_S if line.reads == "late" else LINGER_S)
        self.left += lines
        self.broker.tidy()
        self.broker.check(thorough=True)

    def end(self) -> None:
        """Until all has been answered that will be."""
        while self.left:
            self.pump([], 0.05)
        self.broker.end()


def fails(scenes: list[Scene], shards: int) -> str | None:
    """What goes wrong when a new broker meets these."""
    with Watched(shards) as broker:
        player = Player(broker)
        try:
            for scene in scenes:
                player.play(scene)
            player.end()
        except Failure as e:
            return str(e)
    return None


def kind(why: str) -> str:
    """Two failures of one kind have the first words in common."""
    return " ".join(why.split()[:3])


def shrink(scenes: list[Scene], shards: int, why: str, seconds: float) -> list[Scene] | None:
    """Fewer scenes, then fewer steps, while it fails in the same way; None if it never does."""
    end = time.monotonic() + seconds

    def same(tried: list[Scene]) -> bool:
        now = fails(tried, shards)
        return now is not None and kind(now) == kind(why)

    last = 1
    while not same(scenes[-last:]):
        if last >= len(scenes) or time.monotonic() > end:
            return None
        last = min(last * 4, len(scenes))
    left = scenes[-last:]
    flat = [(i, step) for i, scene in enumerate(left) for step in scene.steps]

    def folded(steps: list[tuple[int, Step]]) -> list[Scene]:
        made = [Scene(s.lines, [step for n, step in steps if n == i])
                for i, s in enumerate(left)]
        return [scene for scene in made if scene.steps]

    piece = max(len(flat) // 2, 1)
    while time.monotonic() < end:
        at, before = 0, len(flat)
        while at < len(flat) and time.monotonic() < end:
            tried = flat[:at] + flat[at + piece:]
            if tried and same(folded(tried)):
                flat = tried
            else:
                at += piece
        if piece == 1 and len(flat) == before:
            break
        piece = max(piece // 2, 1)
    return folded(flat)


def write(scenes: list[Scene]) -> str:
    with tempfile.NamedTemporaryFile("w", prefix="leat-odd-", suffix=".json",
                                     delete=False) as f:
        json.dump([dataclasses.asdict(scene) for scene in scenes], f, indent=1)
        return f.name


def read(path: str) -> list[Scene]:
    with open(path, encoding="utf-8") as f:
        return [Scene([(a, b) for a, b in scene["lines"]], [Step(**s) for s in scene["steps"]])
                for scene in json.load(f)]


def tell(scenes: list[Scene], why: str) -> None:
    for scene in scenes:
        for step in scene.steps:
            text = json.dumps(step.message)
            print(f"  connection {step.line} ({scene.lines[step.line][1]} reading), "
                  f"{step.protocol} {step.name} v{step.version}"
                  f"{f', {step.times} times' if step.times > 1 else ''}: {text[:600]}")
    print(f"  {why}\n  again: tests/odd/odd.py --replay {write(scenes)}")


def search(seed: int, seconds: float, shards: int) -> bool:
    """Play from this seed on until the time is over or something fails."""
    draw, scenes, asked = Draw(seed), list[Scene](), 0
    with Watched(shards) as broker:
        player = Player(broker)
        end = time.monotonic() + seconds
        try:
            while time.monotonic() < end:
                scenes.append(draw.scene())
                asked += sum(step.times for step in scenes[-1].steps)
                player.play(scenes[-1])
            player.end()
            print(f"seed {seed}: {asked} requests in {len(scenes)} scenes, {shards} shards; "
                  f"the longest wait beside them {broker.longest * 1000:.0f} ms, "
                  f"{broker.most_mb} MB")
            return True
        except Failure as e:
            why = str(e)
    print(f"seed {seed}, scene {len(scenes)}: {why}", flush=True)
    least = shrink(scenes, shards, why, max(SHRINK_S, seconds / 2))
    if least is None:
        print("  it did not happen again; all that was asked:")
        print(f"  tests/odd/odd.py --replay {write(scenes)}")
    else:
        tell(least, why)
    return False


def main() -> int:
    parser = argparse.ArgumentParser(description=(__doc__ or "").split("\n", maxsplit=1)[0])
    parser.add_argument("--seed", type=int, default=1)
    parser.add_argument("--seconds", type=float, default=15)
    parser.add_argument("--minutes", type=float, default=0)
    parser.add_argument("--shards", type=int, default=4)
    parser.add_argument("--fresh", action="store_true", help="a seed that nobody has tried")
    parser.add_argument("--replay", metavar="FILE")
    said = parser.parse_args()
    if said.replay:
        why = fails(read(said.replay), said.shards)
        print(why or "nothing fails")
        return 1 if why else 0
    seed = int(time.time()) if said.fresh else said.seed
    end = time.monotonic() + (said.minutes * 60 or said.seconds)
    good = True
    while (left := end - time.monotonic()) > 1:  # a new broker every minute
        good = search(seed, min(left, 60), said.shards) and good
        seed += 1
    return 0 if good else 1


if __name__ == "__main__":
    os.environ.setdefault("LEAT_TEST_BUILD", str(HERE.parents[1] / "build/asan"))
    sys.exit(main())
