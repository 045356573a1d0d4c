// After a deletion and a transaction of three adjacent insertions, an array loses its next local insertion.
// npm install yjs@13.5.6   (passes on 13.5.8)
import assert from "node:assert/strict";
import * as Y from "yjs";

const doc = new Y.Doc();
const array = doc.getArray("array");
array.insert(0, ["deleted"]);
array.delete(0, 1);
doc.transact(() => {
  array.insert(0, ["a"]);
  array.insert(1, ["b"]);
  array.insert(2, ["c"]);
});
array.insert(2, ["X"]);

assert.deepEqual(array.toArray(), ["a", "b", "X", "c"]); // It lacks "X".
