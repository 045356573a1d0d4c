"""Measures `verify --model` on histories of correct stores, with 10 clients and 1 % timeouts.

    python3 benches/models.py target/release/sibcheck [PATTERN [SEED]]

A row has the exit code, the CPU seconds (median of three) and the MiB for 10,000 and for 100,000 operations. In a
`terse` workload, writes return nothing. Values are unique, unless they are `few`.
"""

from __future__ import annotations

import itertools
import json
import os
import random
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from typing import Any

Event = dict[str, Any]
CLIENTS = 10
MODELS = ["versioned", "revisioned", "mutex", "counter", "set", "stream", "multi-register"]


class Store:
    """A correct store of any model."""

    def __init__(self, model: str, has_few_values: bool, rng: random.Random) -> None:
        self.model, self.has_few_values, self.rng = model, has_few_values, rng
        self.value: Any = None
        self.number = 0
        self.records: list[int] = []
        self.entries: dict[int, int] = {}

    def request(self, client: int, serial: int) -> Event:
        """Draws a request."""
        rng = self.rng
        value = rng.randrange(5) if self.has_few_values else serial
        choices: list[Event]
        if self.model in ("versioned", "revisioned"):
            put = {"f": "put", "value": value}
            choices = [{"f": "get"}, put, {**put, "expected_version": self.number}]
        elif self.model == "mutex":
            choices = [{"f": "release" if self.value == client else "acquire", "owner": client}]
        elif self.model == "counter":
            choices = [{"f": "read"}, {"f": "add", "value": rng.randint(1, 5)}]
            choices += [{"f": "decrement", "value": rng.randint(1, 5)}] * self.has_few_values
        elif self.model == "set":
            old = value if self.has_few_values else serial - rng.randrange(100)
            choices = [{"f": "add", "value": value}, {"f": "remove", "value": old}, {"f": "contains", "value": old}]
            choices += [{"f": "read"}] * (self.has_few_values or rng.random() < 0.001)
        elif self.model == "stream":
            append, length = {"f": "append", "value": value}, len(self.records)
            read = {"f": "read", "from": max(0, length - 3)}
            choices = [append, {**append, "expected_length": length}, {"f": "length"}, read]
        else:
            choices = [{"f": "txn", "value": [[rng.choice("rw"), key, value] for key in rng.sample(range(5), 2)]}]
        return rng.choice(choices)

    def execute(self, request: Event) -> tuple[Event, Event]:
        """Returns the response, and the further fields that a terse store leaves out."""
        function, value = request["f"], request.get("value", 0)
        length = len(self.records)
        is_stale = request.get("expected_version", self.number) != self.number
        if is_stale or request.get("expected_length", length) != length:
            return {"ok": False}, {}
        if function == "get":
            return {"value": self.value, "version": self.number}, {}
        if function == "put":
            self.value = value
            self.number += 1 if self.model == "versioned" else self.rng.randint(1, 3)
            return {}, {"version": self.number}
        if function == "release":
            self.value = None
            return {}, {}
        if function == "acquire":
            if self.value is not None:
                return {"ok": False}, {}
            self.value, self.number = request["owner"], self.number + 1
            return {}, {"token": self.number}
        if self.model == "counter":
            self.number += -value if function == "decrement" else value
            return ({"value": self.number}, {}) if function == "read" else ({}, {"result": self.number})
        if function == "append":
            self.records.append(value)
            return {}, {"offset": length}
        if self.model == "stream":
            return {"value": length if function == "length" else self.records[request["from"] :]}, {}
        if function == "txn":
            self.entries.update({key: written for verb, key, written in value if verb == "w"})
            return {"value": [[verb, key, self.entries.get(key, 0)] for verb, key, _ in value]}, {}
        was_present = value in self.entries
        if function == "add":
            self.entries[value] = 1
        elif function == "remove":
            self.entries.pop(value, None)
        else:
            return {"value": [*self.entries] if function == "read" else was_present}, {}
        return {}, {"result": was_present != (function == "add")}


def simulate(store: Store, is_terse: bool, count: int) -> Iterator[Event]:
    """The events of a history. Half of the operations that time out take effect."""
    active: dict[int, list[Event]] = {}
    serial = 0
    while serial < count or active:
        client = store.rng.randrange(CLIENTS)
        events = active.get(client)
        if not events and serial < count:
            serial += 1
            active[client] = [{"type": "invoke", "process": client, **store.request(client, serial)}]
            yield active[client][0]
        elif events and len(events) == 1:
            chance = store.rng.random()
            response, further = store.execute(events[0]) if chance > 0.005 else ({}, {})
            completion = {"type": "ok", **response, **({} if is_terse else further)}
            events.append({"type": "info"} if chance < 0.01 else completion)
        elif events:
            yield {"process": client, **active.pop(client)[1]}


def measure(command: list[str]) -> tuple[int, float, int]:
    """The exit code, the CPU seconds and the MiB of a command."""
    process = subprocess.Popen(command, stdout=subprocess.DEVNULL)
    _, status, usage = os.wait4(process.pid, 0)
    return os.waitstatus_to_exitcode(status), usage.ru_utime + usage.ru_stime, usage.ru_maxrss >> 10


def main(sibcheck: str, pattern: str = "", seed: str = "1") -> None:
    """Prints a row for each workload."""
    for model, few, terse in itertools.product(MODELS, ["", " few"], ["", " terse"]):
        name = model + few + terse
        if not re.search(pattern, name) or (model == "mutex" and few) or (model == "multi-register" and terse):
            continue
        cells = [name]
        for count in (10_000, 100_000):
            with tempfile.NamedTemporaryFile("w") as file:
                events = simulate(Store(model, bool(few), random.Random(seed)), bool(terse), count)
                file.writelines(json.dumps(event) + "\n" for event in events)
                file.flush()
                command = [sibcheck, "verify", "--model", model, file.name]
                first = measure(command)
                median = first if first[0] else sorted([first, measure(command), measure(command)])[1]
                cells.append("{} | {:.2f} | {}".format(*median))
        print(f"| {' | '.join(cells)} |", flush=True)


if __name__ == "__main__":
    main(*sys.argv[1:])
