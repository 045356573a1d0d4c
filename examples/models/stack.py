"""A stack: last in, first out. A remove returns null if it is empty."""

from __future__ import annotations

initial = ()
fields = ["f", "value"]


def step(state: tuple, request: dict, response: dict | None) -> list[tuple] | str:
    if request["f"] in ("add", "push"):
        return [(*state, request["value"])]
    assert request["f"] in ("remove", "pop")
    taken = state[-1] if state else None
    if response is not None and response["value"] != taken:
        return f"the next element is {taken!r}"
    return [state[:-1]]
