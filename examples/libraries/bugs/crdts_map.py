"""The last-writer-wins map of the package crdts. A replica is the pair of its name and its map."""

import crdts

model = "map"


def new(node: str) -> tuple:
    return node, crdts.LWWMap(clock=crdts.ScalarClock(uuid=bytes(16)))


def put(replica: tuple, key: str, value: str) -> object:
    return replica[1].set(key, value, replica[0])


def remove(replica: tuple, key: str) -> object:
    return replica[1].unset(key, replica[0])


def read(replica: tuple) -> dict:
    return replica[1].read()


def apply(replica: tuple, update: object) -> None:
    replica[1].update(update)
