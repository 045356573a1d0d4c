"""A broadcast node. `forwards.py MS` passes each value on once, after that delay; `gossip` is the fix, which repeats all
values, and `refuses` serves no request."""

import json
import os
import sys
import threading
import time

MODE = sys.argv[1]
values = set()


def send(source, to, **body):
    os.write(1, json.dumps({"src": source, "dest": to, "body": body}).encode() + b"\n")


def spread(source, peers):
    for peer in peers:
        send(source, peer, type="values", values=sorted(values))


def gossip(source, peers):
    while True:
        time.sleep(0.2)
        spread(source, peers)


for line in sys.stdin:
    message = json.loads(line)
    body, me = message["body"], message["dest"]
    reply = {"type": body["type"] + "_ok"}
    if body["type"] == "values":
        values.update(body["values"])
        continue
    if body["type"] == "init":
        others = [node for node in body["node_ids"] if node != me]
        if MODE == "gossip":
            threading.Thread(target=gossip, args=(me, others), daemon=True).start()
    elif MODE == "refuses" and body["type"] != "topology":
        reply = {"type": "error", "code": 11}
    elif body["type"] == "broadcast":
        values.add(body["message"])
        if MODE == "0":
            spread(me, others)
        elif MODE.isdigit():
            threading.Timer(int(MODE) / 1000, spread, [me, others]).start()
    elif body["type"] == "read":
        reply["messages"] = sorted(values)
    send(me, message["src"], in_reply_to=body["msg_id"], **reply)
