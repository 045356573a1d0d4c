//! The verdict on a history, as cases and as their texts.

use sibcheck_base::numbers::count;
use sibcheck_checkers::{
    AnyCheckedHistory, Invariant, Promise, checked_history::ViolationRef, explanation::Moment,
};

use super::Case;
use crate::{human, levels::Levels, words::uncoloured};

/// The width of proofs in columns.
const WIDTH: usize = 100;

/// The most lines of a proof. One that was not shrunk may have hundreds.
const MAX_LINES: usize = 40;

/// The verdict with its proof, without colours.
pub(super) fn verdict(checked: &dyn AnyCheckedHistory) -> String {
    let text = uncoloured(&human::verdict(checked, WIDTH));
    let lines = text.lines().count();
    if lines <= MAX_LINES {
        return text;
    }
    let first: Vec<&str> = text.lines().take(MAX_LINES).collect();
    format!(
        "{}\n  and {}\n",
        first.join("\n"),
        count((lines - MAX_LINES) as u64, "more line")
    )
}

/// The claim, or the isolation levels that hold and fail if there was none.
pub(super) fn claim(name: &str, levels: Option<Levels>) -> String {
    let Some(levels) = levels else {
        return format!("claim {name}");
    };
    let rows = levels.rows().into_iter();
    rows.map(|(label, text)| format!("{label} {text}"))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The first violation in a sentence.
pub(super) fn headline(checked: &dyn AnyCheckedHistory) -> Option<String> {
    let violations = checked.violations();
    let lead = violations.get(checked.lead())?;
    Some(format!("{} ({})", lead.explanation(), lead.anomaly))
}

/// A violation as text: a sentence, the operations that prove it, and their relations.
pub(super) fn describe(violation: &ViolationRef<'_>) -> String {
    let explanation = violation.explanation();
    let timeline = violation.timeline();
    let mut lines = vec![explanation.to_string()];
    lines.extend(explanation.details);
    lines.extend(timeline.moments.iter().map(Moment::line));
    lines.extend(Some(timeline.links).filter(|links| !links.is_empty()));
    let cause = explanation.usual_cause;
    lines.extend((!cause.is_empty()).then(|| format!("Usual cause: {cause}")));
    lines.join("\n")
}

/// Cases for the invariants of a promise.
pub(super) fn invariants(
    promise: Promise,
    tests: impl Iterator<Item = (Invariant, u64)>,
    found: Option<&[ViolationRef<'_>]>,
) -> Vec<Case> {
    let of = |(invariant, times): (Invariant, u64)| {
        let name = invariant.name();
        let violations = found.into_iter().flatten();
        let of_invariant = violations.filter(|violation| violation.invariant == invariant);
        if let Some(first) = of_invariant.clone().next() {
            let name = first.anomaly.name;
            let all = of_invariant.map(describe).collect::<Vec<_>>().join("\n\n");
            return Case::violated(name, name, &all);
        }
        if found.is_some_and(|violations| !violations.is_empty()) {
            // The original run may have violated it, too.
            return Case::skipped(
                name,
                "the shrunk run does not violate it; the original run may have",
            );
        }
        if times == 0 {
            return Case::skipped(name, "no operation exercised it");
        }
        Case {
            tests: Some(times),
            ..Case::passed(name)
        }
    };
    let mut promised: Vec<_> = tests
        .filter(|(invariant, _)| promise.includes(*invariant))
        .collect();
    // An anomaly may refine an invariant whose tests are not counted.
    for violation in found.into_iter().flatten() {
        if promised
            .iter()
            .all(|(invariant, _)| *invariant != violation.invariant)
        {
            promised.push((violation.invariant, 0));
        }
    }
    promised.into_iter().map(of).collect()
}
