package clocks;

/** A Lamport clock. Its adapter sees it only as a class file. */
public class LogicalClock {
    private long time;

    public long advancePast(long stamp) {
        time = Math.max(time, stamp) + 1;
        return time;
    }
}
