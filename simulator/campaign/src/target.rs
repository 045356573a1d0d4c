//! Plans on a store or program as the target of an engine, for `check`, `fuzz` and Rust tests alike.
//!
//! They differ in the [`Frontend`] that reads their files and tells their user.

use std::time::Duration;

use sibcheck_base::{interrupt::Interrupt, outside};
use sibcheck_search::{
    Account, FailureClass, Identity, KeptCase, Progress, Replay, ShouldStop, Target,
};
use sibcheck_simulator::plans::{Guarantee, Plan};

use crate::{
    Assumptions, FirstFailure, Observed, OnRun, Origin, Reproduction, Search, Subject,
    kept::{self, KeptFailure},
    reproduce::reproduce_with,
};

/// The files and the user of a search on subjects `S`.
pub trait Frontend<S: Subject> {
    /// Why a kept case cannot be run.
    type Error;
    /// A finding as the user gets it.
    type Finding;

    /// Reads a kept case and runs it. A failure comes with the subject as its plan sets it up.
    fn replay(&self, case: &KeptCase) -> Result<Replay<(KeptFailure, S)>, Self::Error>;

    /// Returns what follows the runs of a turn.
    fn on_turn(&self, _search: &Search) -> OnRun {
        Box::new(|_, _| {})
    }

    /// The command of a failure, if it is not that of its seed.
    fn command(&self, origin: Option<&Origin>) -> Option<String>;

    /// Takes note of a failure before it is shrunk.
    fn on_failure(&mut self, _subject: &S, _first: &FirstFailure, _needs: &Assumptions) {}

    /// Takes note of the number of plans that shrinking has tried, and of the operations that are left.
    fn on_shrinking(&mut self, _tries: u64, _operations: usize) {}

    /// Saves and describes a failure.
    fn finding(&mut self, subject: &S, failure: ShrunkFailure) -> Self::Finding;
}

/// A failing plan, and the undeclared guarantees that it needs once it is identified.
pub struct PlanFailure<S> {
    first: FirstFailure,
    needs: Assumptions,
    /// If it is that of a kept case: which plan failed, and the subject as that sets it up.
    kept: Option<(String, S)>,
}

impl<S> From<FirstFailure> for PlanFailure<S> {
    fn from(first: FirstFailure) -> Self {
        Self {
            first,
            needs: Assumptions::default(),
            kept: None,
        }
    }
}

/// A failure before and after shrinking.
#[non_exhaustive]
pub struct ShrunkFailure {
    /// The failure as it was found.
    pub first: FirstFailure,
    /// The undeclared guarantees that it needed then.
    pub first_needs: Vec<Guarantee>,
    /// The smallest plan that fails.
    pub plan: Plan,
    /// Its run.
    pub observed: Observed,
    /// The undeclared guarantees that it needs.
    pub needs: Assumptions,
    /// How shrinking and the replays went.
    pub reproduction: Reproduction,
    /// Which plan of a kept case it is, if it is one.
    pub kept: Option<String>,
}

impl ShrunkFailure {
    /// Shrinks a failure that `needs` some assumptions, with up to `jobs` threads.
    pub fn new(
        subject: &impl Subject,
        jobs: usize,
        first: FirstFailure,
        mut needs: Assumptions,
        shrink_for: Option<Duration>,
        interrupt: &Interrupt,
        progress: &mut dyn FnMut(u64, usize),
    ) -> Self {
        let first_needs = needs.guarantees.clone();
        let mut reproduction =
            reproduce_with(jobs, subject, &first, shrink_for, interrupt, progress);
        if reproduction.tries == 0 {
            reproduction.notes.push(format!(
                "not shrunk: {}",
                why_not_shrunk(&first, &reproduction, shrink_for, interrupt)
            ));
        }
        let unshrunk = || (first.plan.clone(), first.observed.clone());
        let (mut plan, mut observed) = reproduction.smallest.take().unwrap_or_else(unshrunk);
        if plan != first.plan {
            needs.narrow(subject, &mut plan, &mut observed);
        }
        Self {
            first,
            first_needs,
            plan,
            observed,
            needs,
            reproduction,
            kept: None,
        }
    }
}

/// Why no smaller plan of a failure was tried.
fn why_not_shrunk(
    first: &FirstFailure,
    reproduction: &Reproduction,
    shrink_for: Option<Duration>,
    interrupt: &Interrupt,
) -> &'static str {
    if !first.observed.is_violation() && first.observed.fails_whatever_is_asked() {
        "the failure does not depend on the requests"
    } else if shrink_for == Some(Duration::ZERO) {
        "--shrink-for is 0s"
    } else if interrupt.signal().is_some() {
        "sibcheck was interrupted"
    } else if reproduction
        .repeats
        .is_some_and(|repeats| repeats.failed == 0)
    {
        "the failure did not occur again"
    } else if first.plan.operations() <= 1 {
        "the plan has only one operation"
    } else {
        "there was no time; for a smaller plan, raise --shrink-for"
    }
}

/// The plans of a store, or of one dialect of a program.
pub struct Plans<'s, S: Subject, F> {
    /// Which of them are run.
    pub search: Search,
    /// What they are run on.
    pub subject: &'s S,
    /// What gets their findings.
    pub frontend: F,
    /// What they demand although it was not declared.
    pub assumptions: Assumptions,
    /// The time for shrinking, if the user has given one.
    pub shrink_for: Option<Duration>,
    /// The guesses that its findings need.
    pub refuted: Vec<Guarantee>,
    /// Whether a node has failed. Each further failure would leave the node's folder behind.
    has_node_failure: bool,
}

impl<'s, S: Subject, F> Plans<'s, S, F> {
    /// Plans that assume nothing.
    pub fn new(subject: &'s S, search: Search, frontend: F) -> Self {
        Self {
            search,
            subject,
            frontend,
            assumptions: Assumptions::default(),
            shrink_for: None,
            refuted: Vec::new(),
            has_node_failure: false,
        }
    }
}

impl<S: Subject, F: Frontend<S>> Target for Plans<'_, S, F> {
    type Failure = PlanFailure<S>;
    type Finding = F::Finding;
    type Error = F::Error;

    fn replay(&mut self, case: &KeptCase) -> Result<Replay<Self::Failure>, F::Error> {
        Ok(self.frontend.replay(case)?.map(|(failure, subject)| {
            let variant = failure
                .variant
                .map_or_else(String::new, |variant| variant + " of ");
            let which = format!("{variant}the kept plan {}", outside::path(&case.path));
            PlanFailure {
                kept: Some((which, subject)),
                ..failure.first.into()
            }
        }))
    }

    /// Runs the queued rounds, however long that takes: a turn that time ends would change the order of runs.
    fn run(&mut self, _: ShouldStop<'_>) -> Result<Vec<Self::Failure>, F::Error> {
        let mut failures = self
            .search
            .take_turn(self.subject, self.frontend.on_turn(&self.search));
        for failure in &mut failures {
            if let Some(command) = self.frontend.command(self.search.origin.as_ref()) {
                failure.command = command;
            }
        }
        Ok(failures.into_iter().map(PlanFailure::from).collect())
    }

    fn identify(&mut self, PlanFailure { first, needs, kept }: &mut Self::Failure) -> Identity {
        if kept.is_none() {
            let subject = self.subject;
            *needs = self
                .assumptions
                .needed_by(subject, &mut first.plan, &mut first.observed);
        }
        let mut identity = kept::identity(&first.observed);
        identity
            .causes
            .extend(needs.guarantees.iter().map(Guarantee::to_string));
        identity
    }

    fn follow_up(
        &mut self,
        PlanFailure { first, needs, kept }: Self::Failure,
        identity: &mut Identity,
    ) -> F::Finding {
        let mut shrink_for = self.shrink_for;
        let (which, own_subject) = kept.unzip();
        if which.is_some() {
            self.search.count_failure(&first);
            // The case was shrunk before it was kept.
            shrink_for = Some(Duration::ZERO);
        }
        let subject = own_subject.as_ref().unwrap_or(self.subject);
        self.frontend.on_failure(subject, &first, &needs);
        let progress = &mut |tries, operations| self.frontend.on_shrinking(tries, operations);
        let mut shrunk = ShrunkFailure::new(
            subject,
            self.search.jobs,
            first,
            needs,
            shrink_for,
            &self.search.rule.interrupt,
            progress,
        );
        self.search.rule.account.add(
            Account::SHRINKING,
            shrunk.reproduction.tries,
            Duration::ZERO,
        );
        if which.is_some() {
            shrunk.reproduction.notes.clear();
        }
        shrunk.kept = which;
        let guesses = &shrunk.needs.guarantees;
        self.refuted.extend(guesses);
        if guesses.is_empty() {
            identity.causes = kept::identity(&shrunk.first.observed).causes;
            identity
                .causes
                .extend(kept::anomalies(&*shrunk.observed.judged.told));
            self.has_node_failure |= shrunk.first.observed.failure.is_some();
        } else {
            // The same anomaly without a guess is a finding of its own.
            identity.class = FailureClass::Conditional;
            identity.causes = guesses.iter().map(Guarantee::to_string).collect();
        }
        self.frontend.finding(subject, shrunk)
    }

    fn progress(&self) -> Progress {
        let mut progress = self.search.progress();
        progress.is_finished |= self.has_node_failure;
        progress
    }
}
