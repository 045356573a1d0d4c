#!/usr/bin/env python3
"""Counts how often one seed gives the same trace on a busy machine. If runs differ, keeps two and shows where they part.

    repeatability.py [--times 50] [--busy 4] SIBCHECK --bin COMMAND [OPTIONS OF CHECK]
"""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import os
import shutil
import subprocess
import sys
import tempfile
from collections import Counter
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from itertools import zip_longest
from pathlib import Path
from typing import NamedTuple

ONE_RUN = (
    "--nodes 3 --time virtual --leave-out all --runs 1 --ops 40 "
    "--faults partition --all-faults-at-once --shrink-for 0s --save-first"
)
# Servers have a schedule of their own.
STEADY = "--steady-for 4s --fault-interval 1s"


class Difference(NamedTuple):
    """The first line in which two files differ. It is empty in a file that has ended."""

    name: str
    number: int
    lines: tuple[str, str]

    def time(self) -> int:
        """The virtual time of the line, in a log of the tracer."""
        return min(int(line.split()[0]) for line in self.lines if line)

    def __str__(self) -> str:
        # Payloads are long, so both lines are shown from just before their first difference.
        start = max(0, len(os.path.commonprefix(self.lines)) - 120)
        shown = "".join(f"\n  {ascii(line[start:start + 200])[1:-1] or '(end)'}" for line in self.lines)
        return f"{self.name}, line {self.number}:{shown}"


def first_difference(one: Path, other: Path) -> Difference | None:
    """Compares two text files."""
    pairs = zip_longest(one.read_text().split("\n"), other.read_text().split("\n"), fillvalue="")
    for number, lines in enumerate(pairs, 1):
        if lines[0] != lines[1]:
            return Difference(one.name, number, lines)
    return None


def trace_hash(command: list[str], kept: Path, number: int) -> str:
    """Runs a check, and returns the hash of its trace. The first run with that trace stays in `kept`, under the hash."""
    folder = kept / f"{number:06}"
    environment = {**os.environ, "SIBCHECK_TRACER_LOG": str(folder / "logs")}
    result = subprocess.run([*command, "--results", folder], env=environment, capture_output=True, text=True, check=False)
    saved = next(folder.glob("program-*/trace.jsonl"), None)
    if saved is None:
        sys.exit(f"no trace was saved:\n{result.stdout}{result.stderr}")
    digest = hashlib.sha256(saved.read_bytes()).hexdigest()[:16]
    # The last run is the one that was saved, so its logs replace those of the others.
    for log in sorted(folder.glob("logs/run-*/*.log"), key=lambda log: int(log.parent.name.removeprefix("run-"))):
        log.replace(saved.with_name(log.name))
    with contextlib.suppress(OSError):
        saved.parent.rename(kept / digest)
    shutil.rmtree(folder)
    return digest


def compare(one: Path, other: Path) -> None:
    """Prints where the traces of two runs part, and where the tracer's decisions do."""
    print(f"kept {one} and {other}")
    print("the traces part in", first_difference(one / "trace.jsonl", other / "trace.jsonl"))
    logs = sorted(one.glob("*.log"))
    differences = [found for log in logs if (found := first_difference(log, other / log.name))]
    if differences:
        print("the tracer's logs part in", min(differences, key=Difference.time))
    elif logs:
        print("the tracer's logs are the same, so only data differs")


def main() -> None:
    """Prints the number of runs that gave the most common trace."""
    parser = argparse.ArgumentParser(usage=__doc__, allow_abbrev=False)
    parser.add_argument("--times", type=int, default=50, help="the number of runs")
    parser.add_argument("--busy", type=int, default=4, help="the number of busy loops")
    parser.add_argument("--parallel", type=int, default=10, help="the number of runs at a time")
    parser.add_argument("--seed", default="1")
    parser.add_argument("sibcheck")
    arguments, options = parser.parse_known_args()
    command = [arguments.sibcheck, "check", "--seed", arguments.seed, *ONE_RUN.split(), *options]
    if "namespaces" not in options:
        command += STEADY.split()
    with tempfile.TemporaryDirectory() as folder:
        loops = [subprocess.Popen([sys.executable, "-c", "while True: pass"]) for _ in range(arguments.busy)]
        try:
            with ThreadPoolExecutor(arguments.parallel) as pool:
                counts = Counter(pool.map(partial(trace_hash, command, Path(folder)), range(arguments.times)))
        finally:
            for loop in loops:
                loop.kill()
        print(f"{max(counts.values())} of {arguments.times} runs gave the same trace; there were {len(counts)} in all")
        if len(counts) > 1:
            kept = Path(tempfile.mkdtemp(prefix="repeatability-"))
            compare(*(Path(folder, digest).rename(kept / digest) for digest, _ in counts.most_common(2)))


if __name__ == "__main__":
    main()
