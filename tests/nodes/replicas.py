"""Multi-value registers that show no clocks: `replicas.py CLASS`.

A version is [dot, past, values]: a dot is [node, counter], and a delete has no values.
"""

import json
import sys
from collections import defaultdict
from pathlib import Path

from event_loop import Node


def seen(versions):
    clock = {}
    for dot, past, _ in versions:
        for node, counter in [dot, *past.items()]:
            clock[node] = max(counter, clock.get(node, 0))
    return clock


def supersedes(new, old):
    node, counter = old[0]
    return new[1].get(node, 0) >= counter


class State(Node):
    """Correct: gossips each key's versions."""

    period = 0.1

    def __init__(self):
        self.keys, self.counter = defaultdict(list), 0

    def merge(self, key, versions):
        both = self.keys[key] + [each for each in versions if each not in self.keys[key]]
        self.keys[key] = [old for old in both if not any(supersedes(new, old) for new in both)]

    def past(self, request):
        return seen(self.keys[request["key"]])

    def update(self, request):
        self.counter += 1
        values = [request["value"]] if "value" in request else []
        version = [[self.name, self.counter], self.past(request), values]
        self.merge(request["key"], [version])
        return version

    def visible(self, key):
        return self.keys[key]

    def on_mv_read(self, request):
        self.reply(request, values=[{"value": each[2][0]} for each in self.visible(request["key"]) if each[2]])

    def on_mv_write(self, request):
        self.update(request)
        self.reply(request)

    on_mv_delete = on_mv_write

    def tick(self):
        for key, versions in self.keys.items():
            self.broadcast("versions", key=key, versions=versions)

    def on_versions(self, message):
        self.merge(message["key"], message["versions"])


class Operations(State):
    """Correct: resends each update until the peer has applied it, in causal order."""

    def __init__(self):
        super().__init__()
        self.applied, self.unacknowledged = defaultdict(int), {}

    def update(self, request):
        operation = {"key": request["key"], "after": dict(self.applied), "version": super().update(request)}
        self.applied[self.name] = self.counter
        self.unacknowledged.update({(peer, self.counter): operation for peer in self.peers})
        self.broadcast("operations", batch=[operation])

    def tick(self):
        for peer in self.peers:
            if batch := [each for (to, _), each in self.unacknowledged.items() if to == peer]:
                self.send(peer, "operations", batch=batch)

    def on_operations(self, message):
        origin = message["src"]
        for operation in message["batch"]:
            is_next = operation["version"][0][1] == self.applied[origin] + 1
            if is_next and all(self.applied[node] >= count for node, count in operation["after"].items()):
                self.merge(operation["key"], [operation["version"]])
                self.applied[origin] += 1
        self.send(origin, "applied", count=self.applied[origin])

    def on_applied(self, message):
        for counter in range(message["count"] + 1):
            self.unacknowledged.pop((message["src"], counter), None)


class Quorum(State):
    """Correct on three nodes: exchanges the key with a second node before a read, and around a write."""

    def __init__(self):
        super().__init__()
        self.waiting = []

    def exchange(self, key, then):
        self.broadcast("exchange", key=key, versions=self.keys[key], call=len(self.waiting))
        self.waiting.append(then)

    def on_exchange(self, message):
        self.on_versions(message)
        key = message["key"]
        self.send(message["src"], "exchanged", key=key, versions=self.keys[key], call=message["call"])

    def on_exchanged(self, message):
        self.on_versions(message)
        then, self.waiting[message["call"]] = self.waiting[message["call"]], None
        if then:
            then()

    def on_mv_read(self, request):
        self.exchange(request["key"], lambda: State.on_mv_read(self, request))

    def on_mv_write(self, request):
        def write():
            self.update(request)
            self.exchange(request["key"], lambda: self.reply(request))

        self.exchange(request["key"], write)

    on_mv_delete = on_mv_write


class StaleReads(State):
    """Correct: reads come from a snapshot, so a write supersedes more than they show."""

    snapshot = None

    def visible(self, key):
        return (self.snapshot or {}).get(key, [])

    def tick(self):
        self.snapshot = dict(self.keys)
        super().tick()


class SharedFiles(State):
    """Correct: also replicates through files, past the network."""

    def visible(self, key):
        self.merge(key, [])
        for file in sorted(Path("..").glob(f"{key}.*.json")):
            self.merge(key, json.loads(file.read_text()))
        Path("next").write_text(json.dumps(self.keys[key]))
        Path("next").rename(f"../{key}.{self.name}.json")
        return self.keys[key]

    def update(self, request):
        self.visible(request["key"])
        super().update(request)
        self.visible(request["key"])


class OneWinner(State):
    """Correct as a register: shows the sibling of the last node."""

    def visible(self, key):
        return sorted(self.keys[key])[-1:]


class KeepsPeerValues(State):
    def past(self, request):
        return {self.name: self.counter - 1}


class IgnoresDeletes(State):
    def on_mv_delete(self, request):
        self.reply(request)


class OneClockForAllKeys(State):
    def past(self, request):
        return seen(version for versions in self.keys.values() for version in versions)


class Contexts(State):
    """Correct, with opaque contexts and bare values."""

    def past(self, request):
        return request["context"] or {}

    def on_mv_read(self, request):
        versions = self.visible(request["key"])
        self.reply(request, values=[each[2][0] for each in versions], context=seen(versions))


class SilentLimit(Contexts):
    def visible(self, key):
        return self.keys[key][-39:]


class RefusesAtLimit(Contexts):
    def on_mv_write(self, request):
        if len(self.keys[request["key"]]) >= 16:
            return self.reply(request, code=14)
        return super().on_mv_write(request)


class WrapsValues(Contexts):
    def visible(self, key):
        return [[dot, past, [values]] for dot, past, values in self.keys[key]]


globals()[sys.argv[1]]().run()
