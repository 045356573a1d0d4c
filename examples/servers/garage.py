#!/usr/bin/env python3
"""The K2V interface of Garage 2, which keeps siblings. Its dialect is examples/dialects/shim.toml.

Every node is a replica, and syncs its metadata. With --dangerous, reads and writes wait for one node only.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import json
import os
import sys
import time
from pathlib import Path
from typing import Any

import shim

RPC_PORT, ADMIN_PORT, K2V_PORT = 3901, 3903, 3904
# The cluster lives for one run, and nothing else can reach it.
KEY, SECRET, TOKEN = "GK" + "0" * 24, "1" * 64, "example"
PARTITION = "/store/items"
CONTEXT = "x-garage-causality-token"


def sha256(data: bytes) -> str:
    return hashlib.sha256(data).hexdigest()


def signed(method: str, query: str, data: bytes, headers: dict[str, str]) -> dict[str, str]:
    """The headers of a request with its AWS signature, version 4."""
    now = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
    scope = f"{now[:8]}/garage/k2v/aws4_request"
    headers = dict(sorted({**headers, "x-amz-content-sha256": sha256(data), "x-amz-date": now}.items()))
    names = ";".join(headers).lower()
    lines = [f"{name.lower()}:{value}" for name, value in headers.items()]
    request = "\n".join([method, PARTITION, query, *lines, "", names, sha256(data)])
    signature = f"AWS4{SECRET}".encode()
    for part in [*scope.split("/"), f"AWS4-HMAC-SHA256\n{now}\n{scope}\n{sha256(request.encode())}"]:
        signature = hmac.digest(signature, part.encode(), "sha256")
    fields = f"Credential={KEY}/{scope},SignedHeaders={names},Signature={signature.hex()}"
    return {**headers, "Authorization": f"AWS4-HMAC-SHA256 {fields}"}


def admin(address: str, name: str, body: object = None) -> Any:
    """Calls the administration interface of a node."""
    method, headers = "GET" if body is None else "POST", {"Authorization": f"Bearer {TOKEN}"}
    return shim.fetch(address, ADMIN_PORT, method, f"/v2/{name}", body, headers).expect(200)


def connect(address: str, ids: dict[str, str]) -> None:
    """Tells a node to connect to the peers with these addresses and ids."""
    admin(address, "ConnectClusterNodes", [f"{ids[peer]}@{peer}:{RPC_PORT}" for peer in ids])


class Garage(shim.Shim):
    """A node of Garage. The first one sets the cluster up."""

    def start(self) -> None:
        settings = {
            "metadata_dir": "meta",
            "data_dir": "data",
            "metadata_fsync": True,
            "replication_factor": len(self.addresses),
            "consistency_mode": "dangerous" if "--dangerous" in sys.argv else "consistent",
            "rpc_bind_addr": f"{self.address}:{RPC_PORT}",
            "rpc_public_addr": f"{self.address}:{RPC_PORT}",
            "rpc_secret": SECRET,
            "s3_api.s3_region": "garage",
            "k2v_api.api_bind_addr": f"{self.address}:{K2V_PORT}",
            "admin.api_bind_addr": f"{self.address}:{ADMIN_PORT}",
            "admin.admin_token": TOKEN,
        }
        shim.write_once("garage.toml", "".join(f"{name} = {json.dumps(value)}\n" for name, value in settings.items()))
        self.spawn("garage", "-c", "garage.toml", "server")

    def ready(self) -> bool:
        if not os.path.exists("ids.json"):
            self.set_up()
        try:
            return bool(self.on_get({"key": "ready"}))
        except shim.Error:
            # Garage saves its peers only once a minute. This stands in for the setting bootstrap_peers.
            ids = json.loads(Path("ids.json").read_text())
            connect(self.address, {peer: ids[peer] for peer in ids if peer != self.address})
            raise

    def set_up(self) -> None:
        """Takes part in the first start of the cluster, and saves the id of each node by its address."""
        ids = {peer: next(iter(admin(peer, "GetNodeInfo?node=self")["success"])) for peer in self.addresses.values()}
        if self.address == self.first:
            self.join(ids)
            self.create_bucket()
        self.on_get({"key": "ready"})
        shim.write_once("ids.json", json.dumps(ids))

    def join(self, ids: dict[str, str]) -> None:
        """Connects the nodes, and gives each a zone of its own."""
        if admin(self.address, "GetClusterLayout")["version"] > 0:
            return
        for address in ids:
            connect(address, {peer: ids[peer] for peer in ids if peer > address})
        roles = [{"id": ids[peer], "zone": peer, "capacity": 10**9, "tags": []} for peer in ids]
        admin(self.address, "UpdateClusterLayout", {"roles": roles})
        admin(self.address, "ApplyClusterLayout", {"version": 1})
        time.sleep(1)

    def create_bucket(self) -> None:
        """Creates the bucket and the key that may use it, unless they exist."""
        if not admin(self.address, "ListKeys"):
            admin(self.address, "ImportKey", {"accessKeyId": KEY, "secretAccessKey": SECRET, "name": "clients"})
        buckets = admin(self.address, "ListBuckets") or [admin(self.address, "CreateBucket", {"globalAlias": "store"})]
        grant = {"bucketId": buckets[0]["id"], "accessKeyId": KEY, "permissions": {"read": True, "write": True}}
        admin(self.address, "AllowBucketKey", grant)

    def call(self, method: str, key: str, data: bytes = b"", context: str | None = None) -> shim.Response:
        """Sends a request on one item."""
        query = f"sort_key=k{key.encode().hex()}"
        headers = {"Content-Type": "application/json", "host": f"{self.address}:{K2V_PORT}"}
        if context:
            headers[CONTEXT] = context
        headers = signed(method, query, data, headers)
        return shim.fetch(self.address, K2V_PORT, method, f"{PARTITION}?{query}", data, headers)

    def on_get(self, body: dict[str, Any]) -> dict[str, Any]:
        response = self.call("GET", body["key"])
        if response.status == 404 and response.body["code"] == "NoSuchKey":
            return {"values": []}
        values = [json.loads(base64.b64decode(value)) for value in response.expect(200)]
        return {"values": values, "context": response.headers[CONTEXT]}

    def on_put(self, body: dict[str, Any]) -> None:
        self.call("PUT", body["key"], json.dumps(body["value"]).encode(), body.get("context")).expect(200, 204)


Garage().run()
