//! The status line of a search, on stderr.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_engine::Progress;

use super::output;

/// The time between the first lines. It grows with the search, up to a minute.
const FIRST_INTERVAL: Duration = Duration::from_secs(5);

/// Prints the figures of a search now and then.
pub(super) struct StatusLine {
    started: Stopwatch,
    last_line: Duration,
    last_new: Duration,
    behaviours: usize,
    /// The figures of the last line.
    last_figures: Option<(u64, usize)>,
}

impl StatusLine {
    pub(super) const fn new(started: Stopwatch) -> Self {
        Self {
            started,
            last_line: Duration::ZERO,
            last_new: Duration::ZERO,
            behaviours: 0,
            last_figures: None,
        }
    }

    /// Records the progress, and prints a line if one is due.
    pub(super) fn update(&mut self, targets: &[Progress]) {
        let (now, behaviours) = (
            self.started.elapsed(),
            targets.iter().map(|target| target.behaviours).sum(),
        );
        if behaviours > self.behaviours {
            (self.last_new, self.behaviours) = (now, behaviours);
        }
        if now >= self.last_line + (now / 10).clamp(FIRST_INTERVAL, Duration::from_mins(1)) {
            self.last_line = now;
            self.print(targets);
        }
    }

    /// Prints a line, unless it would repeat the last one.
    pub(super) fn print(&mut self, targets: &[Progress]) {
        let runs = targets.iter().map(|target| target.runs).sum();
        let findings = targets.iter().map(|target| target.findings).sum();
        if self.last_figures.replace((runs, findings)) == self.last_figures {
            return;
        }
        let running: Duration = targets.iter().map(|target| target.elapsed).sum();
        #[expect(clippy::cast_precision_loss, reason = "a figure for people")]
        let rate = runs as f64 / running.as_secs_f64().max(1e-9);
        let now = self.started.elapsed();
        let behaviours = match self.behaviours {
            0 => String::new(),
            count => format!(
                ", behaviours {count} (last new {}s ago)",
                now.saturating_sub(self.last_new).as_secs()
            ),
        };
        output::note(&format!(
            "{}s: runs {runs} ({rate:.1}/s){behaviours}, findings {findings}",
            now.as_secs()
        ));
    }
}
