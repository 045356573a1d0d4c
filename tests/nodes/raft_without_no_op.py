#!/usr/bin/env python3
"""The example Raft store, but a new leader appends nothing. The argument is a bug: none, old-terms or stale-acks."""
import pathlib, sys

sys.dont_write_bytecode = True
sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[2] / "examples/nodes/python"))
import raft_kv as raft


class Node(raft.Node):
    def lead(self, commands):
        super().lead([] if commands[:1] == [None] else commands)

    def advance_commit(self):
        if self.bug != "old-terms":
            return super().advance_commit()
        self.commit = max(self.commit, sorted([len(self.log) - 1, *self.match.values()])[len(self.peers) // 2])
        self.apply()

    def on_appended(self, peer, body):
        if self.bug == "stale-acks" and body["ok"]:
            body = {**body, "term": self.term, "match": min(body["match"], len(self.log) - 1)}
        super().on_appended(peer, body)


raft.main(Node(sys.argv[1]))
