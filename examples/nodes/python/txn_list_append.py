#!/usr/bin/env python3
"""Strictly serializable transactions on lists, for Maelstrom's workload txn-list-append.

The whole database is one value in the service lin-kv. A transaction reads it, computes the next value, and installs that
with a compare-and-set. If another transaction came first, it aborts.

--blind   installs it with a plain write, which undoes concurrent transactions
--cached  answers transactions that only read from the last value that this node saw, unless that was a second ago
"""

import json
import sys
import time

BLIND, CACHED = "--blind" in sys.argv, "--cached" in sys.argv

me, next_id, callbacks = None, 0, {}
cache, cached_at = {}, None


def send(dest, body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def reply(request, body):
    send(request["src"], {**body, "in_reply_to": request["body"]["msg_id"]})


def call(body, callback):
    global next_id
    next_id += 1
    callbacks[next_id] = callback
    send("lin-kv", {**body, "key": "database", "msg_id": next_id})


def execute(database, steps):
    """Returns the database after a transaction, and its micro-operations with the reads filled in."""
    database, done = dict(database), []
    for verb, key, value in steps:
        if verb == "append":
            database[str(key)] = database.get(str(key), []) + [value]
        done.append([verb, key, value if verb == "append" else database.get(str(key))])
    return database, done


def transact(request):
    steps = request["body"]["txn"]
    if any(verb not in ("r", "append") for verb, _, _ in steps):
        return reply(request, {"type": "error", "code": 10, "text": "only r and append"})
    only_reads = all(verb == "r" for verb, _, _ in steps)
    if CACHED and only_reads and cached_at is not None and time.monotonic() - cached_at < 1:
        return reply(request, {"type": "txn_ok", "txn": execute(cache, steps)[1]})

    def on_read(read):
        before = read.get("value", {})
        after, done = execute(before, steps)

        def on_installed(response):
            global cache, cached_at
            if response["type"] == "error" and response["code"] == 22:
                return reply(request, {"type": "error", "code": 30, "text": "conflict"})
            cache, cached_at = after, time.monotonic()
            reply(request, {"type": "txn_ok", "txn": done})

        if only_reads:
            on_installed(read)
        elif BLIND:
            call({"type": "write", "value": after}, on_installed)
        else:
            call({"type": "cas", "from": before, "to": after, "create_if_not_exists": True}, on_installed)

    call({"type": "read"}, on_read)


for line in sys.stdin:
    message = json.loads(line)
    body = message["body"]
    if "in_reply_to" in body:
        callbacks.pop(body["in_reply_to"], lambda _: None)(body)
    elif body["type"] == "init":
        me = body["node_id"]
        reply(message, {"type": "init_ok"})
    elif body["type"] == "txn":
        transact(message)
    else:
        reply(message, {"type": "error", "code": 10, "text": "not supported"})
