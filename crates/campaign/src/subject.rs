//! The system under test of a campaign: an in-process store, or an external program.

use sibcheck_checkers::Outcome;
use sibcheck_simulator::{
    facts::Fact,
    plans::{Plan, Setup, Time},
    runner::{Behaviours, FailedWait, Stall},
    trace::TraceEvent,
};

use super::{CheckedRun, RunError};
use crate::{
    Breach, FailureKind, NodeFailure, ObservedFeatures, Planner, SubjectCapabilities,
    logs::LogViolation,
};

/// A system under test, on which plans are run.
pub trait Subject: Planner + Sync {
    /// The facts that a run learns about the subject apart from its verdict. Later runs may rely on them.
    type Facts: Send + Sync;

    /// The subject's name in messages.
    fn name(&self) -> String;

    /// Returns its constant properties.
    fn capabilities(&self) -> SubjectCapabilities;

    /// Returns the features that its runs have revealed so far. This may start a process, to see what the machine allows.
    fn features(&self) -> ObservedFeatures {
        ObservedFeatures::default()
    }

    /// How it sets up its nodes for a plan.
    fn setup(&self, _plan: &Plan) -> Setup {
        Setup::default()
    }

    /// The plan with all that a replay on this subject needs, and with nothing that an earlier run has left in its setup.
    fn with_setup(&self, plan: Plan) -> Plan {
        Plan {
            store: self.capabilities().built_in.or(plan.store),
            setup: Setup {
                client_retries: plan.setup.client_retries,
                ..self.setup(&plan)
            },
            ..plan
        }
    }

    /// The number of the next run, for subjects that keep files of a run.
    fn next_run(&self) -> u64 {
        0
    }

    /// Returns the facts learned so far that later runs may rely on.
    fn known(&self) -> Self::Facts;

    /// Merges the facts that a run has learned.
    fn learn(&self, learned: Self::Facts);

    /// Runs a plan without changing what is known about the subject. So several runs can execute in parallel, and their
    /// results can be merged in a fixed order.
    ///
    /// # Errors
    ///
    /// When an operating system call failed, or the run was interrupted.
    fn attempt(
        &self,
        plan: &Plan,
        purpose: Purpose,
        number: u64,
        known: &Self::Facts,
    ) -> Result<(ObservedRun, Self::Facts), RunError>;

    /// Like [`Subject::attempt`] for a search, but also returns the behaviours of the nodes.
    ///
    /// # Errors
    ///
    /// As [`Subject::attempt`].
    fn explore(
        &self,
        plan: &Plan,
        number: u64,
        known: &Self::Facts,
    ) -> Result<(ObservedRun, Self::Facts, Behaviours), RunError> {
        let (observed, learned) = self.attempt(plan, Purpose::Search, number, known)?;
        Ok((observed, learned, Behaviours::default()))
    }

    /// Like [`Subject::attempt`] for a directed plan of a search in this kind of time. Returns no run if the subject cannot take
    /// the plan.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    fn attempt_directed(
        &self,
        plan: &Plan,
        _time: Time,
        number: u64,
        known: &Self::Facts,
    ) -> Result<Option<(ObservedRun, Self::Facts)>, RunError> {
        self.attempt(plan, Purpose::Search, number, known).map(Some)
    }

    /// Like [`Subject::learn`] for a run that the statistics leave out.
    fn learn_uncounted(&self, _learned: Self::Facts) {}

    /// Returns the statistics of the run that learned these facts.
    fn statistics(_learned: &Self::Facts) -> RunStatistics {
        RunStatistics {
            events: 0,
            cost: 1,
            was_in_real_time: false,
        }
    }

    /// Asks to keep the next run of this plan in a search, with its trace. A deterministic subject need not.
    fn watch(&self, _plan: Plan) {}

    /// Takes that run, if it has been kept.
    fn take_watched(&self) -> Option<ObservedRun> {
        None
    }

    /// Takes the plan of a probe in which a node has failed before any fault, without its faults.
    fn take_failed_probe(&self) -> Option<Plan> {
        None
    }

    /// Whether a plan that has failed at the default date passes at today's, and not just on any other day.
    fn fails_only_in_the_past(&self, _plan: &Plan) -> bool {
        false
    }

    /// Discards the assumptions that were learned during shrinking.
    fn end_of_shrinking(&self) {}

    /// Runs a plan and checks the history. If a node fails, the history ends there.
    ///
    /// # Errors
    ///
    /// As [`Subject::attempt`].
    fn run(&self, plan: &Plan, purpose: Purpose) -> Result<ObservedRun, RunError> {
        let (observed, learned) = self.attempt(plan, purpose, self.next_run(), &self.known())?;
        self.learn(learned);
        Ok(observed)
    }
}

/// What a campaign needs to know of a run in order to schedule further ones.
#[derive(Clone, Copy, Debug)]
pub struct RunStatistics {
    /// The number of its messages and timers.
    pub events: u64,
    /// Its cost, by which sources and dialects share a search. It is counted, and never measured by a clock.
    pub cost: u64,
    /// Whether it took place in real time, regardless of its plan.
    pub was_in_real_time: bool,
}

/// The purpose of a run, which determines how long it waits and what is kept.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// To look for findings. They get a trace, and the folders of failed nodes are kept.
    Search,
    /// To see whether a smaller plan reproduces the finding. It waits only as long as earlier runs have needed, so replicas
    /// may differ although gossip would still have reached them.
    Shrink,
    /// To replay one plan. Its trace and logs are always kept.
    Repeat,
}

/// A checked run, with its trace and logs if they were kept.
#[derive(Clone, Debug)]
pub struct ObservedRun {
    /// The run and its verdict. If a node failed, they cover what was recorded until then.
    pub run: CheckedRun,
    /// What happened to its messages and nodes.
    pub trace: Vec<TraceEvent>,
    /// The stderr of each node, by its name.
    pub logs: Vec<(String, Vec<u8>)>,
    /// The files that the nodes had at the end, by their paths in the folder of a finding.
    pub files: Vec<(String, Vec<u8>)>,
    /// What has gone wrong besides its history, if anything.
    pub breach: Option<Breach>,
}

impl ObservedRun {
    /// Executes a deterministic run of in-process nodes. Writing a trace takes time, so it is left to a second run of
    /// the few plans that need one.
    ///
    /// # Errors
    ///
    /// When a run fails.
    pub fn in_process(
        purpose: Purpose,
        run_untraced: impl FnOnce() -> Result<CheckedRun, RunError>,
        run_traced: impl FnOnce() -> Result<(CheckedRun, Vec<TraceEvent>), RunError>,
    ) -> Result<Self, RunError> {
        let run = run_untraced()?;
        let mut observed = Self {
            breach: Breach::of_recovery(&run),
            run,
            trace: Vec::new(),
            logs: Vec::new(),
            files: Vec::new(),
        };
        if purpose == Purpose::Repeat || purpose == Purpose::Search && observed.is_finding() {
            (observed.run, observed.trace) = run_traced()?;
        }
        Ok(observed)
    }

    /// How a node failed, if one did.
    pub fn node_failure(&self) -> Option<&NodeFailure> {
        self.breach.as_ref()?.node_failure()
    }

    /// Its breach, unless its history or its logs violate something, which counts for more.
    pub fn breakdown(&self) -> Option<&Breach> {
        if self.is_violation() {
            None
        } else {
            self.breach.as_ref()
        }
    }

    /// Whether a node failed before the first request, or in a way that does not depend on the requests.
    pub fn fails_regardless_of_requests(&self) -> bool {
        self.node_failure().is_some_and(|failure| {
            matches!(
                failure.kind(),
                FailureKind::Start | FailureKind::Mute | FailureKind::Service
            ) || self.run.record.steps.is_empty()
        })
    }

    /// Whether its history or its logs violate something.
    pub fn is_violation(&self) -> bool {
        self.run.history.verdict().outcome == Outcome::Violated || self.log_violation().is_some()
    }

    /// The violation in its logs, if any.
    pub fn log_violation(&self) -> Option<&LogViolation> {
        self.breach.as_ref()?.log_violation()
    }

    /// The verdict on its history and its logs.
    pub fn outcome(&self) -> Outcome {
        if self.is_violation() {
            Outcome::Violated
        } else {
            self.run.history.verdict().outcome
        }
    }

    /// Whether its finding is that the cluster did not serve, although no fault was in place.
    pub const fn lacks_recovery(&self) -> bool {
        matches!(self.breach, Some(Breach::Stall(_)))
    }

    /// Whether its finding is that no request succeeded. That counts only if another run has served.
    pub const fn serves_nothing(&self) -> bool {
        matches!(self.breach, Some(Breach::Stall(Stall::FromStart)))
    }

    /// Whether a replay needs the step of recovery to repeat its finding.
    pub fn needs_recovery_step(&self) -> bool {
        let record = &self.run.record;
        // That step may have caused a line that was logged at the exit.
        let is_logged_later = self.log_violation().is_some() && record.facts.has(Fact::Recovered);
        record.ends_in_recovery || self.lacks_recovery() || is_logged_later
    }

    /// The wait after which it has failed, if a longer one might have helped.
    pub fn failed_wait(&self) -> Option<FailedWait> {
        let violations = self.run.history.violations();
        let lags = violations
            .iter()
            .any(|each| each.invariant.needs_convergence());
        let is_silent = self.node_failure().map(NodeFailure::kind) == Some(FailureKind::Silence);
        let wait = self.run.record.failed_wait;
        wait.filter(|_| lags || is_silent || self.lacks_recovery())
    }

    /// Whether the claim was violated or a node failed.
    pub fn is_finding(&self) -> bool {
        self.is_violation() || self.breach.is_some()
    }
}

/// The first run with a finding: its claim was violated, or a node failed.
#[derive(Debug)]
pub struct FirstFailure {
    /// The seed of its plan.
    pub seed: u64,
    /// Its plan.
    pub plan: Plan,
    /// The run.
    pub observed: ObservedRun,
    /// The command line that reproduces only this run.
    pub command: String,
}
