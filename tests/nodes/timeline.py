"""Unreplicated registers that leave evidence of several kinds: timeline.py CLASS."""

import os
import sys
import threading
import time
import urllib.request
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from storage import KeepsFirstValue, Memory

HOSTILE = "</div><script>console.log('ACTS')</script>\x1b[2J"


def log(text):
    print(text, file=sys.stderr, flush=True)


class Logs(KeepsFirstValue):
    def on_write(self, request):
        log(f"\x1b[32m{os.environ.get('WORD', 'writing')}\x1b[0m for {request['src']} in {os.getpid()}")
        super().on_write(request)


class Dies(Memory):
    def on_write(self, request):
        sys.exit("last words")


class Verbose(KeepsFirstValue):
    def on_init(self, request):
        log("".join(f"line {number} of {request['node_id']}\n" for number in range(50_000)) + HOSTILE)
        super().on_init(request)


class Floods(KeepsFirstValue):
    def on_init(self, request):
        # Its own file shows when it has been cut.
        written = 0
        while written <= os.fstat(2).st_size:
            written += os.write(2, b"x" * (1 << 20) + b"\n")
            time.sleep(0.01)
        log("the end")
        super().on_init(request)


class Unsynced(Memory):
    def store(self, key, value):
        super().store(key, value)
        self.save()


class StopsHalfway(Memory):
    def store(self, key, value):
        os.mkdir("busy")
        Path("marker").touch()
        os.unlink("marker")
        os.rmdir("busy")
        super().store(key, value)
        self.save()


class Handler(BaseHTTPRequestHandler):
    def do_POST(self):
        self.rfile.read(int(self.headers["Content-Length"]))
        self.send_response(204)
        self.end_headers()


class Posts(KeepsFirstValue):
    def on_init(self, request):
        server = ThreadingHTTPServer((request["node_id"], 8080), Handler)
        threading.Thread(target=server.serve_forever, daemon=True).start()
        super().on_init(request)

    def on_write(self, request):
        opener = urllib.request.build_opener(urllib.request.ProxyHandler({}))
        opener.open(f"http://{self.peers[0]}:8080/replicate", b"\0\xff" + b"-" * 70_000 + b"clock\x02").close()
        super().on_write(request)


globals()[sys.argv[1]]().run()
