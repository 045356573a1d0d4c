#!/usr/bin/env python3
"""Redis with Sentinel as registers. Each request goes to the primary that the node's own Sentinel names."""

import json

import shim

CAS = "local old = redis.call('GET', KEYS[1]) if old == ARGV[1] then redis.call('SET', KEYS[1], ARGV[2]) end return old"


def call(address, port, *words):
    words = [str(word).encode() for word in words]
    with shim.connect(address, port) as stream:
        stream.write(b"*%d\r\n" % len(words) + b"".join(b"$%d\r\n%s\r\n" % (len(word), word) for word in words))
        stream.flush()
        return receive(stream)


def receive(stream):
    line = stream.readline().decode()
    kind, rest = line[0], line[1:-2]
    if kind == "-":
        raise shim.Error(shim.UNAVAILABLE, rest)
    if kind in "$*" and rest == "-1":
        return None
    if kind == "*":
        return [receive(stream) for _ in range(int(rest))]
    return stream.read(int(rest) + 2)[:-2].decode() if kind == "$" else rest


class Sentinel(shim.Shim):
    def start(self):
        common = f"bind {self.address}\nprotected-mode no\ndir .\n"
        follow = f"replicaof {self.first} 6379\n" * (self.address != self.first)
        shim.write_once("redis.conf", f"{common}{follow}appendonly yes\nappendfsync always\nrepl-diskless-sync-delay 0\n")
        settings = [f"monitor main {self.first} 6379 {len(self.addresses) // 2 + 1}"]
        settings += ["down-after-milliseconds main 500", "failover-timeout main 2000"]
        settings += [f"known-replica main {peer} 6379" for peer in self.addresses.values() if peer != self.first]
        shim.write_once("sentinel.conf", common + "".join(f"sentinel {line}\n" for line in settings))
        self.spawn("redis-server", "redis.conf")
        self.spawn("redis-server", "sentinel.conf", "--sentinel")

    def ready(self):
        role, others = call(self.address, 6379, "ROLE"), call(self.address, 26379, "SENTINEL", "SENTINELS", "main")
        return (role[0] == "master" or role[3] == "connected") and len(others) == len(self.addresses) - 1

    def at_primary(self, *words):
        return call(*call(self.address, 26379, "SENTINEL", "GET-MASTER-ADDR-BY-NAME", "main"), *words)

    def on_read(self, body):
        value = self.at_primary("GET", body["key"])
        if value is None:
            raise shim.Error(shim.ABSENT)
        return {"value": json.loads(value)}

    def on_write(self, body):
        self.at_primary("SET", body["key"], json.dumps(body["value"]))

    def on_cas(self, body):
        old = self.at_primary("EVAL", CAS, 1, body["key"], json.dumps(body["from"]), json.dumps(body["to"]))
        if old != json.dumps(body["from"]):
            raise shim.Error(shim.ABSENT if old is None else shim.MISMATCH)


Sentinel().run()
