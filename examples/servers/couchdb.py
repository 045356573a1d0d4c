#!/usr/bin/env python3
"""CouchDB instances that replicate from each other, in the dialect examples/dialects/shim.toml. Conflicts are siblings.

With --winner-only, reads return only the winning revision, as a plain GET does.

A write extends one of the revisions that its client has read, and then deletes the others. CouchDB cannot do both
atomically, so the document also lists what it `replaces`, and reads leave those revisions out.
"""

import contextlib
import itertools
import json
import os
import sys
import threading
import time
from urllib.parse import quote

import shim

HEADERS = {"Authorization": "Basic YWRtaW46YWRtaW4="}  # admin:admin


class CouchDb(shim.Shim):
    def start(self):
        data, home = os.getcwd(), os.path.dirname(os.path.dirname(os.path.realpath(shim.find("couchdb"))))
        shim.write_once("local.ini", (
            f"[couchdb]\ndatabase_dir={data}\nview_index_dir={data}\nsingle_node=true\n[cluster]\nn=1\nq=1\n"
            "[chttpd]\nbind_address=0.0.0.0\n[admins]\nadmin=admin\n[log]\nlevel=error\n"
            "[replicator]\nconnection_timeout=3000\nretries_per_request=1\nstartup_jitter=0\n"
        ))
        # Erlang's busy waiting would take the processors from the other nodes.
        flags = f'-couch_ini "{home}/etc/default.ini" "{data}/local.ini" -setcookie shim +S 1 +sbwt none +sbwtdio none'
        self.spawn("couchdb", ERL_FLAGS=flags, HOME=data)

    def call(self, method, path, body=None, allowed=()):
        status, response = shim.request(self.address, 5984, method, path, body, HEADERS)
        if not isinstance(response, (dict, list)):  # not CouchDB's answer, so its status proves nothing
            raise shim.Error(shim.UNKNOWN, f"status {status}: {response!r:.200}")
        if status >= 300 and status not in allowed:
            raise shim.Error(shim.MISMATCH if status == 409 else shim.UNKNOWN, str(response))
        return response if status < 300 else None

    def ready(self):
        self.call("PUT", "/db", allowed=[412])
        threading.Thread(target=self.replicate, daemon=True).start()
        return True

    def replicate(self):
        """Keeps a replication from each peer running. CouchDB removes one that has failed, and ignores a duplicate."""
        database = lambda address: {"url": f"http://{address}:5984/db", "headers": HEADERS}
        for peer in itertools.cycle(set(self.addresses.values()) - {self.address}):
            with contextlib.suppress(Exception):
                self.call("POST", "/_replicate", {"source": database(peer), "target": database(self.address), "continuous": True})
            time.sleep(0.2)

    def on_get(self, body):
        path = "/db/k" + quote(body["key"], safe="")
        if "--winner-only" in sys.argv:
            leaves = [self.call("GET", path, allowed=[404])]
        else:
            leaves = [leaf.get("ok") for leaf in self.call("GET", path + "?open_revs=all", allowed=[404]) or []]
        leaves = [leaf for leaf in leaves if leaf and not leaf.get("_deleted")]
        replaced = {revision for leaf in leaves for revision in leaf["replaces"]}
        siblings = {leaf["_rev"]: leaf["value"] for leaf in leaves if leaf["_rev"] not in replaced}
        return {"values": list(siblings.values()), "context": json.dumps([sorted(siblings), sorted(replaced)])}

    def on_put(self, body):
        path, (read, replaced) = "/db/k" + quote(body["key"], safe=""), json.loads(body.get("context") or "[[], []]")
        self.call("PUT", path + (f"?rev={read[0]}" if read else ""), {"value": body["value"], "replaces": read + replaced})
        for revision in read[1:]:
            with contextlib.suppress(Exception):  # the write has taken effect
                self.call("DELETE", f"{path}?rev={revision}")


CouchDb().run()
