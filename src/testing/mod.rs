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

mod cluster;
mod library;
mod plans;
mod problem;
#[cfg(feature = "programs")]
mod program;
mod replica;

pub use problem::{Problem, ProblemKind};
pub use replica::{Replica, Value};
pub use sibcheck_campaign::Tally;
pub use sibcheck_checkers::{Claim, Outcome, transactions::Level};
pub use sibcheck_libraries::{
    Contexts, Contract, Crdt, Delivery, Library, Model, Names, Operation, Policy, ProcessClock,
    SiblingStore, Statistics, Unit, Values,
};
pub use sibcheck_simulator::{simulation::FaultName, workloads::Dialect};

use std::{
    fs,
    marker::PhantomData,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{files, interrupt::Interrupt, random::stable_hash};
use sibcheck_campaign::{Assumptions, CampaignOn, Observed, Purpose, Subject, single_level};
use sibcheck_checkers::{
    AnyJudged,
    outside::{self, Outside},
    verify::{self, Claimed},
};
use sibcheck_reports::{self as reports, page, words::uncoloured};
use sibcheck_search::{Engine, KeptCase, KeptResult, KeptState, StopRule, Target};
use sibcheck_simulator::{
    nodes::Serves,
    plans::{InvariantName, Plan, PlanFile, Shape},
    workloads::{Registers, Siblings, Workload},
};
use sibcheck_stores::{StoreName, raft::Reads};

use cluster::Cluster;
use replica::Gossiping;

/// The environment variable with the seed of the first run.
const SEED: &str = "SIBCHECK_SEED";

/// The environment variable with the number of runs.
const RUNS: &str = "SIBCHECK_RUNS";

/// The environment variable that lets a failing test keep its failure.
const KEEP: &str = "SIBCHECK_KEEP";

/// The usual number of runs of nodes in this process.
const USUAL_RUNS: u64 = 500;

/// The folder that has a subfolder of kept cases for each test.
const KEPT_FOLDER: &str = "sibcheck-tests";

/// Why an isolation level cannot be checked.
const NO_TRANSACTIONS: &str = "an isolation level was given, but there are no transactions";

/// The width of messages in columns.
const WIDTH: usize = 100;

/// How to check something. What is not given has its usual value.
#[derive(Clone, Debug, Default)]
pub struct Check {
    nodes: Option<u32>,
    clients: Option<u32>,
    operations: Option<u32>,
    runs: Option<u64>,
    faults: Option<Vec<FaultName>>,
    claim: Option<Claim>,
    isolation: Option<Level>,
    seed: Option<u64>,
    replay: Option<String>,
    results: Option<PathBuf>,
    kept: Option<PathBuf>,
    no_kept: bool,
    shrink_for: Option<Duration>,
}

impl Check {
    /// The usual check.
    pub fn new() -> Self {
        Self::default()
    }

    /// The number of nodes: 3 unless it is given, or 1 for a program.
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

    /// Runs this saved plan once, instead of drawing plans. It is the JSON of [`Problem::plan`] or of a `plan.json`, and has
    /// its own nodes, faults and claim.
    #[must_use]
    pub fn replay(mut self, plan: impl Into<String>) -> Self {
        self.replay = Some(plan.into());
        self
    }

    /// The folder in which the picture and the plan of a violation are saved: `target/sibcheck` unless it is given.
    #[must_use]
    pub fn results(mut self, folder: impl Into<PathBuf>) -> Self {
        self.results = Some(folder.into());
        self
    }

    /// The folder of kept plans and scripts, which run before new ones: `sibcheck-tests/TEST` unless it is given.
    #[must_use]
    pub fn kept(mut self, folder: impl Into<PathBuf>) -> Self {
        self.kept = Some(folder.into());
        self
    }

    /// Skips the kept plans and scripts.
    #[must_use]
    pub fn no_kept(mut self) -> Self {
        self.no_kept = true;
        self
    }

    /// The time limit for shrinking a failure and trying the options of a library: 10 s unless it is given.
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
        self.siblings::<Gossiping<R>>()
    }

    /// Checks a cluster of nodes that keep siblings and exchange messages of their own.
    ///
    /// # Errors
    ///
    /// As [`Check::replicas`].
    pub fn siblings<N: Serves<Siblings>>(&self) -> Result<Tally, Problem> {
        self.cluster::<Siblings, N>(StoreName::Dotted)
    }

    /// Checks a cluster of nodes that keep one value for each key, as by consensus.
    ///
    /// # Errors
    ///
    /// As [`Check::replicas`].
    pub fn registers<N: Serves<Registers>>(&self) -> Result<Tally, Problem> {
        self.cluster::<Registers, N>(StoreName::Raft(Reads::default()))
    }

    fn cluster<W: Workload, N: Serves<W>>(&self, like: StoreName) -> Result<Tally, Problem> {
        let subject = Cluster::<W, N> {
            like,
            test: test().unwrap_or_default(),
            nodes: PhantomData,
        };
        let mut shape = Shape::with_nodes(like, self.nodes.unwrap_or(Shape::NODES));
        if self.isolation.is_some() {
            return Err(Problem::unknown(NO_TRANSACTIONS));
        }
        if let Some(file) = self.saved_plan()? {
            if file.plan.program.is_some() || file.plan.workload() != shape.workload() {
                return Err(Problem::unknown(
                    "the plan to replay was made for another kind of node",
                ));
            }
            return self.run_saved(&subject, file);
        }
        // The built-in store survives these, but a user's nodes need not.
        shape
            .faults
            .retain(|fault| *fault != FaultName::Clock && !fault.loses_disks());
        let shape = self.within(shape);
        let levels = single_level(shape.faults.clone(), false);
        let campaign = CampaignOn::new(&subject, shape, levels, 1);
        self.campaign(campaign, USUAL_RUNS, &|_| {
            Ok(Cluster {
                like,
                test: subject.test.clone(),
                nodes: PhantomData,
            })
        })
    }

    /// Judges a recorded history: the text of a file that `sibcheck verify` reads.
    ///
    /// # Errors
    ///
    /// When the claim is violated, or the history cannot be read or decided.
    pub fn history(&self, text: &[u8]) -> Result<(), Problem> {
        let mut options = verify::Options::default();
        options.claim = self
            .isolation
            .map(Claimed::Level)
            .or(self.claim.map(Claimed::Claim));
        options.allows_any_claim = true;
        let (judgement, _) = verify::verify(&text, &options).map_err(Problem::unknown)?;
        let verify::Found::Judged(judged) = judgement.found else {
            unreachable!("one claim was checked");
        };
        let fault = judgement.source.and_then(|source| source.fault);
        match (judged.outcome(), fault) {
            (Outcome::Valid, None) => Ok(()),
            (Outcome::Valid, Some(fault)) => Err(Problem::unknown(fault)),
            (outcome, _) => Err(Problem::new(outcome, verdict(&*judged))),
        }
    }

    fn within(&self, mut shape: Shape) -> Shape {
        if let Some(faults) = &self.faults {
            shape.faults.clone_from(faults);
        }
        shape.clients = self.clients.unwrap_or(shape.clients);
        shape.operations = self.operations.unwrap_or(shape.operations);
        shape.claim = self.claim.unwrap_or_else(|| shape.usual_claim());
        shape
    }

    /// The folder of the kept cases, if it has a name.
    fn kept_folder(&self) -> Option<PathBuf> {
        self.kept
            .clone()
            .or_else(|| Some(Path::new(KEPT_FOLDER).join(file_name(&test()?))))
    }

    /// Runs the kept cases and then new ones. Returns the target, unless there is a problem.
    fn search<T: Target<Finding = Problem, Error = Problem>>(
        &self,
        target: T,
    ) -> Result<T, Problem> {
        let folder = self.kept_folder().filter(|_| !self.no_kept);
        let kept = folder.map_or(Ok(Vec::new()), |folder| {
            KeptCase::all_in(&folder).map_err(|error| unreadable(&folder, error))
        })?;
        let mut engine = Engine::new(target, StopRule::until_finding(Interrupt::default()), kept);
        engine.run_to_end(|_| {})?;
        let line =
            |case: &KeptResult| format!("{}: {}\n", Outside(&case.path), Outside(&case.detail));
        let listed = engine
            .kept
            .iter()
            .filter(|case| case.state != KeptState::Passed);
        let listed: String = listed.map(line).collect();
        match engine.groups.pop() {
            Some(group) => Err(Problem {
                text: listed + &group.finding.text,
                ..group.finding
            }),
            None if engine
                .kept
                .iter()
                .any(|case| matches!(case.state, KeptState::Fixed | KeptState::Stale)) =>
            {
                Err(Problem::new(Outcome::Unknown, listed))
            }
            None => Ok(engine.target),
        }
    }

    /// The plan to replay, if one was given.
    fn saved_plan(&self) -> Result<Option<PlanFile>, Problem> {
        let read = self.replay.as_deref().map(PlanFile::read).transpose();
        read.map_err(|error| Problem::unknown(format_args!("the plan to replay: {error}")))
    }

    /// Runs a saved plan once.
    fn run_saved<S: Subject>(&self, subject: &S, mut file: PlanFile) -> Result<Tally, Problem> {
        let observed =
            Assumptions::replay(subject, &mut file, Purpose::Repeat).map_err(Problem::unknown)?;
        if let Some(guarantee) = file.setup.assumes.first() {
            return Err(Problem::unknown(format_args!(
                "the plan fails only under {guarantee}; to demand that, remove its setup.assumes"
            )));
        }
        let plan = file.plan;
        if observed.is_finding() {
            return Err(self.problem(subject, plan.network.seed, plan, &observed));
        }
        let run = &observed.judged;
        if run.told.outcome() != Outcome::Valid
            && !plan
                .violated
                .is_some_and(|violated| run.has_tested(violated.0))
        {
            return Err(Problem::new(Outcome::Unknown, verdict(&*run.told)));
        }
        let mut tally = Tally::default();
        tally.count(&plan, run);
        Ok(tally)
    }

    /// Keeps a new failure if the environment asks for that, and adds to its text how that went or is done.
    fn keep(&self, problem: Problem, original: Option<&str>) -> Problem {
        let (Some(folder), Some(text)) = (self.kept_folder(), &problem.plan) else {
            return problem;
        };
        let case = KeptCase {
            path: folder.join(format!("case-{:08x}.json", stable_hash(text) >> 32)),
            known: None,
        };
        let is_asked =
            std::env::var_os(KEEP).is_some_and(|value| !value.is_empty() && value != "0");
        let line = match is_asked.then(|| case.save(text, original)) {
            Some(Ok(())) => format!("it is kept in {}", outside::path(&case.path)),
            Some(Err(error)) => format!("failed to keep it in {}: {error}", outside::path(&folder)),
            None => format!("to keep it as a regression test, run this again with {KEEP}=1"),
        };
        Problem {
            text: format!("{}\n  {line}", problem.text),
            ..problem
        }
    }

    /// Saves the plan and the page of a failure, and says where.
    fn save(&self, subject: String, number: u64, plan: &[u8], html: &str) -> String {
        let name = file_name(&test().unwrap_or(subject));
        let folder = self
            .results
            .clone()
            .unwrap_or_else(|| Path::new("target").join("sibcheck"));
        let [page, file] = ["html", "json"]
            .map(|extension| folder.join(format!("{name}-seed-{number}.{extension}")));
        let saved = fs::create_dir_all(&folder).and_then(|()| {
            fs::write(&file, plan)?;
            fs::write(&page, html)
        });
        match saved {
            Ok(()) => format!(
                "a picture of it is in {}\n  its plan, for Check::replay, is in {}",
                outside::path(&page),
                outside::path(&file)
            ),
            Err(error) => format!("its picture was not saved: {error}"),
        }
    }

    /// Saves and describes a failing run. The number tells its files from those of other runs.
    fn problem<S: Subject>(
        &self,
        subject: &S,
        number: u64,
        mut plan: Plan,
        observed: &Observed,
    ) -> Problem {
        let mut text = verdict(&*observed.judged.told);
        if let Some(failure) = &observed.failure {
            text = format!("{failure}\n{text}");
        }
        plan.violated = observed.judged.gravest().map(InvariantName);
        let json = plan_text(subject, plan);
        let saved = self.save(
            subject.name(),
            number,
            json.as_bytes(),
            &page::of_run(observed),
        );
        Problem {
            kind: if observed.is_violation() {
                ProblemKind::Violation
            } else {
                ProblemKind::NodeFailure
            },
            plan: Some(json),
            ..Problem::new(Outcome::Violated, format!("{text}  {saved}"))
        }
    }
}

/// The verdict with its proof, without colours.
fn verdict(judged: &dyn AnyJudged) -> String {
    uncoloured(&reports::verdict(judged, WIDTH))
}

/// The text of a saved plan.
fn plan_text(subject: &impl Subject, plan: Plan) -> String {
    let mut json = Vec::new();
    // Writing to memory cannot fail.
    let _ = subject.plan_file(plan).write(&mut json);
    String::from_utf8_lossy(&json).into_owned()
}

/// A name without the characters that a file name should not have.
fn file_name(name: &str) -> String {
    name.replace(|c: char| !c.is_alphanumeric() && c != '_', "-")
}

/// Reads a kept case.
fn read_case(path: &Path) -> Result<String, Problem> {
    let bytes = files::read(path, files::Kind::Plan).map_err(|error| unreadable(path, error))?;
    Ok(String::from_utf8_lossy(&bytes)
        .trim_start_matches('\u{feff}')
        .to_owned())
}

/// The problem of a kept case, or a folder of them, that cannot be read.
fn unreadable(path: &Path, error: impl std::fmt::Display) -> Problem {
    Problem::unknown(format_args!("{}: {error}", outside::path(path)))
}

/// The name of the test that runs, if its thread has it.
fn test() -> Option<String> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the name only stands in messages and file names"
    )]
    let thread = std::thread::current();
    let name = thread.name().filter(|name| *name != "main");
    name.map(str::to_owned)
}

/// A number in the environment.
fn given(variable: &str) -> Result<Option<u64>, Problem> {
    let Ok(text) = std::env::var(variable) else {
        return Ok(None);
    };
    let number = text.parse().map_err(|_| {
        Problem::unknown(format_args!(
            "{variable} is {text:?}, which is not a whole number"
        ))
    })?;
    Ok(Some(number))
}
