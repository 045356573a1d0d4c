"""Stores that keep a journal, correct ones and broken ones: journals.py CLASS."""

import json
import os
import sys
from pathlib import Path

from event_loop import Node


def lines_of(name):
    path = Path(name)
    return path.read_text().splitlines(keepends=True) if path.exists() else []


class Synced(Node):
    """Registers on one node. A snapshot replaces the journal after 20 writes."""

    flags = 0

    def __init__(self):
        self.data = dict(map(json.loads, lines_of("snapshot") + self.recover()))
        self.journal = os.open("journal", os.O_WRONLY | os.O_CREAT | os.O_APPEND | self.flags)
        self.compact()

    def recover(self):
        return [line for line in lines_of("journal") if line.endswith("\n")]

    def compact(self, name="next"):
        with open(name, "w") as file:
            file.writelines(json.dumps(item) + "\n" for item in self.data.items())
            file.flush()
            os.fsync(file)
        os.rename(name, "snapshot")
        os.sync()
        os.ftruncate(self.journal, 0)
        os.fsync(self.journal)
        self.records = 0

    def sync(self):
        os.fsync(self.journal)

    def store(self, key, value):
        self.data[key] = value
        os.write(self.journal, json.dumps([key, value]).encode() + b"\n")
        self.sync()
        self.records += 1
        if self.records == 20:
            self.checkpoint()

    def checkpoint(self):
        self.compact()

    def on_write(self, request):
        self.store(json.dumps(request["key"]), request["value"])
        self.reply(request)

    def on_read(self, request):
        key = json.dumps(request.get("key"))
        self.reply(request, **({"value": self.data[key]} if key in self.data else {"code": 20}))


class IgnoresJournal(Synced):
    def recover(self):
        return []


class CannotRestart(Synced):
    def recover(self):
        assert not lines_of("journal")
        return []


class ReadOnlyAfterRestart(Synced):
    def __init__(self):
        self.is_read_only = Path("snapshot").exists()
        super().__init__()

    def on_write(self, request):
        if self.is_read_only:
            self.reply(request, code=11)
        else:
            super().on_write(request)


class ForgetsAtSecondStart(Synced):
    def __init__(self):
        super().__init__()
        os.remove("snapshot")

    def checkpoint(self):
        pass


class Renames(Synced):
    """Syncs nothing, so a power loss may leave an empty file, with which it cannot start."""

    def __init__(self):
        self.data = json.loads(Path("state").read_text()) if Path("state").exists() else {}

    def store(self, key, value):
        self.data[key] = value
        Path("next").write_text(json.dumps(self.data))
        os.rename("next", "state")


class SyncsOnlyFolder(Renames):
    def store(self, key, value):
        super().store(key, value)
        folder = os.open(".", os.O_RDONLY)
        os.fsync(folder)
        os.close(folder)


class TrustsTail(Synced):
    def recover(self):
        return lines_of("journal")


class OverwritesSnapshot(Synced):
    def checkpoint(self):
        self.compact("snapshot")


class Lazy(Synced):
    def sync(self):
        pass


class SyncsAfterResponse(Lazy):
    def on_write(self, request):
        super().on_write(request)
        os.fsync(self.journal)


class SyncsOnlyStderr(Synced):
    def store(self, key, value):
        self.data[key] = value
        print("stored", file=sys.stderr, flush=True)
        os.fsync(sys.stderr)


class IgnoresSynchronousJournal(IgnoresJournal, Lazy):
    flags = os.O_DSYNC


class Set(Synced):
    def on_add(self, request):
        self.store(json.dumps(request["element"]), request["element"])
        self.reply(request)

    def on_read(self, request):
        self.reply(request, value=list(self.data.values()))


class SetIgnoresJournal(IgnoresJournal, Set):
    pass


class DiesOnPeerMessage(Synced):
    def on_write(self, request):
        self.broadcast("copy")
        super().on_write(request)

    def on_copy(self, request):
        sys.exit("a peer has written")


class GossipsChanges(Synced):
    """The last writer wins. A node sends its state after a start or a change, until each peer has it."""

    period = 0.2

    def on_init(self, request):
        super().on_init(request)
        self.behind = set(self.peers)

    def on_write(self, request):
        key = json.dumps(request["key"])
        self.store(key, [self.data.get(key, [0])[0] + 1, self.name, request["value"]])
        self.reply(request)

    def on_read(self, request):
        entry = self.data.get(json.dumps(request.get("key")))
        self.reply(request, **({"value": entry[2]} if entry else {"code": 20}))

    def store(self, key, value):
        super().store(key, value)
        self.behind = set(self.peers)

    def tick(self):
        for peer in sorted(self.behind):
            self.send(peer, "state", data=self.data)

    def on_state(self, message):
        for key, entry in message["data"].items():
            if entry[:2] > self.data.get(key, [])[:2]:
                self.store(key, entry)
        self.send(message["src"], "merged", data=message["data"])

    def on_merged(self, message):
        if message["data"] == self.data:
            self.behind.discard(message["src"])


class SilentAfterStart(GossipsChanges):
    def on_init(self, request):
        super().on_init(request)
        self.behind.clear()


if __name__ == "__main__":
    globals()[sys.argv[1]]().run()
