// A text of Yjs that is kept as one merged update, as a server keeps it.
import * as Y from "yjs";
import text from "../yjs.mjs";

const open = (box) => text.load(box.node, box.bytes);

function receive(box, update) {
  if (update) box.bytes = Y.mergeUpdates([box.bytes, update]);
  return update;
}

export default {
  model: "list",
  edition: 2,
  new: (node) => ({ node, bytes: text.save(text.new(node)) }),
  insert: (box, n, value) => receive(box, text.insert(open(box), n, value)),
  read: (box) => text.read(open(box)),
  apply: receive,
  diff: (box, other) => Y.diffUpdate(box.bytes, Y.encodeStateVectorFromUpdate(other.bytes)),
  merge: receive,
};
