#!/usr/bin/env python3
"""The key-value store of NATS JetStream as registers, or with --set as the set of its keys.

A deposed leader may serve a get (nats-server#7146). So a read counts only once it has written its value back, on the
condition that the key has not changed.
"""

import base64
import json
import sys
import uuid

import shim

PREFIX = "$KV.b.k"
ERRORS = {10037: shim.ABSENT, 10071: shim.ABORTED}  # no message, wrong last sequence


def subject(key):
    return PREFIX + json.dumps(key).encode().hex()


class Nats(shim.Shim):
    def start(self):
        routes = ",".join(f"nats://{peer}:6222" for peer in self.addresses.values() if peer != self.address)
        cluster = ["--cluster_name", "c", "--cluster", f"nats://{self.address}:6222", "--routes", routes] if routes else []
        self.spawn(shim.find("nats-server", "/usr/sbin"), "-js", "-sd", "data", "-n", self.name, "-a", self.address, *cluster)

    def ready(self):
        if self.address == self.first:
            stream = {"name": "KV_b", "subjects": ["$KV.b.>"], "max_msgs_per_subject": 1, "discard": "new"}
            self.call("$JS.API.STREAM.CREATE.KV_b", {**stream, "num_replicas": len(self.addresses)})
        return self.call("$KV.b.ready", 0)

    def call(self, to, body, header=""):
        inbox, head, payload = "_INBOX." + uuid.uuid4().hex, f"NATS/1.0\r\n{header}\r\n", json.dumps(body)
        publish = f"HPUB {to} {inbox} {len(head)} {len(head + payload)}\r\n{head}" if header else f"PUB {to} {inbox} {len(payload)}\r\n"
        with shim.connect(self.address, 4222) as stream:
            stream.write(f'CONNECT {{"headers":true,"no_responders":true}}\r\nSUB {inbox} 1\r\n{publish}{payload}\r\n'.encode())
            stream.flush()
            while (words := stream.readline().split())[0] not in (b"MSG", b"HMSG"):
                pass
            if words[0] == b"HMSG":
                raise shim.Error(shim.UNKNOWN, "no responders")
            response = json.loads(stream.read(int(words[-1])))
        if "error" in response:
            raise shim.Error(ERRORS.get(response["error"].get("err_code"), shim.UNKNOWN), response["error"]["description"])
        return response

    def update(self, key, change):
        """Atomically replaces a key's content by `change` of it, and returns the old one: [value], or [] if absent."""
        try:
            message = self.call("$JS.API.STREAM.MSG.GET.KV_b", {"last_by_subj": subject(key)})["message"]
            old, sequence = json.loads(base64.b64decode(message["data"])), message["seq"]
        except shim.Error as error:
            if error.code != shim.ABSENT:
                raise
            old, sequence = [], 0
        self.call(subject(key), change(old), f"Nats-Expected-Last-Subject-Sequence: {sequence}\r\n")
        if not old:
            raise shim.Error(shim.ABSENT)
        return old

    def on_read(self, body):
        return {"value": self.update(body["key"], lambda old: old)[0]}

    def on_write(self, body):
        self.call(subject(body["key"]), [body["value"]])

    def on_cas(self, body):
        if self.update(body["key"], lambda old: [body["to"]] if old == [body["from"]] else old) != [body["from"]]:
            raise shim.Error(shim.MISMATCH)


class NatsSet(Nats):
    """A grow-only set. It makes no conditional write, so it shows lost writes on their own."""

    on_write = on_cas = None

    def on_add(self, body):
        self.call(subject(body["element"]), 0)

    def on_read(self, body):
        if "key" in body:
            raise shim.Error(shim.NOT_SUPPORTED, "a set has no keys")
        found = self.call("$JS.API.STREAM.INFO.KV_b", {"subjects_filter": "$KV.b.>"})["state"].get("subjects", {})
        return {"value": [json.loads(bytes.fromhex(name[len(PREFIX) :])) for name in found if name.startswith(PREFIX)]}


(NatsSet if "--set" in sys.argv else Nats)().run()
