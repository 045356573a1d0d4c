#!/usr/bin/env python3
"""Refuses every request. After a restart, a fast timer with a costly handler lets virtual time hardly advance."""
import json, os, sys, threading, time


def work():
    while True:
        time.sleep(0.0001)
        sum(range(1_000_000))


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if body["type"] == "init":
        if os.path.exists("started"):
            threading.Thread(target=work, daemon=True).start()
        open("started", "w").close()
    response = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"]}
    if body["type"] != "init":
        response.update(type="error", code=11)
    print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
