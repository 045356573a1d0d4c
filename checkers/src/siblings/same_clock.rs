//! Comparisons of two reported clocks or versions.

use crate::history::{ReportedClock, Version};

/// True when every entry of `smaller` is also in `larger`, with a counter at least as large.
pub(crate) fn includes(larger: &ReportedClock, smaller: &ReportedClock) -> bool {
    let (small, large) = (smaller.entries(), larger.entries());
    if std::ptr::eq(small.names(), large.names()) {
        let mut counters = small.counters().iter().zip(large.counters());
        return counters.all(|(counter, most)| counter <= most);
    }
    larger.same_allocation(smaller) || {
        let mut entries = large.iter();
        small.iter().all(|(name, counter)| {
            entries
                .find(|(known, _)| *known >= name)
                .is_some_and(|(known, most)| known == name && most >= counter)
        })
    }
}

/// True when both hold the same entries.
pub(crate) fn same_clock(a: &ReportedClock, b: &ReportedClock) -> bool {
    a.same_allocation(b) || a == b
}

/// True when both are the same clock or the same dot. The pasts of dots are compared only if both
/// report one.
pub(crate) fn same_version(a: &Version, b: &Version) -> bool {
    match (a, b) {
        (Version::Clock(a), Version::Clock(b)) => same_clock(a, b),
        (
            Version::Dotted {
                actor,
                counter,
                past,
            },
            Version::Dotted {
                actor: other_actor,
                counter: other_counter,
                past: other_past,
            },
        ) => {
            let pasts = past.as_ref().zip(other_past.as_ref());
            counter == other_counter
                && actor == other_actor
                && pasts.is_none_or(|(past, other)| same_clock(past, other))
        }
        _ => false,
    }
}

/// True when `clock` includes the dot.
pub(crate) fn includes_dot(clock: &ReportedClock, actor: &str, counter: u64) -> bool {
    clock.get(actor) >= counter
}
