//! What a campaign is about: a store in this process, or an outside program.

use sibcheck_checkers_core::Outcome;
use sibcheck_simulator::plans::{Plan, SeededChoices, Shape, generate};

use super::{CheckedRun, RunError};
use crate::{FailureKind, NodeFailure};

/// Something on which plans are run.
pub trait Subject: Sync {
    /// What a run shows about the subject apart from its verdict. Later runs may rely on it.
    type Shown: Send + Sync;

    /// Whether each run of a plan is the same, so that a finding needs no second look.
    const IS_DETERMINISTIC: bool;

    /// How many runs a thread makes before their results are merged with those of other threads. With more than
    /// one, a run cannot rely on the one before.
    const IN_A_ROW: u64;

    /// Its name in messages.
    fn name(&self) -> String;

    /// The built-in store that it is, if any. Saved plans name it.
    fn built_in(&self) -> Option<sibcheck_stores::Store> {
        None
    }

    /// The command line that repeats only the run with this seed and within these bounds.
    fn command_of_run(&self, seed: u64, shape: &Shape) -> String;

    /// The plan of the run with this seed and within these bounds.
    fn plan(&self, seed: u64, shape: &Shape) -> Plan {
        generate(
            shape,
            &mut SeededChoices::new(seed),
            self.command_of_run(seed, shape),
        )
    }

    /// The number of the next run, for subjects that keep files of a run.
    fn next_run(&self) -> u64 {
        0
    }

    /// The part of what runs have shown that later ones may rely on.
    fn known(&self) -> Self::Shown;

    /// Adds what a run has shown.
    fn learn(&self, shown: Self::Shown);

    /// Runs a plan without changing what is known about the subject. So several runs can go on in parallel, and
    /// their results can be merged in a fixed order.
    ///
    /// # Errors
    ///
    /// When the machine refused something, or the run was interrupted.
    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        known: &Self::Shown,
    ) -> Result<(Observed, Self::Shown), RunError>;

    /// Whether a run that showed this took place in real time, whatever its plan says.
    fn was_in_real_time(_shown: &Self::Shown) -> bool {
        false
    }

    /// Forgets what shrinking may have made it believe.
    fn end_of_shrinking(&self) {}

    /// Runs a plan and judges the history. If a node fails, the history ends there.
    ///
    /// # Errors
    ///
    /// As [`Subject::attempt`].
    fn run(&self, plan: &Plan, purpose: Purpose) -> Result<Observed, RunError> {
        let (observed, shown) = self.attempt(plan, purpose, self.next_run(), &self.known())?;
        self.learn(shown);
        Ok(observed)
    }
}

/// The purpose of a run, which determines how long it waits and what is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To look for findings. They get a trace, and the folders of failed nodes are kept.
    Search,
    /// To see whether a smaller plan shows the same finding. It waits less for replicas to converge, so they
    /// may differ although gossip would still have reached them.
    Shrink,
    /// To repeat one plan. Its trace and logs are always kept.
    Repeat,
}

/// A judged run, with its trace and logs if they were kept.
#[derive(Clone, Debug)]
pub struct Observed {
    /// The run and its verdict. If a node failed, they cover what was recorded until then.
    pub judged: CheckedRun,
    /// The trace: a JSON object for each message, one a line.
    pub trace: String,
    /// What each node wrote to stderr, by its name.
    pub logs: Vec<(String, Vec<u8>)>,
    /// How a node failed, if one did: it broke the protocol, died or did not answer.
    pub failure: Option<NodeFailure>,
}

impl Observed {
    /// A run of nodes in this process, which is the same each time. Writing a trace takes time, so it is left to a
    /// second run of the few plans that need one.
    #[doc(hidden)]
    pub fn in_process(
        purpose: Purpose,
        run: impl FnOnce() -> Result<CheckedRun, RunError>,
        run_traced: impl FnOnce() -> Result<(CheckedRun, String), RunError>,
    ) -> Result<Self, RunError> {
        let mut observed = Self {
            judged: run()?,
            trace: String::new(),
            logs: Vec::new(),
            failure: None,
        };
        if purpose == Purpose::Repeat || purpose == Purpose::Search && observed.is_violation() {
            (observed.judged, observed.trace) = run_traced()?;
        }
        Ok(observed)
    }

    /// True when a node failed before anything was asked of it, or in a way that does not depend on
    /// what was asked.
    pub fn fails_whatever_is_asked(&self) -> bool {
        self.failure.as_ref().is_some_and(|failure| {
            matches!(
                failure.kind(),
                FailureKind::Start | FailureKind::Mute | FailureKind::Service
            ) || self.judged.run.steps.is_empty()
        })
    }

    #[doc(hidden)]
    pub fn is_violation(&self) -> bool {
        self.judged.told.outcome() == Outcome::Violated
    }

    /// Whether the claim was violated or a node failed.
    pub(super) fn is_finding(&self) -> bool {
        self.is_violation() || self.failure.is_some()
    }
}
