"""Measures what unused fields and `--map` cost `verify`. It needs `jq`.

    python3 benches/fields.py target/release/sibcheck [OPERATIONS]

A row has the size of the file, and the medians of three interleaved runs.
"""

from __future__ import annotations

import json
import os
import shlex
import subprocess
import sys
import tempfile
from pathlib import Path
from statistics import median

FILTER = shlex.quote("{type, client, f, key, value}")


def write_history(path: Path, operations: int, has_fields: bool) -> None:
    """Writes the events of a correct register, perhaps with five fields that no check uses."""
    with path.open("w") as file:
        for number in range(operations):
            written = number // 2
            function = "read" if number % 2 else "write"
            event: dict[str, object] = {"client": number % 5, "f": function, "key": written % 3, "value": written}
            if has_fields:
                event.update(host=f"n{number % 3}", latency_ms=number % 997 / 8, trace_id=f"{number:016x}", attempt=1, term=2)
            for kind in ("invoke", "ok"):
                print(json.dumps({"type": kind, **event}, separators=(",", ":")), file=file)


def measure(command: str) -> tuple[float, float]:
    """Returns the CPU seconds of a shell command, and the MiB of its largest process."""
    process = subprocess.Popen(["sh", "-c", command], stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    if status != 0:
        sys.exit(f"failed: {command}")
    return usage.ru_utime + usage.ru_stime, usage.ru_maxrss / 1024


def main() -> None:
    verify = f"{shlex.quote(str(Path(sys.argv[1]).resolve()))} verify"
    operations = int(sys.argv[2]) if sys.argv[2:] else 1_000_000
    rows = [
        ("no other fields", "bare", f"{verify} bare"),
        ("five unused fields", "full", f"{verify} full"),
        ("--map", "full", f"{verify} full --map {FILTER}"),
        ("jq and a pipe", "full", f"jq -c {FILTER} full | {verify} -"),
    ]
    with tempfile.TemporaryDirectory() as folder:
        os.chdir(folder)
        write_history(Path("bare"), operations, has_fields=False)
        write_history(Path("full"), operations, has_fields=True)
        rounds = [[measure(command) for _, _, command in rows] for _ in range(3)]
        for at, (name, file, _) in enumerate(rows):
            seconds = median(results[at][0] for results in rounds)
            memory = median(results[at][1] for results in rounds)
            print(f"{name:20}{Path(file).stat().st_size / 1e6:5.0f} MB{seconds:7.2f} s{memory:6.0f} MiB")


if __name__ == "__main__":
    main()
