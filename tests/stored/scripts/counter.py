"""A counter that replicates in all three ways. With BUG set, it ignores diffs."""

import os

model, delivery, max_replicas = "counter", "independent", 3
duplicates = exports_pending = saves_pending = True


def new(node):
    return node, {}


def increment(replica, amount):
    node, amounts = replica
    update = {(node, len(amounts)): amount}
    amounts.update(update)
    return update


def decrement(replica, amount):
    return increment(replica, -amount)


def read(replica):
    return sum(replica[1].values())


def state(replica):
    return replica[1]


def merge(replica, amounts):
    replica[1].update(amounts)


def diff(replica, other):
    return {} if "BUG" in os.environ else dict(replica[1].items() - other[1].items())


def load(node, saved):
    return node, saved


apply, save = merge, state
