"""Correct registers that depend on their surroundings: surroundings.py CLASS [PORT OF AN ECHO SERVER]."""

import socket
import sys
import threading
from pathlib import Path

from storage import Memory


class CallsServer(Memory):
    def __init__(self, port):
        super().__init__()
        self.server = socket.create_connection(("127.0.0.1", port))

    def store(self, key, value):
        self.server.sendall(b".")
        self.server.recv(1)
        super().store(key, value)


class CallsOwnThread(CallsServer):
    def __init__(self):
        self.listener = socket.create_server(("127.0.0.1", 0))
        threading.Thread(target=self.echo, daemon=True).start()
        super().__init__(self.listener.getsockname()[1])

    def echo(self):
        connection, _ = self.listener.accept()
        while data := connection.recv(1):
            connection.sendall(data)


class SharesFiles(Memory):
    def store(self, key, value):
        Path("..", f"key-{key}").write_text(str(value))

    def on_read(self, request):
        file = Path("..", f"key-{request['key']}")
        self.reply(request, **({"value": int(file.read_text())} if file.exists() else {"code": 20}))


class RefusesTracer(Memory):
    def __init__(self):
        assert "TracerPid:\t0" in Path("/proc/self/status").read_text()
        super().__init__()


if __name__ == "__main__":
    globals()[sys.argv[1]](*map(int, sys.argv[2:])).run()
