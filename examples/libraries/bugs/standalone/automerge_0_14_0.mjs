// A save drops a change that is waiting for an earlier one.
// npm install automerge@0.14.0   (passes on 0.14.1)
import assert from "node:assert/strict";
import Automerge from "automerge";

const empty = Automerge.init();
const first = Automerge.change(empty, (doc) => (doc.key = "old"));
const second = Automerge.change(first, (doc) => (doc.key = "new"));

let reader = Automerge.applyChanges(Automerge.init(), Automerge.getChanges(first, second));
reader = Automerge.load(Automerge.save(reader));
reader = Automerge.applyChanges(reader, Automerge.getChanges(empty, first));

assert.equal(reader.key, "new"); // It is "old".
