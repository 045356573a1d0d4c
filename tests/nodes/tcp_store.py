#!/usr/bin/env python3
"""Registers on a primary, the first node, which pushes its state to the others over TCP.

All requests go to the primary. With --local-reads, each node reads its own copy, which is stale during a partition.
The server detaches itself like a daemon, so only its network namespace shows to which node it belongs.
"""

import contextlib
import json
import os
import socketserver
import subprocess
import sys
import threading
import time

sys.dont_write_bytecode = True
sys.path.insert(0, os.path.join(os.path.dirname(__file__), "../../examples/servers"))
import shim  # noqa: E402

PORT = 7000


def call(address, body):
    with shim.connect(address, PORT) as stream:
        stream.write(json.dumps(body).encode() + b"\n")
        stream.flush()
        return json.loads(stream.readline())


def serve(replicas):
    state, lock = {}, threading.Lock()
    journal = open("journal", "a+", buffering=1)
    journal.seek(0)
    state.update(json.loads(line) for line in journal)

    class Handler(socketserver.StreamRequestHandler):
        def handle(self):
            body = json.loads(self.rfile.readline())
            key = str(body.get("key"))
            with lock:
                old = state.get(key)
                state.update(body.get("state", {}))
                if body["type"] == "write" or body["type"] == "cas" and old == body["from"]:
                    state[key] = body.get("value", body.get("to"))
                    journal.write(json.dumps([key, state[key]]) + "\n")
            self.wfile.write(json.dumps(old).encode() + b"\n")

    def push(replica):
        while True:
            with contextlib.suppress(Exception):
                call(replica, {"type": "push", "state": dict(state)})
            time.sleep(0.02)

    for replica in replicas:
        threading.Thread(target=push, args=(replica,), daemon=True).start()
    socketserver.ThreadingTCPServer.allow_reuse_address = True
    socketserver.ThreadingTCPServer.request_queue_size = 64
    socketserver.ThreadingTCPServer(("", PORT), Handler).serve_forever()


class Store(shim.Shim):
    def start(self):
        assert os.environ["SIBCHECK_ADDRESS"] == self.address
        replicas = list(self.addresses.values())[1:] * (self.address == self.first)
        server = [sys.executable, __file__, "--serve", *replicas]
        subprocess.Popen(server, stdin=subprocess.DEVNULL, stdout=sys.stderr, env={}, start_new_session=True)

    def ready(self):
        return call(self.address, {"type": "read"}) is None

    def on_read(self, body):
        value = call(self.address if "--local-reads" in sys.argv else self.first, body)
        if value is None:
            raise shim.Error(shim.ABSENT)
        return {"value": value}

    def on_write(self, body):
        call(self.first, body)

    def on_cas(self, body):
        if call(self.first, body) != body["from"]:
            raise shim.Error(shim.MISMATCH)


serve(sys.argv[2:]) if "--serve" in sys.argv else Store().run()
