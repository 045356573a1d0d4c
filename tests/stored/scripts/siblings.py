"""Siblings, as the values that were written and those that were superseded. With BUG set, contexts are ignored."""

import collections
import os

model, contexts, max_replicas, max_keys = "siblings", "any", 3, 2


def new(node):
    return collections.defaultdict(lambda: (set(), set()))


def write(replica, key, value, context):
    delete(replica, key, context)
    replica[key][0].add(value)


def delete(replica, key, context):
    replica[key][1].update(replica[key][0] if "BUG" in os.environ else context or ())


def read(replica, key):
    return sorted(replica[key][0] - replica[key][1])


def context(replica, key):
    return replica[key][0] | replica[key][1]


def state(replica, key):
    return replica[key]


def merge(replica, key, state):
    for own, other in zip(replica[key], state):
        own.update(other)
