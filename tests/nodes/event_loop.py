"""A node that dispatches each message to the method `on_TYPE`, and calls `tick` every `period` seconds."""

import json
import os
import select
import time


class Node:
    period = None
    name = None
    peers = ()

    def send(self, dest, kind, **fields):
        body = {"type": kind, **fields}
        print(json.dumps({"src": self.name, "dest": dest, "body": body}), flush=True)

    def broadcast(self, kind, **fields):
        for peer in self.peers:
            self.send(peer, kind, **fields)

    def reply(self, request, **fields):
        kind = "error" if "code" in fields else request["type"] + "_ok"
        self.send(request["src"], kind, in_reply_to=request["msg_id"], **fields)

    def on_init(self, request):
        self.name = request["node_id"]
        self.peers = [name for name in request["node_ids"] if name != self.name]
        self.reply(request)

    def unknown(self, request):
        self.reply(request, code=10)

    def run(self):
        pending, due = b"", None
        while True:
            timeout = None
            if self.name and self.period:
                due = due or time.monotonic() + self.period
                timeout = due - time.monotonic()
                if timeout <= 0:
                    self.tick()
                    due = None
                    continue
            if not select.select([0], [], [], timeout)[0]:
                continue
            chunk = os.read(0, 1 << 16)
            if not chunk:
                return
            *lines, pending = (pending + chunk).split(b"\n")
            for message in map(json.loads, lines):
                request = {**message["body"], "src": message["src"]}
                getattr(self, "on_" + request["type"], self.unknown)(request)
