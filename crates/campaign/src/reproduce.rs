//! Replays and shrinks a finding, from its first occurrence to the smallest run that reproduces it.
//!
//! A program may have timers, threads or randomness of its own, so a finding may never occur again. Replaying and
//! shrinking only add to the first failure. If no smaller run reproduces the finding, the first failure is reported.

use std::time::Duration;

use sibcheck_base::{interrupt::Interrupt, stopwatch::Stopwatch};
use sibcheck_checkers::history::FaultKind as Recorded;
use sibcheck_simulator::{
    plans::{Plan, ShrinkResult, Time},
    simulation::{FaultKind, Nanos},
    trace,
};

use super::{FirstFailure, MAX_SHRINK_TIME, ObservedRun, Purpose, RunError, ShrinkLimit, Subject};
use crate::{Breach, NodeFailure, finding::Finding, shrinking::shrink, threshold::PassedSizes};

/// The time for shrinking that is left however long the first replays took.
const MIN_SHRINK_TIME: Duration = Duration::from_secs(5);

/// The number of times that a failing plan is replayed to see whether it always fails.
const REPLAYS: u32 = 5;

/// How often a plan that has failed after short waits is run with the long wait, until it fails again.
const CONFIRMATIONS: u32 = 2;

/// How often a plan is shrunk at most. If the smallest plan was only late, the next pass waits as long as that has needed.
const MAX_SHRINK_PASSES: u32 = 2;

/// The time limit for replaying the failure of a node, which is replayed at least once.
const MAX_REPLAY_TIME: Duration = Duration::from_secs(2);

/// The default time limit for shrinking a plan for real servers. Replays of the smallest one get half as long.
const SERVER_TIME: Duration = Duration::from_secs(30);

/// The same in virtual time, where further tries keep helping.
const VIRTUAL_SERVER_TIME: Duration = Duration::from_mins(1);

/// A plan of up to this many operations is easy to read, so the report does not suggest shrinking it for longer.
const MAX_READABLE_OPERATIONS: usize = 10;

/// In the size of a plan, a fault counts like this many operations.
const FAULT_SIZE: usize = 5;

/// The results of replaying a failing plan.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Repeats {
    /// The number of runs that failed.
    pub failed: u32,
    /// The number of runs.
    pub runs: u32,
}

/// The results of replaying and shrinking.
#[derive(Debug, Default)]
pub struct Reproduction {
    /// The smallest plan that reproduces the finding, and its run.
    pub smallest: Option<(Plan, ObservedRun)>,
    /// The number of smaller plans tried.
    pub tries: u64,
    /// How often the finding occurred, unless every run was the same.
    pub repeats: Option<Repeats>,
    /// Notes for the report.
    pub notes: Vec<String>,
}

/// Replays a finding, shrinks its plan as long as the finding occurs, and replays the smallest plan. `shrink_for`
/// replaces the default time limit of shrinking. `progress` gets the number of smaller plans tried, and the number of
/// operations left. It uses up to `jobs` threads.
pub fn reproduce_and_shrink<S: Subject>(
    jobs: usize,
    subject: &S,
    first: &FirstFailure,
    shrink_for: Option<Duration>,
    interrupt: &Interrupt,
    progress: &mut dyn FnMut(u64, usize),
) -> Reproduction {
    let FirstFailure { plan, observed, .. } = first;
    let finding = match Finding::of(observed) {
        Some(finding) if finding.depends_on_plan(observed) => finding,
        _ => return Reproduction::default(),
    };
    if shrink_for.is_some_and(|limit| limit.is_zero()) {
        return Reproduction::default();
    }
    let mut reproducer = Reproducer {
        subject,
        interrupt,
        finding,
        // A try in process costs less than a thread, and those on the machine's clock would disturb each other.
        threads: if subject.capabilities().is_deterministic || plan.time != Time::Virtual {
            1
        } else {
            jobs.max(1)
        },
        breaches: Vec::new(),
        error: None,
        needs_more_time: false,
        threshold: None,
        purpose: Purpose::Repeat,
    };
    if subject.capabilities().is_deterministic {
        let (shrunk, _) = reproducer.shrink((plan, observed), shrink_for, progress);
        let smallest = subject.run(&shrunk.plan, Purpose::Repeat).ok();
        return Reproduction {
            smallest: smallest.map(|observed| (shrunk.plan, observed)),
            tries: shrunk.tries,
            notes: reproducer.notes(),
            ..Reproduction::default()
        };
    }
    if subject.capabilities().has_long_runs() {
        let usual = if plan.time == Time::Virtual {
            VIRTUAL_SERVER_TIME
        } else {
            SERVER_TIME
        };
        return reproducer.on_servers(first, shrink_for, usual, progress);
    }
    // No run may take longer than the time left for its phase.
    let limit = shrink_for.unwrap_or(MAX_SHRINK_TIME);
    if plan.time == Time::Virtual && observed.failed_wait().is_some() {
        reproducer.purpose = Purpose::Shrink;
    }
    // If the finding does not occur again, shrinking would only waste time.
    let mut runs = 0;
    let watch = Stopwatch::start();
    let mut cut = None;
    // A replay of a backlog would take the time of all smaller tries.
    let recurs = plan.has_backlog()
        || interrupt.within(limit, || {
            // This is all that a slow program may have time for.
            if let Some(part) = begun_part(plan, observed)
                && let Some(run) = reproducer.run(&part)
            {
                cut = Some((part, run));
                return true;
            }
            while runs < REPLAYS && !interrupt.is_raised() {
                if reproducer.run(plan).is_some() {
                    return true;
                }
                // An interrupted run does not count.
                runs += u32::from(!interrupt.is_raised());
            }
            false
        });
    if !recurs {
        let failed = 0;
        return Reproduction {
            repeats: (!interrupt.is_raised() && runs > 0).then_some(Repeats { failed, runs }),
            notes: reproducer.notes(),
            ..Reproduction::default()
        };
    }
    let (plan, observed) = cut
        .as_ref()
        .map_or((plan, observed), |(plan, observed)| (plan, observed));
    let min_time = limit.min(MIN_SHRINK_TIME);
    let left = limit.saturating_sub(watch.elapsed()).max(min_time);
    let limits = (left, min_time.max(limit / 4));
    let mut reproduction =
        reproducer.shrink_and_replay((plan, observed), shrink_for, limits, progress);
    reproduction.tries += u64::from(cut.is_some());
    let is_confirmed = reproducer.purpose == Purpose::Repeat;
    reproduction.smallest = reproduction.smallest.or(cut.filter(|_| is_confirmed));
    reproduction.notes.extend(reproducer.notes());
    reproduction
}

/// The plan without the steps that had not begun when its run ended, if there are any.
fn begun_part(plan: &Plan, observed: &ObservedRun) -> Option<Plan> {
    let mut part = plan.clone();
    observed.run.keep_begun_steps(&mut part);
    (part.operations() < plan.operations()).then_some(part)
}

/// The plan with each leader fault replaced by the fault of the node that it hit. Real servers elect another leader in each
/// run, while clients keep their nodes.
fn with_fixed_targets(plan: &Plan, observed: &ObservedRun) -> Plan {
    let mut plan = plan.clone();
    for (fault, record) in plan.faults.iter_mut().zip(&observed.run.record.faults) {
        let FaultKind::Leader(kind) = fault.what else {
            continue;
        };
        let mut recorded = observed.run.history.metadata().faults.iter();
        let recorded = recorded.find(|recorded| Some(Nanos(recorded.began)) == record.began);
        let is_target = |what: &FaultKind| match (what, recorded.map(|recorded| &recorded.kind)) {
            (FaultKind::Partition { cut, .. }, Some(Recorded::Partition(links))) => cut == links,
            (FaultKind::Pause { node }, Some(Recorded::Pause(hit)))
            | (FaultKind::Stop { node }, Some(Recorded::Stop(hit)))
            | (FaultKind::Crash { node }, Some(Recorded::Crash(hit))) => node == hit,
            _ => false,
        };
        let mut candidates = (0..plan.nodes).map(|node| kind.of(node, plan.nodes));
        if let Some(fixed) = candidates.find(is_target) {
            fault.what = fixed;
        }
    }
    plan
}

/// Tries to reproduce a finding in further runs.
struct Reproducer<'a, S> {
    subject: &'a S,
    interrupt: &'a Interrupt,
    finding: Finding<'a>,
    threads: usize,
    /// The breaches of runs that did not reproduce the finding, one of each kind.
    breaches: Vec<Breach>,
    /// The error that ended the search, if any.
    error: Option<RunError>,
    /// Whether shrinking reached its time limit while the plan was still large.
    needs_more_time: bool,
    /// A note on the size from which a backlog fails.
    threshold: Option<String>,
    /// The purpose of its replays. If they would each end with a long wait, they have a short one, and are confirmed once.
    purpose: Purpose,
}

impl<S: Subject> Reproducer<'_, S> {
    /// Shrinks and replays a plan for real servers. It is not replayed first, which would take the time of several excerpts.
    fn on_servers(
        mut self,
        FirstFailure { plan, observed, .. }: &FirstFailure,
        shrink_for: Option<Duration>,
        usual: Duration,
        progress: &mut dyn FnMut(u64, usize),
    ) -> Reproduction {
        let limit = shrink_for.unwrap_or(usual);
        let (interrupt, plan) = (self.interrupt, with_fixed_targets(plan, observed));
        let search = || self.shrink((&plan, observed), shrink_for, progress);
        let (shrunk, smallest) = interrupt.within(limit, search);
        let (replayed, repeats) = self.replay(&shrunk.plan, limit / 2);
        Reproduction {
            smallest: replayed.map(|run| (shrunk.plan, run)).or(smallest),
            tries: shrunk.tries,
            repeats,
            notes: self.notes(),
        }
    }

    /// Shrinks a plan and replays the smallest one, each within its time limit. After short waits, a run with the long wait has
    /// to confirm the result.
    fn shrink_and_replay(
        &mut self,
        first: (&Plan, &ObservedRun),
        shrink_for: Option<Duration>,
        (for_shrinking, for_replays): (Duration, Duration),
        progress: &mut dyn FnMut(u64, usize),
    ) -> Reproduction {
        let interrupt = self.interrupt;
        let mut result = Reproduction::default();
        for _ in 0..MAX_SHRINK_PASSES {
            let (ShrinkResult { plan, tries }, smallest) =
                interrupt.within(for_shrinking, || self.shrink(first, shrink_for, progress));
            result.tries += tries;
            let (replayed, repeats) =
                interrupt.within(for_replays, || self.replay(&plan, Duration::MAX));
            result.smallest = if self.purpose == Purpose::Repeat {
                replayed.map(|run| (plan, run)).or(smallest)
            } else {
                let confirmed =
                    (0..CONFIRMATIONS).find_map(|_| self.run_for(&plan, Purpose::Repeat));
                confirmed.map(|run| (plan, run))
            };
            if self.purpose == Purpose::Repeat || result.smallest.is_some() || interrupt.is_raised()
            {
                result.repeats = repeats;
                return result;
            }
        }
        let note = "not shrunk: the smaller plans passed after a longer wait";
        result.notes.push(note.to_owned());
        result
    }

    /// Runs a plan, and returns the run if it reproduces the finding.
    fn run(&mut self, plan: &Plan) -> Option<ObservedRun> {
        self.run_for(plan, self.purpose)
    }

    /// Like [`Reproducer::run`], for any purpose.
    fn run_for(&mut self, plan: &Plan, purpose: Purpose) -> Option<ObservedRun> {
        if self.interrupt.is_raised() {
            return None;
        }
        match self.subject.run(&self.finding.named_in(plan), purpose) {
            Ok(replayed) if self.finding.occurs_in(&replayed) => return Some(replayed),
            Ok(replayed) => {
                let breach = replayed.breach?;
                let kind = |breach: &Breach| {
                    (breach.label(), breach.node_failure().map(NodeFailure::kind))
                };
                if self
                    .breaches
                    .iter()
                    .all(|known| kind(known) != kind(&breach))
                {
                    self.breaches.push(breach);
                }
            }
            Err(error) => self.error = Some(error),
        }
        None
    }

    /// Formats the other failures, and advice on shrinking, as notes for the report.
    fn notes(self) -> Vec<String> {
        let breaches = self.breaches.into_iter();
        let breaches = breaches.map(|breach| format!("in a repeat, {breach}"));
        let error = self.error.filter(|error| *error != RunError::Interrupted);
        let error = error.map(|error| format!("in a repeat: {error}"));
        let advice = "shrinking ran out of time; for a smaller plan, raise --shrink-for";
        let advice = self.needs_more_time.then(|| advice.to_owned());
        self.threshold
            .into_iter()
            .chain(breaches)
            .chain(error)
            .chain(advice)
            .collect()
    }

    /// Runs a plan several times, but starts no run after `limit`. Returns a run that reproduces the finding, if there was
    /// one, and how often the finding occurred, unless every run was the same.
    fn replay(&mut self, plan: &Plan, limit: Duration) -> (Option<ObservedRun>, Option<Repeats>) {
        let mut reproduction: Option<ObservedRun> = None;
        let mut failed = 0;
        let mut runs = 0;
        let mut identical = true;
        let watch = Stopwatch::start();
        let limit = if self.finding.is_worth_many_runs() {
            limit
        } else {
            MAX_REPLAY_TIME
        };
        while runs < REPLAYS && watch.elapsed() < limit && !self.interrupt.is_raised() {
            let replayed = self.run(plan);
            if replayed.is_none() && self.interrupt.is_raised() {
                // An interrupted run does not count.
                break;
            }
            runs += 1;
            let Some(replayed) = replayed else {
                continue;
            };
            failed += 1;
            if let Some(reproduction) = &reproduction {
                identical &= trace::text(&replayed.trace) == trace::text(&reproduction.trace)
                    && replayed
                        .run
                        .history
                        .has_history_of(&*reproduction.run.history);
            }
            reproduction = Some(replayed);
        }
        let is_deterministic = failed == runs && identical && plan.time != Time::Real;
        (
            reproduction,
            (!is_deterministic && runs > 0).then_some(Repeats { failed, runs }),
        )
    }

    /// Shrinks a plan as long as the finding occurs. Returns the final result, and the smallest plan that reproduced
    /// the finding, with its run.
    fn shrink(
        &mut self,
        (plan, first): (&Plan, &ObservedRun),
        shrink_for: Option<Duration>,
        progress: &mut dyn FnMut(u64, usize),
    ) -> (ShrinkResult, Option<(Plan, ObservedRun)>) {
        let Self {
            subject,
            finding,
            interrupt,
            ..
        } = *self;
        let mut limit = ShrinkLimit::begin(shrink_for, finding.is_worth_many_runs());
        limit.are_attempts_cheap = subject.capabilities().is_deterministic;
        limit.has_own_deadline = subject.capabilities().has_long_runs();
        let first = finding.shrink_hints(plan, first).unwrap_or_default();
        let mut passed = PassedSizes::default();
        let (shrunk, smallest) = shrink(
            subject,
            finding,
            (plan.clone(), &first),
            self.threads,
            &mut passed,
            |tries, best| {
                let size = best.operations() + FAULT_SIZE * best.faults.len();
                let proceed = limit.should_continue(tries, size) && !interrupt.is_raised();
                if proceed {
                    progress(tries, best.operations());
                }
                proceed
            },
        );
        let is_past_deadline = interrupt.is_raised() && interrupt.signal().is_none();
        self.needs_more_time = (is_past_deadline || limit.has_expired(shrunk.tries))
            && shrunk.tries > 0
            && shrunk.plan.operations() > MAX_READABLE_OPERATIONS;
        self.threshold = passed.note(&shrunk.plan);
        subject.end_of_shrinking();
        // A run with a short wait proves nothing about nodes that may be late.
        let smallest = smallest.filter(|(_, run)| run.failed_wait().is_none());
        (shrunk, smallest)
    }
}
