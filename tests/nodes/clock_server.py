"""An HTTP store on one node whose writes carry no context. With --stuck, its clocks do not advance."""

import json
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

siblings, counters = {}, {}


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body):
        self.send_response_only(status)
        self.end_headers()
        self.wfile.write(json.dumps(body).encode())

    def do_GET(self):
        self.respond(200 if self.path in siblings else 404, {"siblings": siblings.get(self.path)})

    def do_PUT(self):
        value = json.loads(self.rfile.read(int(self.headers["Content-Length"])))["value"]
        counters[self.path] = 1 if "--stuck" in sys.argv else counters.get(self.path, 0) + 1
        written = {"value": value, "clock": {"n1": counters[self.path]}}
        siblings[self.path] = [written]
        self.respond(200, written)


HTTPServer(("", 8000), Handler).serve_forever(3600)
