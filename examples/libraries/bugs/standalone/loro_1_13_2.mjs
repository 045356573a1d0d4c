// An update of a nested mergeable text panics if it arrives before the update that creates its parents.
// npm install loro-crdt@1.13.2   (passes on 1.13.3)
import assert from "node:assert/strict";
import { LoroDoc, LoroMap } from "loro-crdt";

const author = new LoroDoc();
const parent = author.getMap("map").setContainer("parent", new LoroMap());
const text = parent.ensureMergeableMap("child").ensureMergeableText("text");
text.insert(0, "a");
const first = author.export({ mode: "update" });
const from = author.oplogVersion();
text.insert(0, "b");
const second = author.export({ mode: "update", from });

const reader = new LoroDoc();
reader.import(second); // Panics: called `Option::unwrap()` on a `None` value.
reader.import(first);
assert.deepEqual(reader.toJSON(), author.toJSON());
