"""A sequential model as a host presents it, with events and states as text: each key counts up from 0."""

import json


def initial():
    return "0"


def step(state, request, response):
    assert json.loads(request)["f"] == "take"
    if json.loads(response) and json.loads(response)["value"] != int(state):
        return f"the next ticket is {state}"
    return [str(int(state) + 1)]


def partition(request):
    return json.loads(request)["key"]


def describe(state):
    return f"{state} taken"


def fields():
    return ["f", "key", "value"]
