//! The checkers beside the definitions.

use std::{collections::BTreeSet, fmt::Display};

use sibcheck_checkers::{
    Claim, History, Invariant, Promise, Verdict, Violation,
    format::write_history,
    judge,
    strongest::{Strongest, strongest},
};
use sibcheck_oracles::siblings::brute_force::ExpectedViolations;

use super::tally::verdicts;

pub(crate) fn lines(history: &History) -> String {
    let mut bytes = Vec::new();
    write_history(history, &mut bytes).expect("it can be written");
    String::from_utf8(bytes).expect("it is text")
}

/// A history under every claim, by the checkers and by the definitions.
pub(crate) struct Comparison {
    pub(crate) all_claims: Strongest,
    answers: ExpectedViolations,
}

/// Checks a history under every claim at once, and asks the definitions the same.
///
/// # Errors
///
/// Where they do not agree, with the history.
pub(crate) fn agree(history: &History) -> Result<Comparison, String> {
    let all_claims = strongest(history).map_err(|error| about(history, error))?;
    let answers = ExpectedViolations::of(history).map_err(|large| about(history, large))?;
    let comparison = Comparison {
        all_claims,
        answers,
    };
    for verdict in verdicts(&comparison.all_claims) {
        comparison.compare(history, verdict)?;
    }
    let all = comparison.all_claims.verdicts();
    let linearizable = all
        .iter()
        .filter(|verdict| verdict.claim == Claim::Linearizable)
        .all(|verdict| !verdict.violations.iter().any(refutes_order));
    let expected = comparison.answers.linearizable();
    if expected != Ok(linearizable) {
        let what = format!("linearizable: the checkers say {linearizable}, not {expected:?}");
        return Err(about(history, what));
    }
    Ok(comparison)
}

impl Comparison {
    /// Checks by one promise alone, which must not differ from checking by all of them at once.
    ///
    /// # Errors
    ///
    /// Where it does, or the definitions say something else, with the history.
    pub(crate) fn alone(&self, history: &History, promise: Promise) -> Result<(), String> {
        let alone = judge(history, promise).map_err(|error| about(history, error))?;
        self.compare(history, &alone)?;
        let mut among = verdicts(&self.all_claims);
        match among.find(|verdict| verdict.promise() == promise) {
            Some(verdict) if *verdict != alone => {
                Err(about(history, format!("alone {alone:?}, not {verdict:?}")))
            }
            _ => Ok(()),
        }
    }

    fn compare(&self, history: &History, verdict: &Verdict) -> Result<(), String> {
        let expected = self.answers.violations(verdict.promise());
        let expected = expected.map_err(|large| about(history, large))?;
        let violations = verdict.violations.iter();
        let found: BTreeSet<_> = violations.map(|v| (v.key, v.invariant)).collect();
        if found == expected {
            return Ok(());
        }
        let claim = verdict.claim;
        let what = format!("{claim}: the checkers say {found:?}, the definitions {expected:?}");
        Err(about(history, what))
    }
}

fn about(history: &History, what: impl Display) -> String {
    format!("{what}\n{}", lines(history))
}

/// Whether it leaves no order of operations that explains every answer.
fn refutes_order(violation: &Violation) -> bool {
    matches!(
        violation.invariant,
        Invariant::NoThinAir
            | Invariant::NoDuplicateSibling
            | Invariant::Dominance
            | Invariant::Linearizability
    )
}
