//! What operations on registers should have found, in a few words beside each.

use super::{
    history::{Action, OpId, RegisterHistory},
    verdict::{RegisterFinding, RegisterViolation},
};
use crate::{display, relations::precedes};

/// What the answers that prove a violation should have been, by operation: what follows "it should".
pub(super) fn expected(
    history: &RegisterHistory,
    violation: &RegisterViolation,
) -> Vec<(OpId, String)> {
    let not = |op: OpId| format!("not find {}", history.observed(op));
    let value = |id| display::value(history.value(id));
    let (op, expectation) = match violation.finding.what {
        RegisterFinding::NeverWritten { op, value: id, .. } => {
            (op, format!("not find {}", value(id)))
        }
        RegisterFinding::BeforeItsWrite { op, .. } | RegisterFinding::Circle { op } => {
            (op, format!("{} yet", not(op)))
        }
        RegisterFinding::ReplacedTwice { ops: [_, second] } => {
            (second, "not find it any more".to_owned())
        }
        RegisterFinding::Stale { op, .. } | RegisterFinding::TooOld { op, .. } => {
            (op, format!("{} any more", not(op)))
        }
        RegisterFinding::Diverged { reads: [_, second] } => {
            (second, "agree with the other read".to_owned())
        }
        RegisterFinding::LostUpdate { read, by, .. } => {
            let later = left_by(history, by).map(|left| format!("find {left} or a later value"));
            (
                read,
                later.unwrap_or_else(|| format!("{} any more", not(read))),
            )
        }
        RegisterFinding::Garbled { op, .. } => (op, "find what the appends make".to_owned()),
        RegisterFinding::CameBack { after, between, .. } => {
            let later =
                left_by(history, between[1]).map(|left| format!("find {left} or a later value"));
            let expectation = later.unwrap_or_else(|| format!("{} any more", not(after)));
            (after, expectation)
        }
        RegisterFinding::NoOrder { op } => {
            let left = match violation.evidence[..] {
                [first, last] if last == op && precedes(history, first, last).is_some() => {
                    left_by(history, first)
                }
                _ => None,
            };
            let expectation = left.map(|left| format!("find {left}"));
            let no_order = || "fit into an order with the others".to_owned();
            (op, expectation.unwrap_or_else(no_order))
        }
    };
    vec![(op, expectation)]
}

/// The value that a register held when this operation had taken effect, where that is known.
fn left_by(history: &RegisterHistory, op: OpId) -> Option<String> {
    let value = match history.operations[op.at()].action {
        Action::Read(value) => value?,
        Action::Write(value)
        | Action::CompareAndSet {
            new: value,
            swapped: true,
            ..
        } => value,
        Action::CompareAndSet { swapped: false, .. } | Action::Append(_) => return None,
    };
    Some(display::value(history.value(value)))
}
