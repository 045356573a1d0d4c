//! Finds the stem in the name of a time, such as `start` in `t_start_ms`.

/// Units and other words that may follow the name of a time.
const UNITS: [&str; 14] = [
    "ticks",
    "timestamp",
    "time",
    "ts",
    "nanoseconds",
    "nanos",
    "ns",
    "micros",
    "us",
    "millis",
    "ms",
    "seconds",
    "sec",
    "s",
];

/// What `known` says of a plain name without its units, and without a leading `t` if need be.
pub(super) fn find<T>(name: &str, known: &impl Fn(&str) -> Option<T>) -> Option<T> {
    without_units(name, known).or_else(|| without_units(name.strip_prefix('t')?, known))
}

fn without_units<T>(name: &str, known: &impl Fn(&str) -> Option<T>) -> Option<T> {
    let mut shorter = UNITS.iter().filter_map(|unit| name.strip_suffix(unit));
    known(name).or_else(|| shorter.find_map(|name| without_units(name, known)))
}
