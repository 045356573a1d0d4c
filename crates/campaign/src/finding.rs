//! Decides whether another run has the same finding, and which of its steps are suspect.

use std::{
    borrow::Cow,
    collections::BTreeSet,
    mem::{Discriminant, discriminant},
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::Invariant;
use sibcheck_simulator::{
    plans::{self, LogPattern, Plan, ShrinkHints, StepPosition},
    runner::Stall,
};

use crate::{Breach, FailureKind, NodeFailure, ObservedRun};

/// The criterion by which another run has the same finding.
#[derive(Clone, Copy)]
pub(super) enum Finding<'a> {
    Violation(Option<Invariant>),
    Log(&'a LogPattern),
    Failure(FailureKind),
    Stall(Discriminant<Stall>),
}

impl<'a> Finding<'a> {
    pub(super) fn of(observed: &'a ObservedRun) -> Option<Self> {
        if observed.run.violates(None) {
            return Some(Self::Violation(observed.run.gravest()));
        }
        Some(match observed.breach.as_ref()? {
            Breach::Log(violation) => Self::Log(&violation.pattern),
            Breach::Stall(stall) => Self::Stall(discriminant(stall)),
            Breach::Node(failure) => Self::Failure(failure.kind()),
        })
    }

    /// Whether another plan may have another result.
    pub(super) fn depends_on_plan(self, observed: &ObservedRun) -> bool {
        match self {
            Self::Violation(_) | Self::Log(_) | Self::Stall(_) => true,
            Self::Failure(_) => !observed.fails_regardless_of_requests(),
        }
    }

    /// Whether the finding is worth many runs. A run in which a node fails may last until the node times out.
    pub(super) fn is_worth_many_runs(self) -> bool {
        !matches!(self, Self::Failure(_))
    }

    /// The plan with the finding's invariant, so that a program's run ends at that violation and at no other.
    pub(super) fn named_in(self, plan: &Plan) -> Cow<'_, Plan> {
        let mut plan = Cow::Borrowed(plan);
        if let Self::Violation(invariant) = self
            && plan.program.is_some()
        {
            plan.to_mut().violated = invariant.map(plans::InvariantName);
        }
        plan
    }

    pub(super) fn occurs_in(self, observed: &ObservedRun) -> bool {
        match self {
            Self::Violation(invariant) => observed.run.violates(invariant),
            Self::Failure(kind) => observed.node_failure().map(NodeFailure::kind) == Some(kind),
            Self::Log(pattern) => observed
                .log_violation()
                .is_some_and(|violation| violation.pattern == *pattern),
            Self::Stall(kind) => {
                matches!(&observed.breach, Some(Breach::Stall(stall)) if discriminant(stall) == kind)
            }
        }
    }

    /// Derives shrink hints from a run. Returns `None` if the finding does not occur in it.
    pub(super) fn shrink_hints(self, plan: &Plan, observed: &ObservedRun) -> Option<ShrinkHints> {
        if !self.occurs_in(observed) {
            return None;
        }
        Some(match self {
            Self::Violation(invariant) => observed.run.violation_hints(plan, invariant)?,
            Self::Log(_) => observed.run.shrink_hints(plan, last_steps(observed)),
            Self::Failure(_) | Self::Stall(_) => ShrinkHints {
                suspects: last_steps(observed),
                ..ShrinkHints::default()
            },
        })
    }
}

/// The sets of the last steps that began before a node failed: one, two, four and so on.
fn last_steps(observed: &ObservedRun) -> Vec<BTreeSet<StepPosition>> {
    let begun = &observed.run.record.steps;
    let counts = std::iter::successors(Some(1), |count| Some(count * 2));
    let counts = counts.take_while(|count| *count < begun.len());
    let counts = counts.chain([begun.len()]);
    counts
        .map(|count| begun[begun.len() - count..].iter().copied().gather())
        .collect()
}
