// A grow-only counter. With BUG=overwrites a merge may lower a total.
export default {
  model: "counter",
  edition: 2,
  new: (node) => ({ node, totals: { [node]: 0 } }),
  increment(counter, amount) {
    counter.totals[counter.node] += amount;
  },
  state: (counter) => counter.totals,
  merge(counter, totals) {
    for (const [node, total] of Object.entries(totals)) {
      if (total > (counter.totals[node] ?? 0) || process.env.BUG === "overwrites") counter.totals[node] = total;
    }
  },
  read: (counter) => Object.values(counter.totals).reduce((sum, total) => sum + total, 0),
};
