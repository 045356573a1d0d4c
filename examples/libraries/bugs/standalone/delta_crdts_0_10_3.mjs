// An add-wins set keeps an element after the deltas of its addition and its removal, applied in order.
// npm install delta-crdts@0.10.3
import assert from "node:assert/strict";
import CRDT from "delta-crdts";

const author = CRDT("aworset")("author");
const reader = CRDT("aworset")("reader");
reader.apply(author.add("a"));
reader.apply(author.remove("a"));

assert.deepEqual([...author.value()], []);
assert.deepEqual([...reader.value()], []); // It is ["a"].
