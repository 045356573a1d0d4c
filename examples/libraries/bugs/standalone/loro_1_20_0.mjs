// A reloaded document that keeps its peer id, and gets one of its own updates again, panics at its next commit.
// Loro warns about reusing an id, but permits it if the peer's data is loaded first, as here. A new id does not panic.
// npm install loro-crdt@1.20.0
import { LoroDoc } from "loro-crdt";

const docs = [new LoroDoc(), new LoroDoc(), new LoroDoc()];
docs.forEach((doc, index) => doc.setPeerId(index + 1));
docs.forEach((doc) => doc.getMovableList("list").insert(0, "a"));
let [alice, bob, carol] = docs;
alice.commit();
const from = alice.oplogVersion();
alice.getMovableList("list").set(0, "b");
const ownUpdate = alice.export({ mode: "update", from });
alice.import(bob.export({ mode: "snapshot" }));

alice = LoroDoc.fromSnapshot(alice.export({ mode: "snapshot" }));
alice.setPeerId(1);
alice.getMovableList("list").delete(0, 1);
alice.import(carol.export({ mode: "snapshot" }));

alice = LoroDoc.fromSnapshot(alice.export({ mode: "snapshot" }));
alice.setPeerId(1);
alice.import(ownUpdate);
alice.getMovableList("list").set(0, "c");
alice.commit(); // Panics: counter should be continuous.
