"""Registers that n1 holds, and serves to its peers over TCP. The argument is "broken" or "fixed".

A broken node that cannot reach n1 answers a read from its own registers, which are empty.
"""

import json
import socket
import sys
import threading

registers = {}


def apply(body):
    if body["type"] == "write":
        registers[body["key"]] = body["value"]
        return {"type": "write_ok"}
    if body["type"] != "read":
        return {"type": "error", "code": 10}
    if body["key"] not in registers:
        return {"type": "error", "code": 20}
    return {"type": "read_ok", "value": registers[body["key"]]}


def serve(connection):
    with connection, connection.makefile("rb") as lines:
        for line in lines:
            connection.sendall(json.dumps(apply(json.loads(line))).encode() + b"\n")


def accept(listener):
    while True:
        threading.Thread(target=serve, args=(listener.accept()[0],), daemon=True).start()


def forward(body, address):
    try:
        with socket.create_connection(address, 0.02) as connection, connection.makefile("rb") as lines:
            connection.sendall(json.dumps(body).encode() + b"\n")
            return json.loads(lines.readline())
    except OSError:
        return apply(body) if body["type"] == "read" and sys.argv[1] == "broken" else {"type": "error", "code": 13}


for message in map(json.loads, sys.stdin):
    body, node = message["body"], message["dest"]
    if body["type"] == "init":
        primary = body["addresses"]["n1"], 7000
        if node == "n1":
            threading.Thread(target=accept, args=(socket.create_server(primary),), daemon=True).start()
        reply = {"type": "init_ok"}
    else:
        reply = apply(body) if node == "n1" else forward(body, primary)
    print(json.dumps({"src": node, "dest": message["src"], "body": {**reply, "in_reply_to": body["msg_id"]}}), flush=True)
