//! A run and the verdict on its history, for any workload.

use std::{
    any::Any,
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::{
    AnyCheckedHistory, CheckedHistory, Invariant, Object, Outcome, Verdict,
    checked_history::OperationSummary,
    collections,
    history::{Action, History, OpId, Operation, Status},
    transactions,
    verdict::{Reason, Unknown},
};
use sibcheck_simulator::{
    facts::Fact,
    plans::{Plan, ShrinkHints, StepPosition},
    runner::{RecordedRun, Run},
    scenario::text_of,
    simulation::{FaultKind, Nanos},
    workloads::{Dialect, Workload},
};

/// A run and the verdict on its history, for any workload.
#[derive(Clone, Debug)]
pub struct CheckedRun {
    /// The record of the run apart from its history.
    pub record: Run,
    /// The checked history: the history and its verdict.
    pub history: Arc<dyn AnyCheckedHistory>,
}

/// The reason why a run could not be checked.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RunError {
    /// An operating system call failed, or this program has a bug.
    #[error("{0}")]
    Machine(String),
    /// A node has failed since sibcheck did not let it change a file.
    #[error("{0}")]
    Refused(String),
    /// The run has failed, but may have begun with the state of another run.
    #[error("{0}")]
    OutsideState(String),
    /// This process was interrupted during the run.
    #[error("interrupted")]
    Interrupted,
}

/// Checks the recorded history of a plan's run.
///
/// # Errors
///
/// When the run was abandoned, or the history contradicts itself, which is a bug of sibcheck.
pub fn check_run<W: Workload>(
    plan: &Plan,
    RecordedRun { history, run }: RecordedRun<W::Object>,
) -> Result<CheckedRun, RunError> {
    if run.is_abandoned {
        return Err(RunError::Interrupted);
    }
    if let (Some(options), Some(calls)) = (plan.transactions(), W::as_calls(&history)) {
        let history = transactions::from_calls(calls, options.level(), options.is_store_task())
            .map_err(malformed_history_error)?;
        return check_history(plan, history, run);
    }
    check_history(plan, history, run)
}

fn malformed_history_error(error: impl fmt::Display) -> RunError {
    RunError::Machine(format!(
        "the recorded history is malformed, which is a bug in sibcheck: {error}"
    ))
}

/// Checks a history against the claim of a plan.
pub(crate) fn check_history<A: Object>(
    plan: &Plan,
    history: History<A>,
    run: Run,
) -> Result<CheckedRun, RunError> {
    let mut verdict = A::check(&history, plan.promise()).map_err(malformed_history_error)?;
    let has_written =
        |operation: &Operation<A>| operation.status == Status::Ok && operation.action.is_write();
    // A scenario tests what it says, and need not reach the situations that a search has to.
    if plan.is_scenario()
        && lacks_only_operations(verdict.outcome, &verdict.unknown)
        && history.operations.iter().any(has_written)
    {
        verdict.outcome = Outcome::Valid;
        verdict.unknown.clear();
    }
    let verdict = unknown_if_incomplete(verdict, &run);
    let history = Arc::new(history);
    let checked = Arc::new(CheckedHistory { history, verdict });
    Ok(CheckedRun {
        record: run,
        history: checked,
    })
}

/// Whether a verdict is unknown only because its history is too small.
fn lacks_only_operations(outcome: Outcome, unknown: &[Unknown]) -> bool {
    let is_of_size = |unknown: &Unknown| {
        matches!(
            unknown.reason,
            Reason::NothingTested | Reason::NotExercised { .. }
        )
    };
    outcome == Outcome::Unknown && unknown.iter().all(is_of_size)
}

/// Turns a valid verdict into an unknown one if the run was cut short, if the machine could not inject one of its faults, or if
/// it lost evidence. Violations stay.
fn unknown_if_incomplete<A: Object>(mut verdict: Verdict<A>, run: &Run) -> Verdict<A> {
    let early_end = match run.cut_short {
        _ if run.machine_was_busy => Some(Reason::BusyMachine),
        events => events.map(|events| Reason::CutShort { events }),
    };
    let shortfalls = run.shortfalls.iter().map(|shortfall| Reason::Shortfall {
        what: shortfall.to_string(),
    });
    for reason in shortfalls.chain(early_end) {
        if verdict.outcome == Outcome::Valid {
            verdict.outcome = Outcome::Unknown;
        }
        verdict.unknown.insert(0, Unknown { key: None, reason });
    }
    verdict
}

/// A write of a run.
#[derive(Clone, Copy, Debug)]
pub struct BegunWrite {
    /// The position of its key in the plan.
    pub key: u32,
    /// The length of its longest text.
    pub text_bytes: usize,
    /// Whether it has succeeded.
    pub is_acknowledged: bool,
}

impl CheckedRun {
    /// The history, if it is one of siblings.
    pub(super) fn siblings(&self) -> Option<&History> {
        Some(
            &(&*self.history as &dyn Any)
                .downcast_ref::<CheckedHistory<Action>>()?
                .history,
        )
    }

    /// Checks a run of siblings again, against the claim of another plan.
    pub(super) fn against(&self, plan: &Plan) -> Option<Self> {
        let mut history = self.siblings()?.clone();
        history.header.claim = Some(plan.claim);
        check_history(plan, history, self.record.clone()).ok()
    }

    /// The violated invariant that shrinking must preserve. Invariants about values come before
    /// those about clocks, so that the proof shows the damage to clients as well as its cause.
    pub fn gravest(&self) -> Option<Invariant> {
        let violations = self.history.violations();
        let mut violated = violations.iter().map(|violation| violation.invariant);
        let first = violated.clone().next();
        violated
            .find(|invariant| !invariant.is_of_clocks())
            .or(first)
    }

    /// True when this invariant is violated, or, for `None`, when any is.
    pub fn violates(&self, invariant: Option<Invariant>) -> bool {
        let violations = self.history.violations();
        let mut violated = violations.iter().map(|violation| violation.invariant);
        violated.any(|violated| invariant.is_none_or(|wanted| violated == wanted))
    }

    /// Whether the history had anything to which an invariant applies.
    pub fn has_exercised(&self, invariant: Invariant) -> bool {
        let mut counts = self.history.exercised().into_iter();
        counts.any(|(each, times)| each == invariant && times > 0)
    }

    /// Whether a run tested an invariant and found no violation, and lacks nothing but more operations for
    /// a verdict. All requests must have succeeded: a store that refuses some may hide the bug.
    pub fn has_tested(&self, invariant: Invariant) -> bool {
        let verdict = self.history.verdict();
        lacks_only_operations(verdict.outcome, verdict.unknown)
            && self.has_exercised(invariant)
            && self
                .operations()
                .all(|operation| operation.status == Status::Ok)
    }

    /// Whether a run without a finding has tested what its plan once violated: an invariant, or a pattern for logs.
    /// A store that refuses all requests may never reach the line that it once logged.
    pub fn has_retested(&self, plan: &Plan) -> bool {
        let has_served = plan.operations() == 0
            || self
                .operations()
                .any(|operation| operation.status == Status::Ok);
        has_served
            && self.record.shortfalls.is_empty()
            && self.record.facts.has(Fact::RetestedPattern)
            || plan
                .violated
                .is_some_and(|violated| self.has_tested(violated.0))
    }

    /// Removes from its plan the steps that it has not begun.
    pub(crate) fn keep_begun_steps(&self, plan: &mut Plan) {
        let reached = plan.steps_reached(self.record.steps.iter().copied());
        for (steps, reached) in plan.clients.iter_mut().zip(reached) {
            steps.truncate(reached);
        }
    }

    /// Whether a node has stopped at a line that the program need not read, so that the run proves nothing.
    pub fn has_unread_line(&self) -> bool {
        self.record.load_limit == Some(sibcheck_simulator::runner::LoadLimit::UnreadLine)
    }

    /// Whether no final read has failed.
    pub fn has_complete_final_reads(&self) -> bool {
        let mut final_reads = self.operations().skip(self.record.first_final_read);
        final_reads.all(|read| read.status == Status::Ok)
    }

    /// The writes that it has begun of its plan.
    pub fn writes(&self, plan: &Plan) -> impl Iterator<Item = BegunWrite> {
        let steps = self.record.steps.iter().zip(self.operations());
        let writes = steps.filter(|(_, operation)| operation.is_write);
        writes.map(|((client, step), operation)| {
            let step = &plan.clients[*client][*step];
            let values = step.act.values().into_iter();
            let texts = values.filter_map(|value| plan.values[value as usize].as_str());
            BegunWrite {
                key: step.key,
                text_bytes: texts.map(str::len).max().unwrap_or(0),
                is_acknowledged: operation.status == Status::Ok,
            }
        })
    }

    /// The lines of its plan, if that is a scenario.
    pub fn scenario(&self, plan: &Plan) -> Option<String> {
        text_of(plan, self.history.metadata().nodes)
    }

    /// The position of a fault of a scenario that has not happened, if any.
    pub fn unused_fault(&self, plan: &Plan) -> Option<usize> {
        let mut faults = plan.faults.iter().zip(&self.record.faults);
        let unused = faults.position(|(fault, effects)| {
            effects.began.is_none()
                || matches!(fault.what, FaultKind::Message(_)) && effects.messages == 0
        });
        unused.filter(|_| plan.is_scenario())
    }

    /// The operations of the history, final reads included.
    pub fn operations(&self) -> impl Iterator<Item = OperationSummary<'_>> {
        OpId::all(self.history.metadata().operation_count).map(|op| self.history.operation(op))
    }

    /// Derives shrink hints from this run: when each step ran, the steps in the evidence of a violation of this
    /// invariant, and those steps together with all that their contexts derive from. For `None`, any violation counts.
    /// Returns `None` when there is no such violation.
    pub fn violation_hints(
        &self,
        plan: &Plan,
        invariant: Option<Invariant>,
    ) -> Option<ShrinkHints> {
        let violations = self.history.violations();
        let violation = violations
            .iter()
            .find(|violation| invariant.is_none_or(|wanted| violation.invariant == wanted))?;
        let mut evidence: BTreeSet<OpId> = violation.evidence.iter().copied().gather();
        let steps = |evidence: &BTreeSet<OpId>| -> BTreeSet<StepPosition> {
            let step = |op: &OpId| self.record.steps.get(op.at()).copied();
            evidence.iter().filter_map(step).gather()
        };
        let evidence_steps = steps(&evidence);
        // The steps on the evidence's keys up to its last operation: of all clients, and of its clients only.
        let last = evidence.last().copied();
        let model = plan.program.as_ref().and_then(Dialect::model);
        let key = |op: &OpId| {
            // A history has all logs as one object, so only the plan tells them apart.
            if model.is_some_and(collections::Model::has_logs) {
                let (client, step) = self.record.steps.get(op.at())?;
                return Some(plan.clients.get(*client)?.get(*step)?.key);
            }
            Some(self.history.operation(*op).key)
        };
        let keys: BTreeSet<_> = evidence.iter().map(key).gather();
        let clients: BTreeSet<usize> = evidence_steps.iter().map(|(client, _)| *client).gather();
        let key_steps: BTreeSet<StepPosition> = OpId::all(self.record.steps.len())
            .take_while(|op| last.is_none_or(|last| *op <= last))
            .filter(|op| keys.contains(&key(op)))
            .filter_map(|op| self.record.steps.get(op.at()).copied())
            .gather();
        let client_steps = key_steps
            .iter()
            .copied()
            .filter(|step| clients.contains(&step.0));
        let client_steps: BTreeSet<StepPosition> = client_steps.gather();
        let mut stack: Vec<OpId> = evidence.iter().copied().collect();
        while let Some(op) = stack.pop() {
            let sources = self.history.operation(op).sources.iter();
            stack.extend(sources.filter(|source| evidence.insert(**source)));
        }
        let mut suspects = vec![evidence_steps, steps(&evidence), client_steps, key_steps];
        // Programs get few attempts. If the cause is on other keys, it is still before the end of the evidence.
        let prefix = last.and_then(|last| self.record.steps.get(..=last.at()));
        if plan.program.is_some() {
            suspects.extend(prefix.map(|steps| steps.iter().copied().gather()));
        }
        Some(self.shrink_hints(plan, suspects))
    }

    /// Completes the sets of suspect steps with when each step ran, and with the faults that had no effect.
    pub(super) fn shrink_hints(
        &self,
        plan: &Plan,
        suspects: Vec<BTreeSet<StepPosition>>,
    ) -> ShrinkHints {
        let mut times: BTreeMap<StepPosition, (Nanos, Nanos)> = BTreeMap::new();
        let mut with_write = BTreeSet::new();
        for (&step, operation) in self.record.steps.iter().zip(self.operations()) {
            let invoked = Nanos(operation.invoked);
            let completed = operation.completed.map_or(invoked + plan.timeout_ns, Nanos);
            // One step may be recorded as several operations. Its client does not wait for a read after its write.
            if operation.is_write || !with_write.contains(&step) {
                times.entry(step).or_insert((invoked, completed)).1 = completed;
            }
            with_write.extend(operation.is_write.then_some(step));
        }
        ShrinkHints {
            times,
            suspects,
            idle: (0..)
                .zip(&self.record.faults)
                .filter(|(_, fault)| fault.affected() == 0)
                .map(|(position, _)| position)
                .gather(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Purpose, Subject};
    use sibcheck_built_in::{AnyRecordedRun, run_store};
    use sibcheck_simulator::{
        nodes::StoreUnderTest,
        plans::{SeededChoices, Shape, generate},
        scenario::demands,
        workloads::{Dialect, Siblings},
    };
    use sibcheck_stores::Store;

    #[test]
    fn a_run_on_a_busy_machine_is_unknown_unless_it_has_a_violation() {
        for (store, outcome) in [
            (Store::DOTTED, Outcome::Unknown),
            (
                "faulty:last-writer-wins".parse().unwrap(),
                Outcome::Violated,
            ),
        ] {
            let shape = Shape::new(store);
            let plan = generate(&shape, &mut SeededChoices::new(1), String::new());
            let (AnyRecordedRun::Siblings(mut recorded), _) = run_store(store.into(), &plan, false)
            else {
                unreachable!("{store} has siblings");
            };
            recorded.run.machine_was_busy = true;
            let checked = check_run::<Siblings>(&plan, recorded)
                .expect("it can be checked")
                .history;
            assert_eq!(checked.verdict().outcome, outcome);
            let why = checked.why_briefly(&checked.verdict().unknown[0]);
            assert_eq!(why, "this machine was busy");
        }
    }

    /// The demands that an in-process store does not meet.
    fn unmet_demands(store: &str, nodes: u32) -> Vec<&'static str> {
        let store: Store = store.parse().unwrap();
        let mut unmet = Vec::new();
        for demand in demands(&Dialect::Vc, &Shape::of_program(Dialect::Vc, nodes)) {
            let plan = Plan {
                program: None,
                ..demand.plan.clone()
            };
            let checked = StoreUnderTest::from(store)
                .run(&plan, Purpose::Shrink)
                .unwrap()
                .run;
            let denied = demand.denied(&*checked.history).is_some();
            if denied || checked.history.verdict().outcome == Outcome::Violated {
                unmet.push(demand.what);
            }
        }
        unmet
    }

    #[test]
    fn correct_stores_meet_all_demands_and_faulty_ones_do_not() {
        for nodes in [1, 3] {
            assert_eq!(unmet_demands("versioned", nodes), [""; 0]);
            assert_eq!(unmet_demands("dotted", nodes), [""; 0]);
        }
        for faulty in ["last-writer-wins", "server-id-clock", "never-supersede"] {
            let unmet = unmet_demands(&format!("faulty:{faulty}"), 1);
            assert_ne!(unmet, [""; 0], "{faulty}");
        }
    }
}
