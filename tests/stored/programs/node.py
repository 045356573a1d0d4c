"""Registers on one node, and an echo. With BUG set, reads return a value that nobody wrote, or the node dies."""

import json
import os
import sys

values = {}


def respond(body):
    kind, key = body["type"], json.dumps(body.get("key"))
    if kind == "init":
        return {}
    if kind == "echo":
        return {"echo": body["echo"]}
    if kind not in ("read", "write", "cas"):
        return {"type": "error", "code": 10}
    if kind != "write" and key not in values:
        return {"type": "error", "code": 20}
    if kind == "read":
        assert os.environ.get("BUG") != "dies"
        return {"value": 987654321 if "BUG" in os.environ else values[key]}
    if kind == "cas" and values[key] != body["from"]:
        return {"type": "error", "code": 22}
    values[key] = body["to" if kind == "cas" else "value"]
    return {}


for message in map(json.loads, sys.stdin):
    body = message["body"]
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **respond(body)}
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
