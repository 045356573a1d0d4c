//! Virtual time.

use std::{fmt, ops, time::Duration};

use serde::{Deserialize, Serialize};

/// A point in virtual time, in nanoseconds since the start of the run, or a duration.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
#[serde(transparent)]
pub struct Nanos(pub u64);

impl From<Nanos> for Duration {
    fn from(time: Nanos) -> Self {
        Self::from_nanos(time.0)
    }
}

impl Nanos {
    /// The start of the run, or an empty duration.
    pub const ZERO: Self = Self(0);

    /// A duration in microseconds.
    pub const fn from_micros(micros: u64) -> Self {
        Self(micros * 1_000)
    }

    /// A duration in milliseconds.
    pub const fn from_millis(millis: u64) -> Self {
        Self(millis * 1_000_000)
    }

    /// The duration from an earlier point to this one; zero when `earlier` is in fact later.
    #[must_use]
    pub const fn since(self, earlier: Self) -> Self {
        Self(self.0.saturating_sub(earlier.0))
    }

    /// This duration multiplied by `times`, saturating.
    #[must_use]
    pub const fn times(self, times: u64) -> Self {
        Self(self.0.saturating_mul(times))
    }
}

impl ops::Add for Nanos {
    type Output = Self;

    /// Saturates: with absurdly long durations a plan ends late instead of wrapping to the past.
    fn add(self, span: Self) -> Self {
        Self(self.0.saturating_add(span.0))
    }
}

impl fmt::Display for Nanos {
    /// Milliseconds with three decimals: `12.345 ms`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "{}.{:03} ms",
            self.0 / 1_000_000,
            self.0 % 1_000_000 / 1_000
        )
    }
}

/// A duration in nanoseconds, saturating.
pub fn nanos(span: Duration) -> u64 {
    u64::try_from(span.as_nanos()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn time_saturates_and_prints_milliseconds() {
        assert_eq!(Nanos(u64::MAX) + Nanos(1), Nanos(u64::MAX));
        assert_eq!(Nanos::from_millis(3).times(2), Nanos(6_000_000));
        assert_eq!(Nanos(7).since(Nanos(3)), Nanos(4));
        assert_eq!(Nanos(3).since(Nanos(7)), Nanos::ZERO);
        assert_eq!(Nanos(12_345_678).to_string(), "12.345 ms");
    }
}
