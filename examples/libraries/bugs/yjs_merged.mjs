// A text of Yjs that is kept as one merged update, as a server keeps it.
import * as Y from "yjs";
import text from "../yjs.mjs";

const open = (box) => text.load(box.node, box.bytes);

function receive(box, update) {
  if (update) box.bytes = Y.mergeUpdates([box.bytes, update]);
  return update;
}

export default {
  model: "text",
  unit: "utf-16",
  new: (node) => ({ node, bytes: text.save(text.new(node)) }),
  splice: (box, ...rest) => receive(box, text.splice(open(box), ...rest)),
  read: (box) => text.read(open(box)),
  apply: receive,
  diff: (box, other) => Y.diffUpdate(box.bytes, Y.encodeStateVectorFromUpdate(other.bytes)),
  merge: receive,
};
