"""A vector clock. With BUG set, a merge may lower a counter."""

import os

model, zero_counters, max_counter, max_replicas = "clock", False, 1000, 3
new = from_counters = save = load = dict


def increment(clock, actor):
    return {**clock, actor: clock.get(actor, 0) + 1}


def merge(a, b):
    return a | b if "BUG" in os.environ else {actor: max(a.get(actor, 0), b.get(actor, 0)) for actor in a | b}


def compare(a, b):
    ahead, behind = (any(x[actor] > y.get(actor, 0) for actor in x) for x, y in [(a, b), (b, a)])
    return [["equal", "before"], ["after", "concurrent"]][ahead][behind]
