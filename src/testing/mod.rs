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
#[cfg(feature = "programs")]
mod program;
mod replica;

pub use replica::{Replica, Value};
pub use sibcheck_campaign::Tally;
pub use sibcheck_checkers::{Claim, Outcome};
pub use sibcheck_simulator::{simulation::FaultName, workloads::Dialect};

use std::{
    fmt, fs, io,
    marker::PhantomData,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::interrupt::Interrupt;
use sibcheck_campaign::{
    CampaignOn, Effort, FirstFailure, Gap, Observed, Subject, reproduce_and_shrink, single_level,
};
use sibcheck_checkers::{
    AnyJudged, Judged, Object, Promise,
    format::{AnyHistory, read_recorded},
    history,
    import::{Format, Known, import_any},
    outside,
    transactions::Transaction,
};
use sibcheck_reports::{self as reports, page, words::uncoloured};
use sibcheck_simulator::{
    nodes::Serves,
    plans::Shape,
    workloads::{Registers, Siblings, Workload},
};
use sibcheck_stores::{StoreName, raft::Reads};

use cluster::Cluster;
use replica::Gossiping;

/// The environment variable with the seed of the first run.
const SEED: &str = "SIBCHECK_SEED";

/// The environment variable with the number of runs.
const RUNS: &str = "SIBCHECK_RUNS";

/// The usual number of runs of nodes in this process.
const USUAL_RUNS: u64 = 500;

/// How long a violation is shrunk at most.
const SHRINKING: Duration = Duration::from_secs(10);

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
    results: Option<PathBuf>,
}

/// Why a check did not hold. Its text is meant for people; [`fmt::Debug`] gives the same, so that `unwrap()` shows it.
#[derive(Clone, PartialEq, Eq)]
pub struct Problem {
    /// Violated, or unknown if too little was exercised to say that the claim holds.
    pub outcome: Outcome,
    text: String,
}

impl fmt::Display for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(&self.text)
    }
}

impl fmt::Debug for Problem {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "\n{self}")
    }
}

impl std::error::Error for Problem {}

impl Problem {
    fn unknown(why: impl fmt::Display) -> Self {
        Self {
            outcome: Outcome::Unknown,
            text: format!("sibcheck cannot say whether this holds: {why}"),
        }
    }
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

    /// The folder in which a page with the picture of a violation is saved: `target/sibcheck` unless it is given.
    #[must_use]
    pub fn results(mut self, folder: impl Into<PathBuf>) -> Self {
        self.results = Some(folder.into());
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
        // The built-in store survives these, but a user's nodes need not.
        shape
            .faults
            .retain(|fault| *fault != FaultName::Clock && !fault.loses_disks());
        let shape = self.within(shape);
        let rungs = single_level(shape.faults.clone(), false);
        self.campaign(CampaignOn::new(&subject, shape, rungs, 1), USUAL_RUNS)
    }

    /// Judges a recorded history: the text of a file that `sibcheck verify` reads.
    ///
    /// # Errors
    ///
    /// When the claim is violated, or the history cannot be read or decided.
    pub fn history(&self, text: &[u8]) -> Result<(), Problem> {
        let (history, fault) = match Format::detect(text) {
            None | Some(Format::Sibcheck) => (read_recorded(text).map_err(Problem::unknown)?, None),
            Some(_) => {
                let import = import_any(text, "history", &Known::default());
                let import = import.map_err(Problem::unknown)?;
                (import.history, import.fault)
            }
        };
        let judged = match history {
            AnyHistory::Siblings(history) => self.judge(history),
            AnyHistory::Registers(history) => self.judge(history),
            AnyHistory::Calls(history) => self.judge(history),
            AnyHistory::Transactions(history)
                if self
                    .claim
                    .is_none_or(|claim| Transaction::CLAIMS.contains(&claim)) =>
            {
                self.judge(history)
            }
            _ => Err(Problem::unknown(
                "no checker tests its object for this claim",
            )),
        }?;
        match (judged.outcome(), fault) {
            (Outcome::Valid, None) => Ok(()),
            (Outcome::Valid, Some(fault)) => Err(Problem::unknown(fault)),
            (outcome, _) => Err(Problem {
                outcome,
                text: verdict(&*judged),
            }),
        }
    }

    fn judge<A: Object>(
        &self,
        history: history::History<A>,
    ) -> Result<Box<dyn AnyJudged>, Problem> {
        let promise = Promise::from(
            self.claim
                .or(history.header.claim)
                .unwrap_or(A::USUAL_CLAIM),
        );
        let verdict = A::judge(&history, promise).map_err(Problem::unknown)?;
        let history = history.into();
        Ok(Box::new(Judged { history, verdict }))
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

    fn campaign<S: Subject>(
        &self,
        mut campaign: CampaignOn<'_, S>,
        usual_runs: u64,
    ) -> Result<Tally, Problem> {
        let runs = given(RUNS)?.or(self.runs).unwrap_or(usual_runs);
        campaign.seed = given(SEED)?.unwrap_or(campaign.seed);
        campaign.effort = Effort::Planned;
        campaign.jobs = std::thread::available_parallelism().map_or(1, usize::from);
        for rung in &mut campaign.rungs {
            rung.planned = runs;
        }
        let found = campaign.run(&Interrupt::default(), |_, _| {});
        if let Some(first) = found.map_err(Problem::unknown)? {
            return Err(self.problem(campaign.subject, &first));
        }
        // Faults that somebody asked for must have had an effect.
        let is_optional =
            |gap: &Gap| self.faults.is_none() && matches!(gap, Gap::Faults(..) | Gap::Level(_));
        if let Some(gap) = campaign
            .coverage()
            .gaps()
            .iter()
            .find(|gap| !is_optional(gap))
        {
            return Err(Problem::unknown(gap));
        }
        if campaign.tally.outcome() == Outcome::Valid {
            return Ok(campaign.tally);
        }
        let reasons: Vec<&str> = campaign.tally.unknown.keys().map(String::as_str).collect();
        Err(Problem::unknown(reasons.join("; ")))
    }

    /// Shrinks and saves what was found, and tells it.
    fn problem<S: Subject>(&self, subject: &S, first: &FirstFailure) -> Problem {
        let quiet = &mut |_, _| {};
        let again = reproduce_and_shrink(
            subject,
            first,
            Some(SHRINKING),
            &Interrupt::default(),
            quiet,
        );
        let smallest = again.smallest.map(|(_, observed)| observed);
        let observed = smallest.as_ref().unwrap_or(&first.observed);
        let mut text = verdict(&*observed.judged.told);
        if let Some(failure) = &observed.failure {
            text = format!("{failure}\n{text}");
        }
        let saved = match self.save(
            &test().unwrap_or_else(|| subject.name()),
            first.seed,
            observed,
        ) {
            Ok(page) => format!("a picture of it is in {}", outside::path(&page)),
            Err(error) => format!("its picture was not saved: {error}"),
        };
        Problem {
            outcome: Outcome::Violated,
            text: format!("{text}  {saved}\n  repeat with: {}", first.command),
        }
    }

    /// Saves the page of a finding, and returns its path.
    fn save(&self, subject: &str, seed: u64, observed: &Observed) -> io::Result<PathBuf> {
        let folder = self.results.clone();
        let folder = folder.unwrap_or_else(|| Path::new("target").join("sibcheck"));
        fs::create_dir_all(&folder)?;
        let name = subject.replace(|c: char| !c.is_alphanumeric() && c != '_', "-");
        let page = folder.join(format!("{name}-seed-{seed}.html"));
        fs::write(&page, page::of_run(observed))?;
        Ok(page)
    }
}

/// The verdict with its proof, without colours.
fn verdict(judged: &dyn AnyJudged) -> String {
    uncoloured(&reports::verdict(judged, WIDTH))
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
