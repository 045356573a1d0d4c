//! Runs kept plans, and tells the failures of plans apart.
//!
//! After a kept plan come its unshrunk original and its neighbours. Searches, `replay` and `keep` all run them here, which
//! also decides whether a case is stale.

use std::{ops::ControlFlow, time::Duration};

use sibcheck_base::{outside::Outside, stopwatch::Stopwatch};
use sibcheck_checkers::{
    AnyCheckedHistory, Claim, Outcome,
    history::{FaultKind, FaultRecord, Status},
};
use sibcheck_engine::{FailureClass, Identity, Replay, pool};
use sibcheck_simulator::{
    plans::{Guarantee, Plan, Shape, Time, neighbours},
    runner::{Shortfall, Stall},
    simulation::FaultName,
};

use super::{Assumptions, Breach, CheckedRun, ObservedRun, Purpose, Repeats, RunError, Subject};

pub use crate::failure::NODE_FAILURE;

/// The anomalies of a history, which are the causes of its failure.
pub fn anomalies(checked: &dyn AnyCheckedHistory) -> Vec<String> {
    checked
        .violations()
        .iter()
        .map(|violation| violation.anomaly.name.to_owned())
        .collect()
}

/// The violated invariants, each once. They are the labels of a failure.
pub fn invariants(checked: &dyn AnyCheckedHistory) -> Vec<String> {
    let mut names: Vec<_> = checked
        .violations()
        .iter()
        .map(|violation| violation.invariant.name().to_owned())
        .collect();
    names.sort();
    names.dedup();
    names
}

/// The label of a program that cannot start, which a mark for the failure of a node must not excuse.
const FAILURE_AT_START: &str = "a failure at the start";

/// Whether a node has failed before the first request or fault.
fn has_failed_at_start(observed: &ObservedRun) -> bool {
    let mut faults = observed.run.record.faults.iter();
    observed.node_failure().is_some()
        && observed.run.operations().next().is_none()
        && faults.all(|fault| fault.began.is_none())
}

/// The identity of a failing run that needs no guess.
pub fn identity(observed: &ObservedRun) -> Identity {
    let checked = &*observed.run.history;
    let mut causes = anomalies(checked);
    let mut labels = invariants(checked);
    if let Some(breach) = &observed.breach {
        let label = breach.label().to_owned();
        let pattern = breach
            .log_violation()
            .map(|violation| violation.pattern.to_string());
        causes.push(pattern.unwrap_or_else(|| label.clone()));
        labels.push(if has_failed_at_start(observed) {
            FAILURE_AT_START.to_owned()
        } else {
            label
        });
        // That is how `keep` marks it.
        labels.extend(observed.lacks_recovery().then(|| NODE_FAILURE.to_owned()));
    }
    Identity {
        class: if observed.is_violation() {
            FailureClass::Violation
        } else {
            FailureClass::Breakdown
        },
        causes,
        labels,
    }
}

/// The most that a subject is declared to promise. `None` leaves a part to each kept plan.
#[derive(Clone, Debug, Default)]
pub struct DeclaredBounds {
    /// The number of nodes.
    pub nodes: Option<u32>,
    /// The claim.
    pub claim: Option<Claim>,
    /// Whether reads at one node never go back.
    pub replica_monotonic: Option<bool>,
    /// The faults that it survives.
    pub faults: Option<Vec<FaultName>>,
}

impl DeclaredBounds {
    /// The declaration of exactly these bounds.
    pub fn of_bounds(shape: &Shape) -> Self {
        Self {
            nodes: Some(shape.nodes),
            claim: Some(shape.claim),
            replica_monotonic: Some(shape.replica_monotonic),
            faults: Some(shape.faults.clone()),
        }
    }

    /// What a plan demands beyond the declaration, if anything.
    fn excess_of(&self, plan: &Plan) -> Option<String> {
        if let Some(nodes) = self.nodes.filter(|nodes| plan.nodes > *nodes) {
            return Some(format!("it has more nodes than the declared {nodes}"));
        }
        if let Some(claim) = self
            .claim
            .filter(|claim| *claim != plan.claim && !claim.implies(plan.claim))
        {
            return Some(format!(
                "it has the claim {}, and {claim} is declared",
                plan.claim
            ));
        }
        if plan.replica_monotonic && self.replica_monotonic == Some(false) {
            return Some("it requires monotonic replicas, which are declined".to_owned());
        }
        let declared = self.faults.as_ref()?;
        let mut faults = plan.faults.iter().map(|fault| fault.what.name());
        let fault = faults.find(|fault| !is_implied(*fault, declared))?.name();
        Some(format!(
            "it has the fault {fault}, which is not among the declared ones"
        ))
    }
}

/// Whether a store that survives some faults survives this one. Shrinking replaces a fault that takes a node down by a milder
/// one.
fn is_implied(fault: FaultName, survived: &[FaultName]) -> bool {
    let mildest_first = [
        FaultName::Pause,
        FaultName::Stop,
        FaultName::Crash,
        FaultName::PowerLoss,
        FaultName::DiskLoss,
    ];
    let mut graver = mildest_first.iter().skip_while(|other| **other != fault);
    survived.contains(&fault) || graver.any(|graver| survived.contains(graver))
}

/// How often [`KeptPlan::reliability`] runs the plan itself.
const REPLAYS: usize = 3;

/// Measuring the reliability of a case starts no run after this time. It only gives advice, so the clock may end it.
pub const MAX_MEASURING_TIME: Duration = Duration::from_secs(10);

/// The most runs of a case on real servers, each of which takes many seconds.
const MAX_LONG_RUNS: usize = 3;

/// A kept plan, and the plans that are tried if it passes.
#[derive(Debug)]
pub struct KeptPlan {
    /// The plan.
    pub plan: Plan,
    /// The plan before shrinking, if it was kept.
    pub original: Option<Plan>,
    /// The label of its failure, if it is a known bug.
    pub known: Option<String>,
}

/// How a saved plan is replayed.
#[derive(Clone, Copy, Debug)]
pub struct Replaying {
    /// Whether only this plan is asked for, and not its whole case.
    pub is_alone: bool,
    /// The purpose of the plan's own run.
    pub purpose: Purpose,
    /// The number of threads for its variations.
    pub jobs: usize,
}

impl Replaying {
    /// The replay of a whole case on this many threads.
    pub const fn whole(jobs: usize) -> Self {
        Self {
            is_alone: false,
            purpose: Purpose::Search,
            jobs,
        }
    }
}

/// A run of a kept case.
#[derive(Debug)]
pub struct KeptRun {
    /// Which plan it had, unless that was the kept one itself.
    pub variant: Option<String>,
    /// That plan, with only the assumptions that a failure needs.
    pub plan: Plan,
    /// The run.
    pub observed: ObservedRun,
}

impl KeptRun {
    /// Whether it has failed without an undeclared promise.
    fn has_failed(&self) -> bool {
        self.observed.is_finding() && self.plan.setup.assumes.is_empty()
    }

    /// Why its failure proves nothing, if it needs an undeclared promise.
    fn condition(&self) -> Option<String> {
        let guarantee = self.plan.setup.assumes.first()?;
        let breach = self.observed.breach.as_ref();
        let label = breach.map_or_default(|breach| match breach {
            Breach::Stall(Stall::Unanswered(clause)) => {
                format!(": {}, since {}", breach.label(), Outside(clause))
            }
            breach => format!(": {}", breach.label()),
        });
        let remedy = match guarantee {
            Guarantee::PastDate => "; pass --date now",
            _ => "",
        };
        Some(format!(
            "fails only under {guarantee}, which no profile declares{label}{remedy}"
        ))
    }
}

/// How many runs of a case have failed.
#[derive(Clone, Copy, Debug)]
pub struct Reliability {
    /// Those of the plan itself.
    pub plan: Repeats,
    /// Those of its original and its neighbours.
    pub others: Repeats,
}

/// A plan to try, with its description unless it is the kept one.
type Variant = (Option<String>, Plan);

/// The first shortfall in the runs of a case, which begin with that of its plan. Only that run needs virtual time: the failure
/// was seen without the further faults of the original.
fn first_shortfall(all: &[KeptRun]) -> Option<&Shortfall> {
    let mut runs = all.iter().map(|run| &run.observed.run.record.shortfalls);
    let own = runs.next()?.first();
    own.or_else(|| runs.flatten().find(|shortfall| !shortfall.is_of_time()))
}

impl KeptPlan {
    /// A plan without an original.
    pub const fn new(plan: Plan, known: Option<String>) -> Self {
        Self {
            plan,
            original: None,
            known,
        }
    }

    /// Leaves out an original that demands more than is declared, and tells `on_left_out` why. Returns the result if the plan
    /// itself does.
    pub fn restrict<F>(
        &mut self,
        declared: &DeclaredBounds,
        on_left_out: impl FnOnce(String),
    ) -> Option<Replay<F>> {
        if let Some(why) = declared.excess_of(&self.plan) {
            return Some(Replay::Inconclusive(format!("not run, since {why}")));
        }
        on_left_out(declared.excess_of(self.original.as_ref()?)?);
        self.original = None;
        None
    }

    /// Whether such a replay runs more than the plan. One that is asked for alone may still miss its bug: any edit may move
    /// the preemption of a race, and other rules give another run.
    pub fn has_variations(&self, how: Replaying) -> bool {
        let Self { plan, .. } = self;
        let is_race = plan.setup.preempts_threads && plan.violated.is_some();
        !how.is_alone || plan.expect.is_none() && (is_race || plan.setup.had_other_rules)
    }

    /// The plan, the original and the neighbours.
    fn variants(&self, subject: &impl Subject) -> Vec<Variant> {
        let mut variants = vec![(None, self.plan.clone())];
        variants.extend(
            self.original
                .clone()
                .map(|plan| (Some("the original plan".to_owned()), plan)),
        );
        // The original may need guarantees that shrinking has removed.
        let original = self
            .original
            .as_ref()
            .filter(|original| original.setup.assumes == self.plan.setup.assumes);
        // The order of steps decides a scenario, and not their timing.
        if self.plan.is_scenario() {
            return variants;
        }
        for (name, mut plan) in neighbours(&self.plan, original) {
            plan.setup.clone_from(&self.plan.setup);
            variants.push((Some(name), plan));
        }
        variants.truncate(if subject.capabilities().has_long_runs() {
            MAX_LONG_RUNS
        } else {
            usize::MAX
        });
        variants
    }

    /// Runs variants until one `is_last`. The first runs alone, since the others rely on
    /// what it learns.
    fn run<S: Subject>(
        &self,
        subject: &S,
        variants: Vec<Variant>,
        Replaying { purpose, jobs, .. }: Replaying,
        is_last: impl Fn(&KeptRun) -> bool + Sync,
    ) -> Result<Vec<KeptRun>, RunError> {
        let execute = |(): &mut (), (variant, mut plan): Variant| {
            let purpose = variant.as_ref().map_or(purpose, |_| Purpose::Search);
            let observed = Assumptions::replay(subject, &mut plan, purpose)?;
            Ok(KeptRun {
                variant,
                plan,
                observed,
            })
        };
        let mut variants = variants.into_iter();
        let mut all = variants
            .next()
            .map(|first| execute(&mut (), first))
            .into_iter()
            .collect::<Result<Vec<_>, _>>()?;
        if !all.iter().any(&is_last) {
            let is_alone =
                self.plan.time == Time::Real || S::statistics(&subject.known()).was_in_real_time;
            let workers = &mut vec![(); if is_alone { 1 } else { jobs }];
            let check = |result: &Result<KeptRun, RunError>| match result {
                Ok(run) if !is_last(run) => ControlFlow::Continue(()),
                _ => ControlFlow::Break(()),
            };
            for result in pool::map(variants, workers, execute, check) {
                all.push(result?);
            }
        }
        Ok(all)
    }

    /// Runs the plan, then the original, then the neighbours, until one fails. A known bug has to fail under its label.
    /// Returns what came of it, with the run that has failed, or else that of the plan.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    pub fn replay(
        &self,
        subject: &impl Subject,
        how: Replaying,
    ) -> Result<(Replay<()>, KeptRun), RunError> {
        let variants = if self.has_variations(how) {
            self.variants(subject)
        } else {
            vec![(None, self.plan.clone())]
        };
        let known = self.known.as_ref().filter(|label| !label.is_empty());
        let is_wanted = |run: &KeptRun| {
            run.has_failed()
                && known.is_none_or(|label| identity(&run.observed).labels.contains(label))
        };
        let mut all = self.run(subject, variants, how, is_wanted)?;
        let failed = all.iter().position(is_wanted);
        let failed = failed.or_else(|| all.iter().position(KeptRun::has_failed));
        let runs: Vec<_> = all.iter().map(|run| &run.observed.run).collect();
        let replay = if failed.is_some() {
            Replay::Failed(())
        } else if let Some(shortfall) = first_shortfall(&all) {
            Replay::Untested(format!("not tested: {shortfall}"))
        } else if let Some(condition) = all.iter().find_map(KeptRun::condition) {
            Replay::Inconclusive(condition)
        } else if let Some(why) = why_stale(&self.plan, &runs, how.is_alone) {
            Replay::Stale(why.to_owned())
        } else {
            Replay::Passed
        };
        Ok((replay, all.swap_remove(failed.unwrap_or(0))))
    }

    /// Whether a run has the kind of failure that the plan was saved for: a violation, or else any failure once it has begun.
    fn fails_as_before(&self, KeptRun { plan, observed, .. }: &KeptRun) -> bool {
        if self.plan.violated.is_some() || self.plan.setup.violated_pattern.is_some() {
            return observed.is_violation();
        }
        let is_empty = plan.operations() == 0 && plan.faults.is_empty();
        observed.is_finding() && (is_empty || !has_failed_at_start(observed))
    }

    /// Runs the plan several times, and each of the others once, as far as there is time.
    ///
    /// # Errors
    ///
    /// As [`Subject::run`].
    pub fn reliability(
        &self,
        subject: &impl Subject,
        jobs: usize,
    ) -> Result<Reliability, RunError> {
        let mut variants = self.variants(subject);
        let again = if subject.capabilities().has_long_runs() {
            0
        } else {
            REPLAYS - 1
        };
        variants.splice(..0, vec![(None, self.plan.clone()); again]);
        let watch = Stopwatch::start();
        let all = self.run(subject, variants, Replaying::whole(jobs), |_| {
            watch.elapsed() > MAX_MEASURING_TIME
        })?;
        let count = |is_plan: bool| {
            let own = all.iter().filter(|run| run.variant.is_none() == is_plan);
            own.fold(Repeats { failed: 0, runs: 0 }, |count, run| Repeats {
                failed: count.failed + u32::from(self.fails_as_before(run)),
                runs: count.runs + 1,
            })
        };
        Ok(Reliability {
            plan: count(true),
            others: count(false),
        })
    }
}

/// Whether a fault has affected a run, or may have. A power loss counts even if all was synced, as it is once the bug is fixed.
pub fn has_effective_fault(run: &CheckedRun) -> bool {
    let is_effective = |fault: &FaultRecord| {
        fault.may_have_affected() || matches!(fault.kind, FaultKind::PowerLoss(_))
    };
    run.record.faults.iter().any(|fault| fault.affected() > 0)
        || run.history.metadata().faults.iter().any(is_effective)
}

/// Whether an internal fault of this kind has struck in a run.
fn has_struck(run: &CheckedRun, name: FaultName) -> bool {
    run.history
        .metadata()
        .faults
        .iter()
        .any(|fault| match fault.kind {
            FaultKind::DiskError(_) => name == FaultName::DiskError,
            FaultKind::Corruption(_) => name == FaultName::Corruption,
            FaultKind::Action(_) => name == FaultName::Actions,
            _ => false,
        })
}

/// Why the runs of a case prove nothing although none has failed, if they do not.
fn why_stale(plan: &Plan, runs: &[&CheckedRun], is_alone: bool) -> Option<&'static str> {
    let has_success = |run: &&CheckedRun| {
        run.operations()
            .take(run.record.planned)
            .any(|operation| operation.status == Status::Ok)
    };
    let has_verdict = |run: &&CheckedRun| {
        run.history.verdict().outcome == Outcome::Valid && plan.setup.violated_pattern.is_none()
            || run.has_retested(plan)
    };
    let has_internal_faults = |run: &&CheckedRun| {
        let names = plan.faults.iter().map(|fault| fault.what.name());
        names
            .filter(|name| name.is_internal())
            .all(|name| has_struck(run, name))
    };
    // After a fix, a fault may well miss the messages of a single run.
    let needs_faults =
        !is_alone && !plan.faults.is_empty() && !plan.is_scenario() && !plan.setup.idle_faults;
    if plan.setup.violated_pattern.is_none()
        && plan.operations() > 0
        && !runs.iter().any(has_success)
    {
        Some("no request succeeds")
    } else if !runs.iter().any(has_internal_faults) {
        Some("its disk fault or its action no longer happens")
    } else if runs.iter().all(|run| run.unused_fault(plan).is_some()) {
        Some("a fault of its scenario does not happen; replay names the line")
    } else if needs_faults && !runs.iter().copied().any(has_effective_fault) {
        Some("no fault touches a message, in the plan or in a variation")
    } else if runs.iter().any(has_verdict) {
        None
    } else if plan.setup.violated_pattern.is_some() {
        Some(
            "no request succeeds, or its pattern for logs no longer matches any line; if you reworded the lines, correct violated_pattern and log_patterns in the plan",
        )
    } else {
        Some("no run tests enough for a verdict")
    }
}
