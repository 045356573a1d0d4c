"""Echoes the body and the context of `PUT /STATUS`. It writes its port to the file that PORT_FILE names."""

import os
import sys
from http.server import BaseHTTPRequestHandler
from pathlib import Path
from socketserver import TCPServer


class Echo(BaseHTTPRequestHandler):
    def do_PUT(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        self.send_response(int(self.path[1:]))
        self.send_header("X-Context", self.headers.get("X-Context", ""))
        self.end_headers()
        self.wfile.write(body)


server = TCPServer((sys.argv[1], int(sys.argv[2])), Echo)
print("this line must not reach the node's stdout", flush=True)
Path(os.environ["PORT_FILE"]).write_text(str(server.server_address[1]))
server.serve_forever()
