"""A shim for an HTTP store with one value for each key. Adapt the command, the port and the requests to your store."""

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
        return self.call("GET", "ready").status in (200, 404)

    def call(self, method, key, body=None):
        return shim.fetch(self.address, PORT, method, "/kv/" + quote(str(key), safe=""), body)

    def on_read(self, request):
        response = self.call("GET", request["key"])
        if response.status == 404:
            raise shim.Error(shim.ABSENT)
        return {"value": response.expect(200)["value"]}

    def on_write(self, request):
        self.call("PUT", request["key"], {"value": request["value"]}).expect(200, 201, 204)

    def on_cas(self, request):
        # If the store has no compare-and-set, remove this method and pass --leave-out all,cas.
        response = self.call("PUT", request["key"], {"value": request["to"], "expected": request["from"]})
        if response.status in (404, 412):
            raise shim.Error(shim.ABSENT if response.status == 404 else shim.MISMATCH)
        response.expect(200, 201, 204)


Store().run()
