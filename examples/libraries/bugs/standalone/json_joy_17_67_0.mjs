// After a save and load, a string loses a remote insertion, although all patches arrive in causal order.
// npm install json-joy@17.67.0
import assert from "node:assert/strict";
import { Model } from "json-joy/lib/json-crdt/index.js";

const base = Model.create(undefined, 99999);
base.api.set({ text: "" });
let alice = base.fork(100001);
const bob = base.fork(100002);
function insert(model, index, text) {
  model.api.str(["text"]).ins(index, text);
  return model.api.flush();
}

const [a, b, c] = [insert(alice, 0, "aa"), insert(bob, 0, "bb"), insert(bob, 2, "cc")];
bob.applyPatch(a);
const [d, e] = [insert(bob, 3, "dd"), insert(alice, 1, "ee")];
alice.applyPatch(b);
const [f, g] = [insert(alice, 2, "ff"), insert(alice, 5, "gg")];
alice = Model.fromBinary(alice.toBinary());
for (const patch of [c, d]) alice.applyPatch(patch);
for (const patch of [e, f, g]) bob.applyPatch(patch);

assert.equal(alice.view().text, bob.view().text); // Alice lacks "dd".
