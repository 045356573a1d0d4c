"""Programs whose verdict is easy to get wrong: `borderline.py CLASS`."""

import sys

from event_loop import Node


class Broadcast(Node):
    def __init__(self):
        self.values = set()

    def tick(self):
        self.broadcast("values", values=sorted(self.values))

    def on_topology(self, request):
        self.reply(request)

    def on_values(self, message):
        self.values.update(message["values"])

    def on_broadcast(self, request):
        self.values.add(request["message"])
        self.reply(request)
        Broadcast.tick(self)

    def on_read(self, request):
        self.reply(request, messages=sorted(self.values))
        Broadcast.tick(self)


class BroadcastWithHeartbeats(Broadcast):
    """Still resends only on requests."""

    period = 0.2

    def tick(self):
        self.broadcast("values", values=[])


class BroadcastWithSlowGossip(BroadcastWithHeartbeats):
    """Correct."""

    ticks = 0

    def tick(self):
        self.ticks += 1
        self.broadcast("values", values=[] if self.ticks % 40 else sorted(self.values))


class Crashes(Node):
    def unknown(self, request):
        raise ValueError(request)


class ForgetsTransactions(Crashes):
    def on_txn(self, request):
        self.reply(request, txn=request["txn"])


class KeepsTransactionsLocal(Node):
    def __init__(self):
        self.values = {}

    def on_txn(self, request):
        for step in request["txn"]:
            if step[0] == "w":
                self.values[step[1]] = step[2]
            step[2] = self.values.get(step[1])
        self.reply(request, txn=request["txn"])


class LateCounter(Node):
    """Correct on one node: the counter exists 10 ms after init."""

    period, total = 0.01, None

    def tick(self):
        self.period, self.total = None, 0

    def on_add(self, request):
        if "delta" not in request or self.total is None:
            return self.reply(request, code=20)
        self.total += request["delta"]
        return self.reply(request)

    def on_read(self, request):
        if "key" in request:
            return self.unknown(request)
        return self.reply(request, **({"code": 20} if self.total is None else {"value": self.total}))


class StarvesUnderLoad(Node):
    """Asks a peer before it responds, and drops requests that overlap. It refuses all writes."""

    active, contended = 0, False

    def on_read(self, request):
        self.contended = self.active > 0
        self.active += 1
        self.send(self.peers[0], "ping", request=request)

    on_write = on_cas = on_read

    def on_ping(self, message):
        self.send(message["src"], "pong", request=message["request"])

    def on_pong(self, message):
        self.active -= 1
        if not self.contended:
            self.reply(message["request"], code=20 if message["request"]["type"] == "read" else 14)


class ReusesClock(Node):
    """Never converges, either."""

    def __init__(self):
        self.keys = {}

    def on_mv_write(self, request):
        self.keys[request["key"]] = [{"value": request["value"], "vclock": {self.name: 1}}]
        self.reply(request, vclock={self.name: 1})

    def on_mv_read(self, request):
        self.reply(request, values=self.keys.get(request["key"], []))


class DropsCommits(Node):
    def __init__(self):
        self.logs = {}

    def on_send(self, request):
        log = self.logs.setdefault(request["key"], [])
        self.reply(request, offset=len(log))
        log.append([len(log), request["msg"]])

    def on_poll(self, request):
        self.reply(request, msgs={key: self.logs.get(key, [])[at:] for key, at in request["offsets"].items()})

    def on_commit_offsets(self, request):
        self.reply(request)

    def on_list_committed_offsets(self, request):
        self.reply(request, offsets={})


class ListsOneCommit(DropsCommits):
    def __init__(self):
        super().__init__()
        self.committed = {}

    def on_commit_offsets(self, request):
        self.committed.update(request["offsets"])
        self.reply(request)

    def on_list_committed_offsets(self, request):
        keys = [key for key in request["keys"] if key in self.committed]
        self.reply(request, offsets={key: self.committed[key] for key in keys[:1]})


globals()[sys.argv[1]]().run()
