// The state vector of an update also claims the missing insertion before it, so a diff omits that insertion.
// npm install yjs@13.5.9   (passes on 13.5.10)
import assert from "node:assert/strict";
import * as Y from "yjs";

const author = new Y.Doc();
const updates = [];
author.on("update", (update) => updates.push(update));
author.getText("text").insert(0, "a");
author.getText("text").insert(1, "b");

const stored = updates[1];
const diff = Y.diffUpdate(Y.mergeUpdates(updates), Y.encodeStateVectorFromUpdate(stored));
const reader = new Y.Doc();
Y.applyUpdate(reader, Y.mergeUpdates([stored, diff]));

assert.equal(reader.getText("text").toString(), "ab"); // It is "".
