"""A counter that gossips twice a second.

With `double`, an addition counts the shares of the peers again. With `spin`, a thread is never idle.
"""

import sys
import threading

from event_loop import Node


class Tally(Node):
    period = 0.5
    shares = {}

    def on_add(self, request):
        start = sum(self.shares.values()) if "double" in sys.argv else self.shares.get(self.name, 0)
        self.shares[self.name] = start + request["delta"]
        self.reply(request)

    def on_read(self, request):
        self.reply(request, value=sum(self.shares.values()))

    def on_shares(self, message):
        for node, share in message["shares"].items():
            self.shares[node] = max(share, self.shares.get(node, 0))

    def tick(self):
        self.broadcast("shares", shares=self.shares)


def spin():
    while True:
        pass


if "spin" in sys.argv:
    threading.Thread(target=spin, daemon=True).start()
Tally().run()
