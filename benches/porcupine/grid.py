"""Compares the CPU time of `verify` with Porcupine's on the same files, and prints a Markdown table.

    python3 benches/porcupine/grid.py target/release/sibcheck PEER [SECONDS [TEST_DATA]]

PEER is a ready program. `PEER MODEL FILE` exits with 0 if the file is linearizable, and with 1 if it is not. The file
has a JSON object for each event, in order: `type` (invoke, ok, fail or info), `process`, `f`, and perhaps `key`,
`value`, `expected`, `version` and `err`. A failed operation is left out, and one with info ends after all others. Each
key is a partition. The models are:

- `register`, `unique`, `etcd`: read, write and cas, from null.
- `kv`: get, put and append, from the empty string.
- `versioned`: get, and put on a `version`, whose `err` is OK or ErrVersion.
- `mutex`: acquire and release.

TEST_DATA is a folder with Porcupine's test histories.

Each gets SECONDS (default 20) of CPU time and 4 GiB. Times under 1 s are medians of three interleaved runs. Once
Porcupine gives up, it skips the histories of that kind with at least as many operations, clients and timeouts.
"""

from __future__ import annotations

import itertools
import json
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

Event = dict[str, Any]


def execute(state: Event, request: Event) -> Event:
    """Applies a request to a correct store, and returns the response."""
    held, function = state.setdefault(request.get("key", ""), {"value": None, "version": 0}), request["f"]
    if function in ("read", "get"):
        return {"value": held["value"]} if function == "read" else dict(held)
    if function == "put" and request["version"] != held["version"]:
        return {"err": "ErrVersion"}
    if request.get("expected", held["value"]) != held["value"] or function == (held["value"] or "release"):
        return {"type": "fail"}
    held.update(value=request.get("value", function), version=held["version"] + 1)
    return {"err": "OK"} if function == "put" else {}


def simulate(kind: str, count: int, clients: int, timeouts: int, is_violated: bool) -> Iterator[Event]:
    """A correct history. A violated one then ends with a read of nothing, or with two acquisitions."""
    rng, processes = random.Random(1), list(range(clients))
    state: Event = {}
    active: dict[int, list[Event]] = {}
    while count or active:
        client = rng.randrange(clients)
        events, value = active.get(client), rng.randrange(5)
        if not events and count:
            count, key, version = count - 1, str(rng.randrange(1000)), state.get("", {}).get("version", 0)
            cas = {"f": "cas", "expected": rng.randrange(5), "value": value}
            requests: dict[str, list[Event]] = {
                "register": [{"f": "read"}, {"f": "write", "value": value}, cas],
                "unique": [{"f": "read", "key": key}, {"f": "write", "key": key, "value": count}],
                "versioned": [{"f": "get"}, {"f": "put", "value": value, "version": version}],
                "mutex": [{"f": "acquire"}, {"f": "release"}],
            }
            active[client] = [{"type": "invoke", "process": processes[client], **rng.choice(requests[kind])}]
            yield active[client][0]
        elif events and len(events) == 1:
            times_out = rng.randrange(100) < timeouts
            response = {} if times_out and rng.random() < 0.5 else execute(state, events[0])
            events.append({"type": "info"} if times_out else {"type": "ok", **response})
        elif events:
            yield {"process": processes[client], "f": events[0]["f"], **active.pop(client)[1]}
            processes[client] += clients * (events[1]["type"] == "info")
    last = {"versioned": ["get"], "mutex": ["acquire"] * 2}.get(kind, ["read"])
    for function, phase in itertools.product(last * is_violated, ["invoke", "ok"]):
        yield {"type": phase, "process": processes[0], "f": function, "value": None}


def convert(path: Path) -> Iterator[Event]:
    """The events of one of Porcupine's test files."""
    pattern = r'(\d+)\W+(?:type :)?(invoke|ok|fail|info)\W+(?:f :)?(\w+)(?:, :key "(.*)", :value)?\s+([^}\n]*)'
    for process, phase, function, key, text in re.findall(pattern, path.read_text()):
        event = {"type": phase, "process": int(process), "f": function, "key": key or "x"}
        if text.startswith("["):
            event["expected"], event["value"] = map(int, text[1:-1].split())
        else:
            event["value"] = None if text[0] in "n:" else json.loads(text)
        yield event


def run(*command: str) -> tuple[int, float]:
    """The exit code and the CPU seconds of a command."""
    limited = ["prlimit", f"--cpu={seconds}", f"--data={4 << 30}", "--core=0", *command]
    process = subprocess.Popen(limited, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    return os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime


def compare(kind: str, name: str, events: Iterator[Event], is_hopeless: bool = False) -> bool:
    """Prints a row, and returns whether Porcupine has decided."""
    with open("history.jsonl", "w") as file:
        file.writelines(json.dumps(event) + "\n" for event in events)
    flags = ["--model", kind] if kind in ("versioned", "mutex") else ["--initial", '""' if kind == "kv" else "null"]
    ours: list[tuple[int, float]] = []
    theirs: list[tuple[int, float]] = []
    while not ours or len(ours) < 3 and ours[0][1] + theirs[0][1] < 1 and not is_hopeless:
        ours.append(run(sibcheck, "verify", *flags, "history.jsonl"))
        theirs.append((3, 0) if is_hopeless else run(peer, kind, "history.jsonl"))
    verdicts = [{0: "valid", 1: "violated"}.get(runs[0][0], "unknown") for runs in (ours, theirs)]
    times = [statistics.median(time for _, time in runs) for runs in (ours, theirs)]
    print(f"| {kind} {name} | {verdicts[0]} | {times[0]:.3f} | {verdicts[1]} | {times[1]:.3f} |", flush=True)
    assert verdicts[0] == verdicts[1] or "unknown" in verdicts
    if verdicts[1] != "unknown":
        for group in [kind] + [f"{kind} over 0.1 s"] * (max(times) > 0.1):
            ratios.setdefault(group, []).append(times[0] / times[1])
    return verdicts[1] != "unknown"


sibcheck, peer, *test_data = map(os.path.abspath, [*sys.argv[1:3], *sys.argv[4:]])
seconds = (sys.argv[3:] or ["20"])[0]
ratios: dict[str, list[float]] = {}
with tempfile.TemporaryDirectory() as scratch:
    os.chdir(scratch)
    print("| operations, clients, % timeouts | sibcheck | s | Porcupine | s |\n|" + " --- |" * 5)
    for kind, is_violated in itertools.product(["register", "versioned", "mutex"], [False, True]):
        hopeless: list[tuple[int, ...]] = []
        axes = [[200, 1000, 10_000, 100_000], [5, 10, 30], [0, 5, 20]]
        for cell in itertools.product(*(axes if kind == "register" else [[1000, 30_000], [5, 10], [0, 1]])):
            skips = any(all(a <= b for a, b in zip(other, cell)) for other in hopeless)
            if not compare(kind, str(cell), simulate(kind, cell[0], cell[1], cell[2], is_violated), skips):
                hopeless.append(cell)
    for path in sorted(path for folder in test_data for path in Path(folder).glob("*/*")):
        if path.stat().st_size and path.suffix in (".txt", ".log"):
            compare("kv" if path.suffix == ".txt" else "etcd", path.stem, convert(path))
    compare("unique", "1000000", simulate("unique", 1_000_000, 10, 0, False))
for kind, each in ratios.items():
    print(f"{kind}: {len(each)} decided, geometric mean {statistics.geometric_mean(each):.3f}, worst {max(each):.2f}")
