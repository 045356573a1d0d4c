"""A node of the `broadcast` workload that gossips every 50 ms, and dies if it wakes up late."""

import json
import os
import select
import sys
import time

name, peers, seen, rest = None, [], set(), b""
due = time.monotonic() + 0.05


def send(dest, body):
    print(json.dumps({"src": name, "dest": dest, "body": body}), flush=True)


while True:
    is_ready = select.select([0], [], [], max(0, due - time.monotonic()))[0]
    if time.monotonic() > due + 0.001:
        sys.exit("the timer is late")
    if not is_ready:
        due += 0.05
        for peer in peers:
            send(peer, {"type": "gossip", "seen": sorted(seen)})
        continue
    if not (chunk := os.read(0, 65536)):
        break
    *lines, rest = (rest + chunk).split(b"\n")
    for message in map(json.loads, lines):
        name, body = message["dest"], message["body"]
        peers = [node for node in body.get("node_ids", peers) if node != name]
        seen.update(body.get("seen", []), [body["message"]] if "message" in body else [])
        if body["type"] != "gossip":
            fields = {"messages": sorted(seen)} if body["type"] == "read" else {}
            send(message["src"], {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields})
