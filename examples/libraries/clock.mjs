// A vector clock with a bug in `merge`. The type comes with the npm package.

/** @type {import("sibcheck").ClockAdapter<Record<string, number>>} */
export default {
  model: "clock",
  new: () => ({}),
  increment: (clock, actor) => ({ ...clock, [actor]: (clock[actor] ?? 0) + 1 }),
  merge: (a, b) => ({ ...a, ...b }), // wrong: it must keep the larger counter
  compare(a, b) {
    const [ahead, behind] = [[a, b], [b, a]].map(([x, y]) => Object.keys(x).some((k) => x[k] > (y[k] ?? 0)));
    return ahead ? (behind ? "concurrent" : "after") : behind ? "before" : "equal";
  },
};
