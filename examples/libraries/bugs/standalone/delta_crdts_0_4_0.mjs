// A key that was removed from an OR-map comes back when the same state is merged again.
// npm install delta-crdts@0.4.0   (passes on 0.5.3)
import assert from "node:assert/strict";
import CRDT from "delta-crdts";

const alice = CRDT("ormap")("alice");
const bob = CRDT("ormap")("bob");
bob.applySub("key", "mvreg", "write", "a");
alice.apply(bob.state());
alice.remove("key");
alice.apply(bob.state());

assert.deepEqual(Object.keys(alice.value()), []); // It is ["key"].
