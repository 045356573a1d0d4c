//! The observer of a command: it prints to stderr, and saves runs in the results folder.

use std::{
    any::Any,
    path::{Path, PathBuf},
};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_reports::words::count;

use super::{
    Failure, output,
    progress::Task,
    signals::{Listening, listen},
};
use crate::{
    observer::{Observer, SavedRuns},
    results,
};

/// The terminal and the results folder of a command.
#[derive(Default)]
pub(super) struct Terminal {
    results: PathBuf,
    listening: Listening,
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
            listening: listen(results.as_ref())?,
            ..Self::new(results.as_ref())
        })
    }
}

impl Observer for Terminal {
    fn interrupt(&self) -> Interrupt {
        self.listening.interrupt.clone()
    }

    fn note(&self, line: &str) {
        output::tell(line);
    }

    fn error(&self, message: &str) {
        output::complain(message);
    }

    fn begin_task(&self, description: &str) -> Box<dyn Any> {
        Box::new(Task::begin(description))
    }

    fn begin_shrinking(&self) -> Box<dyn FnMut(u64, usize)> {
        let task = Task::begin("repeating the failing run");
        let mut is_announced = false;
        Box::new(move |tries, smallest| {
            if !std::mem::replace(&mut is_announced, true) {
                output::tell("shrinking; Ctrl-C keeps the smallest so far");
            }
            let operations = count(smallest as u64, "operation");
            task.describe(format!("shrinking: {operations} after try {tries}"));
        })
    }

    fn on_violation(&self, subject: &str, details: &str) {
        let line = format!("{subject}: {} {details}", output::bold_red("VIOLATED"));
        output::tell(&line);
        self.listening.found(line);
    }

    fn save(&self, runs: &SavedRuns<'_>) -> Result<PathBuf, String> {
        results::save(&self.results, runs)
    }
}
