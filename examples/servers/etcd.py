#!/usr/bin/env python3
"""etcd as linearizable registers.

--serializable-reads  each member reads from its own state
--log-info            the log also has elections and snapshots
--actions             offers compaction, defragmentation, a snapshot and the transfer of leadership
"""

import base64
import contextlib
import json
import sys

import shim


def encode(value):
    return base64.b64encode(json.dumps(value).encode()).decode()


class Etcd(shim.Shim):
    def start(self):
        clients, peers = f"http://{self.address}:2379", f"http://{self.address}:2380"
        cluster = ",".join(f"{name}=http://{address}:2380" for name, address in self.addresses.items())
        self.spawn(
            "etcd", f"--name={self.name}", "--data-dir=data", f"--initial-cluster={cluster}",
            f"--listen-client-urls={clients}", f"--advertise-client-urls={clients}",
            f"--listen-peer-urls={peers}", f"--initial-advertise-peer-urls={peers}",
            "--heartbeat-interval=50", "--election-timeout=500", "--logger=zap",
            "--log-level=" + ("info" if "--log-info" in sys.argv else "warn"),
        )

    def ready(self):
        return self.call("range", key=encode("ready"))

    def call(self, method, service="kv", **body):
        status, response = shim.request(self.address, 2379, "POST", f"/v3/{service}/{method}", body)
        if not isinstance(response, dict):
            raise shim.Error(shim.UNKNOWN, f"status {status}: {response!r:.200}")
        if status != 200:
            raise shim.Error(shim.UNKNOWN, response["message"])
        return response

    def on_read(self, body):
        found = self.call("range", key=encode(body["key"]), serializable="--serializable-reads" in sys.argv)
        if not found.get("kvs"):
            raise shim.Error(shim.ABSENT)
        return {"value": json.loads(base64.b64decode(found["kvs"][0]["value"]))}

    def on_write(self, body):
        self.call("put", key=encode(body["key"]), value=encode(body["value"]))

    def on_cas(self, body):
        compare = {"key": encode(body["key"]), "target": "VALUE", "value": encode(body["from"])}
        put = {"requestPut": {"key": encode(body["key"]), "value": encode(body["to"])}}
        get = {"requestRange": {"key": encode(body["key"])}}
        response = self.call("txn", compare=[compare], success=[put], failure=[get])
        if not response.get("succeeded"):
            raise shim.Error(shim.MISMATCH if response["responses"][0]["response_range"].get("kvs") else shim.ABSENT)


class OperatedEtcd(Etcd):
    def action_compact(self):
        self.call("compaction", revision=self.call("status", "maintenance")["header"]["revision"], physical=True)

    def action_defragment(self):
        self.call("defragment", "maintenance")

    def action_snapshot(self):
        shim.fetch(self.address, 2379, "POST", "/v3/maintenance/snapshot", {}).expect(200)

    def action_transfer_leadership(self):
        # Only the leader takes this request, so it goes to all members.
        own = self.call("status", "maintenance")["header"]["member_id"]
        for address in self.addresses.values():
            with contextlib.suppress(shim.Error, OSError):
                shim.fetch(address, 2379, "POST", "/v3/maintenance/transfer-leadership", {"targetID": own})


(OperatedEtcd if "--actions" in sys.argv else Etcd)().run()
