//! The loop of every search: runs the kept cases and then new ones, groups the failures, and follows up the first of each bug.

use std::time::Duration;

use sibcheck_base::stopwatch::Stopwatch;

use crate::{
    Account, FailureClass, Group, Identity, KeptCase, KeptResult, KeptState, StopRule,
    findings::ShrinkBudget,
};

/// The bounds of the time for which a target runs before the next one. It grows with the search, since some processors are
/// idle during its last runs.
const MIN_TIME_SLICE: Duration = Duration::from_millis(100);
const MAX_TIME_SLICE: Duration = Duration::from_secs(5);

/// Tells a target to start no further case.
pub type ShouldStop<'a> = &'a (dyn Fn() -> bool + Sync);

/// What came of a saved case.
#[derive(Debug)]
pub enum Replay<F> {
    /// It passed.
    Passed,
    /// It failed.
    Failed(F),
    /// It no longer exercises anything, for this reason.
    Stale(String),
    /// This machine could not inject its fault or keep its evidence, for this reason.
    Untested(String),
    /// It was not run or proved nothing, for this reason.
    Inconclusive(String),
    /// It is a case of another target.
    Foreign,
}

impl<F> Replay<F> {
    /// Converts its failure.
    pub fn map<G>(self, convert: impl FnOnce(F) -> G) -> Replay<G> {
        match self {
            Self::Passed => Replay::Passed,
            Self::Failed(failure) => Replay::Failed(convert(failure)),
            Self::Inconclusive(why) => Replay::Inconclusive(why),
            Self::Stale(why) => Replay::Stale(why),
            Self::Untested(why) => Replay::Untested(why),
            Self::Foreign => Replay::Foreign,
        }
    }
}

/// The cases of one subject: how they are drawn, run and shrunk.
pub trait Target {
    /// A failing case with its run.
    type Failure;
    /// A failure that is shrunk and saved.
    type Finding;
    /// Why cases cannot be run.
    type Error;

    /// Runs a kept case.
    ///
    /// # Errors
    ///
    /// When the file cannot be read, or as [`Target::run`].
    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Self::Failure>, Self::Error>;

    /// Runs further cases, until some fail or it should stop.
    ///
    /// # Errors
    ///
    /// When the subject or the machine cannot run them.
    fn run(&mut self, should_stop: ShouldStop<'_>) -> Result<Vec<Self::Failure>, Self::Error>;

    /// Finds out which bug a failure shows.
    fn identify(&mut self, failure: &mut Self::Failure) -> Identity;

    /// Shrinks and saves the first failure of a bug, and adds to its identity what that has shown.
    fn follow_up(&mut self, failure: Self::Failure, identity: &mut Identity) -> Self::Finding;

    /// Shrinks a further failure of a finding's bug, if that may show another bug. Returns the number of runs that it took.
    fn add_variant(&mut self, _finding: &mut Self::Finding, _failure: Self::Failure) -> u64 {
        0
    }

    /// How far it has come. The engine fills in the findings and the time.
    fn progress(&self) -> Progress;
}

/// How far the search in a target has come.
#[derive(Clone, Copy, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "they are independent")]
pub struct Progress {
    /// The number of finished runs.
    pub runs: u64,
    /// Their cost in events, if the target has other dialects beside it.
    pub cost: u64,
    /// The number of distinct behaviours, if the target tells them apart.
    pub behaviours: usize,
    /// Whether it has had the cases that must come before those of other targets.
    pub is_covered: bool,
    /// Whether it needs further runs for a verdict, even if the time is over.
    pub needs_runs: bool,
    /// The time for its runs, if no number limits them.
    pub default_time: Option<Duration>,
    /// Whether it has no further case to run.
    pub is_finished: bool,
    /// The number of findings.
    pub findings: usize,
    /// Whether one of them is not conditional.
    pub has_certain_finding: bool,
    /// The time spent in runs.
    pub elapsed: Duration,
}

/// The search in one target.
#[derive(Debug)]
pub struct Engine<T: Target> {
    /// The target.
    pub target: T,
    /// Its findings, in the order in which they were made.
    pub groups: Vec<Group<T::Finding>>,
    /// The results of its kept cases.
    pub kept: Vec<KeptResult>,
    /// The kept cases that have not run yet.
    pending: Vec<KeptCase>,
    /// The exceptions of known bugs, which are no findings.
    excused: Vec<Identity>,
    rule: StopRule,
    elapsed: Duration,
    shrink_budget: ShrinkBudget,
}

impl<T: Target> Engine<T> {
    /// A search that begins with these kept cases.
    pub fn new(target: T, rule: StopRule, kept: Vec<KeptCase>) -> Self {
        Self {
            target,
            groups: Vec::new(),
            kept: Vec::new(),
            pending: kept,
            excused: Vec::new(),
            rule,
            elapsed: Duration::ZERO,
            shrink_budget: ShrinkBudget::default(),
        }
    }

    /// How far it has come.
    pub fn progress(&self) -> Progress {
        let progress = self.target.progress();
        let is_stopped =
            self.rule.interrupt.is_raised() || self.rule.is_over() && !progress.needs_runs;
        Progress {
            is_finished: progress.is_finished || self.has_enough() || is_stopped,
            findings: self.groups.len(),
            has_certain_finding: self.has_certain_finding(),
            elapsed: self.elapsed,
            ..progress
        }
    }

    /// Searches for a while, or up to a failure.
    ///
    /// # Errors
    ///
    /// As [`Target::run`].
    pub fn advance(&mut self) -> Result<(), T::Error> {
        let slice = (self.rule.started.elapsed() / 4).clamp(MIN_TIME_SLICE, MAX_TIME_SLICE);
        for case in std::mem::take(&mut self.pending) {
            if !self.rule.interrupt.is_raised() {
                self.replay(&case)?;
            }
        }
        if self.target.progress().is_finished || self.has_enough() {
            return Ok(());
        }
        let (watch, rule) = (Stopwatch::start(), &self.rule);
        let failures = self
            .target
            .run(&|| watch.elapsed() >= slice || rule.is_over());
        self.elapsed += watch.elapsed();
        for failure in failures? {
            let watch = Stopwatch::start();
            self.add(failure);
            self.rule
                .account
                .add(Account::SHRINKING, 0, watch.elapsed());
        }
        Ok(())
    }

    /// Runs a kept case. A failure that is not known is a finding like any other.
    fn replay(&mut self, case: &KeptCase) -> Result<(), T::Error> {
        let watch = Stopwatch::start();
        let result = match self.target.replay(case)? {
            Replay::Foreign => return Ok(()),
            Replay::Passed => case.passed(),
            Replay::Stale(why) => case.result(KeptState::Stale, format!("stale: {why}")),
            Replay::Untested(why) => case.result(KeptState::Untested, why),
            Replay::Inconclusive(why) => case.result(KeptState::Inconclusive, why),
            Replay::Failed(mut failure) => {
                let identity = self.target.identify(&mut failure);
                let result =
                    case.failed(&identity.labels, identity.class == FailureClass::Violation);
                if result.state != KeptState::Known {
                    self.group(failure, identity);
                } else if identity.class == FailureClass::Exception {
                    self.excused.push(identity);
                }
                result
            }
        };
        self.kept.push(result);
        self.rule.account.add("kept cases", 1, watch.elapsed());
        Ok(())
    }

    fn has_certain_finding(&self) -> bool {
        let mut groups = self.groups.iter();
        groups.any(|group| group.identity.class != FailureClass::Conditional)
    }

    /// Whether the rule wants no further finding.
    fn has_enough(&self) -> bool {
        self.rule.stops_at_first && self.has_certain_finding()
    }

    /// Takes the failure of a new case.
    fn add(&mut self, mut failure: T::Failure) {
        let identity = self.target.identify(&mut failure);
        if !self.excused.iter().any(|known| known.overlaps(&identity)) {
            self.group(failure, identity);
        }
    }

    /// Counts a failure with the finding of its bug, or makes it a new one.
    fn group(&mut self, failure: T::Failure, mut identity: Identity) {
        if self.has_enough() {
            return;
        }
        let mut groups = self.groups.iter_mut();
        if let Some(group) = groups.find(|group| group.identity.overlaps(&identity)) {
            group.runs += 1;
            if self
                .shrink_budget
                .allows_variant(self.target.progress().runs)
            {
                self.shrink_budget
                    .spend(self.target.add_variant(&mut group.finding, failure));
            }
        } else {
            let finding = self.target.follow_up(failure, &mut identity);
            self.groups.push(Group {
                identity,
                runs: 1,
                finding,
            });
        }
    }
}
