//! Explains the findings about echoes, ids, sets, counters, queues and logs.

use super::{Action, Call, CollectionFinding, CollectionHistory, CollectionViolation, Model};
use crate::{
    display,
    explanation::{Explanation, kinds, moment},
    history::{Data, OpId, Status},
    verdict::Invariant,
};

/// Explains a violation.
pub(super) fn explain(history: &CollectionHistory, violation: &CollectionViolation) -> Explanation {
    let is_set = history.tables.model.is_set();
    let is_stricter = match violation.invariant {
        Invariant::NoRepeatedElement | Invariant::NoThinAir => is_set,
        invariant => invariant == Invariant::CommittedOffsets,
    };
    Explainer(history)
        .explain(&violation.finding)
        .stricter_than_maelstrom(is_stricter)
}

struct Explainer<'h>(&'h CollectionHistory);

impl Explainer<'_> {
    #[expect(clippy::too_many_lines, reason = "an arm for each finding")]
    fn explain(&self, finding: &CollectionFinding) -> Explanation {
        let name = |op| self.name(op);
        let returned = |op| self.returned(op);
        let sent = |op| self.request(op);
        let times = |sent| if sent == 1 { "once" } else { "less often" };
        match *finding {
            CollectionFinding::Altered { op } => kinds::ALTERED_ECHO.explain(format!(
                "the {} came back as {}",
                sent(op),
                returned(op)
            )),
            CollectionFinding::GivenTwice {
                ops: [first, second],
            } if name(first) == name(second) => kinds::DUPLICATE_ID.explain(format!(
                "{} got the id {} twice",
                name(first),
                returned(first)
            )),
            CollectionFinding::GivenTwice {
                ops: [first, second],
            } => kinds::DUPLICATE_ID.explain(format!(
                "{} and {} both got the id {}",
                name(first),
                name(second),
                returned(first)
            )),
            CollectionFinding::LowerId { earlier, later } => {
                kinds::ID_OUT_OF_ORDER.explain(format!(
                    "{} got the id {} after {} had got {}",
                    name(later),
                    returned(later),
                    name(earlier),
                    returned(earlier)
                ))
            }
            CollectionFinding::FromNowhere {
                op,
                ref element,
                sent,
            } => self.unexplained(op, element, sent),
            CollectionFinding::Repeated {
                op,
                write,
                sent: count,
            } => kinds::DUPLICATE_ELEMENT.explain(format!(
                "{} shows the {} several times, although it was sent {}",
                name(op),
                sent(write),
                times(count)
            )),
            CollectionFinding::TakenAgain {
                op, earlier, sent, ..
            } => kinds::DUPLICATE_ELEMENT
                .explain(format!(
                    "{} got {} again, although it was enqueued {}",
                    name(op),
                    returned(op),
                    times(sent)
                ))
                .with(format!(
                    "It had already gone to {}",
                    describe(self.0, earlier)
                )),
            CollectionFinding::Missing {
                read,
                write,
                seen_by,
            } => self.missing(read, write, seen_by),
            CollectionFinding::Vanished {
                earlier,
                read,
                write,
            } => kinds::NON_MONOTONIC_READ
                .explain(format!(
                    "{} lacks the {}, which the same node had returned before",
                    name(read),
                    sent(write)
                ))
                .with(format!(
                    "The earlier response is that of {}",
                    describe(self.0, earlier)
                )),
            CollectionFinding::WrongSum { read, ref possible } => self.wrong_sum(read, possible),
            CollectionFinding::CountedTwice { read, write } => kinds::WRONG_SUM.explain(format!(
                "{} returned {}, which counts the {} twice",
                name(read),
                returned(read),
                sent(write)
            )),
            CollectionFinding::Shrank { earlier, read } => {
                kinds::NON_MONOTONIC_READ.explain(format!(
                    "{} returned {} after the same node had returned {}",
                    name(read),
                    returned(read),
                    returned(earlier)
                ))
            }
            CollectionFinding::TwoMessages {
                ops: [first, second],
                offset,
            } => kinds::OFFSET_CONFLICT.explain(format!(
                "{} and {} have different messages at offset {offset}",
                name(first),
                name(second)
            )),
            CollectionFinding::WentBack { poll, offset } => {
                kinds::OFFSETS_OUT_OF_ORDER.explain(format!(
                    "{} returned offset {offset} after a later one, or below the requested one",
                    name(poll)
                ))
            }
            CollectionFinding::OutOfOrder { earlier, later } => kinds::OFFSETS_OUT_OF_ORDER
                .explain(format!(
                    "{} got offset {} after offset {} had been acknowledged",
                    name(later),
                    returned(later),
                    returned(earlier)
                )),
            CollectionFinding::Skipped {
                poll,
                offset,
                observed_by,
            } => kinds::SKIPPED_MESSAGE
                .explain(format!(
                    "{} returned later messages but not the one at offset {offset}",
                    name(poll)
                ))
                .with(format!(
                    "That message exists, as {} shows",
                    describe(self.0, observed_by)
                )),
            CollectionFinding::NotCommitted { op, offset } => {
                kinds::UNCOMMITTED_OFFSET.explain(format!(
                    "{} returned offset {offset}, which nobody had committed",
                    name(op)
                ))
            }
        }
    }

    /// An element that was returned although nobody had sent it by then.
    fn unexplained(&self, op: OpId, element: &Data, sent: Option<OpId>) -> Explanation {
        let returned = format!("{} returned {}", self.name(op), display::value(element));
        let Some(sent) = sent else {
            let element = element.to_json();
            let retyped = self.0.numbered().find(|(_, other)| {
                other.key == self.0.operations[op.at()].key
                    && display::is_retyped(&element, &other.action.request.to_json())
            });
            return kinds::GARBAGE_READ
                .explain(format!("{returned}, which nobody had sent"))
                .with_all(retyped.map(|(other, _)| display::retyped(&describe(self.0, other))));
        };
        let sending = &self.0.operations[sent.at()];
        let name = self.name(sent);
        if sending.status == Status::Fail {
            kinds::ABORTED_READ.explain(format!("{returned}, although {name} was refused"))
        } else if Some(sending.invoked) <= self.0.operations[op.at()].completed {
            kinds::GARBAGE_READ.explain(format!("{returned}, but {name} left another value there"))
        } else {
            kinds::FUTURE_READ.explain(format!("{returned} before {name} sent it"))
        }
    }

    /// A read that lacks what had been acknowledged, or returned by another read.
    fn missing(&self, read: OpId, write: OpId, seen_by: Option<OpId>) -> Explanation {
        let request = self.request(write);
        if self.0.tables.model == Model::Queue && seen_by.is_none() {
            return kinds::LOST_WRITE.explain(format!(
                "the {request} was acknowledged, but the queue was drained without it"
            ));
        }
        let kind = if self.0.operations[read.at()].action.last {
            kinds::LOST_WRITE
        } else {
            kinds::STALE_READ
        };
        let how = if seen_by.is_some() {
            "had been read"
        } else {
            "was acknowledged"
        };
        kind.explain(format!(
            "the {request} {how}, but {} lacks it",
            self.name(read)
        ))
        .with_all(seen_by.map(|earlier| {
            format!(
                "It took effect, since {} returned it",
                describe(self.0, earlier)
            )
        }))
    }

    fn wrong_sum(&self, read: OpId, [least, most]: &[String; 2]) -> Explanation {
        let returned = self.returned(read);
        let [sum, from, to] = [&returned, least, most].map(|text| text.parse::<i128>().ok());
        let possible = if least == most {
            format!("the sum was {least}")
        } else if (from..=to).contains(&sum) {
            "no possible combination of the adds has that sum".to_owned()
        } else {
            format!("the sum was between {least} and {most}")
        };
        kinds::WRONG_SUM.explain(format!(
            "{} returned {returned}, but {possible}",
            self.name(read)
        ))
    }

    /// `c1's poll at n2` or `the final read at n2`
    fn name(&self, op: OpId) -> String {
        let operation = &self.0.operations[op.at()];
        let call = operation.action.call;
        let node = self.0.nodes.get(operation.node as usize);
        let node = node.map_or(String::new(), |node| format!(" at {node}"));
        if operation.action.last && !operation.action.call.is_write() {
            format!("the final {call}{node}")
        } else {
            format!(
                "{}'s {call}{node}",
                display::client(self.0.client_name(operation.client))
            )
        }
    }

    /// `broadcast of 7`
    fn request(&self, op: OpId) -> String {
        let action = &self.0.operations[op.at()].action;
        format!("{} of {}", action.call, display::value(&action.request))
    }

    fn returned(&self, op: OpId) -> String {
        display::value(&self.0.operations[op.at()].action.response)
    }
}

/// An operation as part of a sentence: `the add of 3 by c1 at 5 ns`.
pub(super) fn describe(history: &CollectionHistory, op: OpId) -> String {
    let operation = &history.operations[op.at()];
    let Action { call, request, .. } = &operation.action;
    let of = match call {
        // Other tools do not always record where a poll was to begin.
        Call::Poll if super::fields(request).next().is_none() => String::new(),
        _ if request.is_null() => String::new(),
        _ => format!(" of {}", display::value(request)),
    };
    let client = display::client(history.client_name(operation.client));
    let node = history.nodes.get(operation.node as usize);
    let node = node.map_or(String::new(), |node| format!(" at {node}"));
    let when = moment(history.header.clock, operation.invoked);
    let last = final_prefix(&operation.action);
    format!("the {last}{call}{of} by {client}{node} {when}")
}

/// The word that marks a final read, with a space after it; empty for other operations.
pub(super) fn final_prefix(action: &Action) -> &'static str {
    if action.last && !action.call.is_write() {
        "final "
    } else {
        ""
    }
}
