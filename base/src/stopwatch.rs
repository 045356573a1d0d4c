//! Measures real time for figures, progress and the number of runs, but never for anything inside a
//! run.

use std::time::{Duration, Instant};

/// A running stopwatch.
#[derive(Clone, Copy, Debug)]
pub struct Stopwatch(Instant);

impl Stopwatch {
    /// Starts a stopwatch.
    #[expect(
        clippy::disallowed_methods,
        reason = "decides how many runs there are, and nothing in them"
    )]
    pub fn start() -> Self {
        Self(Instant::now())
    }

    /// The time since it was started.
    pub fn elapsed(self) -> Duration {
        self.0.elapsed()
    }

    /// The time on this stopwatch at which the next part must end, if the rest of the budget is
    /// shared equally among `parts` parts.
    pub fn next_part(self, budget: Duration, parts: u64) -> Duration {
        let elapsed = self.elapsed();
        let parts = u32::try_from(parts).unwrap_or(u32::MAX);
        elapsed + budget.saturating_sub(elapsed) / parts.max(1)
    }
}
