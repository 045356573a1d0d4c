"""What all adapters for real servers share: the protocol, the server's processes, and connections.

An adapter is a subclass of `Shim` with `start`, `ready`, and a method `on_TYPE` for each type of request.
See docs/guide/shims.md.
"""

from __future__ import annotations

import contextlib
import http.client
import io
import json
import os
import shutil
import socket
import subprocess
import sys
import threading
import time
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, NoReturn

TIMEOUT = 5  # seconds for each step of a request to the server
NOT_SUPPORTED, UNAVAILABLE, UNKNOWN, ABORTED, ABSENT, MISMATCH, CONFLICT = 10, 11, 13, 14, 20, 22, 30


class Error(Exception):
    """An error response. Every code but UNKNOWN promises that the request had no effect."""

    def __init__(self, code: int, text: str = "") -> None:
        super().__init__(text)
        self.code = code


def find(program: str, *folders: str) -> str:
    """The path of a program that is in PATH or in one of these folders."""
    path = shutil.which(program, path=os.pathsep.join([os.environ.get("PATH", ""), *folders]))
    if path is None:
        raise FileNotFoundError(f"{program} is not in PATH; docs/guide/shims.md says how to install it")
    return path


def write_once(path: str, text: str) -> None:
    """Creates a file, unless the node has it from before a restart."""
    with contextlib.suppress(FileExistsError), open(path, "x") as file:
        file.write(text)


def dial(address: str, port: int) -> socket.socket:
    """A new TCP socket. A failure to connect is definite, since nothing was sent."""
    try:
        connection = socket.create_connection((address, port), TIMEOUT)
    except OSError as error:
        raise Error(UNAVAILABLE, f"{address}:{port}: {error}") from None
    connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    return connection


@contextlib.contextmanager
def connect(address: str, port: int) -> Iterator[io.BufferedRWPair]:
    """A new connection as a binary file. None is reused, so a late response cannot be taken for the next."""
    with dial(address, port) as connection, connection.makefile("rwb") as stream:
        yield stream


def request(
    address: str,
    port: int,
    method: str,
    path: str,
    body: object = None,
    headers: Mapping[str, str] | Iterable[tuple[str, str]] = (),
) -> tuple[int, Any]:
    """Sends an HTTP request with a JSON body, and returns the status and the JSON of the response."""
    headers = {"Accept": "application/json", "Content-Type": "application/json", **dict(headers)}
    with contextlib.closing(http.client.HTTPConnection(address, port)) as connection:
        connection.sock = dial(address, port)
        connection.request(method, path, None if body is None else json.dumps(body), headers)
        response = connection.getresponse()
        return response.status, json.loads(response.read())


def fail(message: str) -> NoReturn:
    """Ends the node from any thread. sibcheck reports the message, and kills the node's other processes."""
    print(message, file=sys.stderr, flush=True)
    os._exit(1)


class Shim:
    """A node. From `start` on it has its `name` and `address`, and the `addresses` of all nodes by name."""

    name: str
    address: str
    addresses: dict[str, str]
    first: str  # the address of the first node
    _processes: list[subprocess.Popen[bytes]]
    _stopping: bool

    def start(self) -> None:
        """Starts the server with `spawn`. Its data belongs in the working directory, which survives a restart."""
        raise NotImplementedError

    def ready(self) -> object:
        """Whether the server serves requests. It is called until it returns a true value; an exception is a no."""
        raise NotImplementedError

    def spawn(self, program: str, *arguments: object, **environment: str) -> None:
        """Starts a process of the server. If it exits by itself, the node fails."""
        command, environment = [find(program), *map(str, arguments)], {**os.environ, **environment}
        process = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=sys.stderr, env=environment)
        self._processes.append(process)

        def watch() -> None:
            code = process.wait()
            if not self._stopping:
                fail(f"{program} exited with {code}")

        threading.Thread(target=watch, daemon=True).start()

    def on_init(self, body: dict[str, Any]) -> None:
        if "addresses" not in body:
            fail("this node needs an address of its own: add --network namespaces")
        self.name, self.addresses = body["node_id"], {name: body["addresses"][name] for name in body["node_ids"]}
        self.address, self.first = self.addresses[self.name], self.addresses[body["node_ids"][0]]
        try:
            self.start()
        except Exception as error:
            fail(f"the server did not start: {error}")
        reason = None
        while True:
            try:
                if self.ready():
                    return
            except Exception as error:
                if reason != (reason := repr(error)):
                    print("not ready yet:", reason, file=sys.stderr, flush=True)
            time.sleep(0.05)

    def run(self) -> NoReturn:
        """Serves each request in a thread of its own until stdin closes, and then shuts the server down."""
        self._processes, self._stopping, self._output = [], False, threading.Lock()
        for line in sys.stdin:
            threading.Thread(target=self._serve, args=(json.loads(line),), daemon=True).start()
        self._stopping = True
        for process in self._processes:
            process.terminate()
        for process in self._processes:
            process.wait()
        os._exit(0)

    def _serve(self, message: dict[str, Any]) -> None:
        body = message["body"]
        try:
            handler = getattr(self, "on_" + body["type"], None)
            if handler is None:
                raise Error(NOT_SUPPORTED, body["type"])
            response = {"type": body["type"] + "_ok", **(handler(body) or {})}
        except Error as error:
            response = {"type": "error", "code": error.code, "text": str(error)}
        except Exception as error:  # the request may have reached the server
            response = {"type": "error", "code": UNKNOWN, "text": repr(error)}
        response["in_reply_to"] = body["msg_id"]
        with self._output:
            print(json.dumps({"src": message["dest"], "dest": message["src"], "body": response}), flush=True)
