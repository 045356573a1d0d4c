// A view of an earlier version lacks a key of a nested map, once that key has been overwritten again.
// npm install @automerge/automerge@3.1.2   (passes on 3.2.0)
import assert from "node:assert/strict";
import * as Automerge from "@automerge/automerge";

let doc = Automerge.from({ map: { key: 1 } });
doc = Automerge.change(doc, (root) => (root.map.key = 2));
const heads = Automerge.getHeads(doc);
doc = Automerge.change(doc, (root) => (root.map.key = 3));

assert.equal(Automerge.view(doc, heads).map.key, 2); // It is undefined.
