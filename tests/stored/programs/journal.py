"""A set in a journal, which each start rewrites. The argument is "fixed" or a mistake.

With "torn-write" it takes half a record for an element. With "crashed-start" it rewrites the journal in place.
Plans count file operations, so it makes the same ones with any version of Python.
"""

import json
import os
import sys
import time


def write(path, flags, text=""):
    file = os.open(path, flags)
    if text:
        os.write(file, text.encode())
    os.fsync(file)
    os.close(file)


def record(element):
    return f"{element:01500}\n"


def recover():
    lines = [""]
    if os.path.exists("journal"):
        with open("journal") as file:
            lines = file.read().split("\n")
    elements = {int(line) for line in (lines if sys.argv[1] == "torn-write" else lines[:-1]) if line}
    path = "journal" if sys.argv[1] == "crashed-start" else "next"
    write(path, os.O_WRONLY | os.O_CREAT | os.O_TRUNC, "".join(map(record, sorted(elements))))
    os.rename(path, "journal")
    write(".", os.O_RDONLY)
    return elements


for message in map(json.loads, sys.stdin):
    body = message["body"]
    reply = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] == "init":
        variables = [os.environ.get(name) for name in ("GIVEN", "INHERITED", "UNLISTED")]
        print(time.strftime("%Y-%m-%d", time.gmtime()), *variables, file=sys.stderr, flush=True)
        elements = recover()
    elif body["type"] == "add":
        write("journal", os.O_WRONLY | os.O_APPEND, record(body["element"]))
        elements.add(body["element"])
    elif body["type"] == "read":
        reply["value"] = sorted(elements)
    else:
        reply.update(type="error", code=10)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": reply}), flush=True)
