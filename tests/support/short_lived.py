"""Runs before each Python node of the tests, of which most live for a few milliseconds.

Importing `json` nearly doubles the time of a start, for regular expressions that its C part does not need. So plain
`loads` and `dumps` call that part directly. Options, errors and all other names go to the real module.
"""

import _json
import _thread
import atexit
import gc
import sys

# Collecting garbage during imports and at the end takes a sixth of a short life.
gc.set_threshold(100_000)
atexit.register(gc.freeze)

_importing = _thread.RLock()


def __getattr__(name):
    with _importing:
        if sys.modules["json"] is sys.modules[__name__]:
            del sys.modules["json"]
        import json
    return getattr(json, name)


class _Defaults:
    strict, object_hook, object_pairs_hook = True, None, None
    parse_float, parse_int, parse_constant = float, int, float


def loads(text, **options):
    if not options:
        try:
            value, end = _json.make_scanner(_Defaults)(text, 0)
            if text[end:] in ("", "\n"):
                return value
        except Exception:
            pass
    return __getattr__("loads")(text, **options)


def dumps(value, **options):
    if not options:
        try:
            encode = _json.make_encoder({}, None, _json.encode_basestring_ascii, None, ": ", ", ", False, False, True)
            return "".join(encode(value, 0))
        except Exception:
            pass
    return __getattr__("dumps")(value, **options)


sys.modules["json"] = sys.modules[__name__]
