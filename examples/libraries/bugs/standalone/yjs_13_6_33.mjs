// Three of five reordered insertions stay pending although all have arrived. A resync repairs it.
// npm install yjs@13.6.33
import assert from "node:assert/strict";
import * as Y from "yjs";

// Ids are random, and Alice needs the lower one.
const [alice, bob] = [new Y.Doc(), new Y.Doc()].sort((a, b) => a.clientID - b.clientID);
const updates = [];
for (const doc of [alice, bob]) doc.on("update", (update, origin) => origin === "remote" || updates.push(update));
bob.getText("text").insert(0, "e");
alice.getText("text").insert(0, "d");
Y.applyUpdate(bob, Y.encodeStateAsUpdate(alice), "remote");
bob.getText("text").insert(0, "c");
Y.applyUpdate(alice, Y.encodeStateAsUpdate(bob), "remote");
alice.getText("text").insert(0, "b");
alice.getText("text").insert(0, "a");
const [e, d, c, b, a] = updates;

const reader = new Y.Doc();
for (const update of [a, c, e, d, b]) Y.applyUpdate(reader, update);
const beforeResync = reader.getText("text").toString();
Y.applyUpdate(reader, Y.encodeStateAsUpdate(alice, Y.encodeStateVector(reader)));

assert.equal(reader.getText("text").toString(), "abcde");
assert.equal(beforeResync, "abcde"); // It is "de".
