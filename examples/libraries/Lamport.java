/** A Lamport clock. Write your own adapter with: sibcheck init --library Adapter.java --model process-clock */
public class Lamport {
    public static String model = "process-clock";
    public static boolean detectsConcurrency = false;

    private long time;

    public static Lamport create(String node) { return new Lamport(); }
    public static long tick(Lamport clock) { return ++clock.time; }
    public static long receive(Lamport clock, long stamp) { return clock.time = Math.max(clock.time, stamp) + 1; }
    public static String compare(long a, long b) { return a < b ? "before" : a > b ? "after" : "equal"; }
}
