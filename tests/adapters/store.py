import os

model, edition, max_keys = "siblings", 2, 1
BUG = os.environ.get("BUG")


class Store:
    def __init__(self, node):
        self.node, self.seen, self.values = node, set(), {}


def new(node):
    return Store(node)


def reconcile(store, key, value, contexts):
    print("noise")
    if BUG == "throws" and store.values:
        raise ValueError("planted")
    for covered in contexts:
        store.values = {dot: old for dot, old in store.values.items() if dot not in covered}
        store.seen |= covered
    dot = f"{store.node}:{len(store.seen)}"
    store.seen.add(dot)
    if BUG != "ascii" or value.isascii():
        store.values[dot] = value


def write(store, key, value, context):
    reconcile(store, key, value, [] if context is None else [context])


def read(store, key):
    return list(store.values.values()) or None


def context(store, key):
    return store.seen if BUG == "shares" else set(store.seen)


def state(store, key):
    return store


def merge(store, key, theirs):
    store.values = {dot: value for dot, value in store.values.items() if dot in theirs.values or dot not in theirs.seen}
    store.values.update({dot: value for dot, value in theirs.values.items() if dot not in store.seen})
    store.seen |= theirs.seen
    theirs.values.clear()
