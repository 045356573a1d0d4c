#!/usr/bin/env python3
"""Measures what `fuzz` says of each correct store and planted bug, and prints a Markdown table.

    python3 benches/detection.py target/release/sibcheck [SEEDS [CHECK_SEEDS [STORE...]]]

Each store is served as a program, and searched for a minute on one core: once with only its number of nodes, and once with
the profile of its correct store. That is the one of `init`, with the store's claim and, where it survives them, replaced disks
declared. Cells are medians over SEEDS seeds (default 1), or the worst result for a correct store. Seconds include probing,
but not shrinking. CHECK_SEEDS (default 0) adds a column for a default `check` without a profile.

Runs in process are medians over five seeds. A search can overrun its minute; the totals count a bug only if it was found in time.
"""

import json
import math
import os
import re
import shlex
import statistics
import subprocess
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ThreadPoolExecutor

QUORUMS = "3-1-1 3-1-2 3-2-1 3-1-3 3-3-1 3-2-2-sloppy 3-2-2-blocking 3-2-2-sloppy-blocking 3-2-2-background 3-2-2-swim"
CORRECT = ["versioned", "dotted", "dynamo", *(f"dynamo:{name}" for name in QUORUMS.split()), "raft", "raft:log", "raft:lease"]
# With W = 1, a new disk may lose a write (docs/stores/overview.md). With R = 1 and the claim quorum, a read may hit that disk.
NEED_THEIR_DISKS = ["dynamo:3-1-1", "dynamo:3-2-1", "dynamo:3-3-1", "dynamo:3-1-3"]
# These break no invariant, so only a declared recovery makes them fail.
BUGS_OF_RECOVERY = ["faulty:suspected-for-ever", "faulty:loyal-for-ever"]
VERDICTS = ["VIOLATED", "FAILED", "conditional", "UNKNOWN", "VALID"]
SECONDS, MAX_RUNS, SEEDS_IN_PROCESS = 60, 5000, 5

sibcheck, *rest = sys.argv[1:]
seeds, check_seeds = map(int, (rest + ["1", "0"][len(rest) :])[:2])
scratch = tempfile.TemporaryDirectory()


def output(*words):
    return subprocess.run([sibcheck, *words], capture_output=True, text=True).stdout


def served(store):
    return ["--bin", shlex.join([sibcheck, "node", "--store", store])]


def options(seed):
    return ["--seed", str(seed), "--jobs", "1", "--shrink-for", "0s", "--results", tempfile.mkdtemp(dir=scratch.name)]


def spread(count):
    return [1 + 100_000 * at for at in range(count)]


def in_process(store, runs, seed=1):
    report = output("fuzz", "--store", store, "--first", "--runs", str(runs), "--format", "json", *options(seed))
    return json.loads(report)["stores"][-1]


def runs_to_detection(store):
    runs = []
    for seed in spread(SEEDS_IN_PROCESS):
        result = in_process(store, MAX_RUNS, seed)
        runs.append(sum(result["runs"].values()) if result["violation"] else math.inf)
    return statistics.median(runs)


def profile(store):
    path, known = f"{scratch.name}/{store}.toml", in_process(store, 1)
    disks = ["--replace-disks"] * (store.startswith(("dynamo", "raft")) and store not in NEED_THEIR_DISKS)
    output("init", *served(store), "--nodes", str(known["nodes"]), "--claim", known["claim"], *disks, "--profile", path)
    return path


def search(words, seed):
    """The position of the verdict in VERDICTS, and the seconds until it was announced."""
    start, seconds = time.monotonic(), {}
    with subprocess.Popen([sibcheck, *words, *options(seed)], stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True) as run:
        for line in run.stderr:
            if found := re.match("program: (VIOLATED|conditional)", line):
                seconds.setdefault(found[1], time.monotonic() - start)
    verdict = {0: "VALID", 1: "VIOLATED", 3: "conditional" if seconds else "UNKNOWN", 4: "FAILED"}[run.returncode]
    return VERDICTS.index(verdict), seconds.get(verdict, 0)


def row(store):
    is_bug = store in bases
    known = in_process(store, 1)

    def cell(words, count):
        results = [search([*words, *served(store)], seed) for seed in spread(count)]
        verdict, seconds = statistics.median_low(results) if is_bug else min(results)
        return VERDICTS[verdict], math.ceil(seconds)

    fuzz, bare = ["fuzz", "--first", "--for", f"{SECONDS}s"], ["--no-profile", "--nodes", str(known["nodes"])]
    # Some bugs change a variant that promises less than their store's default.
    weaker = ["--claim", "eventual"] * (known["claim"] == "eventual")
    cells = [cell(fuzz + bare, seeds)]
    cells.append(cell([*fuzz, "--profile", profiles[bases.get(store, store)], *weaker], seeds))
    if check_seeds:
        cells.append(cell(["check", *bare], check_seeds))
    return runs_to_detection(store) if is_bug else "", cells


bases = dict(re.findall(r"(faulty:[a-z-]+) +([a-z]+):", output("stores")))
violating = [store for store in bases if store not in BUGS_OF_RECOVERY]
stores = [f"faulty:{name}" if f"faulty:{name}" in bases else name for name in rest[2:]] or [*CORRECT, *violating]
header = ["store", "runs in process", "without a profile", "with a profile"] + ["`check`"] * (check_seeds > 0)
print("|", " | ".join(header), "|\n|" + " --- |" * len(header))
found, false_alarms = Counter(), Counter()
with scratch, ThreadPoolExecutor(os.cpu_count()) as pool:
    correct = list(dict.fromkeys(bases.get(store, store) for store in stores))
    profiles = dict(zip(correct, pool.map(profile, correct)))
    for store, (runs, cells) in zip(stores, pool.map(row, stores)):
        texts = [f"{verdict}, {seconds} s" if seconds else verdict for verdict, seconds in cells]
        print(f"| `{store}` | {runs} |", " | ".join(texts), "|", flush=True)
        for column, (verdict, seconds) in zip(header[2:], cells):
            if store in bases:
                found[column] += verdict == "VIOLATED" and seconds <= SECONDS
            else:
                false_alarms[column] += verdict in ("VIOLATED", "FAILED")
bugs = sum(store in bases for store in stores)
for column in header[2:]:
    print(f"\n{column}: {found[column]} of {bugs} bugs; {false_alarms[column]} false alarms in {len(stores) - bugs} correct stores")
