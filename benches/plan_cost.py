#!/usr/bin/env python3
"""Compares the CPU time that two builds, with their nodes, take for the same plans in virtual time.

    plan_cost.py [--seeds 3] [--times 3] OLD NEW --bin COMMAND [OPTIONS OF CHECK]
"""

import argparse
import resource
import subprocess
import tempfile
from pathlib import Path
from statistics import median

ONE_RUN = "--nodes 3 --time virtual --leave-out all --runs 1 --ops 100 --all-faults-at-once --save-first"


def cpu_time(command: list[str]) -> float:
    """Runs a command that has to succeed, and returns the seconds that it and its children have used."""
    before = resource.getrusage(resource.RUSAGE_CHILDREN)
    subprocess.run(command, capture_output=True, check=True)
    after = resource.getrusage(resource.RUSAGE_CHILDREN)
    return after.ru_utime + after.ru_stime - before.ru_utime - before.ru_stime


def main() -> None:
    """Lets the old build draw the plans, replays each on both builds in turn, and prints the medians."""
    parser = argparse.ArgumentParser(usage=__doc__, allow_abbrev=False)
    parser.add_argument("--seeds", type=int, default=3, help="the number of plans")
    parser.add_argument("--times", type=int, default=3, help="the number of replays of each")
    parser.add_argument("--bin", required=True)
    parser.add_argument("builds", nargs=2)
    arguments, options = parser.parse_known_args()
    pairs = []
    for seed in range(1, arguments.seeds + 1):
        with tempfile.TemporaryDirectory() as folder:
            program = ["--bin", arguments.bin]
            check = [arguments.builds[0], "check", "--seed", str(seed), *ONE_RUN.split(), *options, *program]
            subprocess.run([*check, "--results", folder], capture_output=True, check=False)
            [plan] = Path(folder).glob("program-*/plan.json")
            for _ in range(arguments.times):
                pairs.append([cpu_time([build, "replay", str(plan), *program]) for build in arguments.builds])
    old, new = map(median, zip(*pairs))
    print(f"old {old:.2f} s, new {new:.2f} s, ratio {median(pair[1] / pair[0] for pair in pairs):.2f}")


if __name__ == "__main__":
    main()
