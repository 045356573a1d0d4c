// Types of delta-crdts. The environment variable TYPE selects one.
import CRDT from "delta-crdts";

const type = process.env.TYPE ?? "aworset";
const byStates = { state: (replica) => replica.state(), merge: (replica, state) => replica.apply(state) };
const types = {
  ormap: {
    model: "map",
    policy: "add-wins",
    removes_absent: false,
    put: (map, key, value) => map.applySub(key, "mvreg", "write", value),
    remove: (map, key) => map.remove(key),
    ...byStates,
  },
  rga: {
    model: "list",
    insert: (list, n, value) => list.insertAt(n % (list.value().length + 1), value),
    remove: (list, n) => list.value().length && list.removeAt(n % list.value().length),
    ...byStates,
  },
  aworset: {
    model: "set",
    delivery: "causal",
    add: (set, element) => set.add(element),
    remove: (set, element) => set.remove(element),
    apply: (set, delta) => set.apply(delta),
  },
};

export default { new: CRDT(type), read: (replica) => replica.value(), ...types[type] };
