// After a merge, a key reads as its new string joined to a deleted one. A save and load repairs it.
// npm install @automerge/automerge@3.5.0
import assert from "node:assert/strict";
import * as Automerge from "@automerge/automerge";

const alice = Automerge.from({ key: "new" }, { actor: "01" });
let bob = Automerge.from({ key: "old" }, { actor: "02" });
let carol = Automerge.merge(Automerge.init({ actor: "03" }), bob);

bob = Automerge.change(bob, (doc) => (doc.other = "x"));
carol = Automerge.change(carol, (doc) => delete doc.key);
carol = Automerge.merge(carol, alice);
bob = Automerge.merge(bob, carol);

assert.equal(Automerge.load(Automerge.save(bob)).key, "new");
assert.equal(bob.key, "new"); // It is "newold".
