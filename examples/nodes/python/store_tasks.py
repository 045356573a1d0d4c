#!/usr/bin/env python3
"""Tasks 12 to 14 of The Store on a primary: optimistic transactions, MVCC or regions.

    sibcheck check --bin 'python3 examples/nodes/python/store_tasks.py occ'
    sibcheck check --bin 'python3 examples/nodes/python/store_tasks.py mvcc --bug last-put'  # is caught

The first node executes every request, and the others forward theirs to it. Everything is in memory.

    occ      --bug no-validation   a commit does not compare versions
             --bug version-down    versions count down
    mvcc     --bug last-put        a read returns the last put up to its timestamp, not the one with the greatest
             --bug latest          a read ignores its timestamp
    regions  --bug overlap         a split leaves the left range as it was
             --bug border          the left half goes on serving the split key
"""

import argparse
import json
import sys


class Occ:
    def __init__(self, bug):
        self.bug, self.keys, self.begun = bug, {}, 0  # key -> value, version

    def occ_begin(self, request):
        self.begun += 1
        return {"txn_id": f"t{self.begun}"}

    def occ_read(self, request):
        value, version = self.keys.get(request["key"], (None, 1000 if self.bug == "version-down" else 0))
        return {"value": value, "version": version}

    def occ_commit(self, request):
        changed = any(self.occ_read(read)["version"] != read["version"] for read in request["read_versions"])
        if changed and self.bug != "no-validation":
            return {"committed": False}
        version = 0
        for write in request["writes"]:
            version = self.occ_read(write)["version"] + (-1 if self.bug == "version-down" else 1)
            self.keys[write["key"]] = write["value"], version
        return {"committed": True, "new_version": version}


class Mvcc:
    def __init__(self, bug):
        self.bug, self.chains = bug, {}  # key -> list of timestamp, version, value

    def mvcc_put(self, request):
        chain = self.chains.setdefault(request["key"], [])
        chain.append((request["timestamp"], len(chain) + 1, request["value"]))
        return {"version": len(chain), "timestamp": request["timestamp"]}

    def mvcc_get(self, request):
        chain = self.chains.get(request["key"], [])
        visible = [each for each in chain if each[0] <= request["read_timestamp"] or self.bug == "latest"]
        order = 1 if self.bug == "last-put" else 0
        timestamp, version, value = max(visible, key=lambda each: each[order], default=(0, 0, None))
        return {"value": value, "version": version, "as_of_timestamp": timestamp}


class Regions:
    def __init__(self, bug):
        self.bug, self.values, self.regions = bug, {}, [{"id": 1, "range": ["", ""]}]  # "" is no bound

    def region_of(self, key):
        starts_before = lambda start: start < key or (start == key and self.bug != "border")
        return max((each for each in self.regions if starts_before(each["range"][0])), key=lambda each: each["range"][0])

    def region_put(self, request):
        self.values[request["key"]] = request["value"]
        region = self.region_of(request["key"])
        return {"region_id": region["id"], "key_range": region["range"]}

    def region_get(self, request):
        return {"value": self.values.get(request["key"]), "region_id": self.region_of(request["key"])["id"]}

    def region_info(self, request):
        return {"regions": self.regions}

    def region_split(self, request):
        left, key = self.regions[request["region_id"] - 1], request["split_key"]
        start, end = left["range"]
        if key <= start or (end and key >= end):
            return {"type": "error", "code": 22, "text": "the key is not inside the region"}
        self.regions.append({"id": len(self.regions) + 1, "range": [key, end]})
        if self.bug != "overlap":
            left["range"] = [start, key]
        return {"new_regions": [left, self.regions[-1]]}


def serve(store):
    primary, seen = None, set()  # client and msg_id, since a forwarded request may come twice

    def execute(request):
        kind = request["type"]
        if not kind.startswith(("occ_", "mvcc_", "region_")) or not hasattr(store, kind):
            return {"type": "error", "code": 10, "text": f"{kind!r} is not supported", "in_reply_to": request["msg_id"]}
        return {"type": kind + "_ok", **getattr(store, kind)(request), "in_reply_to": request["msg_id"]}

    for line in sys.stdin:
        message = json.loads(line)
        source, name, body = message["src"], message["dest"], message["body"]
        if body["type"] == "init":
            primary = body["node_ids"][0]
            to, output = source, {"type": "init_ok", "in_reply_to": body["msg_id"]}
        elif body["type"] == "forward":
            request = body["client"], body["request"]["msg_id"]
            if request in seen:
                continue
            seen.add(request)
            to, output = source, {"type": "done", "client": body["client"], "response": execute(body["request"])}
        elif body["type"] == "done":
            to, output = body["client"], body["response"]
        elif name == primary:
            to, output = source, execute(body)
        else:
            to, output = primary, {"type": "forward", "client": source, "request": body}
        print(json.dumps({"src": name, "dest": to, "body": output}), flush=True)


if __name__ == "__main__":
    tasks = {"occ": Occ, "mvcc": Mvcc, "regions": Regions}
    options = argparse.ArgumentParser(description=__doc__.partition("\n")[0])
    options.add_argument("task", choices=tasks)
    options.add_argument("--bug", choices=["no-validation", "version-down", "last-put", "latest", "overlap", "border"])
    given = options.parse_args()
    serve(tasks[given.task](given.bug))
