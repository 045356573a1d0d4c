#!/usr/bin/env python3
"""Keeps a failure of each buggy program, and replays it on harmless edits and on the fix.

    kept_cases.py [--seeds 1,2,3] [--work FOLDER] SIBCHECK PROGRAMS.json

PROGRAMS.json is a list of objects with a "name", the "flags" of check, and the command lines of the "buggy" program, of
its "edits" (a list) and of its "fix". Findings in the work folder are reused.
"""

from __future__ import annotations

import argparse
import json
import shlex
import shutil
import statistics
import subprocess
import tempfile
import time
from collections import Counter
from pathlib import Path
from typing import Any

#: The exit codes of a violation and of a failed node.
FAILED = (1, 4)


def measure(sibcheck: str, program: dict[str, Any], seed: str, folder: Path) -> tuple[Counter[str], float] | None:
    """Returns the counts of one finding and the seconds of its replay on the fix, or None without a finding."""

    def run(*words: str) -> int:
        return subprocess.run([sibcheck, *words], cwd=folder, capture_output=True, check=False).returncode

    if not folder.exists():
        folder.mkdir(parents=True)
        run("check", "--bin", program["buggy"], "--seed", seed, *shlex.split(program["flags"]))
    shutil.rmtree(folder / "sibcheck-plans", ignore_errors=True)
    if run("keep", "sibcheck-results") != 0:
        return None
    plan = next(folder.glob("sibcheck-results/*/plan.json"))
    counts: Counter[str] = Counter(cases=1)
    for edit in program["edits"]:
        counts["edits"] += 1
        counts["exact"] += run("replay", "--bin", edit, str(plan)) in FAILED
        counts["kept"] += run("replay", "--bin", edit, "--results", "neighbours") in FAILED
    began = time.monotonic()
    code = run("replay", "--bin", program["fix"], "--results", "neighbours")
    counts["accused"] += code in FAILED
    counts["undecided"] += code not in (0, *FAILED)
    return counts, time.monotonic() - began


def line(name: str, counts: Counter[str], seconds: float) -> str:
    """A row of the table."""
    caught = f"kept case {counts['kept']} of {counts['edits']}, exact plan {counts['exact']}"
    fixes = f"{counts['accused']} accused and {counts['undecided']} undecided of {counts['cases']}"
    return f"{name}: failures on the edits: {caught}; fixes: {fixes}, {seconds:.1f} s"


def main() -> None:
    """Prints a row for each finding, and the totals with the median time."""
    parser = argparse.ArgumentParser(usage=__doc__, allow_abbrev=False)
    parser.add_argument("--seeds", default="1,2,3")
    parser.add_argument("--work", type=Path, help="the folder for the findings")
    parser.add_argument("sibcheck", type=Path)
    parser.add_argument("programs", type=Path)
    arguments = parser.parse_args()
    total: Counter[str] = Counter()
    times = []
    with tempfile.TemporaryDirectory() as temporary:
        for program in json.loads(arguments.programs.read_text()):
            for seed in arguments.seeds.split(","):
                name = f"{program['name']}-{seed}"
                folder = Path(arguments.work or temporary).resolve() / name
                result = measure(str(arguments.sibcheck.resolve()), program, seed, folder)
                print(line(name, *result) if result else f"{name}: no finding", flush=True)
                if result:
                    total += result[0]
                    times.append(result[1])
    if times:
        print(line("all", total, statistics.median(times)))


if __name__ == "__main__":
    main()
