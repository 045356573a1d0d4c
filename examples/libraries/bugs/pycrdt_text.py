"""A text of pycrdt, which is indexed like a string of Python."""

from typing import Any

from pycrdt import Doc, Text

model = "text"
unit = "code-points"


def new(node: str) -> Any:
    return Doc({"text": Text()}, client_id=int(node[1:]))


def splice(doc: Any, at: int, count: int, text: str) -> None:
    del doc["text"][at : at + count]
    doc["text"].insert(at, text)


def read(doc: Any) -> str:
    return str(doc["text"])


def state(doc: Any) -> bytes:
    return doc.get_update()


def merge(doc: Any, update: bytes) -> None:
    doc.apply_update(update)
