#!/usr/bin/env python3
"""Measures how long it takes to find each planted bug, and prints a Markdown table.

    python3 examples/detection.py target/release/sibcheck [SEEDS [BLIND_SEEDS [BUG...]]]

In process, `fuzz --store` runs from SEEDS seeds (default 5). Blind, the store is served as a program of which only the
number of nodes is given, and `fuzz` and `check` run from BLIND_SEEDS seeds (default 1). Figures are medians. Seconds
include probing, but not shrinking.
"""

import json
import math
import re
import statistics
import subprocess
import sys
import tempfile
import time

sibcheck, *rest = sys.argv[1:]
seeds, blind_seeds = map(int, (rest + ["5", "1"][len(rest) :])[:2])


def search(words, seed):
    """The runs and seconds until a violation, or infinity; and the number of nodes."""
    with tempfile.TemporaryDirectory() as results:
        options = ["--seed", str(seed), "--shrink-for", "0s", "--results", results, "--format", "json"]
        start, seconds = time.monotonic(), math.inf
        with open(f"{results}/report.json", "w+") as out:
            with subprocess.Popen([sibcheck, *words, *options], stdout=out, stderr=subprocess.PIPE, text=True) as run:
                for line in run.stderr:
                    if "VIOLATED" in line:
                        seconds = min(seconds, time.monotonic() - start)
            out.seek(0)
            last = json.load(out)["stores"][-1]
    runs = last["violation"]["seed"] - seed + 1 if seconds < math.inf and last.get("violation") else math.inf
    return runs, seconds, last["nodes"]


def medians(words, count):
    results = [search(words, 1 + 100_000 * at) for at in range(count)]
    return [statistics.median_low(column) for column in zip(*results)] or [math.nan] * 3


def cell(figure, digits):
    return "not found" if figure == math.inf else f"{figure:,.{digits}f}"


listed = subprocess.run([sibcheck, "stores"], capture_output=True, text=True, check=True).stdout
print("| bug | runs in process | seconds | blind `fuzz`: seconds | blind `check`: seconds |")
print("| --- | --- | --- | --- | --- |")
for bug in rest[2:] or dict.fromkeys(re.findall(r"faulty:([a-z][a-z-]+)", listed)):
    store, limit = f"faulty:{bug}", ["--first", "--for", "60s"]
    runs, seconds, nodes = medians(["fuzz", "--store", store, *limit], seeds)
    program = ["--bin", f"{sibcheck} node --store {store}", "--nodes", str(nodes)]
    blind = [medians(words, blind_seeds)[1] for words in (["fuzz", *program, *limit], ["check", *program])]
    print(f"| `{bug}` | {cell(runs, 0)} | {cell(seconds, 2)} | {cell(blind[0], 0)} | {cell(blind[1], 0)} |", flush=True)
