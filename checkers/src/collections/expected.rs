//! What the answers of echoes, ids, sets, counters and logs should have been, in a few words beside each.

use super::{CollectionFinding, CollectionHistory};
use crate::{display, history::OpId};

/// What the answers that prove a finding should have been, by operation: what follows "it should".
pub(super) fn expected(
    history: &CollectionHistory,
    finding: &CollectionFinding,
) -> Vec<(OpId, String)> {
    let requested = |op: OpId| display::value(&history.operations[op.at()].action.request);
    let returned = |op: OpId| display::value(&history.operations[op.at()].action.response);
    let (op, expectation) = match *finding {
        CollectionFinding::Altered { op } => (op, format!("be {}", requested(op))),
        CollectionFinding::GivenTwice { ops: [_, second] } => (second, "be another id".to_owned()),
        CollectionFinding::FromNowhere {
            op, ref element, ..
        } => (op, format!("not have {}", display::value(element))),
        CollectionFinding::Repeated { op, write, sent } => {
            let times = if sent == 1 { "once" } else { "less often" };
            (op, format!("have {} {times}", requested(write)))
        }
        CollectionFinding::TakenAgain { op, write, .. } => {
            (op, format!("not get {} again", requested(write)))
        }
        CollectionFinding::CountedTwice { read, write } => {
            (read, format!("have {} once", requested(write)))
        }
        CollectionFinding::Missing { read, write, .. } => {
            (read, format!("have {}", requested(write)))
        }
        CollectionFinding::Vanished { read, write, .. } => {
            (read, format!("still have {}", requested(write)))
        }
        CollectionFinding::WrongSum {
            read,
            possible: [ref least, ref most],
        } if least == most => (read, format!("be {least}")),
        CollectionFinding::WrongSum {
            read,
            possible: [ref least, ref most],
        } => (read, format!("be between {least} and {most}")),
        CollectionFinding::Shrank { earlier, read } => {
            (read, format!("be {} or more", returned(earlier)))
        }
        CollectionFinding::TwoMessages {
            ops: [_, second], ..
        } if history.operations[second.at()].action.call.is_write() => {
            (second, "get another offset".to_owned())
        }
        CollectionFinding::TwoMessages {
            ops: [first, second],
            offset,
        } => {
            let expectation = format!(
                "have at offset {offset} what {} has",
                describe_observer(history, first)
            );
            (second, expectation)
        }
        CollectionFinding::WentBack { poll, offset } => {
            (poll, format!("not go back to offset {offset}"))
        }
        CollectionFinding::Skipped { poll, offset, .. } => (poll, format!("have offset {offset}")),
        CollectionFinding::NotCommitted { op, offset } => (op, format!("not have offset {offset}")),
        CollectionFinding::LowerId { earlier, later } => {
            (later, format!("be above {}", returned(earlier)))
        }
        CollectionFinding::OutOfOrder { earlier, later } => {
            (later, format!("get an offset above {}", returned(earlier)))
        }
    };
    vec![(op, expectation)]
}

/// The operation that showed something: `the poll of c1`.
fn describe_observer(history: &CollectionHistory, op: OpId) -> String {
    let operation = &history.operations[op.at()];
    let client = history.client_name(operation.client);
    format!("the {} of {client}", operation.action.call)
}
