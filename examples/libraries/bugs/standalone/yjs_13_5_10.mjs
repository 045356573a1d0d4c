// If a merged update lacks one author's first insertion, its state vector is wrong, and a diff omits insertions.
// npm install yjs@13.5.10   (passes on 13.5.11)
import assert from "node:assert/strict";
import * as Y from "yjs";

// Ids are random, and Alice needs the lower one.
const [alice, bob] = [new Y.Doc(), new Y.Doc()].sort((a, b) => a.clientID - b.clientID);
const updates = [];
for (const doc of [alice, bob]) doc.on("update", (update) => updates.push(update));
alice.getText("text").insert(0, "a");
alice.getText("text").insert(1, "b");
bob.getText("text").insert(0, "c");
bob.getText("text").insert(1, "d");
const [a, b, c, d] = updates;

const stored = Y.mergeUpdates([b, c]);
const diff = Y.diffUpdate(Y.mergeUpdates([a, b, c, d]), Y.encodeStateVectorFromUpdate(stored));
const reader = new Y.Doc();
Y.applyUpdate(reader, Y.mergeUpdates([stored, diff]));

assert.equal(reader.getText("text").toString(), "abcd"); // It is "c".
