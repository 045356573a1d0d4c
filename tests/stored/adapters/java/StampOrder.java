/** A source beside the adapter that uses it. */
public class StampOrder {
    public static String of(long a, long b) { return a < b ? "before" : a > b ? "after" : "equal"; }
}
