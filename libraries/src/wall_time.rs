//! The times that scripts give to wall clocks. They are counted in units of the adapter's resolution.

use std::time::Duration;

use crate::contract::Contract;

/// A wall time of today. Its lower 32 bits are about to wrap.
const PRESENT: Duration = Duration::from_millis((396 << 32) - 2);

/// Up to so many units, a float of milliseconds tells each time from the next.
const MAX_EXACT_UNITS: u64 = 1 << 51;

impl Contract {
    /// The step by which wall clocks move.
    pub(crate) fn resolution(&self) -> Duration {
        self.time_resolution
            .unwrap_or(Duration::from_millis(self.resolution_ms))
    }

    /// The number of whole units in a time.
    fn units(&self, time: Duration) -> u64 {
        u64::try_from(time.as_nanos() / self.resolution().as_nanos()).unwrap_or(u64::MAX)
    }

    /// The time of so many units.
    pub(crate) fn wall_time(&self, units: u64) -> Duration {
        Duration::from_nanos_u128(self.resolution().as_nanos() * u128::from(units))
    }

    /// A time of today, or the latest one that can be passed exactly.
    pub(crate) fn present(&self) -> u64 {
        self.units(PRESENT).min(MAX_EXACT_UNITS)
    }

    /// The greatest difference between two wall clocks. It stays below the limit, which a stamp's counter may exceed otherwise.
    pub(crate) fn max_drift(&self) -> u64 {
        let limit = self.max_drift_ms.unwrap_or(u64::MAX);
        self.units(Duration::from_millis(limit.saturating_sub(1)))
    }

    /// The time that the number of a step stands for: from `now` on if it is even, and else before it.
    pub(crate) fn next_wall_time(&self, now: u64, n: u64) -> u64 {
        // The longest jumps take seconds, however fine the resolution is.
        let per_ms = self.units(Duration::from_millis(1)).max(1);
        let distance = match n {
            ..100 => n.div_ceil(2),
            100..200 => n * n,
            _ => n * n * per_ms,
        };
        match n {
            2 | 10 if now < self.present() => self.present(),
            _ if n.is_multiple_of(2) => now + distance,
            _ => now.saturating_sub(distance.min(self.max_drift())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        contract::Model,
        milliseconds::{from_milliseconds, to_milliseconds},
    };

    #[test]
    fn each_time_is_passed_exactly() {
        for nanos in [1, 100, 1_000, 250_000, 1_000_000, 60_000_000_000] {
            let mut contract = Contract::new(Model::ProcessClock, &[]);
            contract.time_resolution = Some(Duration::from_nanos(nanos));
            for units in (0..2_000).flat_map(|at| [at, contract.present() + at]) {
                let time = contract.wall_time(units);
                assert_eq!(from_milliseconds(&to_milliseconds(time)), Some(time));
            }
        }
    }
}
