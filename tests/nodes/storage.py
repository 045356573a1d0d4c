"""Registers on one node, with several degrees of durability: storage.py CLASS [FILE THAT LOGS STARTS]."""

import json
import os
import signal
import sys
from pathlib import Path

from event_loop import Node

DATA = Path("data")


class Memory(Node):
    def __init__(self):
        self.data = json.loads(DATA.read_text()) if DATA.exists() else {}

    def save(self):
        Path("new").write_text(json.dumps(self.data))
        os.replace("new", DATA)

    def store(self, key, value):
        self.data[key] = value

    def on_read(self, request):
        key = json.dumps(request.get("key"))
        self.reply(request, **({"value": self.data[key]} if key in self.data else {"code": 20}))

    def on_write(self, request):
        self.store(json.dumps(request["key"]), request["value"])
        self.reply(request)


class KeepsFirstValue(Memory):
    def store(self, key, value):
        self.data.setdefault(key, value)


class KeepsTwentyKeys(Memory):
    def store(self, key, value):
        if key in self.data or len(self.data) < 20:
            super().store(key, value)


class LosesZero(Memory):
    def store(self, key, value):
        if json.dumps(value) != "0":
            super().store(key, value)


class LosesFalse(Memory):
    def store(self, key, value):
        if value is not False:
            super().store(key, value)


class LosesAllArrays(Memory):
    def store(self, key, value):
        if not isinstance(value, list):
            super().store(key, value)


class RefusesEmptyText(Memory):
    def on_write(self, request):
        if request["value"] == "":
            return self.reply(request, code=12)
        return super().on_write(request)


class DiesAfterAMinute(Memory):
    period = 60

    def tick(self):
        sys.exit("compaction failed")


class ExpiresAfterFiveMinutes(Memory):
    period = 300

    def tick(self):
        self.data.clear()


class HasNoLeaderInSecondStart(Memory):
    def on_write(self, request):
        if len(Path(sys.argv[2]).read_text().splitlines()) == 2:
            return self.reply(request, code=11, text="not leader")
        return super().on_write(request)


class SavesOnStop(Memory):
    def run(self):
        signal.signal(signal.SIGTERM, signal.SIG_IGN)
        super().run()
        self.save()


class NeedsCleanStop(SavesOnStop):
    def __init__(self):
        Path("lock").touch(exist_ok=False)
        super().__init__()

    def save(self):
        super().save()
        os.remove("lock")


class SavesInBatches(SavesOnStop):
    writes = 0

    def store(self, key, value):
        super().store(key, value)
        if self.writes % 10 == 0:
            self.save()
        self.writes += 1


class SavesOnlyNewKeys(Memory):
    def store(self, key, value):
        is_new = key not in self.data
        super().store(key, value)
        if is_new:
            self.save()


class CannotRestart(Memory):
    def __init__(self):
        Path("lock").touch(exist_ok=False)
        super().__init__()


if __name__ == "__main__":
    for log in sys.argv[2:]:
        with open(log, "a") as file:
            print("start", file=file)
    globals()[sys.argv[1]]().run()
