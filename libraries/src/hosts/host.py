"""Loads a Python adapter and executes calls on it. See docs/reference/library-protocol.md."""

from __future__ import annotations

import copy
import enum
import faulthandler
import functools
import importlib.util
import io
import json
import os
import pickle
import random
import re
import signal
import sys
import traceback
from collections.abc import Awaitable, Callable, Iterable, Mapping
from importlib.machinery import PathFinder
from typing import Any

IMMUTABLE = (tuple, frozenset, str, bytes, int)
ATOMS = {str, bytes, int, float, bool, type(None)}
NEVER_AWAITED = {*ATOMS, dict, list, set, tuple}
PRELOADED = set(sys.modules)
# The functions that have returned an awaitable, and those that have changed a clock in place.
awaited: set[str] = set()
changed_in_place: set[str] = set()


class Misuse(Exception):
    """A function does not fit the adapter's model."""


def load(path: str) -> dict[str, Any]:
    """Imports the adapter, and returns its public names."""
    installed, local = [*filter(None, sys.path)], [os.path.dirname(path), os.getcwd()]
    # Local modules come first, unless the adapter has the name of an installed one.
    shadows = PathFinder.find_spec(os.path.basename(path)[:-3], [p for p in installed if p not in local])
    sys.path = installed + local if shadows else local + installed
    spec = importlib.util.spec_from_file_location("sibcheck_adapter", path)
    assert spec and spec.loader
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    try:
        spec.loader.exec_module(module)
    except Exception as error:
        frames = [frame for frame in traceback.extract_tb(error.__traceback__) if not frame.filename.startswith("<")]
        sys.exit("".join(traceback.format_list(frames[-3:]) + traceback.format_exception_only(type(error), error)))
    return {name: value for name, value in vars(module).items() if not name.startswith("_")}


def plain(value: Any) -> Any:
    """Converts a collection that JSON does not know."""
    if isinstance(value, enum.Enum):
        return value.name
    if isinstance(value, Mapping):
        return dict(value)
    if isinstance(value, (set, frozenset)):
        return sorted(value, key=encode)
    if isinstance(value, Iterable):
        return list(value)
    if hasattr(value, "__dataclass_fields__"):
        return {name: getattr(value, name) for name, field in value.__dataclass_fields__.items() if field.compare}
    raise TypeError(f"{value!r:.80} is no plain data")


encode = json.JSONEncoder(default=plain, allow_nan=False).encode


def snapshot(value: Any) -> Any:
    """Copies a result, which later calls may change."""
    if isinstance(value, enum.Enum) and not isinstance(value, str):
        return value.name
    if type(value) is list and all(type(item) is str for item in value):
        return value[:]
    try:
        return json.loads(encode(value))
    except (TypeError, ValueError) as error:
        raise Misuse(error) from None


def deep_copy(value: Any) -> Any:
    """Does what `copy.deepcopy` does, and much faster for the flat dictionary that most clocks are."""
    if type(value) is dict and ATOMS.issuperset(map(type, [*value, *value.values()])):
        return value.copy()
    return copy.deepcopy(value)


@functools.lru_cache(maxsize=None)
def event_loop() -> Any:
    """The one loop of all calls. Importing asyncio is slow, and few adapters need it."""
    import asyncio

    return asyncio.new_event_loop()


def is_awaitable(name: str, result: Any) -> bool:
    """Whether the result of a function has to be awaited."""
    if not isinstance(result, Awaitable):
        return False
    awaited.add(name)
    return True


def body_of(calls: list[tuple[str, Callable[[], Any]]]) -> Callable[..., Any]:
    """The body of a transaction. It returns the list of its results, or an awaitable of it if one of them is awaitable."""

    async def finish(results: list[Any], pending: Awaitable[Any]) -> list[Any]:
        results.append(await pending)
        for name, call in calls[len(results) :]:
            result = call()
            results.append(await result if is_awaitable(name, result) else result)
        return results

    def body(*_: Any) -> Any:
        results: list[Any] = []
        for name, call in calls:
            result = call()
            if is_awaitable(name, result):
                return finish(results, result)
            results.append(result)
        return results

    return body


def about(copied: list[Any]) -> dict[str, Any]:
    """What a standalone test of the calls so far has to know."""
    modules = {name.split(".")[0] for name in sys.modules.keys() - PRELOADED} - {"sibcheck_adapter"}
    import inspect
    from importlib import metadata

    owners: dict[str, list[str]] = getattr(metadata, "packages_distributions", dict)()
    names = {owner for module in modules for owner in owners.get(module, [module])}
    packages = {f"{name} {found.version}" for name in names for found in [*metadata.distributions(name=name)][:1]}
    return {
        "versions": [f"Python {sys.version.split()[0]}", *sorted(packages)],
        "awaited": [name for name, value in loaded.items() if name in awaited or inspect.iscoroutinefunction(value)],
        "in_place": changed_in_place,
        "needs_copies": any(type(value) not in (bytes, str, int, type(None)) for value in copied),
    }


def show(value: Any) -> str:
    """A value as its library prints it, or else by its attributes."""
    kind: Any = type(value)
    if kind.__repr__ is not object.__repr__:
        text = repr(value)
    elif kind.__str__ is not object.__str__:
        text = str(value)
    else:
        fields = getattr(value, "__dict__", None) or {name: getattr(value, name, None) for name in getattr(kind, "__slots__", ())}
        text = f"{kind.__name__}({', '.join(f'{name}={item!r}' for name, item in fields.items())})"
    return re.sub(" at 0x[0-9a-f]+", "", text)


def describe(error: BaseException, function: Any) -> dict[str, Any]:
    """The fields of a response for a call that raised."""
    frames = error.__traceback__ and error.__traceback__.tb_next
    # A stub raises in the adapter's function itself.
    is_stub = isinstance(error, NotImplementedError) and frames is not None and frames.tb_next is None
    is_unfit = is_stub or isinstance(error, TypeError) and frames is None
    frame, line = [*traceback.walk_tb(error.__traceback__)][-1]
    place = f"{frame.f_code.co_name} of {os.path.basename(frame.f_code.co_filename)}"
    return {
        "origin": {"type": type(error).__name__, "place": place, "line": line} if frames else None,
        "recoverable": isinstance(error, Exception) and not isinstance(error, (MemoryError, SystemError)),
        "message": str(error) if isinstance(error, Misuse) else f"{type(error).__name__}: {error}"[:300].rstrip(": "),
        "traceback": "".join(traceback.format_exception(type(error), error, frames, limit=-12)),
        "misuse": isinstance(error, Misuse) or is_unfit or function in (deep_copy, copy.deepcopy),
    }


def freeze(state: Any) -> str:
    """Serializes the state of a model, whatever objects it shares."""
    pickler = pickle.Pickler(buffer := io.BytesIO())
    pickler.fast = True
    pickler.dump(state)
    return buffer.getvalue().hex()


def sequential(model: dict[str, Any]) -> dict[str, Any]:
    """Wraps a sequential model, so that its states and events are strings."""

    def thaw(state: str) -> Any:
        return pickle.loads(bytes.fromhex(state))

    def step(state: str, request: str, response: str) -> str | list[str]:
        result = model["step"](thaw(state), json.loads(request), json.loads(response))
        if not result or not isinstance(result, (str, list)):
            raise TypeError(f"it returned {result!r:.80}; return [next_state], or the reason for a refusal")
        return result if isinstance(result, str) else [freeze(state) for state in result]

    return {
        "step": step,
        "initial": lambda: freeze(model["initial"]() if callable(model["initial"]) else model["initial"]),
        "describe": lambda state: str(model.get("describe", repr)(thaw(state))),
        "partition": "partition" in model and (lambda request: str(model["partition"](json.loads(request)))),
        "fields": lambda: model.get("fields"),
    }


def serve(adapter: dict[str, Any]) -> None:
    """Declares the adapter's contract, and responds to each line of calls."""
    functions = {name: value for name, value in adapter.items() if callable(value)}
    if functions.get("copy") is copy.copy:
        del functions["copy"]
    functions["__show__"] = show
    functions["__seed__"] = random.seed
    options = {name: value for name, value in adapter.items() if type(value) in (str, int, bool)}
    if type(adapter.get("time_resolution_ms")) is float:
        options["time_resolution_ms"] = adapter["time_resolution_ms"]
    responses = open(3, "w", buffering=1, closefd=False)
    print(encode({**options, "operations": adapter.get("operations", []), "functions": [*functions]}), file=responses)
    functions.setdefault("copy", deep_copy)
    functions["__about__"] = about
    in_place = {"increment", "merge"} if options.get("model") == "clock" else set()
    constructors = {"from_counters", *in_place} if in_place else {"new", "load"}
    if options.get("model") == "process-clock":
        constructors |= {"tick", "receive"}
    variables: dict[int, Any] = {}

    def argument(given: Any) -> Any:
        if type(given) is int:
            return variables[given]
        if type(given) is not dict:
            return given if type(given) is str else given[0]
        if "variables" in given:
            return [variables[number] for number in given["variables"]]
        calls = given["calls"]
        return body_of([(name, functools.partial(functions[name], *map(argument, own))) for name, own in calls])

    for line in requests:
        results: list[Any] = []
        failure = None
        for at, (name, target, arguments) in enumerate(json.loads(line)):
            try:
                values = [variables[a] if type(a) is int else a if type(a) is str else argument(a) for a in arguments]
                value = functions[name](*values)
                if type(value) not in NEVER_AWAITED and is_awaitable(name, value):
                    value = event_loop().run_until_complete(value)
                if target is True:
                    results.append(value if type(value) in (str, bool) else snapshot(value))
                elif target is not False:
                    if value is None and name in in_place and not isinstance(variables[arguments[0]], IMMUTABLE):
                        value = variables[arguments[0]]
                        changed_in_place.add(name)
                    elif value is None and name in constructors:
                        raise Misuse("it returned None")
                    variables[target] = value
            except BaseException as error:  # A panic in a Rust extension is no Exception.
                failure = {"call": at, **describe(error, functions[name])}
                break
        responses.write(encode({"results": results, "error": failure}) + "\n")


requests = open(os.dup(0), "rb")
os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
faulthandler.enable()
faulthandler.register(signal.SIGINT, chain=True)
loaded = load(sys.argv.pop())
serve(sequential(loaded) if {"initial", "step"} <= loaded.keys() and "new" not in loaded else loaded)
