"""A grow-only counter. With BUG=overwrites a merge may lower a total, and with BUG=throws it raises."""

import os

BUG = os.environ.get("BUG")
model = "counter"
edition = 2


def new(node):
    return {"node": node, "totals": {node: 0}}


def increment(counter, amount):
    counter["totals"][counter["node"]] += amount


def state(counter):
    return counter["totals"]


def merge(counter, totals):
    if BUG == "throws":
        raise ValueError("planted")
    for node, total in totals.items():
        if total > counter["totals"].get(node, 0) or BUG == "overwrites":
            counter["totals"][node] = total


def read(counter):
    return sum(counter["totals"].values())
