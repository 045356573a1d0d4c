import clocks.LogicalClock;

public class ClockAdapter {
    public static String model = "process-clock";
    public static int edition = 2;
    public static boolean detectsConcurrency = false;

    public static LogicalClock create() { return new LogicalClock(); }
    public static long tick(LogicalClock clock) { return clock.advancePast(0); }
    public static long receive(LogicalClock clock, long stamp) { return clock.advancePast(stamp); }
    public static String compare(long a, long b) { return StampOrder.of(a, b); }
}
