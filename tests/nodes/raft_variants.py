"""Variants of the example Raft store: raft_variants.py CLASS."""

import sys
from pathlib import Path

sys.path.insert(0, str(Path(__file__).resolve().parents[2] / "examples/nodes/python"))
import raft_kv as raft


class Redirects(raft.Node):
    """Correct: only the leader takes requests."""

    def on_request(self, client, body):
        if self.role != raft.LEADER:
            return self.answer(client, body["msg_id"], raft.error(11, "not leader"))
        return super().on_request(client, body)


class ThrowsWithoutLeader(raft.Node):
    """Correct: like Redirects, with the error of an uncaught exception."""

    def on_request(self, client, body):
        if self.role != raft.LEADER:
            return self.answer(client, body["msg_id"], raft.error(13, "leader is null"))
        return super().on_request(client, body)


class ReplicatesOnHeartbeats(Redirects):
    """Correct."""

    is_in_tick = False

    def tick(self):
        self.is_in_tick = True
        timeout = super().tick()
        self.is_in_tick = False
        return timeout

    def broadcast(self):
        if self.is_in_tick or not self.log[-1]["command"]:
            super().broadcast()


class ReadsLocallyWhenIdle(Redirects):
    def on_request(self, client, body):
        if self.role == raft.LEADER and body["type"] == "read" and self.commit == len(self.log) - 1:
            return self.answer(client, body["msg_id"], raft.execute(self.store, body))
        return super().on_request(client, body)


raft.main(globals()[sys.argv[1]](None))
