"""A map of pycrdt: pip install pycrdt"""

from collections.abc import Callable
from typing import Any

from pycrdt import Doc, Map

model = "map"


def new(node: str) -> Any:
    # A random id would keep failures from repeating.
    return Doc({"map": Map()}, client_id=int(node[1:]))


def edit(doc: Any, change: Callable[[Any], object]) -> list[bytes]:
    updates: list[bytes] = []
    subscription = doc.observe(lambda event: updates.append(event.update))
    change(doc["map"])
    doc.unobserve(subscription)
    return updates


def put(doc: Any, key: str, value: str) -> list[bytes]:
    return edit(doc, lambda entries: entries.update({key: value}))


def remove(doc: Any, key: str) -> list[bytes]:
    return edit(doc, lambda entries: entries.pop(key, None))


def read(doc: Any) -> dict[str, str]:
    return dict(doc["map"].items())


def apply(doc: Any, updates: list[bytes]) -> None:
    for update in updates:
        doc.apply_update(update)
