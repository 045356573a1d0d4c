// A map of Automerge 0.14.
import A from "automerge";

export default {
  model: "map",
  saves_pending: true,
  new: (node) => ({ doc: A.init(node) }),
  put(box, key, value) {
    const before = box.doc;
    box.doc = A.change(before, (doc) => (doc[key] = value));
    return A.getChanges(before, box.doc);
  },
  read: (box) => box.doc,
  apply: (box, changes) => (box.doc = A.applyChanges(box.doc, changes)),
  save: (box) => A.save(box.doc),
  load: (node, saved) => ({ doc: A.load(saved, node) }),
};
