//! The observer of a command: it prints to stderr, and saves runs in the results folder.

use std::{
    any::Any,
    path::{Path, PathBuf},
    sync::Mutex,
    time::Duration,
};

use sibcheck_base::{interrupt::Interrupt, numbers::count, registry::lock};
use sibcheck_campaign::OnRun;
use sibcheck_driver::program_under_test::Logging;
use sibcheck_engine::Progress;

use super::{
    Failure, output,
    progress::{self, ProgressTask, RunCounter},
    signals::{SignalHandler, listen},
    status::StatusLine,
};
use crate::{
    observer::{Observer, SavedRuns},
    results,
};

/// The terminal and the results folder of a command.
#[derive(Default)]
pub(super) struct Terminal {
    results: PathBuf,
    signal_handler: SignalHandler,
    /// What is printed of the runs of programs.
    pub(super) logging: Option<Logging>,
    /// Whether a bar shows the progress in place of lines.
    pub(super) is_brief: bool,
    /// The status line of `fuzz`.
    pub(super) status: Option<Mutex<StatusLine>>,
}

impl Terminal {
    /// One whose interrupt is never raised.
    pub(super) fn new(results: &Path) -> Self {
        Self {
            results: results.to_owned(),
            ..Self::default()
        }
    }

    /// One whose interrupt is raised by Ctrl-C and SIGTERM.
    pub(super) fn listen(results: impl AsRef<Path>) -> Result<Self, Failure> {
        Ok(Self {
            signal_handler: listen(results.as_ref())?,
            ..Self::new(results.as_ref())
        })
    }

    /// Remembers a line on a violation, which is printed if a second signal ends this process.
    pub(super) fn remember(&self, line: String) {
        self.signal_handler.remember_violation(line);
    }
}

impl Observer for Terminal {
    fn interrupt(&self) -> Interrupt {
        self.signal_handler.interrupt.clone()
    }

    fn note(&self, line: &str) {
        output::note(line);
    }

    fn announce(&self, line: &str) {
        if !self.is_brief {
            output::note(line);
        }
    }

    fn expect_end(&self, left: Duration) {
        progress::expect_end(left);
    }

    fn error(&self, message: &str) {
        output::print_error(message);
    }

    fn begin_task(&self, description: &str) -> Box<dyn Any> {
        Box::new(ProgressTask::begin(description))
    }

    fn begin_runs(&self, name: &str, total: Option<u64>) -> OnRun {
        let mut counter = RunCounter::new(name.to_owned(), total);
        Box::new(move |done, others| counter.update(done, others))
    }

    fn on_progress(&self, targets: &[Progress], has_ended: bool) {
        match &self.status {
            Some(status) if has_ended => lock(status).print(targets),
            Some(status) => lock(status).update(targets),
            None => {}
        }
    }

    fn logging(&self) -> Option<Logging> {
        self.logging
    }

    fn begin_shrinking(&self) -> Box<dyn FnMut(u64, usize)> {
        let task = ProgressTask::begin("repeating the failing run");
        let mut is_announced = self.is_brief;
        let is_brief = self.is_brief;
        Box::new(move |tries, smallest| {
            if !std::mem::replace(&mut is_announced, true) {
                output::note("shrinking; Ctrl-C keeps the smallest so far");
            }
            let operations = count(smallest as u64, "operation");
            let hint = if is_brief {
                "; Ctrl-C keeps the smallest so far"
            } else {
                ""
            };
            task.describe(format!("shrinking: {operations} after try {tries}{hint}"));
        })
    }

    fn on_violation(&self, subject: &str, details: &str) {
        let line = format!("{subject}: {} {details}", output::bold_red("VIOLATED"));
        self.announce(&line);
        self.signal_handler.remember_violation(line);
    }

    fn save(&self, runs: &SavedRuns<'_>) -> Result<PathBuf, String> {
        results::save(&self.results, runs)
    }
}
