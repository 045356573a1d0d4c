"""One program for several workloads: grown.py UNKNOWN TYPE[=FAULT]...

It handles the listed request types. A FAULT replaces the handler, and UNKNOWN is the fault for all other types.
"""

import json
import sys

faults = dict(word.partition("=")[::2] for word in ["init", *sys.argv[2:]])
values, peers, count = set(), [], 0


def send(dest, **body):
    print(json.dumps({"src": message["dest"], "dest": dest, "body": body}), flush=True)


def handle(kind, body):
    global count
    if kind == "init":
        peers[:] = set(body["node_ids"]) - {message["dest"]}
    elif kind == "echo":
        return {"echo": body["echo"]}
    elif kind == "generate":
        count += 1
        return {"id": count * (4 if faults[kind] == "narrow" else 100) + int(message["dest"][1:])}
    elif kind == "add" and "element" in body:
        values.add(body["element"])
        for peer in peers:
            send(peer, type="broadcast", message=body["element"])
    elif kind == "broadcast":
        values.add(body["message"])
    elif kind == "read":
        return {"value" if "add" in faults else "messages": sorted(values)}
    return {}


for message in map(json.loads, sys.stdin):
    request = message["body"]
    kind = request["type"]
    fault = faults.get(kind, sys.argv[1])
    if fault == "exits":
        sys.exit(f"no handler for {request}")
    if fault == "crashes":
        sys.exit("division by zero")
    if fault == "refuses":
        send(message["src"], type="error", code=10, in_reply_to=request["msg_id"])
    elif fault == "throws":
        print("uncaught exception in a worker", file=sys.stderr)
    elif fault != "ignores":
        response = {"type": kind + "_ok", **handle(kind, request)}
        if fault != "internal":
            send(message["src"], in_reply_to=request["msg_id"], **response)
