#!/usr/bin/env python3
"""Runs a default check on random mutants of the example stores, and on the stores themselves.

A mutant has one small change, which nobody chose: it may be harmless. Those that pass are listed, so that you can judge them.
"""

import argparse
import ast
import copy
import os
import random
import shlex
import subprocess
import sys
import tempfile
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from functools import partial
from pathlib import Path

EXAMPLES = Path(__file__).resolve().parent.parent / "examples/nodes/python"
STORES = ["vc_store.py", "gossip_store.py", "lin_kv.py"]
VERDICTS = {1: "VIOLATED", 4: "FAILED", 3: "UNKNOWN", 0: "VALID"}
OTHER = "no verdict"
TIMEOUT_SECONDS = 120

# These start a node or do its I/O, so their mutants would fail in any test.
PLUMBING = {"main", "send", "__init__"}
OPERATORS: dict[type[ast.cmpop], type[ast.cmpop]] = {
    ast.Lt: ast.LtE, ast.LtE: ast.Lt, ast.Gt: ast.GtE, ast.GtE: ast.Gt,
    ast.Eq: ast.NotEq, ast.NotEq: ast.Eq, ast.In: ast.NotIn, ast.NotIn: ast.In,
}
FUNCTIONS = {"max": "min", "min": "max", "any": "all", "all": "any"}


@dataclass
class Mutant:
    """A program with one change."""

    change: str
    source: str


def replacements(node: ast.AST) -> Iterator[ast.AST]:
    """What a mutant may have in place of a node of the syntax tree."""
    is_call = isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)
    sets_field = isinstance(node, ast.Assign) and isinstance(node.targets[0], (ast.Attribute, ast.Subscript))
    if is_call or sets_field or isinstance(node, ast.AugAssign):
        yield ast.Pass()
    elif isinstance(node, ast.If):
        yield ast.If(ast.UnaryOp(ast.Not(), node.test), node.body, node.orelse)
    elif isinstance(node, ast.Compare) and type(node.ops[0]) in OPERATORS:
        yield ast.Compare(node.left, [OPERATORS[type(node.ops[0])](), *node.ops[1:]], node.comparators)
    elif isinstance(node, ast.BoolOp):
        yield ast.BoolOp(ast.Or() if isinstance(node.op, ast.And) else ast.And(), node.values)
    elif isinstance(node, ast.Name) and node.id in FUNCTIONS:
        yield ast.Name(FUNCTIONS[node.id], ast.Load())
    elif isinstance(node, ast.Constant) and type(node.value) is int:
        yield ast.Constant(node.value + 1)
        yield ast.Constant(node.value - 1)


def mutants(source: str) -> Iterator[Mutant]:
    """All mutants of a program, in a fixed order."""
    tree = ast.parse(source)
    for function in ast.walk(tree):
        if not isinstance(function, ast.FunctionDef) or function.name in PLUMBING:
            continue
        for node in ast.walk(function):
            for new in replacements(node):
                # The memo makes the copy take the new node for the old one.
                changed = copy.deepcopy(tree, memo={id(node): new})
                old_text, new_text = (ast.unparse(each).splitlines()[0] for each in (node, new))
                line = getattr(node, "lineno", 0)
                yield Mutant(f"line {line}: `{old_text}` becomes `{new_text}`", ast.unparse(changed))


def check(sibcheck: Path, seed: int, source: str) -> str:
    """The verdict of a default check of a program on three nodes."""
    with tempfile.TemporaryDirectory() as folder:
        Path(folder, "node.py").write_text(source, "utf-8")
        options = ["--nodes", "3", "--seed", str(seed), "--jobs", "1", "--shrink-for", "0s"]
        command = [str(sibcheck), "check", "--bin", shlex.join([sys.executable, "node.py"]), *options]
        try:
            code = subprocess.run(command, cwd=folder, capture_output=True, timeout=TIMEOUT_SECONDS, check=False).returncode
        except subprocess.TimeoutExpired:
            return OTHER
    return VERDICTS.get(code, OTHER)


def main() -> None:
    """Prints a Markdown table of verdicts, and the mutants that were not caught."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sibcheck", type=Path)
    parser.add_argument("stores", nargs="*", type=Path, default=[EXAMPLES / name for name in STORES])
    parser.add_argument("--count", type=int, default=20, help="the number of mutants of each store (default: 20)")
    parser.add_argument("--seed", type=int, default=1, help="the seed of the sample and of the checks (default: 1)")
    arguments = parser.parse_args()
    columns, uncaught = [*VERDICTS.values(), OTHER], []
    print("| store | unchanged |", " | ".join(columns), "|\n|" + " --- |" * (len(columns) + 2))
    with ThreadPoolExecutor(os.cpu_count()) as pool:
        for store in arguments.stores:
            source = store.read_text("utf-8")
            everything = list(mutants(source))
            sample = random.Random(arguments.seed).sample(everything, min(arguments.count, len(everything)))
            sources = [source, *(mutant.source for mutant in sample)]
            unchanged, *verdicts = pool.map(partial(check, arguments.sibcheck.resolve(), arguments.seed), sources)
            counts = Counter(verdicts)
            print(f"| `{store.name}` | {unchanged} |", " | ".join(str(counts[name]) for name in columns), "|", flush=True)
            for mutant, verdict in zip(sample, verdicts):
                if verdict not in ("VIOLATED", "FAILED"):
                    uncaught.append(f"- {verdict}: {store.name}, {mutant.change}")
    print("", *uncaught, sep="\n")


if __name__ == "__main__":
    main()
