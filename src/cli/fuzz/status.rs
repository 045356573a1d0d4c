//! The status line of a search, on stderr.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::Subject;

use super::target::Target;
use crate::cli::output;

/// The time between the first lines. It grows with the search, up to a minute.
const FIRST_INTERVAL: Duration = Duration::from_secs(5);

/// Prints the figures of a search now and then.
pub(super) struct Status {
    started: Stopwatch,
    last_line: Duration,
    last_new: Duration,
    /// Whether the last line shows the latest batch.
    is_current: bool,
}

impl Status {
    pub(super) const fn new(started: Stopwatch) -> Self {
        Self {
            started,
            last_line: Duration::ZERO,
            last_new: Duration::ZERO,
            is_current: false,
        }
    }

    /// Records a batch, and prints a line if one is due.
    pub(super) fn update<S: Subject>(
        &mut self,
        has_new_behaviour: bool,
        targets: &[Target<'_, S>],
    ) {
        let now = self.started.elapsed();
        self.is_current = false;
        if has_new_behaviour {
            self.last_new = now;
        }
        if now >= self.last_line + (now / 10).clamp(FIRST_INTERVAL, Duration::from_mins(1)) {
            self.last_line = now;
            self.print(targets);
        }
    }

    /// Prints a line, unless it would repeat the last one.
    pub(super) fn print<S: Subject>(&mut self, targets: &[Target<'_, S>]) {
        if std::mem::replace(&mut self.is_current, true) {
            return;
        }
        let counts: Vec<_> = targets.iter().map(Target::counts).collect();
        let [runs, behaviours, findings] =
            [0, 1, 2].map(|at| counts.iter().map(|counts| counts[at]).sum::<u64>());
        let running: Duration = targets.iter().map(Target::elapsed).sum();
        #[expect(clippy::cast_precision_loss, reason = "a figure for people")]
        let rate = runs as f64 / running.as_secs_f64().max(1e-9);
        let now = self.started.elapsed();
        output::tell(&format!(
            "{}s: runs {runs} ({rate:.1}/s), behaviours {behaviours} (last new {}s ago), findings {findings}",
            now.as_secs(),
            now.saturating_sub(self.last_new).as_secs(),
        ));
    }
}
