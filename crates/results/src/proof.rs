//! The proof of a finding: its shrunk plan, and the run of that plan.

use std::path::PathBuf;

use sibcheck_campaign::{Breach, CheckedRun, FailureKind, Repeats, logs::LogViolation};
use sibcheck_checkers::{Outcome, history::FaultRecord};
use sibcheck_simulator::{plans::ShrinkResult, trace::TraceEvent};

/// A violation or the failure of a node, with everything that is needed to repeat it.
#[derive(Clone, Debug)]
pub struct Proof {
    /// The seed of the failing run.
    pub seed: u64,
    /// The command line that repeats only this run.
    pub command: String,
    /// How many operations the failing plan had.
    pub original: usize,
    /// The shrunk plan.
    pub shrunk: ShrinkResult,
    /// The run of the shrunk plan, and its verdict.
    pub run: CheckedRun,
    /// The trace of that run.
    pub trace: Vec<TraceEvent>,
    /// The folder in which the proof is saved, or why saving failed.
    pub saved: Result<PathBuf, String>,
    /// What went wrong in that run besides its history, if anything.
    pub breach: Option<Breach>,
    /// How often the shrunk plan failed again, unless every run was the same.
    pub repeats: Option<Repeats>,
    /// Further notes, such as how a node failed in a repeated run.
    pub notes: Vec<String>,
}

impl Proof {
    /// Whether it proves the failure of a node and no violation.
    pub fn is_of_a_failure(&self) -> bool {
        self.breach.as_ref().is_some_and(Breach::is_breakdown)
            && self.run.history.verdict().outcome != Outcome::Violated
    }

    /// The violation in the logs of its run, if any.
    pub fn log_violation(&self) -> Option<&LogViolation> {
        self.breach.as_ref()?.log_violation()
    }

    /// Whether a node failed only because it needs a service that does not exist here.
    pub(super) fn lacks_a_service(&self) -> bool {
        let failure = self.breach.as_ref().and_then(Breach::node_failure);
        self.is_of_a_failure()
            && failure.is_some_and(|failure| failure.kind() == FailureKind::Service)
    }

    /// Whether no fault can have affected anything in the run that proves it.
    pub fn is_faultless(&self) -> bool {
        let mut faults = self.run.history.metadata().faults.iter();
        !faults.any(FaultRecord::may_have_affected)
    }
}
