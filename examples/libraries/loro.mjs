// A movable list of Loro, with two operations of its own: npm install loro-crdt
import { LoroDoc } from "loro-crdt";

function create(node, saved) {
  const doc = saved ? LoroDoc.fromSnapshot(saved) : new LoroDoc();
  doc.setPeerId(node.slice(1));
  return doc;
}

function edit(doc, change) {
  const from = doc.oplogVersion();
  change(doc.getMovableList("list"));
  return doc.export({ mode: "update", from });
}

export default {
  model: "list",
  operations: ["set", "move"],
  new: create,
  insert: (doc, n, value) => edit(doc, (list) => list.insert(n % (list.length + 1), value)),
  remove: (doc, n) => edit(doc, (list) => list.length && list.delete(n % list.length, 1)),
  set: (doc, n, value) => edit(doc, (list) => list.length && list.set(n % list.length, value)),
  move: (doc, n) => edit(doc, (list) => list.length && list.move(n % list.length, (n >> 1) % list.length)),
  read: (doc) => doc.getMovableList("list").toJSON(),
  apply: (doc, update) => doc.import(update),
  state: (doc) => doc.export({ mode: "snapshot" }),
  diff: (doc, other) => doc.export({ mode: "update", from: other.oplogVersion() }),
  merge: (doc, state) => doc.import(state),
  save: (doc) => doc.export({ mode: "snapshot" }),
  load: create,
};
