#!/usr/bin/env python3
"""Measures how long it takes to find each planted bug, and prints a Markdown table.

    python3 examples/detection.py target/release/sibcheck [SEEDS [CHECK_SEEDS [BUG...]]]

`fuzz` runs from SEEDS seeds (default 5): in process, and blind, with the store served as a program of which only the
number of nodes is given. A blind `check` runs from CHECK_SEEDS seeds (default 1). Figures are medians. Seconds include
probing, but not shrinking.
"""

import json
import math
import re
import statistics
import subprocess
import sys
import tempfile
import threading
import time

sibcheck, *rest = sys.argv[1:]
seeds, check_seeds = map(int, (rest + ["5", "1"][len(rest) :])[:2])


def search(words, seed, limit=600):
    """The runs and seconds until a violation, or infinity; and the number of nodes. Blind, only the seconds."""
    with tempfile.TemporaryDirectory() as results:
        options = ["--seed", str(seed), "--shrink-for", "0s", "--results", results, "--format", "json"]
        start, seconds = time.monotonic(), math.inf
        with open(f"{results}/report.json", "w+") as out:
            with subprocess.Popen([sibcheck, *words, *options], stdout=out, stderr=subprocess.PIPE, text=True) as run:
                timer = threading.Timer(limit, run.terminate)
                timer.daemon = True
                timer.start()
                for line in run.stderr:
                    if "VIOLATED" in line:
                        seconds = min(seconds, time.monotonic() - start)
                timer.cancel()
            if "--store" not in words:
                return math.nan, seconds, math.nan
            out.seek(0)
            last = json.load(out)["stores"][-1]
    runs = last["violation"]["seed"] - seed + 1 if seconds < math.inf and last.get("violation") else math.inf
    return runs, seconds, last["nodes"]


def medians(words, count):
    results = [search(words, 1 + 100_000 * at) for at in range(count)]
    return [statistics.median_low(column) for column in zip(*results)] or [math.nan] * 3


def blind_seconds(program):
    """The median time of `fuzz`. A search ends once it is slower than most others, since it can no longer be the median."""
    times = [math.inf] * seeds
    for at in range(seeds):
        limit = math.ceil(min(60, statistics.median_low(times)))
        times[at] = search(["fuzz", *program, "--first", "--for", "60s"], 1 + 100_000 * at, limit)[1]
    return statistics.median_low(times)


def cell(figure, digits):
    return "not found" if figure == math.inf else f"{figure:,.{digits}f}"


listed = subprocess.run([sibcheck, "stores"], capture_output=True, text=True, check=True).stdout
print("| bug | runs in process | seconds | blind `fuzz`: seconds | blind `check`: seconds |")
print("| --- | --- | --- | --- | --- |")
for bug in rest[2:] or dict.fromkeys(re.findall(r"faulty:([a-z][a-z-]+)", listed)):
    store, limit = f"faulty:{bug}", ["--first", "--for", "60s"]
    runs, seconds, nodes = medians(["fuzz", "--store", store, *limit], seeds)
    program = ["--bin", f"{sibcheck} node --store {store}", "--nodes", str(nodes)]
    blind = [blind_seconds(program), medians(["check", *program], check_seeds)[1]]
    print(f"| `{bug}` | {cell(runs, 0)} | {cell(seconds, 2)} | {cell(blind[0], 0)} | {cell(blind[1], 0)} |", flush=True)
