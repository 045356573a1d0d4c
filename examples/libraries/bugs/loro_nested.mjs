// Mergeable texts of Loro, in nested maps.
import { LoroMap } from "loro-crdt";
import list from "../loro.mjs";

export default {
  ...list,
  model: "opaque",
  operations: ["set"],
  set(doc, n, value) {
    const from = doc.oplogVersion();
    let map = doc.getMap("map");
    for (let level = 0; level < n % 3; level++) {
      map = (n + level) % 2 ? map.ensureMergeableMap("child") : map.getOrCreateContainer("plain", new LoroMap());
    }
    map.ensureMergeableText("text").insert(0, value);
    return doc.export({ mode: "update", from });
  },
  read: (doc) => doc.getMap("map").toJSON(),
};
