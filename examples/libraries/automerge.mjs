// A map of Automerge, with all conflicting values of each key: npm install @automerge/automerge
import * as A from "@automerge/automerge";

const options = (node) => ({ actor: node.slice(1).padStart(2, "0") });

// Documents are immutable, so a replica is a box that holds the latest.
function edit(box, change) {
  const before = A.getHeads(box.doc);
  box.doc = A.change(box.doc, { time: 0 }, change);
  return A.saveSince(box.doc, before);
}

const receive = (box, bytes) => (box.doc = A.loadIncremental(box.doc, bytes));
const values = (doc, key) => Object.values(A.getConflicts(doc, key) ?? [doc[key]]);

export default {
  model: "map",
  policy: "add-wins",
  new: (node) => ({ doc: A.init(options(node)) }),
  put: (box, key, value) => edit(box, (doc) => (doc[key] = value)),
  remove: (box, key) => edit(box, (doc) => delete doc[key]),
  read: ({ doc }) => Object.fromEntries(Object.keys(doc).map((key) => [key, values(doc, key)])),
  apply: receive,
  state: (box) => A.save(box.doc),
  merge: receive,
  save: (box) => A.save(box.doc),
  load: (node, saved) => ({ doc: A.load(saved, { ...options(node), allowMissingChanges: true }) }),
};
