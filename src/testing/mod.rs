//! Checks from a Rust test: of a data type or a store of your own in this process, of a program, or of a recorded
//! history.
//!
//! A map in which the last writer wins forgets one of two concurrent writes:
//!
//! ```
//! use std::collections::BTreeMap;
//!
//! use sibcheck::testing::{Check, Replica, Value};
//!
//! #[derive(Clone)]
//! struct LastWriterWins(BTreeMap<String, Value>);
//!
//! impl Replica for LastWriterWins {
//!     type Context = ();
//!
//!     fn new(_node: &str) -> Self {
//!         Self(BTreeMap::new())
//!     }
//!
//!     fn read(&self, key: &str) -> (Vec<Value>, ()) {
//!         (self.0.get(key).copied().into_iter().collect(), ())
//!     }
//!
//!     fn write(&mut self, key: &str, value: Value, _context: Option<()>) {
//!         self.0.insert(key.to_owned(), value);
//!     }
//! }
//!
//! let problem = Check::new().replicas::<LastWriterWins>().unwrap_err();
//! assert!(problem.to_string().contains("sibling preservation"), "{problem}");
//! ```
//!
//! A test of something that should hold ends with `unwrap()`, which shows the proof of a violation, where it is saved,
//! and the command that repeats it. The first seed is 1, so a test always does the same. `SIBCHECK_SEED` in the
//! environment gives another one, and `SIBCHECK_RUNS` the number of runs.

mod library;
mod plans;
mod problem;
#[cfg(feature = "programs")]
mod program;
mod replica;
mod tally;

pub use problem::{Problem, ProblemKind};
pub use replica::{Replica, Value};
pub use sibcheck_checkers::{Claim, Outcome, transactions::Level};
pub use sibcheck_libraries::{
    Clock, Contexts, Contract, Crdt, Delivery, Library, LibraryCheck, LibraryProblem, Model, Names,
    Operation, Policy, ProcessClock, SiblingStore, Statistics, Unit, Values,
};
pub use sibcheck_simulator::{simulation::FaultName, workloads::Dialect};
pub use tally::Tally;

use std::{path::PathBuf, time::Duration};

use sibcheck_campaign::{
    ObservedRun, Purpose, Subject,
    kept::{KeptPlan, KeptRun, Replaying},
};
use sibcheck_checkers::AnyCheckedHistory;
use sibcheck_engine::{
    Replay,
    rust_test::{Folders, test_name},
};
use sibcheck_importers::verify::{self, ClaimOrLevel};
use sibcheck_reports::{self as reports, page, words::uncoloured};
use sibcheck_simulator::{
    nodes::Serves,
    plans::{Guarantee, InvariantName, LogRule, Plan, Shape},
    workloads::{Registers, Siblings, Workload},
};
use sibcheck_stores::Store;

use crate::{
    observer::SavedRun,
    subjects::{AnySubject, cluster::TestCluster},
};
use replica::GossipNode;

/// The usual number of runs of nodes in this process.
const USUAL_RUNS: u64 = 500;

/// Why an isolation level cannot be checked.
const NO_TRANSACTIONS: &str = "an isolation level was given, but there are no transactions";

/// The width of messages in columns.
const WIDTH: usize = 100;

/// How to check something. What is given is declared. The rest has its usual value, or for a program is inferred as by
/// `sibcheck check`.
#[derive(Clone, Debug, Default)]
pub struct Check {
    nodes: Option<u32>,
    clients: Option<u32>,
    operations: Option<u32>,
    runs: Option<u64>,
    faults: Option<Vec<FaultName>>,
    added_faults: Vec<FaultName>,
    declined_faults: Vec<FaultName>,
    recovers: Option<bool>,
    converges_within: Option<Duration>,
    date: Option<String>,
    leave_out: Option<String>,
    writable: Vec<PathBuf>,
    claim: Option<Claim>,
    isolation: Option<Level>,
    seed: Option<u64>,
    replay: Option<String>,
    folders: Folders,
    shrink_for: Option<Duration>,
    log_patterns: Vec<(LogRule, String)>,
}

impl Check {
    /// The usual check.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of nodes: 3 unless it is given. That of a program is inferred.
    #[must_use]
    pub fn nodes(mut self, nodes: u32) -> Self {
        self.nodes = Some(nodes.max(1));
        self
    }

    /// The number of concurrent clients.
    #[must_use]
    pub fn clients(mut self, clients: u32) -> Self {
        self.clients = Some(clients.max(1));
        self
    }

    /// The number of operations in each run.
    #[must_use]
    pub fn operations(mut self, operations: u32) -> Self {
        self.operations = Some(operations.max(1));
        self
    }

    /// The number of runs, for a program under each kind of fault. `SIBCHECK_RUNS` replaces it.
    #[must_use]
    pub fn runs(mut self, runs: u64) -> Self {
        self.runs = Some(runs.max(1));
        self
    }

    /// The kinds of fault that may occur.
    #[must_use]
    pub fn faults(mut self, faults: impl IntoIterator<Item = FaultName>) -> Self {
        self.faults = Some(faults.into_iter().collect());
        self
    }

    /// Demands one fault besides the others, as `--faults +NAME` does.
    #[must_use]
    pub fn with_fault(mut self, fault: FaultName) -> Self {
        self.declined_faults.retain(|other| *other != fault);
        if !self.added_faults.contains(&fault) {
            self.added_faults.push(fault);
        }
        self
    }

    /// Declines one fault and keeps the others, as `--faults -NAME` does.
    #[must_use]
    pub fn without_fault(mut self, fault: FaultName) -> Self {
        self.added_faults.retain(|other| *other != fault);
        self.declined_faults.push(fault);
        self
    }

    /// What must hold: by default what the kind of store usually promises.
    #[must_use]
    pub fn claim(mut self, claim: Claim) -> Self {
        self.claim = Some(claim);
        self
    }

    /// The isolation level that the transactions of a program or a history must keep. It replaces the claim.
    #[must_use]
    pub fn isolation(mut self, level: Level) -> Self {
        self.isolation = Some(level);
        self
    }

    /// The seed of the first run: 1 unless it is given. `SIBCHECK_SEED` replaces it.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> Self {
        self.seed = Some(seed);
        self
    }

    /// Replays this saved plan, instead of drawing plans. It is the JSON of [`Problem::plan`] or of a `plan.json`, and has
    /// its own nodes, faults and claim.
    #[must_use]
    pub fn replay(mut self, plan: impl Into<String>) -> Self {
        self.replay = Some(plan.into());
        self
    }

    /// The folder in which the picture and the plan of a violation are saved: `target/sibcheck` unless it is given.
    #[must_use]
    pub fn results(mut self, folder: impl Into<PathBuf>) -> Self {
        self.folders.results = Some(folder.into());
        self
    }

    /// The folder of kept plans and scripts, which run before new ones: `sibcheck-tests/TEST` unless it is given.
    #[must_use]
    pub fn kept(mut self, folder: impl Into<PathBuf>) -> Self {
        self.folders.kept = Some(folder.into());
        self
    }

    /// Skips the kept plans and scripts.
    #[must_use]
    pub fn no_kept(mut self) -> Self {
        self.folders.no_kept = true;
        self
    }

    /// The time limit for shrinking a failure: 10 s unless it is given.
    #[must_use]
    pub fn shrink_for(mut self, limit: Duration) -> Self {
        self.shrink_for = Some(limit);
        self
    }

    /// Checks replicas of a data type that keeps concurrent writes beside each other.
    ///
    /// # Errors
    ///
    /// When a write is lost or another part of the claim is violated, or when too little happened to tell.
    pub fn replicas<R: Replica>(&self) -> Result<Tally, Problem> {
        self.siblings::<GossipNode<R>>()
    }

    /// Checks a cluster of nodes that keep siblings and exchange messages of their own.
    ///
    /// # Errors
    ///
    /// As [`Check::replicas`].
    pub fn siblings<N: Serves<Siblings>>(&self) -> Result<Tally, Problem> {
        self.cluster::<Siblings, N>(Store::DOTTED)
    }

    /// Checks a cluster of nodes that keep one value for each key, as by consensus.
    ///
    /// # Errors
    ///
    /// As [`Check::replicas`].
    pub fn registers<N: Serves<Registers>>(&self) -> Result<Tally, Problem> {
        self.cluster::<Registers, N>(Store::RAFT)
    }

    fn cluster<W: Workload, N: Serves<W>>(&self, like: Store) -> Result<Tally, Problem> {
        let subject = TestCluster::new::<W, N>(like, test_name().unwrap_or_default());
        let mut shape = Shape::with_nodes(like, self.nodes.unwrap_or(Shape::NODES));
        if self.isolation.is_some() {
            return Err(Problem::unknown(NO_TRANSACTIONS));
        }
        self.refuse_settings_of_programs()?;
        if let Some(plan) = self.saved_plan()? {
            if plan.program.is_some() || plan.workload() != shape.workload() {
                return Err(Problem::unknown(
                    "the plan to replay was made for another kind of node",
                ));
            }
            return self.run_saved(&subject, plan);
        }
        // The built-in store survives these, but a user's nodes need not.
        shape
            .faults
            .retain(|error| *error != FaultName::Clock && !error.loses_disks());
        let shape = self.apply_bounds(shape);
        self.search(USUAL_RUNS, |kept| {
            AnySubject::Nodes(subject, shape.into(), kept)
        })
    }

    /// Checks a recorded history: the text of a file that `sibcheck verify` reads.
    ///
    /// # Errors
    ///
    /// When the claim is violated, or the history cannot be read or decided.
    pub fn history(&self, text: &[u8]) -> Result<(), Problem> {
        self.refuse_settings_of_programs()?;
        let options = verify::Options {
            claim: self
                .isolation
                .map(ClaimOrLevel::Level)
                .or(self.claim.map(ClaimOrLevel::Claim)),
            allows_any_claim: true,
            ..verify::Options::default()
        };
        let verification = verify::verify(&text, &options).map_err(Problem::unknown)?;
        let verify::HistoryVerdicts::OneClaim(checked) = verification.found else {
            unreachable!("one claim was checked");
        };
        let error = verification.source.and_then(|source| source.error);
        match (checked.verdict().outcome, error) {
            (Outcome::Valid, None) => Ok(()),
            (Outcome::Valid, Some(error)) => Err(Problem::unknown(error)),
            (outcome, _) => Err(Problem::new(outcome, verdict(&*checked))),
        }
    }

    fn refuse_settings_of_programs(&self) -> Result<(), Problem> {
        if self.recovers.is_some()
            || self.converges_within.is_some()
            || self.date.is_some()
            || self.leave_out.is_some()
            || !self.writable.is_empty()
        {
            return Err(Problem::unknown(
                "recovers, converges_within, date, leave_out and writable apply only to programs",
            ));
        }
        self.log_patterns.first().map_or(Ok(()), |(rule, _)| {
            Err(Problem::unknown(format_args!(
                "{} was given, but only programs have logs",
                rule.name()
            )))
        })
    }

    fn apply_bounds(&self, mut shape: Shape) -> Shape {
        shape.faults = self.adjusted(self.faults.as_ref().unwrap_or(&shape.faults));
        shape.clients = self.clients.unwrap_or(shape.clients);
        shape.operations = self.operations.unwrap_or(shape.operations);
        shape.claim = self.claim.unwrap_or_else(|| shape.usual_claim());
        shape
    }

    /// These faults with the added ones, and without the declined ones.
    fn adjusted(&self, faults: &[FaultName]) -> Vec<FaultName> {
        let added = self.added_faults.iter();
        let added = added.filter(|fault| !faults.contains(fault));
        let all = faults.iter().chain(added).copied();
        all.filter(|fault| !self.declined_faults.contains(fault))
            .collect()
    }

    /// The plan to replay, if one was given.
    fn saved_plan(&self) -> Result<Option<Plan>, Problem> {
        let read = self.replay.as_deref().map(Plan::read).transpose();
        read.map_err(|error| Problem::unknown(format_args!("the plan to replay: {error}")))
    }

    /// Runs a saved plan, as `sibcheck replay` does when its file is named.
    fn run_saved<S: Subject>(&self, subject: &S, plan: Plan) -> Result<Tally, Problem> {
        let how = Replaying {
            is_alone: true,
            purpose: Purpose::Repeat,
            jobs: 1,
        };
        let replayed = KeptPlan::new(plan, None).replay(subject, how);
        let (replay, KeptRun { plan, observed, .. }) = replayed.map_err(Problem::unknown)?;
        if observed.is_finding() {
            return Err(self.problem(
                &subject.name(),
                plan.network.seed,
                SavedRun::new(subject, &plan, &observed, &plan.setup.assumes).plan,
                &observed,
            ));
        }
        if let Replay::Stale(why) | Replay::Untested(why) | Replay::Inconclusive(why) = replay {
            let history = &*observed.run.history;
            let is_undecided = history.verdict().outcome == Outcome::Unknown;
            let lacks = is_undecided.then(|| format!("\n{}", verdict(history)));
            return Err(Problem::unknown(why + &lacks.unwrap_or_default()));
        }
        let mut tally = sibcheck_campaign::Tally::default();
        tally.count(&plan, &observed.run);
        Ok(Tally::of(tally))
    }

    /// Saves and describes a failing run. The number tells its files from those of other runs.
    fn problem(
        &self,
        subject: &str,
        number: u64,
        mut plan: Plan,
        observed: &ObservedRun,
    ) -> Problem {
        let mut needs = plan.setup.assumes.clone();
        // A node that fails in another way during the step of recovery breaks no promise to recover.
        needs.retain(|guarantee| *guarantee != Guarantee::Recovery || observed.lacks_recovery());
        let mut text = verdict(&*observed.run.history);
        if let Some(breach) = &observed.breach {
            let is_of_logs = observed.is_violation() && !observed.run.violates(None);
            text = format!("{breach}\n{}", if is_of_logs { "" } else { &text });
        }
        for cause in reports::timeline::causes(&*observed.run.history, &observed.trace) {
            text = format!("{text}  cause       {cause}\n");
        }
        plan.violated = observed.run.gravest().map(InvariantName);
        let json = plan_text(&plan);
        let saved = self
            .folders
            .save(subject.to_owned(), number, &json, &page::of_run(observed));
        let mut problem = Problem {
            kind: if observed.is_violation() {
                ProblemKind::Violation
            } else {
                ProblemKind::NodeFailure
            },
            plan: Some(json),
            ..Problem::new(Outcome::Violated, format!("{text}  {saved}"))
        };
        problem.add_conditions(&needs);
        problem
    }
}

/// The verdict with its proof, without colours.
fn verdict(checked: &dyn AnyCheckedHistory) -> String {
    uncoloured(&reports::verdict(checked, WIDTH))
}

/// The text of a saved plan.
fn plan_text(plan: &Plan) -> String {
    let mut json = Vec::new();
    // Writing to memory cannot fail.
    let _ = plan.write(&mut json);
    String::from_utf8_lossy(&json).into_owned()
}
