// A nested map of Automerge, with views of its earlier versions.
import * as A from "@automerge/automerge";

const base = A.change(A.init({ actor: "00" }), { time: 0 }, (doc) => (doc.map = {}));
const edit = (box, change) => (box.doc = A.change(box.doc, { time: 0 }, (doc) => change(doc.map)));

export default {
  model: "map",
  new: (node) => ({ doc: A.clone(base, { actor: node.slice(1).padStart(2, "0") }) }),
  put: (box, key, value) => edit(box, (map) => (map[key] = value)),
  remove: (box, key) => edit(box, (map) => delete map[key]),
  read: (box) => box.doc.map,
  state: (box) => A.save(box.doc),
  merge: (box, bytes) => (box.doc = A.loadIncremental(box.doc, bytes)),
  version: (box) => A.getHeads(box.doc),
  read_at: (box, heads) => A.view(box.doc, heads).map,
};
