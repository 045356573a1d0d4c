"""A clock whose merge is seldom wrong, so that a saved script fails only with its seed."""

import random

model = "clock"
new = dict


def increment(clock, actor):
    return {**clock, actor: clock.get(actor, 0) + 1}


def merge(a, b):
    if random.random() < 0.002:
        return a
    return {actor: max(a.get(actor, 0), b.get(actor, 0)) for actor in {*a, *b}}


def compare(a, b):
    ahead, behind = (any(x[actor] > y.get(actor, 0) for actor in x) for x, y in [(a, b), (b, a)])
    return [["equal", "before"], ["after", "concurrent"]][ahead][behind]
