//! Runs the plans that a shrinker proposes, on several threads.

use std::ops::ControlFlow;

use sibcheck_checkers::Outcome;
use sibcheck_engine::pool;
use sibcheck_simulator::{
    plans::{Plan, ShrinkHints, ShrinkResult, Shrinker},
    simulation::FaultName,
};

use crate::{ObservedRun, Purpose, Subject, finding::Finding, threshold::PassedSizes};

/// The maximum number of plans that shrinking tries. With a fixed number, the result does not depend on the machine's
/// speed.
const MAX_SHRINK_ATTEMPTS: u64 = 20_000;

/// The result of a smaller plan.
enum Try {
    /// Its run has the finding.
    Fails(Box<(ShrinkHints, ObservedRun)>),
    /// Its run is valid.
    Passes,
    /// It was not run to its end, or has another result.
    Other,
}

/// Shrinks a plan as long as the finding occurs and `should_continue` returns true; it gets the number of plans tried
/// and the smallest failing one. Returns the final result and, since shrinking may be interrupted, the
/// smallest plan that reproduced the finding, with its run.
///
/// Further threads try the plans that come next if the first one passes. So the result does not depend on their number.
pub(crate) fn shrink<S: Subject>(
    subject: &S,
    finding: Finding<'_>,
    (plan, first): (Plan, &ShrinkHints),
    threads: usize,
    passed: &mut PassedSizes,
    mut should_continue: impl FnMut(u64, &Plan) -> bool,
) -> (ShrinkResult, Option<(Plan, ObservedRun)>) {
    let nodes = plan.nodes;
    let execute = |(): &mut (), smaller: &Plan| {
        // A smaller cluster has not promised to survive as many crashes.
        let has_outage = smaller.faults.iter().any(|fault| {
            fault.what.death().is_some()
                || fault.what.name().damages_files()
                || matches!(fault.what.name(), FaultName::Crash | FaultName::Stop)
        });
        if smaller.nodes < nodes && has_outage && subject.capabilities().max_down.is_some() {
            return Try::Other;
        }
        let Ok(observed) = subject.run(&finding.named_in(smaller), Purpose::Shrink) else {
            return Try::Other;
        };
        match finding.shrink_hints(smaller, &observed) {
            Some(hints) => Try::Fails(Box::new((hints, observed))),
            None if observed.outcome() == Outcome::Valid && !observed.is_finding() => Try::Passes,
            None => Try::Other,
        }
    };
    let mut shrinker = Shrinker::on(subject.capabilities().network, plan, first);
    let mut smallest: Option<(Plan, ObservedRun)> = None;
    let mut tries = 0;
    while tries < MAX_SHRINK_ATTEMPTS
        && should_continue(tries, shrinker.best())
        && shrinker.propose().is_some()
    {
        let mut ahead: Vec<Shrinker> = Vec::new();
        for _ in 1..threads {
            let mut next = ahead.last().unwrap_or(&shrinker).clone();
            if next.propose().is_some() {
                ahead.push(next);
            }
        }
        let plans = std::iter::once(&shrinker)
            .chain(&ahead)
            .map(Shrinker::current);
        let mut results = pool::map(
            plans,
            &mut vec![(); threads],
            execute,
            |result| match result {
                Try::Fails(_) => ControlFlow::Break(()),
                Try::Passes | Try::Other => ControlFlow::Continue(()),
            },
        );
        tries += results.len() as u64;
        for (tried, result) in std::iter::once(&shrinker).chain(&ahead).zip(&results) {
            if matches!(result, Try::Passes) {
                passed.0.extend(tried.proposed_count());
            }
        }
        ahead.truncate(results.len() - 1);
        shrinker = ahead.pop().unwrap_or(shrinker);
        if let Some(Try::Fails(failure)) = results.pop() {
            let (hints, observed) = *failure;
            let smaller = shrinker.current();
            if smallest
                .as_ref()
                .is_none_or(|(plan, _)| smaller.size() <= plan.size())
            {
                smallest = Some((smaller.clone(), observed));
            }
            shrinker.accept(&hints);
        }
    }
    let plan = shrinker.best().clone();
    (ShrinkResult { plan, tries }, smallest)
}
