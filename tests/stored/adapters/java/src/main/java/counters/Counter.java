package counters;

import java.util.HashMap;
import java.util.Map;

/** A grow-only counter. The variable BUG plants a bug in it. */
public class Counter {
    private static final String BUG = System.getenv("BUG");

    private final int node;
    private final Map<Integer, Long> totals = new HashMap<>();

    public Counter(int node) {
        this.node = node;
    }

    public Counter increment(long amount) {
        totals.merge(node, amount, Long::sum);
        return this;
    }

    public void merge(Counter other) {
        if ("throws".equals(BUG)) {
            throw new IllegalStateException("planted");
        }
        if ("overwrites".equals(BUG)) {
            totals.putAll(other.totals);
        }
        other.totals.forEach((author, total) -> totals.merge(author, total, Math::max));
    }

    public long sum() {
        return totals.values().stream().mapToLong(total -> total).sum();
    }
}
