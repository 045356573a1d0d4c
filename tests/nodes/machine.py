"""Nodes whose verdict depends on their machine. The first argument names a class, and `broken` plants its bug."""

import contextlib
import ctypes
import itertools
import json
import mmap
import os
import random
import shutil
import socket
import subprocess
import sys
import threading
import time
from pathlib import Path

BROKEN = "broken" in sys.argv


def background(function, *arguments):
    threading.Thread(target=function, args=arguments, daemon=True).start()


class Node:
    def init(self, body):
        pass

    def echo(self, body):
        return {"echo": body["echo"]}

    def run(self):
        output = threading.Lock()

        def serve(message):
            body = message["body"]
            fields = getattr(self, body["type"])(body) or {}
            body = {"type": body["type"] + "_ok", "in_reply_to": body["msg_id"], **fields}
            with output:
                print(json.dumps({"src": message["dest"], "dest": message["src"], "body": body}), flush=True)

        threading.excepthook = lambda failure: (sys.__excepthook__(*failure[:3]), os._exit(1))
        for line in sys.stdin:
            background(serve, json.loads(line))


class GroupCommit(Node):
    """Ids are positions in a log. If it is broken, a sync also counts for what was appended while it ran."""

    def init(self, body):
        self.log = os.open("log", os.O_CREAT | os.O_WRONLY | os.O_APPEND)
        self.written = self.synced = os.fstat(self.log).st_size
        self.appending, self.syncing = threading.Lock(), threading.Lock()
        self.stderr = os.dup(2)

    def generate(self, body):
        if "prints" in sys.argv:
            os.write(2, b"one\n")
            os.write(self.stderr, b"two\n")
        with self.appending:
            self.written = position = self.written + os.write(self.log, b"+")
        with self.syncing:
            if self.synced < position:
                covered = self.written
                os.fsync(self.log)
                self.synced = self.written if BROKEN else covered
        return {"id": position}


class Counter(Node):
    """Reads and writes a counter in two round trips to its own server. If it is broken, it takes no lock."""

    def init(self, body):
        self.lock = contextlib.nullcontext() if BROKEN else threading.Lock()
        self.listener = socket.create_server(("127.0.0.1", 0))
        background(self.store)

    def store(self):
        value = 0
        while True:
            with self.listener.accept()[0] as connection:
                value = max(value, int(connection.recv(20)))
                connection.sendall(b"%d" % value)

    def raise_to(self, value):
        with socket.create_connection(self.listener.getsockname()) as connection:
            connection.sendall(b"%d" % value)
            return int(connection.recv(20))

    def generate(self, body):
        with self.lock:
            return {"id": self.raise_to(self.raise_to(0) + 1)}


class Mapped(Node):
    """Keeps a counter in the third page of a file. If it is broken, it syncs the second."""

    def init(self, body):
        file = os.open("pages", os.O_CREAT | os.O_RDWR)
        os.ftruncate(file, 3 * 4096)
        os.fsync(file)
        self.pages, self.lock = mmap.mmap(file, 2 * 4096, offset=4096), threading.Lock()

    def generate(self, body):
        with self.lock:
            self.pages[4100] += 1
            self.pages.flush(0 if BROKEN else 4096, 1)
            return {"id": self.pages[4100]}


class Stamps(Node):
    """Takes ids from the wall clock. If it is broken, they are whole seconds."""

    def generate(self, body):
        return {"id": time.time_ns() // (10**9 if BROKEN else 1)}


class Seeded(Node):
    """Prefixes ids with its name. If it is broken, with one of four numbers from a generator that the clock has seeded."""

    def init(self, body):
        self.prefix = random.Random(time.time_ns()).randrange(4) if BROKEN else body["node_id"]
        self.counter = itertools.count()

    def generate(self, body):
        return {"id": f"{self.prefix}-{next(self.counter)}"}


class Siblings(Node):
    """Syncs each write, which has no context. If it is broken, a write supersedes nothing."""

    def init(self, body):
        self.values, self.folder = {}, os.open(".", os.O_RDONLY)

    def get(self, body):
        return {"values": self.values.get(body["key"], [])}

    def put(self, body):
        os.fsync(self.folder)
        self.values[body["key"]] = self.get(body)["values"] * BROKEN + [body["value"]]


class Configured(Node):
    """Reads a configuration that its first start has written, without a sync."""

    def init(self, body):
        if not os.path.exists("settings.json"):
            Path("settings.json").write_text("{}")
        os.fsync(os.open(".", os.O_RDONLY))
        json.loads(Path("settings.json").read_text())


class Publisher(Node):
    """Moves a counter into place by a rename. If it is broken, by the call that its last argument names."""

    def init(self, body):
        self.lock = threading.Lock()
        self.last = int(Path("state").read_text() or 0) if os.path.exists("state") else 0

    def generate(self, body):
        with self.lock:
            self.last += 1
            Path("draft").write_text(str(self.last))
            if BROKEN:
                getattr(self, sys.argv[-1])()
            else:
                os.rename("draft", "state")
            return {"id": self.last}

    def sendfile(self):
        shutil.copyfile("draft", "state")

    def copy_file_range(self):
        with open("draft") as draft, open("state", "w") as state:
            os.copy_file_range(draft.fileno(), state.fileno(), 100)

    def linkat(self):
        Path("state").unlink(missing_ok=True)
        os.link("draft", "state", src_dir_fd=os.open(".", os.O_RDONLY))
        os.unlink("draft")


class Newest(Node):
    """Saves a counter in a new file each time, and loads the file that was modified last. If it is broken, first."""

    def init(self, body):
        self.lock = threading.Lock()
        self.last = int((min if BROKEN else max)(os.listdir(), key=os.path.getmtime, default=0))

    def generate(self, body):
        with self.lock, open(str(self.last + 1), "w") as file:
            os.fsync(file)
            Path(str(self.last)).unlink(missing_ok=True)
            self.last += 1
            return {"id": self.last}


class Command(Node):
    """Runs its other arguments as a command, and adds the output to its responses."""

    def init(self, body):
        self.output = subprocess.check_output(sys.argv[2:], stdin=subprocess.DEVNULL, text=True)

    def echo(self, body):
        return {"echo": body["echo"], "output": self.output}


class Semaphore(Node):
    """Sleeps for an hour in a call whose timeout is not simulated."""

    def init(self, body):
        libc = ctypes.CDLL(None)
        semaphore = libc.semget(0, 1, 0o600)
        libc.semtimedop(semaphore, (ctypes.c_short * 3)(0, -1, 0), 1, (ctypes.c_long * 2)(3600, 0))


class Peers(Node):
    """Keeps connections of several kinds to the other node, and logs how each ends."""

    def init(self, body):
        (self.peer,) = (address for name, address in body["addresses"].items() if name != body["node_id"])
        background(self.accept, socket.create_server(("", 7000)))
        for kind in ("idle", "unread", "keepalive", "sending"):
            background(self.follow, kind)

    def accept(self, listener):
        connections = []
        while True:
            connections.append(listener.accept()[0])

    def follow(self, kind):
        time.sleep(0.1)
        connection = socket.create_connection((self.peer, 7000))
        connection.setsockopt(socket.SOL_SOCKET, socket.SO_KEEPALIVE, kind == "keepalive")
        try:
            while kind == "sending":
                connection.send(b"a")
                time.sleep(0.1)
            connection.send(b"a" * (kind == "unread"))
            connection.recv(1)
            end = "closed"
        except ConnectionError:
            end = "reset"
        os.write(2, f"{kind} {end}\n".encode())


class Flood(Node):
    """The first node sends more datagrams at once than any tap holds, three in each call. The second counts them."""

    def init(self, body):
        udp = socket.socket(type=socket.SOCK_DGRAM)
        udp.bind(("", 7000))
        first, second = body["node_ids"]
        if body["node_id"] == first:
            time.sleep(1)
            udp.setsockopt(socket.IPPROTO_UDP, 103, 20_000)  # UDP_SEGMENT
            for _ in range(600):
                udp.sendto(bytes(60_000), (body["addresses"][second], 7000))
        else:
            assert all(len(udp.recv(65_535)) == 20_000 for _ in range(1_800))


globals()[sys.argv[1]]().run()
