//! Shows the progress of shrinking.

use std::{
    io::{self, IsTerminal},
    time::Duration,
};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_reports::words::count;

use super::output;

/// The time between two lines of progress without a terminal.
const BETWEEN_LINES: Duration = Duration::from_secs(5);

/// Shows the progress of shrinking one finding, from the first try on.
#[derive(Default)]
pub(super) struct Shrinking {
    /// When shrinking began, and the time since then at the last line of progress. `None` before
    /// the first try.
    begun: Option<(Stopwatch, Duration)>,
    bar: Option<ProgressBar>,
}

impl Shrinking {
    /// Shows the number of tries, and the number of operations that are left.
    pub(super) fn tell(&mut self, tries: u64, smallest: usize) {
        let (watch, told) = match self.begun {
            Some(begun) => begun,
            None => self.begin(),
        };
        let message = format!(
            "{} after {tries} tries",
            count(smallest as u64, "operation")
        );
        let elapsed = watch.elapsed();
        if let Some(bar) = &self.bar {
            bar.set_message(message);
            bar.tick();
        } else if elapsed >= told + BETWEEN_LINES {
            self.begun = Some((watch, elapsed));
            output::tell(&format!("shrinking: {message}"));
        }
    }

    fn begin(&mut self) -> (Stopwatch, Duration) {
        output::tell("shrinking; Ctrl-C keeps the smallest so far");
        self.bar = io::stderr().is_terminal().then(|| {
            let bar = ProgressBar::with_draw_target(None, ProgressDrawTarget::stderr());
            if let Ok(style) = ProgressStyle::with_template("{spinner} {msg}") {
                bar.set_style(style);
            }
            bar
        });
        let begun = (Stopwatch::start(), Duration::ZERO);
        self.begun = Some(begun);
        begun
    }

    /// Removes the line of progress.
    pub(super) fn end(self) {
        if let Some(bar) = self.bar {
            bar.finish_and_clear();
        }
    }
}
