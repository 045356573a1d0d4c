"""Registers on one node. BUG=early drops every write, BUG=late those after the fifth, and BUG=dies ends at a read."""

import json
import os
import sys

BUG = os.environ.get("BUG")
writes = []

for message in map(json.loads, sys.stdin):
    request = message["body"]
    response = {"type": request["type"] + "_ok"}
    if request["type"] == "write":
        writes.append((request["key"], request["value"]))
    elif request["type"] == "read":
        assert BUG != "dies"
        values = dict(writes[: {"early": 0, "late": 5}.get(BUG)])
        if request["key"] in values:
            response["value"] = values[request["key"]]
        else:
            response = {"type": "error", "code": 20}
    elif request["type"] != "init":
        response = {"type": "error", "code": 10}
    response["in_reply_to"] = request["msg_id"]
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
