// A text of Yjs: npm install yjs
import * as Y from "yjs";

function create(node) {
  const doc = new Y.Doc();
  // A random id would keep failures from repeating.
  doc.clientID = Number(node.slice(1));
  return doc;
}

function edit(doc, change) {
  let update = null;
  const record = (bytes) => (update = bytes);
  doc.on("update", record);
  doc.transact(() => change(doc.getText("text")));
  doc.off("update", record);
  return update;
}

export default {
  model: "text",
  unit: "utf-16",
  new: create,
  splice: (doc, at, count, inserted) =>
    edit(doc, (text) => {
      text.delete(at, count);
      text.insert(at, inserted);
    }),
  transaction: edit,
  read: (doc) => doc.getText("text").toString(),
  apply: (doc, update) => update && Y.applyUpdate(doc, update),
  state: (doc) => Y.encodeStateAsUpdate(doc),
  diff: (doc, other) => Y.encodeStateAsUpdate(doc, Y.encodeStateVector(other)),
  merge: (doc, state) => Y.applyUpdate(doc, state),
  save: (doc) => Y.encodeStateAsUpdate(doc),
  load(node, saved) {
    const doc = create("n0");
    Y.applyUpdate(doc, saved);
    doc.clientID = Number(node.slice(1));
    return doc;
  },
};
