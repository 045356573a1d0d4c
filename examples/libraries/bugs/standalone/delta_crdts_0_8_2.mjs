// After a removal and a concurrent insertion, two RGAs that have exchanged states differ in their order.
// npm install delta-crdts@0.8.2   (passes on 0.10.3)
import assert from "node:assert/strict";
import CRDT from "delta-crdts";

const alice = CRDT("rga")("n1");
const bob = CRDT("rga")("n2");
alice.insertAt(0, "a");
alice.insertAt(1, "b");
alice.removeAt(0);
bob.insertAt(0, "c");
bob.apply(alice.state());
alice.apply(bob.state());

assert.deepEqual(alice.value(), bob.value()); // They are ["c", "b"] and ["b", "c"].
