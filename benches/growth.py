"""Times each command on an input and on one that is ten times as large.

    python3 benches/growth.py target/release/sibcheck [PATTERN [SEED]]

A row has the CPU seconds of both, with those of the nodes, and their ratio. Linear cost gives 10, or less where a
fixed cost dominates.
"""

from __future__ import annotations

import os
import re
import resource
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import NamedTuple

EXAMPLES = Path(__file__).resolve().parent.parent / "examples"


class Case(NamedTuple):
    """Shell commands, in which `$N` is the size."""

    name: str
    size: int
    command: str
    preparation: str = ":"


REGISTERS = "sibcheck generate register --seed $SEED --operations $N"
SIBLINGS = "sibcheck generate siblings --seed $SEED --operations $N"
LISTS = "sibcheck generate list-append --seed $SEED --transactions $N"
ONE_RUN = "sibcheck check --seed $SEED --jobs 1 --runs 1 --ops $N"
NODE = "--bin \"python3 $EXAMPLES/nodes/python/vc_store.py\""
SERVED = "--bin 'sibcheck node --store dotted' --dialect dvv --nodes 1 --leave-out all --all-faults-at-once"
SAVED = f"{ONE_RUN} --store dotted --save-first --results saved"
FAULTY = f"{ONE_RUN} --store faulty:last-writer-wins"
SHARDS = (
    "for k in $(seq $N); do "
    "sibcheck check --seed $SEED --store dotted --runs $N --shard $k/$N --format json --output $k.json; done"
)

CASES = [
    Case("generate", 100_000, SIBLINGS),
    Case("verify registers", 100_000, "sibcheck verify h", f"{REGISTERS} >h"),
    Case("verify repeated values", 20_000, "sibcheck verify h", f"{REGISTERS} --values 5 >h"),
    Case("verify siblings", 50_000, "sibcheck verify h", f"{SIBLINGS} >h"),
    Case("verify serializable", 20_000, "sibcheck verify --claim serializable h", f"{LISTS} >h"),
    Case("verify --strongest", 20_000, "sibcheck verify --strongest h", f"{SIBLINGS} >h"),
    Case("verify --format html", 50_000, "sibcheck verify --format html h", f"{SIBLINGS} --broken >h"),
    Case("verify --map", 20_000, "sibcheck verify --map . h", f"{REGISTERS} | tail -n +2 >h"),
    Case("check dotted", 10_000, f"{ONE_RUN} --store dotted"),
    Case("check dynamo", 10_000, f"{ONE_RUN} --store dynamo"),
    Case("check raft", 10_000, f"{ONE_RUN} --store raft"),
    Case("check and shrink", 5_000, FAULTY),
    Case("check a program", 1_000, f"{ONE_RUN} {NODE} --nodes 3 --all-faults-at-once"),
    Case("check under power-loss", 300, f"{ONE_RUN} {SERVED} --faults power-loss"),
    Case("check a library", 1_000, "sibcheck check --seed $SEED --jobs 1 --runs $N --library $EXAMPLES/libraries/Lamport.java"),
    Case("fuzz", 300, "sibcheck fuzz --seed $SEED --jobs 1 --runs $N --store dotted"),
    Case("test", 3, f"sibcheck test --seed $SEED -w broadcast {NODE.replace('vc_store', 'broadcast')} --rate 20 --time-limit $N"),
    Case("replay a plan", 5_000, "sibcheck replay saved/*/plan.json", SAVED),
    Case("replay a scenario", 20, "sibcheck replay --store dynamo s.scenario", "seq -f 'put k %g' $N >s.scenario"),
    Case("keep", 5_000, "sibcheck keep sibcheck-results/*/", f"{FAULTY} --shrink-for 0s"),
    Case("merge", 10, "sibcheck merge *.json", SHARDS),
    Case("ring", 100, "sibcheck ring --nodes 20 --tokens $N"),
]


def measure(case: Case, size: int, variables: dict[str, str]) -> tuple[float, int]:
    """The CPU seconds and the exit code of a case's command."""
    with tempfile.TemporaryDirectory() as folder:

        def run(command: str) -> int:
            environment = {**variables, "N": str(size)}
            result = subprocess.run(["bash", "-c", command], cwd=folder, env=environment, capture_output=True, check=False)
            return result.returncode

        run(case.preparation)
        before = cpu_of_children()
        code = run(case.command)
        return cpu_of_children() - before, code


def cpu_of_children() -> float:
    """The CPU seconds of all processes that have ended."""
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def main(binary: str, pattern: str = "", seed: str = "1") -> None:
    """Prints a row for each case whose name matches."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "sibcheck").symlink_to(Path(binary).resolve())
        variables = {**os.environ, "PATH": f"{folder}:{os.environ['PATH']}", "SEED": seed, "EXAMPLES": str(EXAMPLES)}
        for case in CASES:
            if re.search(pattern, case.name):
                small, small_code = measure(case, case.size, variables)
                large, large_code = measure(case, 10 * case.size, variables)
                times = f"{small:7.2f} s {large:7.2f} s {large / small:5.1f}"
                print(f"{case.name:24} {case.size:7} {times}  exit {small_code}, {large_code}", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
