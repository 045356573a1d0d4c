"""A shim that uses every public name of shim.py."""

import os
import socket
import sys
from pathlib import Path

import shim


class Echo(shim.Shim):
    def start(self):
        self.spawn(sys.executable, "echo_server.py", self.address, 0, PORT_FILE="port")

    def ready(self):
        self.server = self.address, int(Path("port").read_text())
        return True

    def on_describe(self, body):
        return {"node": [self.name, self.address, self.first, self.addresses]}

    def on_echo(self, body):
        return {"echo": shim.fetch(*self.server, "PUT", f"/{body['status']}", [1]).expect(200, 201)}

    def on_helpers(self, body):
        response = shim.fetch(*self.server, "PUT", "/404", body=b"raw", headers={"X-Context": "a"})
        assert isinstance(response, shim.Response) and response == (404, b"raw", response.headers), response
        assert (response.status, response.body, response.headers["x-context"]) == (404, b"raw", "a"), response
        assert shim.request(*self.server, "PUT", "/200", {"a": 1}, [("X-Context", "a")]) == (200, {"a": 1}), "request"
        assert shim.request(*self.server, "PUT", "/200") == (200, b""), "an empty body"
        with shim.connect(*self.server) as stream:
            stream.write(b"PUT /200 HTTP/1.0\r\n\r\n")
            stream.flush()
            assert stream.read().startswith(b"HTTP/1.0 200"), "connect"
        with shim.dial(*self.server) as connection:
            assert connection.gettimeout() == shim.TIMEOUT, "dial"
        for text in ["first", "second"]:
            shim.write_once("pinned-tool", text)
        assert Path("pinned-tool").read_text() == "first", "write_once"
        os.chmod("pinned-tool", 0o755)
        assert shim.find("pinned-tool", os.getcwd()) == os.path.abspath("pinned-tool"), "find"
        assert shim.Error(shim.ABSENT).code == shim.ABSENT, "Error"

    def on_refuse(self, body):
        raise shim.Error(getattr(shim, body["name"]), "planted")

    def on_dial_closed_port(self, body):
        with socket.socket() as reserved:
            reserved.bind(("127.0.0.1", 0))
            shim.dial(*reserved.getsockname())

    def on_raise(self, body):
        raise ValueError("planted")

    def on_fail(self, body):
        shim.fail("planted")

    def on_spawn_and_exit(self, body):
        self.spawn("true")


Echo().run()
