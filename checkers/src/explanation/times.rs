//! Times as reports tell them.

use crate::history::{Clock, TimeNs};

/// A time as reports tell it: `at 2 ms`, or `at 7` for a position.
pub fn moment(clock: Clock, at: TimeNs) -> String {
    match clock {
        Clock::Nanoseconds => format!("at {}", time(at)),
        Clock::Positions => format!("at {at}"),
    }
}

/// A time in a suitable unit, with up to three decimal places.
pub(crate) fn time(at: TimeNs) -> String {
    let (unit, name) = match at {
        0..1_000 => return format!("{at} ns"),
        1_000..1_000_000 => (1_000, "µs"),
        1_000_000..10_000_000_000 => (1_000_000, "ms"),
        _ => (1_000_000_000, "s"),
    };
    let thousandths = at % unit * 1_000 / unit;
    let fraction = format!(".{thousandths:03}");
    format!(
        "{}{} {name}",
        at / unit,
        fraction.trim_end_matches(['0']).trim_end_matches('.')
    )
}
