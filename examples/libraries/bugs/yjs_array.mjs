// An array of Yjs that holds characters.
import text from "../yjs.mjs";

export default {
  ...text,
  unit: "code-points",
  splice: (doc, at, count, inserted) =>
    text.transaction(doc, () => {
      doc.getArray("array").delete(at, count);
      doc.getArray("array").insert(at, [...inserted]);
    }),
  read: (doc) => doc.getArray("array").toArray().join(""),
};
