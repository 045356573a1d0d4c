#!/usr/bin/env python3
"""Totally available, causally consistent transactions on registers, for Maelstrom's workload txn-rw-register.

A node executes a transaction on its own copy and stamps all its writes with one Lamport timestamp. Every 100 ms it sends
its whole copy to its peers, and for each key the greater timestamp wins. Check it with --claim causal.

--silent        never sends its copy
--arrival-wins  sends each transaction's writes once, and what arrives last wins
--key-clocks    counts timestamps for each key, so that two transactions can each win on one key (G0)
"""

import json
import sys
import threading
import time

SILENT, ARRIVAL_WINS, KEY_CLOCKS = (flag in sys.argv for flag in ("--silent", "--arrival-wins", "--key-clocks"))

me, peers, clock = None, [], 0
copy = {}  # key -> [counter, node, value]
lock = threading.Lock()


def send(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def replicate(versions):
    for peer in peers:
        send(peer, {"type": "replicate", "versions": versions})


def gossip():
    while True:
        time.sleep(0.1)
        with lock:
            replicate(copy)


def execute(steps):
    global clock
    clock += 1
    done, written = [], {}
    for verb, key, value in steps:
        counter, _, current = copy.get(str(key), [0, None, None])
        if verb == "w":
            copy[str(key)] = written[str(key)] = [counter + 1 if KEY_CLOCKS else clock, me, value]
        done.append([verb, key, value if verb == "w" else current])
    if ARRIVAL_WINS:
        replicate(written)
    return done


def merge(versions):
    global clock
    for key, version in versions.items():
        clock = max(clock, version[0])
        if ARRIVAL_WINS or key not in copy or version[:2] > copy[key][:2]:
            copy[key] = version


def handle(body):
    """Returns the response to a request."""
    global me, peers
    if body["type"] == "init":
        me = body["node_id"]
        peers = [node for node in body["node_ids"] if node != me]
        if not SILENT and not ARRIVAL_WINS:
            threading.Thread(target=gossip, daemon=True).start()
        return {"type": "init_ok"}
    if body["type"] == "txn" and all(verb in ("r", "w") for verb, _, _ in body["txn"]):
        return {"type": "txn_ok", "txn": execute(body["txn"])}
    return {"type": "error", "code": 10, "text": "not supported"}


for line in sys.stdin:
    message = json.loads(line)
    with lock:
        if message["body"]["type"] == "replicate":
            merge(message["body"]["versions"])
        else:
            send(message["src"], {**handle(message["body"]), "in_reply_to": message["body"]["msg_id"]})
