"""Ids from a pool of threads. The argument is "racy", "locked", or "clock" for timestamps in nanoseconds."""

import contextlib
import json
import os
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor

MODE = sys.argv[1]
lock = threading.Lock() if MODE == "locked" else contextlib.nullcontext()
last = 0


def next_id():
    global last
    with lock:
        number = time.time_ns() if MODE == "clock" else last + 1
        print("issuing", number, file=sys.stderr)
        last = number
    return number


def handle(request):
    kind = request["body"]["type"]
    body = {"type": kind + "_ok", "in_reply_to": request["body"]["msg_id"]}
    if kind == "generate":
        body["id"] = f"{request['dest']}-{next_id()}"
    elif kind != "init":
        body.update(type="error", code=10)
    os.write(1, json.dumps({"src": request["dest"], "dest": request["src"], "body": body}).encode() + b"\n")


with ThreadPoolExecutor(4) as pool:
    for line in sys.stdin:
        pool.submit(handle, json.loads(line))
