#!/usr/bin/env python3
"""A host for the module that ADAPTER names. The tests copy it to `host`, since a `.py` file would be an adapter."""

import copy
import json
import os
import runpy
import sys

names = {name: value for name, value in runpy.run_path(os.environ["ADAPTER"]).items() if not name.startswith("_")}
functions = {name: value for name, value in names.items() if callable(value)}
options = {name: value for name, value in names.items() if isinstance(value, (str, int, list))}
responses = open(3, "w", buffering=1)
assert len(sys.argv) == 1
print("stdout is discarded", flush=True)
print(json.dumps({**options, "functions": list(functions)}), file=responses)
functions["copy"] = copy.deepcopy
variables = {}


def argument(given):
    if isinstance(given, list):
        (value,) = given
        return value
    return given if isinstance(given, str) else variables[given]


for line in sys.stdin:
    response = {"results": []}
    for at, (name, target, arguments) in enumerate(json.loads(line)):
        assert isinstance(target, int)
        if "ERROR" in os.environ:
            response["error"] = {"call": at, **json.loads(os.environ["ERROR"])}
            break
        result = functions[name](*map(argument, arguments))
        if target is True:
            response["results"].append(copy.deepcopy(result))
        elif target is not False:
            variables[target] = result
    print(json.dumps(response), file=responses)
