"""Stores for tests of crashes. The first argument selects the store, and the second one of its mistakes."""

import json
import os
import select
import sys
import time

STORE, MISTAKE = [*sys.argv[1:], None][:2]


def send(dest, **body):
    print(json.dumps({"src": me, "dest": dest, "body": body}), flush=True)


def reply(request, **fields):
    send(request["src"], **{"type": request["type"] + "_ok", "in_reply_to": request["msg_id"], **fields})


def write(path, flags, *parts):
    file = os.open(path, flags)
    for part in parts:
        os.write(file, part.encode())
    os.fsync(file)
    os.close(file)


def replace(path, text):
    write("next", os.O_WRONLY | os.O_CREAT | os.O_TRUNC, text)
    os.rename("next", path)
    write(".", os.O_RDONLY)


def read(path):
    if not os.path.exists(path):
        replace(path, "")
    with open(path) as file:
        return file.read()


class Node:
    def on_init(self, request):
        reply(request)

    def on_add(self, request):
        self.add(json.dumps(request["element"]))
        reply(request)

    def on_read(self, request):
        elements = [json.loads(element) for element in sorted(self.all())]
        reply(request, value=elements, messages=elements)

    def on_topology(self, request):
        reply(request)

    def on_broadcast(self, request):
        self.on_add({**request, "element": request["message"]})


class Journal(Node):
    """A set in a snapshot and a journal."""

    def __init__(self):
        *lines, rest = read("journal").split("\n")
        assert not rest or MISTAKE != "trusts-tail", "half a record"
        self.elements = {line.split()[0] for line in read("snapshot").splitlines() + lines}
        if MISTAKE != "keeps-tail":
            self.checkpoint(MISTAKE == "start")

    def checkpoint(self, is_hasty):
        steps = [("snapshot", "\n".join(sorted(self.elements))), ("journal", "")]
        for step in reversed(steps) if is_hasty else steps:
            replace(*step)

    def add(self, element):
        self.elements.add(element)
        parts = [element + " ", "was added\n"]
        write("journal", os.O_WRONLY | os.O_APPEND, *(parts if MISTAKE == "keeps-tail" else ["".join(parts)]))
        if len(self.elements) % 70 == 0:
            self.checkpoint(MISTAKE == "checkpoint")

    def on_add(self, request):
        if MISTAKE == "early-response":
            reply(request)
            self.add(json.dumps(request["element"]))
        else:
            super().on_add(request)

    def all(self):
        return self.elements


class Sqlite(Node):
    def __init__(self):
        import sqlite3

        self.database = sqlite3.connect("set.db", isolation_level=None)
        self.database.executescript(
            f"pragma journal_mode = wal; pragma synchronous = {'normal' if MISTAKE else 'full'};"
            "pragma wal_autocheckpoint = 40; create table if not exists elements (element primary key)"
        )

    def add(self, element):
        self.database.execute("insert or ignore into elements values (?)", [element])

    def all(self):
        return [element for (element,) in self.database.execute("select element from elements")]


class Lmdb(Node):
    def __init__(self):
        import lmdb

        self.database = lmdb.open(".", metasync=not MISTAKE)
        self.database.sync(True)

    def add(self, element):
        with self.database.begin(write=True) as transaction:
            transaction.put(element.encode(), b"." * 200)

    def all(self):
        with self.database.begin() as transaction:
            return [element for element, _ in transaction.cursor()]


class Memory(Node):
    """A set without files. Two nodes have each acknowledged element, and a node starts by asking all others."""

    def __init__(self):
        self.elements, self.waiting, self.nonce = set(), [], os.urandom(8).hex()

    def on_init(self, request):
        self.init, self.unheard = request, set(peers)
        self.gossip()

    def gossip(self):
        for peer in peers:
            send(peer, type="ask", nonce=self.nonce, elements=sorted(self.elements))

    def on_ask(self, message):
        self.elements.update(message["elements"])
        send(message["src"], type="tell", nonce=message["nonce"], elements=sorted(self.elements))

    def on_tell(self, message):
        self.elements.update(message["elements"])
        if message["nonce"] == self.nonce and message["src"] in self.unheard:
            self.unheard.remove(message["src"])
            if not self.unheard:
                reply(self.init)
        for request in [each for each in self.waiting if json.dumps(each["element"]) in message["elements"]]:
            self.waiting.remove(request)
            reply(request)

    def on_add(self, request):
        self.elements.add(json.dumps(request["element"]))
        self.waiting.append(request)
        self.gossip()

    def all(self):
        return self.elements


class Dots(Node):
    """A set whose elements are replicated by their dots. By mistake, it sends a dot before it has saved it."""

    def __init__(self):
        self.dots = json.loads(read("dots") or "{}")

    def add(self, element):
        self.dots[f"{me} {sum(dot.split()[0] == me for dot in self.dots)}"] = element
        if MISTAKE:
            self.gossip()
        replace("dots", json.dumps(self.dots))

    def gossip(self):
        for peer in peers:
            send(peer, type="merge", dots=self.dots)

    def on_merge(self, message):
        self.dots = {**message["dots"], **self.dots}

    def all(self):
        return set(self.dots.values())


class Slow(Node):
    """A set that is saved two seconds after its input has closed."""

    def __init__(self):
        self.elements = set(read("set").split())
        self.add, self.all = self.elements.add, self.elements.copy

    def close(self):
        time.sleep(2)
        replace("set", " ".join(self.elements))


node, me, peers, unread, due = globals()[STORE.title()](), None, [], b"", 0
while True:
    if select.select([0], [], [], max(0, due - time.monotonic()) if peers else None)[0]:
        if not (data := os.read(0, 1 << 20)):
            sys.exit(node.close() if STORE == "slow" else 0)
        *lines, unread = (unread + data).split(b"\n")
        for envelope in map(json.loads, lines):
            body, me = {**envelope["body"], "src": envelope["src"]}, envelope["dest"]
            if body["type"] == "init":
                peers = [peer for peer in body["node_ids"] if peer != me]
            getattr(node, "on_" + body["type"], lambda request: reply(request, type="error", code=10))(body)
    if peers and time.monotonic() >= due:
        due = time.monotonic() + 0.5
        node.gossip()
