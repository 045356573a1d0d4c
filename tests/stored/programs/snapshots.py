"""A set in two snapshots, of which a start loads the one with the later modification time. The argument is "fixed" or "broken".

The broken node loads the earlier one. Plans count file operations, so it makes the same ones with any version of Python.
"""

import json
import os
import sys
import time

SNAPSHOTS = ["even", "odd"]


def save(elements):
    path = SNAPSHOTS[len(elements) % 2]
    file = os.open("next", os.O_WRONLY | os.O_CREAT | os.O_TRUNC)
    os.write(file, json.dumps(sorted(elements)).encode())
    os.close(file)
    os.rename("next", path)
    print(time.strftime("%Y-%m-%d", time.gmtime(os.stat(path).st_mtime)), file=sys.stderr, flush=True)


def recover():
    paths = sorted(filter(os.path.exists, SNAPSHOTS), key=lambda path: os.stat(path).st_mtime_ns)
    if not paths:
        return set()
    with open(paths[-1 if sys.argv[1] == "fixed" else 0]) as file:
        return set(json.load(file))


for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        elements = recover()
    elif body["type"] == "add":
        elements.add(body["element"])
        save(elements)
    elif body["type"] == "read":
        reply["value"] = sorted(elements)
    else:
        reply.update(type="error", code=10)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
