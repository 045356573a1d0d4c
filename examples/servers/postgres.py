#!/usr/bin/env python3
"""PostgreSQL with transactions on lists. The first node is the primary, and the others are streaming replicas.

Transactions are serializable, or with --repeatable-read at that level. With --replica-reads, those that only read run
at the node's own server.
"""

import glob
import json
import os
import shutil
import struct
import subprocess
import sys
import time

import shim

LEVEL = "repeatable read" if "--repeatable-read" in sys.argv else "serializable"
APPEND = "insert into lists values ({}, array[{}]) on conflict (key) do update set list = lists.list || excluded.list"
# Serialization failure and deadlock. After another error, such as 40003, the transaction may have committed.
ROLLBACKS = (b"C40001", b"C40P01")
STARTUP = struct.pack("!i", 3 << 16) + b"user\0postgres\0\0"


def tool(name):
    return shim.find(name, *sorted(glob.glob("/usr/lib/postgresql/*/bin"), reverse=True))


def exchange(stream, kind, payload):
    """Sends a message of the frontend protocol, and returns the JSON in the only column of the last row."""
    stream.write(kind + struct.pack("!i", len(payload) + 4) + payload)
    stream.flush()
    value = None
    while kind != b"Z":
        kind, length = struct.unpack("!ci", stream.read(5))
        data = stream.read(length - 4)
        if kind == b"E":
            is_rolled_back = any(field in ROLLBACKS for field in data.split(b"\0"))
            raise shim.Error(shim.CONFLICT if is_rolled_back else shim.UNKNOWN, data.decode().replace("\0", " "))
        value = json.loads(data[6:]) if kind == b"D" else value
    return value


def run(address, *statements):
    with shim.connect(address, 5432) as stream:
        exchange(stream, b"", STARTUP)
        return [exchange(stream, b"Q", statement.encode() + b"\0") for statement in statements]


class Postgres(shim.Shim):
    def create(self, folder):
        """Creates a database, or copies that of the primary."""
        shutil.rmtree(folder, ignore_errors=True)  # what a crash has left
        if self.address == self.first:
            subprocess.run([tool("initdb"), "-U", "postgres", "--no-sync", folder], stdout=sys.stderr, check=True)
            with open(f"{folder}/pg_hba.conf", "w") as rules:
                rules.write("host all all all trust\nhost replication all all trust\n")
        else:
            backup = [tool("pg_basebackup"), "-h", self.first, "-U", "postgres", "-NR", "-c", "fast", "-D", folder]
            while subprocess.run(backup).returncode != 0:  # until the primary is up
                time.sleep(0.1)
            # A replica is also created after a disk loss. This is much faster than a sync of each file.
            subprocess.run(["sync", "-f", folder], check=True)

    def start(self):
        if not os.path.exists("data"):
            self.create("data.new")
            shim.commit("data.new", "data")
        settings = ["listen_addresses=*", "unix_socket_directories=", "dynamic_shared_memory_type=mmap", "deadlock_timeout=20ms"]
        self.spawn(tool("postgres"), "-D", "data", *("--" + setting for setting in settings))

    def ready(self):
        create = "create table if not exists lists (key bigint primary key, list bigint[])"
        return run(self.address, create if self.address == self.first else "select from lists where false")

    def on_txn(self, body):
        if any(kind == "w" for kind, _, _ in body["txn"]):
            raise shim.Error(shim.NOT_SUPPORTED, "keys hold lists")
        read = "select to_json(list) from lists where key = {}"
        statements = [read.format(int(k)) if f == "r" else APPEND.format(int(k), int(v)) for f, k, v in body["txn"]]
        is_local = "--replica-reads" in sys.argv and all(kind == "r" for kind, _, _ in body["txn"])
        # A replica offers no more than repeatable read.
        address, level = (self.address, "repeatable read") if is_local else (self.first, LEVEL)
        results = run(address, f"begin isolation level {level}", *statements, "commit")[1:]
        return {"txn": [[f, k, result if f == "r" else v] for (f, k, v), result in zip(body["txn"], results)]}


Postgres().run()
