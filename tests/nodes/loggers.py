"""Echo nodes that log: loggers.py CLASS."""

import os
import sys

from event_loop import Node


def log(text, end="\n"):
    os.write(2, (text + end).encode())


class Owners(Node):
    """Claims a lock of its own, and logs a line of the cluster's state that is equal everywhere."""

    count = 0

    def on_echo(self, request):
        self.count += 1
        self.log()
        self.reply(request, echo=request["echo"])

    def log(self):
        log(f"owns {self.name}-{self.count}\nstep {self.count} is {self.count * 2}")


class SharedLock(Owners):
    def log(self):
        log(f"\x1b[31mowns\x1b[0m {'shared' if self.count == 3 else self.name}-lock \x1b]0;title\x07<b>")


class Renamed(Owners):
    def log(self):
        log("holds a lock")


class Refuses(Owners):
    def on_echo(self, request):
        self.log()
        self.reply(request, code=11)


class ForgetsStep(Owners):
    """Logs another value after a restart."""

    def on_init(self, request):
        log(f"step 0 is {os.path.exists('started')}")
        os.close(os.open("started", os.O_CREAT))
        super().on_init(request)


class Unfinished(Owners):
    """Always has the start of a line in its log."""

    def log(self):
        log(("" if self.count == 1 else " word\n") + "step 0 is one", end="")
        log(" word\nstep 0 is one", end="")


class Panics(Owners):
    def log(self):
        if self.count == 5:
            log("panicked at the fifth", end="")
            os._exit(1)


class Floods(Owners):
    """Logs argv[2] MB at its third request, with a forbidden line early on if there is an argv[3]."""

    def log(self):
        for block in range(int(sys.argv[2]) if self.count == 3 else 0):
            lines = (f"step {block}{at:04} is {at:080}" for at in range(10_000))
            log("\n".join(lines) + ("\npanicked at once" if block == 1 and sys.argv[3:] else ""))


class LongLine(Owners):
    def log(self):
        log("x" * (17 << 20) if self.count == 3 else "short")


globals()[sys.argv[1]]().run()
