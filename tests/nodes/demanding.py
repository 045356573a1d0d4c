"""Echo nodes that demand much of the tracer. The arguments name a function and its number."""

import asyncio
import ctypes
import json
import resource
import sys
import threading
import time


def serve(before_echo=lambda: None):
    for line in sys.stdin:
        message = json.loads(line)
        request = message["body"]
        body = {"type": request["type"] + "_ok", "in_reply_to": request["msg_id"]}
        if "echo" in request:
            before_echo()
            body["echo"] = request["echo"]
        print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)


def timers(limit):
    assert resource.getrlimit(resource.RLIMIT_NOFILE)[0] == limit
    for _ in range(limit // 2):
        assert ctypes.CDLL(None).timerfd_create(time.CLOCK_MONOTONIC, 0) >= 0
    serve()


def yields(count):
    async def handler():
        for _ in range(count):
            await asyncio.sleep(0)

    serve(lambda: asyncio.run(handler()))


def loses_reader(seconds):
    threading.Thread(target=time.sleep, args=[seconds]).start()
    serve(lambda: {}["missing field"])


globals()[sys.argv[1]](int(sys.argv[2]))
