"""Nodes for the first seconds of a check: first_runs.py CLASS [FLAG]. Each start adds a line to a file `starts` beside it."""

import collections
import json
import sys
import threading
import time
from pathlib import Path

from event_loop import Node

FLAGS = sys.argv[2:]


class Workloads(Node):
    """Dies on unknown requests. Its broadcast tells no peer, and with `wraps` its ids repeat."""

    def __init__(self):
        self.messages, self.count = [], 0

    def unknown(self, request):
        sys.exit("no handler")

    def on_echo(self, request):
        self.reply(request, echo=request["echo"])

    def on_generate(self, request):
        self.count += 1
        self.reply(request, id=[self.name, self.count % 50 if "wraps" in FLAGS else self.count])

    def on_topology(self, request):
        self.reply(request)

    def on_broadcast(self, request):
        self.messages.append(request["message"])
        self.reply(request)

    def on_read(self, request):
        self.reply(request, messages=self.messages)


class Log(Node):
    """Takes an offset from lin-kv, and then stores the message. A poll that `skips` a gap loses that message."""

    def run(self):
        self.queue, self.commits = collections.deque(), {}
        while True:
            request = self.queue.popleft() if self.queue else self.receive()
            getattr(self, "on_" + request["type"], self.unknown)(request)

    def receive(self):
        message = json.loads(sys.stdin.readline() or sys.exit())
        return {**message["body"], "src": message["src"]}

    def call(self, kind, key, **fields):
        self.send("lin-kv", kind, key=key, msg_id=1, **fields)
        while (message := self.receive())["src"] != "lin-kv":
            self.queue.append(message)
        return message

    def on_send(self, request):
        while True:
            offset = self.call("read", request["key"]).get("value", 0)
            if "code" not in self.call("cas", request["key"], **{"from": offset, "to": offset + 1, "create_if_not_exists": True}):
                break
        self.call("write", f"{request['key']}/{offset}", value=request["msg"])
        self.reply(request, offset=offset)

    def entries(self, key, first):
        for offset in range(first, self.call("read", key).get("value", 0)):
            entry = self.call("read", f"{key}/{offset}")
            if "code" not in entry:
                yield offset, entry["value"]
            elif "skips" not in FLAGS:
                return

    def on_poll(self, request):
        self.reply(request, msgs={key: list(self.entries(key, first)) for key, first in request["offsets"].items()})

    def on_commit_offsets(self, request):
        for key, offset in request["offsets"].items():
            self.commits[key] = max(offset, self.commits.get(key, 0))
        self.reply(request)

    def on_list_committed_offsets(self, request):
        self.reply(request, offsets={key: self.commits[key] for key in request["keys"] if key in self.commits})


class DiesOnLists(Node):
    def __init__(self):
        self.data = {}

    def on_read(self, request):
        self.reply(request, **self.data.get(json.dumps(request["key"]), {"code": 20}))

    def on_write(self, request):
        if isinstance(request["value"], list):
            sys.exit("a list cannot be hashed")
        self.data[json.dumps(request["key"])] = {"value": request["value"]}
        self.reply(request)


class SharesFiles(Node):
    def on_read(self, request):
        path = Path("..", f"key-{request['key']}")
        self.reply(request, **({"value": json.loads(path.read_text())} if path.exists() else {"code": 20}))

    def on_write(self, request):
        Path("..", f"key-{request['key']}").write_text(json.dumps(request["value"]))
        self.reply(request)


class NeverReady(Workloads):
    def on_init(self, request):
        if request["node_id"] == "n2":
            print("waiting for the seed node", file=sys.stderr, flush=True)
            time.sleep(600)
        super().on_init(request)


class StartsSlowly(Workloads):
    def on_init(self, request):
        time.sleep(90)
        super().on_init(request)


class Spins(Workloads):
    def on_init(self, request):
        super().on_init(request)
        threading.Thread(target=self.spin, daemon=True).start()

    def spin(self):
        while True:
            pass


with Path(__file__).with_name("starts").open("a") as starts:
    print(file=starts)
globals()[sys.argv[1]]().run()
