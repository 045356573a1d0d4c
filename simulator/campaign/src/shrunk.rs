//! Shrinks a failure, and finds out which assumptions its smallest plan still needs.

use std::time::Duration;

use sibcheck_base::interrupt::Interrupt;
use sibcheck_simulator::plans::{Guarantee, Plan};

use crate::{
    Assumptions, FirstFailure, Observed, Origin, Reproduction, Subject, reproduce::reproduce_with,
};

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
    /// What repeats it, if a search has generated it.
    pub origin: Option<Origin>,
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
            origin: None,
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
