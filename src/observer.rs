//! The observer shows a search or a replay to its user, and saves its files. It decides nothing.

use std::{any::Any, path::PathBuf, time::Duration};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{ObservedRun, OnRun, Subject};
#[cfg(feature = "programs")]
use sibcheck_driver::program_under_test::Logging;
use sibcheck_engine::Progress;
use sibcheck_simulator::plans::{Guarantee, Plan};

/// The terminal, or a Rust test. By default it shows nothing.
pub(crate) trait Observer: Sync {
    /// What the user raises in order to stop the work.
    fn interrupt(&self) -> Interrupt {
        Interrupt::default()
    }

    /// Shows a line on the progress, or a warning.
    fn note(&self, _line: &str) {}

    /// Shows a line on the progress, unless a bar shows that.
    fn announce(&self, line: &str) {
        self.note(line);
    }

    /// Shows how long the work is still expected to take.
    fn expect_end(&self, _left: Duration) {}

    /// Shows an error that does not end the command.
    fn error(&self, _message: &str) {}

    /// Shows some work until the result is dropped.
    fn begin_task(&self, _description: &str) -> Box<dyn Any> {
        Box::new(())
    }

    /// Shows the runs of a subject until the result is dropped. `total` is their planned number.
    fn begin_runs(&self, _name: &str, _total: Option<u64>) -> OnRun {
        Box::new(|_, _| {})
    }

    /// Shows how far the targets of an open search have come, now and then and when it `has_ended`.
    fn on_progress(&self, _targets: &[Progress], _has_ended: bool) {}

    /// What is to be printed of each run of a program.
    #[cfg(feature = "programs")]
    fn logging(&self) -> Option<Logging> {
        None
    }

    /// Shows shrinking until the result is dropped. That gets the number of tries, and of the operations that are left.
    fn begin_shrinking(&self) -> Box<dyn FnMut(u64, usize)> {
        Box::new(|_, _| {})
    }

    /// Shows a violation as soon as it is found.
    fn on_violation(&self, _subject: &str, _details: &str) {}

    /// Saves runs, and returns their folder or why there is none.
    fn save(&self, _runs: &SavedRuns<'_>) -> Result<PathBuf, String>;
}

/// A plan and a run of it.
#[derive(Clone)]
pub(crate) struct SavedRun<'a> {
    pub(crate) plan: Plan,
    pub(crate) observed: &'a ObservedRun,
}

impl<'a> SavedRun<'a> {
    /// A run on a subject, whose failure needs these undeclared guarantees.
    pub(crate) fn new(
        subject: &impl Subject,
        plan: &Plan,
        observed: &'a ObservedRun,
        assumes: &[Guarantee],
    ) -> Self {
        let mut plan = subject.with_setup(plan.clone());
        plan.setup.assumes = assumes.to_vec();
        plan.setup.checks_recovery = observed.needs_recovery_step();
        plan.setup.needs_no_quorum &= plan.setup.checks_recovery;
        if plan.setup.checks_recovery && !observed.lacks_recovery() {
            // It failed in another way during that step, which demands no recovery.
            plan.setup.assumes.push(Guarantee::Recovery);
        }
        plan.setup.violated_pattern = observed
            .log_violation()
            .map(|violation| violation.pattern.clone());
        Self { plan, observed }
    }
}

/// Everything that is saved of a finding.
pub(crate) struct SavedRuns<'a> {
    /// The name of the subject, and the seed of the first run.
    pub(crate) subject: String,
    pub(crate) seed: u64,
    /// The command that repeats that run.
    pub(crate) command: &'a str,
    /// Which plan of a kept case it is, if it is one.
    pub(crate) kept: Option<&'a str>,
    /// The first run that showed it.
    pub(crate) first: SavedRun<'a>,
    /// Whether that run's plan gives the same run again, so that the plan alone is kept.
    pub(crate) is_repeatable: bool,
    /// The smallest run that shows it.
    pub(crate) smallest: Option<SavedRun<'a>>,
}

impl<'a> SavedRuns<'a> {
    /// A run that is not shrunk, and needs no undeclared guarantee.
    pub(crate) fn single(
        subject: &impl Subject,
        seed: u64,
        plan: &Plan,
        observed: &'a ObservedRun,
    ) -> Self {
        let run = SavedRun::new(subject, plan, observed, &[]);
        Self {
            subject: subject.name(),
            seed,
            command: "",
            kept: None,
            first: run.clone(),
            is_repeatable: true,
            smallest: Some(run),
        }
    }
}
