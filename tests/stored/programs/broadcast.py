"""Broadcast for a network without faults."""

import json
import sys

seen = []
for message in map(json.loads, sys.stdin):
    body, me = message["body"], message["dest"]
    if body["type"] == "init":
        peers = [node for node in body["node_ids"] if node != me]
    if "message" in body:
        seen.append(body["message"])
    if body["type"] == "broadcast":
        for peer in peers:
            print(json.dumps({"src": me, "dest": peer, "body": {"type": "copy", "message": body["message"]}}))
    if "msg_id" in body:
        response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
        if body["type"] == "read":
            response["messages"] = seen
        print(json.dumps({"src": me, "dest": message["src"], "body": response}), flush=True)
