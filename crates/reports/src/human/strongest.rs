//! Writes the strongest claims that hold for a history and the weakest that fail, with evidence.

use std::{
    fmt::{self, Write},
    sync::Arc,
};

use sibcheck_checkers::{
    CheckedHistory, History, Object, Outcome, Verdict, Violation, by_claim::ByClaim,
    strongest::Strongest,
};

use super::history::{Others, write_unknown, write_violations};

pub(super) fn write_strongest(
    out: &mut String,
    history: &Arc<History>,
    strongest: &Strongest,
    others: Others,
    width: usize,
) -> fmt::Result {
    write_claims(out, history, strongest.by_claim(), others, width)?;
    let switched = strongest.replica_monotonic();
    let backwards = what_it_adds(switched);
    let broken = !backwards.violations.is_empty();
    let word = match (broken, switched.outcome) {
        (true, _) => "no",
        (false, Outcome::Valid) => "yes",
        (false, _) => "undecided",
    };
    writeln!(out, "nodes never go backwards (replica-monotonic): {word}")?;
    write_violations(out, &with_history(history, backwards), "", others, width)
}

/// Writes the strongest claims that hold, the weakest that fail, and those that stay undecided.
pub(super) fn write_claims<A: Object>(
    out: &mut String,
    history: &Arc<History<A>>,
    verdicts: &ByClaim<A>,
    others: Others,
    width: usize,
) -> fmt::Result {
    let holding = verdicts.holding();
    if holding.is_empty() {
        let all_fail = verdicts.undecided().is_empty();
        let how = if all_fail {
            "holds"
        } else {
            "is known to hold"
        };
        writeln!(out, "no claim {how}")?;
    }
    for verdict in holding {
        writeln!(
            out,
            "holds: {} ({})",
            verdict.claim,
            A::summary(verdict.claim)
        )?;
    }
    for verdict in verdicts.failing() {
        writeln!(
            out,
            "fails: {} ({})",
            verdict.claim,
            A::summary(verdict.claim)
        )?;
        let checked = with_history(history, what_it_adds(verdict));
        write_violations(out, &checked, "", others, width)?;
    }
    let mut previous = String::new();
    for verdict in verdicts.undecided() {
        writeln!(out, "undecided: {}", verdict.claim)?;
        let mut reasons = String::new();
        write_unknown(&mut reasons, &with_history(history, verdict.clone()), width)?;
        if reasons != previous {
            out.push_str(&reasons);
        }
        previous = reasons;
    }
    Ok(())
}

fn with_history<A: Object>(history: &Arc<History<A>>, verdict: Verdict<A>) -> CheckedHistory<A> {
    CheckedHistory {
        history: Arc::clone(history),
        verdict,
    }
}

/// The verdict with only the violations of invariants that the claim adds to `eventual`.
fn what_it_adds<A: Object>(verdict: &Verdict<A>) -> Verdict<A> {
    let mut added = verdict.clone();
    let adds: Vec<_> = added.promise().adds().collect();
    let own = |violation: &Violation<A>| adds.contains(&violation.invariant);
    // Some objects have invariants of their own in its place.
    if added.violations.iter().any(own) {
        added.violations.retain(own);
    }
    added
}
