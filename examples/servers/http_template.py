"""A shim for a replicated HTTP store. Adapt the command, the port and the requests to your store."""

import sys
from pathlib import Path
from urllib.parse import quote

import shim

PORT = 8000


class Store(shim.Shim):
    def start(self):
        # The working directory is the node's data folder.
        server = Path(__file__).with_name("server.py")
        peers = ",".join(f"{address}:{PORT}" for address in self.addresses.values() if address != self.address)
        self.spawn(sys.executable, server, *sys.argv[1:], "--listen", f"{self.address}:{PORT}", "--peers", peers)

    def ready(self):
        return self.on_get({"key": "ready"})

    def call(self, method, key, body=None):
        return shim.fetch(self.address, PORT, method, "/kv/" + quote(key, safe=""), body)

    def on_get(self, request):
        response = self.call("GET", request["key"])
        if response.status == 404:
            return {"values": [], "context": None}
        found = response.expect(200)
        # Pass each value's vector clock, as in {"n1": 2, "n2": 1}, or None if the store shows none.
        values = [{"value": sibling["value"], "clock": sibling.get("clock")} for sibling in found["siblings"]]
        # A context in a header is response.headers["X-Context"].
        return {"values": values, "context": found.get("context")}

    def on_put(self, request):
        body = {"value": request["value"], "context": request.get("context")}
        written = self.call("PUT", request["key"], body).expect(200, 201, 204)
        # Pass the clock of the new value, if the response has it.
        return {"clock": written.get("clock") if isinstance(written, dict) else None}


Store().run()
