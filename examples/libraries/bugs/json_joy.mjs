// A string of json-joy.
import crdt from "json-joy/lib/json-crdt/index.js";
import patches from "json-joy/lib/json-crdt-patch/index.js";

const base = crdt.Model.create(undefined, 99999);
base.api.root({ text: "" });
const read = (model) => model.view().text;

function edit(model, change) {
  change(model.api.str(["text"]), read(model).length);
  return model.api.flush().toBinary();
}

export default {
  model: "list",
  delivery: "causal",
  new: (node) => crdt.Model.fromBinary(base.toBinary()).fork(100000 + Number(node.slice(1))),
  insert: (model, n, value) => edit(model, (text, length) => text.ins(n % (length + 1), value)),
  remove: (model, n) => read(model) && edit(model, (text, length) => text.del(n % length, 1)),
  read,
  apply: (model, patch) => patch && model.applyPatch(patches.Patch.fromBinary(patch)),
  save: (model) => model.toBinary(),
  load: (node, saved) => crdt.Model.fromBinary(saved),
};
