"""An HTTP server for the shim of `init --shim --dialect lin-kv`. Version 2 does not read the files of version 1."""

import json
import os
import sys
from http.server import BaseHTTPRequestHandler, HTTPServer

FOLDER = "v2" if "--version-2" in sys.argv else "v1"


class Handler(BaseHTTPRequestHandler):
    def respond(self, status, body=None):
        content = json.dumps(body).encode()
        self.send_response(status)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        self.wfile.write(content)

    def file(self):
        return os.path.join(FOLDER, self.path.rpartition("/")[2])

    def load(self):
        if not os.path.exists(self.file()):
            return None
        with open(self.file()) as file:
            return json.load(file)

    def do_GET(self):
        stored = self.load()
        self.respond(200 if stored else 404, stored)

    def do_PUT(self):
        body, stored = json.loads(self.rfile.read(int(self.headers["Content-Length"]))), self.load()
        if "expected" in body and (not stored or stored["value"] != body["expected"]):
            return self.respond(412 if stored else 404)
        with open("draft", "w") as file:
            json.dump(body, file)
        os.rename("draft", self.file())
        return self.respond(200)


if "--migrate" in sys.argv and FOLDER == "v2" and os.path.exists("v1"):
    os.rename("v1", "v2")
os.makedirs(FOLDER, exist_ok=True)
host, port = sys.argv[sys.argv.index("--listen") + 1].split(":")
HTTPServer((host, int(port)), Handler).serve_forever()
