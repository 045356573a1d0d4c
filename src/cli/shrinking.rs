//! Shows the progress of shrinking.

use sibcheck_reports::words::count;

use super::{output, progress::Task};

/// Shows the progress of shrinking one finding, until it is dropped.
pub(super) struct Shrinking {
    task: Task,
    is_announced: bool,
}

impl Shrinking {
    pub(super) fn begin() -> Self {
        Self {
            task: Task::begin("repeating the failing run"),
            is_announced: false,
        }
    }

    /// Shows the number of tries, and the number of operations that are left.
    pub(super) fn tell(&mut self, tries: u64, smallest: usize) {
        if !std::mem::replace(&mut self.is_announced, true) {
            output::tell("shrinking; Ctrl-C keeps the smallest so far");
        }
        let operations = count(smallest as u64, "operation");
        self.task
            .describe(format!("shrinking: {operations} after try {tries}"));
    }
}
