#!/usr/bin/env python3
"""Measures which source of plans finds each known bug first in a default check, and what each source costs.

The bugs are the planted ones, served as programs, and the mistakes of the example Raft. With --without, each bug that a source
finds first is checked again without that source, which shows whether the bug needs it. Seconds are those of one job.
"""

from __future__ import annotations

import argparse
import json
import os
import re
import shlex
import subprocess
import sys
import tempfile
from collections import Counter, defaultdict
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path
from typing import Any

RAFT = Path(__file__).resolve().parent.parent / "examples/nodes/python/raft_mistakes.py"
NEED_FIVE_NODES = {"match-kept", "late-match", "votes-tallied"}

# The parts of a check that --skip-source cannot leave out.
NO_SOURCES = {"probes", "small runs", "random runs", "shrinking", "other"}


@dataclass(frozen=True)
class Bug:
    """A faulty program, and the flags that select it."""

    name: str
    flags: list[str]


@dataclass(frozen=True)
class Result:
    """What a check has done: the first part with a failure, and the seconds of each part."""

    finder: str | None
    seconds: dict[str, float]

    def __str__(self) -> str:
        return f"{self.finder or 'not found'}, {sum(self.seconds.values()):.1f} s"


def report(sibcheck: str, *words: str) -> Any:
    """The JSON report of a command."""
    with tempfile.TemporaryDirectory() as folder:
        command = [sibcheck, *words, "--jobs", "1", "--shrink-for", "0s", "--format", "json"]
        return json.loads(subprocess.run(command, cwd=folder, capture_output=True, check=False).stdout)


def known_bugs(sibcheck: str, pattern: str) -> list[Bug]:
    """The bugs whose names match a pattern."""
    bugs = []
    for store in re.findall(r"faulty:[a-z-]+", subprocess.check_output([sibcheck, "stores"], text=True)):
        if re.search(pattern, store):
            nodes = report(sibcheck, "fuzz", "--store", store, "--runs", "1")["stores"][-1]["nodes"]
            bugs.append(Bug(store, ["--bin", shlex.join([sibcheck, "node", "--store", store]), "--nodes", str(nodes)]))
    listing = subprocess.check_output([sys.executable, RAFT, "--help"], text=True).partition("mistakes:")[2]
    for name in re.findall(r"^[a-z-]+$", listing, re.MULTILINE):
        if re.search(pattern, f"raft:{name}"):
            nodes = "5" if name in NEED_FIVE_NODES else "3"
            bugs.append(Bug(f"raft:{name}", ["--bin", shlex.join([sys.executable, "-S", str(RAFT), name]), "--nodes", nodes]))
    return bugs


def check(sibcheck: str, bug: Bug, seed: int, *flags: str) -> Result:
    """Makes a default check of a bug."""
    work = report(sibcheck, "check", *bug.flags, "--seed", str(seed), *flags).get("work", [])
    finder = next((part["name"] for part in work if part["failures"]), None)
    return Result(finder, {part["name"]: part["elapsed_s"] for part in work})


def main() -> None:
    """Prints a Markdown table of the bugs, and one of the sources."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sibcheck", type=lambda path: str(Path(path).resolve()))
    parser.add_argument("pattern", nargs="?", default="", help="selects bugs by name, as in raft: or faulty:hint")
    parser.add_argument("--seeds", type=int, nargs="+", default=[1], help="the seeds of the checks (default: 1)")
    parser.add_argument("--without", action="store_true", help="check again without the source that has found a bug")
    arguments = parser.parse_args()

    def measure(case: tuple[Bug, int]) -> tuple[Result, Result | None]:
        first = check(arguments.sibcheck, *case)
        if not arguments.without or first.finder is None or first.finder in NO_SOURCES:
            return first, None
        return first, check(arguments.sibcheck, *case, "--skip-source", first.finder)

    cases = [(bug, seed) for bug in known_bugs(arguments.sibcheck, arguments.pattern) for seed in arguments.seeds]
    seconds: dict[str, float] = defaultdict(float)
    found: Counter[str | None] = Counter()
    needed_by: dict[str | None, set[str]] = defaultdict(set)
    print("| bug | seed | found by | without that |\n| --- | --- | --- | --- |")
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for (bug, seed), (first, second) in zip(cases, pool.map(measure, cases)):
            print(f"| `{bug.name}` | {seed} | {first} | {second or ''} |", flush=True)
            found[first.finder] += 1
            for name, spent in first.seconds.items():
                seconds[name] += spent
            if second and second.finder is None:
                needed_by[first.finder].add(f"`{bug.name}`")
    print("\n| source | found first | seconds | needed by |\n| --- | --- | --- | --- |")
    for name in sorted(seconds, key=lambda name: -found[name] / max(seconds[name], 0.1)):
        print(f"| {name} | {found[name]} | {seconds[name]:.0f} | {', '.join(sorted(needed_by[name]))} |")
    print(f"\n{len(cases) - found[None]} of {len(cases)} checks have found their bug")


if __name__ == "__main__":
    main()
