import counters.Counter;

public class CounterAdapter {
    public static String model = "counter";
    public static int edition = 2;
    public static String delivery = "causal";
    public static int maxReplicas = 4;

    public static Counter create(int node) { return new Counter(node); }
    public static Counter increment(Counter counter, long amount) { return counter.increment(amount); }
    public static void apply(Counter counter, Counter update) { counter.merge(update); }
    public static Counter state(Counter counter) { return counter; }
    public static void merge(Counter counter, Counter state) { counter.merge(state); }
    public static long read(Counter counter) { return counter.sum(); }

    public static Counter transaction(Counter counter, Runnable body) {
        body.run();
        return counter;
    }
}
