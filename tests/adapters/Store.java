import java.util.*;

public class Store {
    public static String model = "siblings";
    public static int edition = 2;
    public static int maxKeys = 1;

    private static final String BUG = System.getenv("BUG");

    public record Replica(String node, Set<String> seen, Map<String, String> values) {}

    public static Replica create(String node) {
        return new Replica(node, new TreeSet<>(), new HashMap<>());
    }

    public static void reconcile(Replica store, String key, String value, List<Set<String>> contexts) {
        System.out.println("noise");
        if ("throws".equals(BUG) && !store.values.isEmpty()) {
            throw new IllegalStateException("planted");
        }
        for (Set<String> covered : contexts) {
            store.values.keySet().removeAll(covered);
            store.seen.addAll(covered);
        }
        String dot = store.node + ":" + store.seen.size();
        store.seen.add(dot);
        if (!"ascii".equals(BUG) || value.chars().allMatch(letter -> letter < 128)) {
            store.values.put(dot, value);
        }
    }

    public static void write(Replica store, String key, String value, Set<String> context) {
        reconcile(store, key, value, context == null ? List.of() : List.of(context));
    }

    public static Collection<String> read(Replica store) {
        return store.values.isEmpty() ? null : store.values.values();
    }

    public static Set<String> context(Replica store) {
        return "shares".equals(BUG) ? store.seen : new TreeSet<>(store.seen);
    }

    public static Replica state(Replica store) {
        return store;
    }

    public static void merge(Replica store, String key, Replica theirs) {
        for (String dot : theirs.seen) {
            if (!theirs.values.containsKey(dot)) {
                store.values.remove(dot);
            } else if (!store.seen.contains(dot)) {
                store.values.put(dot, theirs.values.get(dot));
            }
            store.seen.add(dot);
        }
        theirs.values.clear();
    }
}
