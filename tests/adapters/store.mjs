const BUG = process.env.BUG;

function reconcile(store, key, value, contexts) {
  console.log("noise");
  if (BUG === "throws" && store.values.size) throw new Error("planted");
  for (const dot of contexts.flatMap((covered) => [...covered])) {
    store.values.delete(dot);
    store.seen.add(dot);
  }
  const dot = `${store.node}:${store.seen.size}`;
  store.seen.add(dot);
  if (BUG !== "ascii" || /^\p{ASCII}*$/u.test(value)) store.values.set(dot, value);
}

export default {
  model: "siblings",
  edition: 2,
  max_keys: 1,
  new: (node) => ({ node, seen: new Set(), values: new Map() }),
  reconcile,
  write: (store, key, value, context) => reconcile(store, key, value, context ? [context] : []),
  read: (store) => (store.values.size ? [...store.values.values()] : null),
  context: (store) => (BUG === "shares" ? store.seen : new Set(store.seen)),
  state: (store) => store,
  merge(store, key, theirs) {
    for (const dot of theirs.seen) {
      if (!theirs.values.has(dot)) store.values.delete(dot);
      else if (!store.seen.has(dot)) store.values.set(dot, theirs.values.get(dot));
      store.seen.add(dot);
    }
    theirs.values.clear();
  },
};
