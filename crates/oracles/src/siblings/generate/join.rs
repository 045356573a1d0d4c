//! Joins the clocks that nodes have seen.

use sibcheck_checkers::history::{Entries, Name, ReportedClock};

/// The larger counter of each name. Returns a clone of a clock that has them all. O(entries).
pub(super) fn join(a: &ReportedClock, b: &ReportedClock) -> ReportedClock {
    if a.same_allocation(b) {
        return a.clone();
    }
    let (of_a, of_b) = (a.entries(), b.entries());
    let (names, counters): (Vec<&Name>, Vec<u64>) = if std::ptr::eq(of_a.names(), of_b.names()) {
        let pairs = of_a.counters().iter().zip(of_b.counters());
        let larger = pairs.map(|(one, other)| *one.max(other));
        of_a.names().iter().zip(larger).unzip()
    } else {
        both(of_a, of_b).unzip()
    };
    for clock in [a, b] {
        // With all names, as many names are the same names.
        if clock.entries().counters() == counters {
            return clock.clone();
        }
    }
    let over = |names: &ReportedClock| names.with_counters(&counters);
    over(a).or_else(|| over(b)).unwrap_or_else(|| {
        let names = names.into_iter().cloned();
        ReportedClock::from_entries(names.zip(counters.iter().copied()))
    })
}

/// The names of two clocks in order, each with its larger counter.
fn both<'c>(a: Entries<'c>, b: Entries<'c>) -> impl Iterator<Item = (&'c Name, u64)> {
    let (mut a, mut b) = (a.iter().peekable(), b.iter().peekable());
    std::iter::from_fn(move || {
        let first = match (a.peek(), b.peek()) {
            (Some((one, _)), Some((other, _))) => (*one).min(*other),
            (one, other) => one.or(other)?.0,
        };
        let next = [&mut a, &mut b].map(|rest| rest.next_if(|(name, _)| *name == first));
        let counters = next.iter().flatten().map(|(_, counter)| **counter);
        Some((first, counters.max()?))
    })
}
