//! Repeats and shrinks a finding, from its first sighting to the smallest run that shows it.
//!
//! A program may have timers, threads or randomness of its own, so a finding may never occur again. Repeating
//! and shrinking only add to the first sighting. If no smaller run shows the finding, the first sighting is
//! reported.

use std::{cell::Cell, collections::BTreeSet, time::Duration};

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_checkers_core::Invariant;
use sibcheck_simulator::plans::{self, Plan, Position, ShrinkHints, Shrunk};

use super::{
    MAX_SHRINK_TIME, Observed, Purpose, RunError, ShrinkLimit, Subject, budget::SHORTEST_SHRINKING,
};
use crate::{FailureKind, NodeFailure};

/// The most plans that shrinking tries. With a fixed number, the result does not depend on the machine's
/// speed.
const MOST_TRIES: u64 = 20_000;

/// How often a failed plan is run again to see whether it always fails.
const REPEATS: u32 = 5;

/// The time limit for repeating the failure of a node, which is repeated at least once.
const REPEATING: Duration = Duration::from_secs(2);

/// The run in which something was found first: its claim was violated, or a node failed.
#[derive(Debug)]
pub struct FirstFailure {
    /// The seed of its plan.
    pub seed: u64,
    /// Its plan.
    pub plan: Plan,
    /// The run.
    pub observed: Observed,
    /// The command line that repeats only this run.
    pub command: String,
}

/// How often a plan failed again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeats {
    /// The number of runs that failed.
    pub failed: u32,
    /// The number of runs.
    pub runs: u32,
}

/// The criterion by which another run shows the same finding.
#[derive(Clone, Copy)]
pub(super) enum Finding {
    Violation(Option<Invariant>),
    Failure(FailureKind),
}

impl Finding {
    fn of(observed: &Observed) -> Option<Self> {
        if observed.is_violation() {
            return Some(Self::Violation(observed.judged.gravest()));
        }
        let failure = observed.failure.as_ref()?;
        Some(Self::Failure(failure.kind()))
    }

    /// Whether another plan may have another result.
    fn depends_on_plan(self, observed: &Observed) -> bool {
        match self {
            Self::Violation(_) => true,
            Self::Failure(_) => !observed.fails_whatever_is_asked(),
        }
    }

    /// Whether it is worth many runs. A run in which a node fails may last until the node times out.
    fn is_worth_time(self) -> bool {
        matches!(self, Self::Violation(_))
    }

    fn shows_in(self, observed: &Observed) -> bool {
        match self {
            Self::Violation(invariant) => observed.judged.violates(invariant),
            Self::Failure(kind) => {
                let failure = observed.failure.as_ref();
                failure.is_some_and(|failure| failure.kind() == kind)
            }
        }
    }

    /// What a run shows about its plan for shrinking, or `None` if it does not show the finding.
    pub(super) fn sighting(self, plan: &Plan, observed: &Observed) -> Option<ShrinkHints> {
        if !self.shows_in(observed) {
            return None;
        }
        Some(match self {
            Self::Violation(invariant) => observed.judged.sighting(plan, invariant)?,
            Self::Failure(_) => ShrinkHints {
                suspects: last_steps(observed),
                ..ShrinkHints::default()
            },
        })
    }
}

/// The sets of the last steps that began before a node failed: one, two, four and so on.
fn last_steps(observed: &Observed) -> Vec<BTreeSet<Position>> {
    let begun = &observed.judged.run.steps;
    let counts = std::iter::successors(Some(1), |count| Some(count * 2));
    let counts = counts.take_while(|count| *count < begun.len());
    let counts = counts.chain([begun.len()]);
    counts
        .map(|count| begun[begun.len() - count..].iter().copied().collect())
        .collect()
}

/// The results of repeating and shrinking.
#[derive(Debug, Default)]
pub struct Reproduction {
    /// The smallest plan that shows the finding, and its run.
    pub smallest: Option<(Plan, Observed)>,
    /// How many smaller plans were tried.
    pub tries: u64,
    /// How often the finding occurred, unless every run was the same.
    pub repeats: Option<Repeats>,
    /// Notes for the report.
    pub notes: Vec<String>,
}

/// Repeats a finding, shrinks its plan as long as the finding occurs, and repeats the smallest plan.
/// `shrink_for` replaces the usual time limit of shrinking. `tell` gets the number of smaller plans tried,
/// and the number of operations left.
pub fn reproduce_and_shrink<S: Subject>(
    subject: &S,
    first: &FirstFailure,
    shrink_for: Option<Duration>,
    interrupt: &Interrupt,
    tell: &mut dyn FnMut(u64, usize),
) -> Reproduction {
    let FirstFailure { plan, observed, .. } = first;
    let finding = match Finding::of(observed) {
        Some(finding) if finding.depends_on_plan(observed) => finding,
        _ => return Reproduction::default(),
    };
    if shrink_for.is_some_and(|limit| limit.is_zero()) {
        return Reproduction::default();
    }
    let mut search = Search {
        subject,
        interrupt,
        finding,
        failures: Vec::new(),
        refused: None,
    };
    if S::IS_DETERMINISTIC {
        let (shrunk, _) = search.shrink((plan, observed), shrink_for, tell);
        let smallest = subject.run(&shrunk.plan, Purpose::Repeat).ok();
        return Reproduction {
            smallest: smallest.map(|observed| (shrunk.plan, observed)),
            tries: shrunk.tries,
            ..Reproduction::default()
        };
    }
    // No run may take longer than the rest of its part.
    let limit = shrink_for.unwrap_or(MAX_SHRINK_TIME);
    // If the finding does not occur again, shrinking would only waste time.
    let mut runs = 0;
    let watch = Stopwatch::start();
    let again = interrupt.within(limit, || {
        while runs < REPEATS && !interrupt.is_raised() {
            if search.run(plan).is_some() {
                return true;
            }
            // A run that was cut off shows nothing.
            runs += u32::from(!interrupt.is_raised());
        }
        false
    });
    if !again {
        let failed = 0;
        return Reproduction {
            repeats: (!interrupt.is_raised() && runs > 0).then_some(Repeats { failed, runs }),
            notes: search.notes(),
            ..Reproduction::default()
        };
    }
    let shortest = limit.min(SHORTEST_SHRINKING);
    let left = limit.saturating_sub(watch.elapsed()).max(shortest);
    let (shrunk, smallest) =
        interrupt.within(left, || search.shrink((plan, observed), shrink_for, tell));
    let (shown, repeats) =
        interrupt.within(shortest.max(limit / 4), || search.repeat(&shrunk.plan));
    Reproduction {
        smallest: shown.map(|shown| (shrunk.plan, shown)).or(smallest),
        tries: shrunk.tries,
        repeats,
        notes: search.notes(),
    }
}

/// The search for a finding in further runs.
struct Search<'a, S> {
    subject: &'a S,
    interrupt: &'a Interrupt,
    finding: Finding,
    /// The failures of nodes in runs that did not show the finding, one of each kind.
    failures: Vec<NodeFailure>,
    /// The error that ended the search, if any.
    refused: Option<RunError>,
}

impl<S: Subject> Search<'_, S> {
    /// Runs a plan, and returns the run if it shows the finding.
    fn run(&mut self, plan: &Plan) -> Option<Observed> {
        if self.interrupt.is_raised() {
            return None;
        }
        match self.subject.run(plan, Purpose::Repeat) {
            Ok(again) if self.finding.shows_in(&again) => return Some(again),
            Ok(again) => {
                let failure = again.failure?;
                if self
                    .failures
                    .iter()
                    .all(|known| known.kind() != failure.kind())
                {
                    self.failures.push(failure);
                }
            }
            Err(error) => self.refused = Some(error),
        }
        None
    }

    /// Notes for the report on other failures.
    fn notes(self) -> Vec<String> {
        let failures = self.failures.into_iter();
        let failures = failures.map(|failure| format!("in a repeat, {failure}"));
        let refused = self.refused.filter(|error| *error != RunError::Interrupted);
        let refused = refused.map(|error| format!("in a repeat: {error}"));
        failures.chain(refused).collect()
    }

    /// Runs a plan several times. Returns a run that shows the finding, if there was one, and how often the
    /// finding occurred, unless every run was the same.
    fn repeat(&mut self, plan: &Plan) -> (Option<Observed>, Option<Repeats>) {
        let mut shown: Option<Observed> = None;
        let (mut failed, mut runs, mut alike) = (0, 0, true);
        let watch = Stopwatch::start();
        let finding = self.finding;
        let in_time = || finding.is_worth_time() || watch.elapsed() < REPEATING;
        while runs < REPEATS && in_time() && !self.interrupt.is_raised() {
            let again = self.run(plan);
            if again.is_none() && self.interrupt.is_raised() {
                // It was cut off, and shows nothing.
                break;
            }
            runs += 1;
            let Some(again) = again else {
                continue;
            };
            failed += 1;
            if let Some(shown) = &shown {
                alike &= again.trace == shown.trace
                    && again.judged.told.has_history_of(&*shown.judged.told);
            }
            shown = Some(again);
        }
        let always = failed == runs && alike;
        (
            shown,
            (!always && runs > 0).then_some(Repeats { failed, runs }),
        )
    }

    /// Shrinks a plan as long as the finding occurs. Returns the final result, and the smallest plan that
    /// showed the finding, with its run.
    fn shrink(
        &self,
        (plan, first): (&Plan, &Observed),
        shrink_for: Option<Duration>,
        tell: &mut dyn FnMut(u64, usize),
    ) -> (Shrunk, Option<(Plan, Observed)>) {
        let Self {
            subject,
            finding,
            interrupt,
            ..
        } = *self;
        let mut limit = ShrinkLimit::begin(shrink_for, finding.is_worth_time());
        let first = finding.sighting(plan, first).unwrap_or_default();
        let found = shrink(subject, finding, plan.clone(), &first, |tries, fewest| {
            let go_on = limit.go_on(tries, fewest) && !interrupt.is_raised();
            if go_on {
                tell(tries, fewest);
            }
            go_on
        });
        subject.end_of_shrinking();
        found
    }
}

/// Shrinks a plan as long as the finding occurs and `go_on` allows it, which gets the number of plans tried and
/// the fewest operations of a plan that showed the finding. Returns the final result and, since shrinking may be
/// interrupted, the smallest plan that showed the finding, with its run.
pub(super) fn shrink<S: Subject>(
    subject: &S,
    finding: Finding,
    plan: Plan,
    first: &ShrinkHints,
    mut go_on: impl FnMut(u64, usize) -> bool,
) -> (Shrunk, Option<(Plan, Observed)>) {
    let fewest = Cell::new(plan.operations());
    let mut smallest: Option<(Plan, Observed)> = None;
    let shrunk = plans::shrink(
        plan,
        first,
        |smaller| {
            let observed = subject.run(smaller, Purpose::Shrink).ok()?;
            let sighting = finding.sighting(smaller, &observed)?;
            fewest.set(fewest.get().min(smaller.operations()));
            let known = smallest.as_ref();
            if known.is_none_or(|(plan, _)| smaller.size() <= plan.size()) {
                smallest = Some((smaller.clone(), observed));
            }
            Some(sighting)
        },
        |tries| tries < MOST_TRIES && go_on(tries, fewest.get()),
    );
    (shrunk, smallest)
}
