"""Nodes that waste a search's time, or whose bug shows only for a moment: stalls.py CLASS."""

import os
import sys
import time
from pathlib import Path

from event_loop import Node


class Hangs(Node):
    """Registers that stop responding after ten requests. Their timer goes on."""

    period = 0.1

    def __init__(self):
        self.served = 0

    def tick(self):
        self.broadcast("beat")

    def on_beat(self, request):
        pass

    def on_read(self, request):
        self.served += 1
        if self.served <= 10:
            self.reply(request, code=11)

    on_write = on_read


class SpinsAtEnd(Node):
    """Notes in the file argv[2] that it was left to spin after the end of its input. It never exits."""

    def on_echo(self, request):
        self.reply(request, echo=request["echo"])

    def run(self):
        super().run()
        sum(range(10_000_000))
        with open(sys.argv[2], "a") as file:
            file.write("x")
        while True:
            pass


class ManyFiles(Node):
    """A set whose start syncs twelve files."""

    def __init__(self):
        for name in "abcdefghijkl":
            os.fsync(os.open(name, os.O_CREAT | os.O_WRONLY))
        self.journal = os.open("journal", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
        self.elements = [int(word) for word in Path("journal").read_text().split()]

    def on_add(self, request):
        os.write(self.journal, b"%d " % request["element"])
        self.elements.append(request["element"])
        self.reply(request)

    def on_read(self, request):
        self.reply(request, value=self.elements)


class Standby(Node):
    """n1 serves, and n2 holds each write until the next heartbeat. If these stop, n2 asks n3 for leave to take over."""

    period = 0.3

    def __init__(self):
        self.data, self.held, self.heard, self.state = {}, {}, None, "standby"

    def tick(self):
        if self.name == "n1":
            self.send("n2", "beat")
        elif self.heard and self.state != "leader" and time.monotonic() > self.heard + 1:
            self.state = "candidate"
            self.send("n3", "claim")

    def on_beat(self, request):
        if self.state == "standby":
            self.data, self.heard = self.data | self.held, time.monotonic()

    def on_claim(self, request):
        self.send("n2", "grant")

    def on_grant(self, request):
        if self.state != "leader":
            self.data, self.state = self.data | self.held, "leader"

    def on_hold(self, message):
        result = self.execute(message["request"], self.held) if self.state == "standby" else {"code": 11}
        self.send("n1", "held", request=message["request"], result=result)

    def on_held(self, message):
        self.reply(message["request"], **message["result"])

    def execute(self, request, data):
        key = str(request["key"])
        if request["type"] == "write":
            data[key] = request["value"]
            return {}
        return {"value": data[key]} if key in data else {"code": 20}

    def may_serve(self, request):
        return self.state == "leader"

    def on_read(self, request):
        if self.name == "n1":
            self.send("n2", "hold", request=request)
        else:
            self.reply(request, **(self.execute(request, self.data) if self.may_serve(request) else {"code": 11}))

    on_write = on_read


class ReadsTooEarly(Standby):
    """Serves reads for up to 60 ms while it waits for that leave."""

    def tick(self):
        self.claimed = time.monotonic()
        super().tick()

    def may_serve(self, request):
        is_early = self.state == "candidate" and time.monotonic() < self.claimed + 0.06
        return self.state == "leader" or is_early and request["type"] == "read"


globals()[sys.argv[1]]().run()
