//! How operations and findings are described.

use std::io::{self, Write};

use super::{
    Action, Call, Finding, History, HistoryFault, Model, Verdict, Violation, sets, transactions,
};
use crate::{
    claim::{Claim, Promise},
    explanation::moment,
    history::{Clock, Data, OpId, Status, TimeNs},
    object::{Numbers, Object},
    relations::{Link, precedes},
    shown,
    verdict::Invariant,
};

/// Requests that were answered.
pub const ANSWERED: &str = "answered requests";
/// Reads that returned something.
pub const RETURNED: &str = "reads that returned something";
/// Reads at a different node than the last acknowledged write before them.
pub const ELSEWHERE: &str = "reads at another node than the last write before them";

/// Ends the sentence of a violation that Maelstrom lets pass.
const STRICTER: &str = " (Maelstrom does not check this)";

/// The word that marks a final read, with a space after it; empty for other operations.
fn final_prefix(action: &Action) -> &'static str {
    if action.last && !action.call.is_write() {
        "final "
    } else {
        ""
    }
}

impl Object for Action {
    type Fault = HistoryFault;

    const NAME: &'static str = "call";

    /// A log has keys, but they belong to what is asked.
    const HAS_KEYS: bool = false;

    const INVARIANTS: &'static [Invariant] = &[
        Invariant::NoThinAir,
        Invariant::NoLostUpdate,
        Invariant::RegularReads,
        Invariant::ReplicaMonotonicity,
        Invariant::UniqueIds,
        Invariant::NoRepeatedElement,
        Invariant::ExactSum,
        Invariant::StableOffsets,
        Invariant::CompletePolls,
        Invariant::CommittedOffsets,
        Invariant::StrictSerializability,
    ];

    fn has_keys(history: &History) -> bool {
        super::history::is_keyed(history)
    }

    fn name(history: &History) -> &'static str {
        history.tables.model.name()
    }

    fn invariants(history: &History) -> &'static [Invariant] {
        history.tables.model.invariants()
    }

    fn summary(claim: Claim) -> &'static str {
        match claim {
            Claim::Linearizable => "one order of all transactions explains every answer",
            Claim::Eventual => "nothing is lost or made up",
            other => other.summary(),
        }
    }

    fn counted(history: &History) -> &'static [Invariant] {
        Self::invariants(history)
    }

    fn judge(history: &History, promise: Promise) -> Result<Verdict, HistoryFault> {
        super::judge(history, promise)
    }

    fn clock(history: &History) -> Clock {
        history.tables.clock
    }

    fn is_write(&self) -> bool {
        self.call.is_write()
    }

    fn sentence(history: &History, violation: &Violation) -> String {
        let sentence = sentence(history, &violation.finding);
        let is_set = matches!(history.tables.model, Model::Broadcast | Model::GSet);
        match violation.invariant {
            Invariant::NoRepeatedElement | Invariant::NoThinAir if is_set => sentence + STRICTER,
            Invariant::CommittedOffsets => sentence + STRICTER,
            _ => sentence,
        }
    }

    fn told(history: &History, op: OpId) -> String {
        describe(history, op)
    }

    fn step(history: &History, op: OpId, numbers: Numbers<'_>) -> String {
        let [asked, returned] = Self::exchange(history, op, numbers);
        let completed = history.operations[op.at()].completed;
        let done = completed.map_or(String::new(), |completed| {
            format!(" {}", moment(history.tables.clock, completed))
        });
        format!("{asked} → {returned}{done}")
    }

    fn expected(history: &History, violation: &Violation) -> Vec<(OpId, String)> {
        super::expected::expected(history, &violation.finding)
    }

    fn exchange(history: &History, op: OpId, _numbers: Numbers<'_>) -> [String; 2] {
        let operation = &history.operations[op.at()];
        let Action {
            call,
            asked,
            answered,
            ..
        } = &operation.action;
        let value = |data| {
            let value = shown::value(data);
            format!(" {value}")
        };
        let asked = match call {
            Call::TxnExecute | Call::TxnRead => transactions::in_words(asked),
            _ if asked.is_null() && *call != Call::Echo => call.to_string(),
            _ => format!("{call}{}", value(asked)),
        };
        let returned = match operation.status {
            Status::Ok if answered.is_null() && *call == Call::Dequeue => "nothing".to_owned(),
            Status::Ok if answered.is_null() && call.is_write() => "ok".to_owned(),
            Status::Ok => format!("ok{}", value(answered)),
            Status::Fail => "failed".to_owned(),
            Status::Info => "unknown".to_owned(),
        };
        [
            final_prefix(&operation.action).to_owned() + &asked,
            returned,
        ]
    }

    fn links(history: &History, violation: &Violation) -> Vec<Link> {
        let pairs = violation.evidence.windows(2);
        let links = pairs.filter_map(|pair| {
            let (from, to) = (pair[0], pair[1]);
            let relation = precedes(history, from, to)?;
            Some(Link { from, to, relation })
        });
        links.take(crate::relations::MOST_OPERATIONS).collect()
    }

    fn why_nothing_was_tested(_history: &History) -> &'static str {
        "no request was answered that could show anything, so nothing was tested"
    }

    fn situations(history: &History, _verdict: &Verdict) -> Vec<(&'static str, u64)> {
        let (mut answered, mut returned, mut elsewhere, mut written_at) = (0, 0, 0, None);
        for operation in history
            .operations
            .iter()
            .filter(|op| op.status == Status::Ok)
        {
            answered += 1;
            if operation.action.call.is_write() {
                written_at = Some(operation.node);
                continue;
            }
            let something = match history.tables.model {
                Model::GCounter | Model::PnCounter => {
                    super::whole(&operation.action.answered) != Some(0)
                }
                Model::Kafka => crate::raw_json::Raw(&operation.action.answered.text())
                    .fields()
                    .next()
                    .is_some(),
                Model::Transactions => transactions::returned_something(operation),
                _ => sets::returned_something(operation),
            };
            returned += u64::from(something);
            elsewhere +=
                u64::from(something && written_at.is_some_and(|node| node != operation.node));
        }
        let shows_nothing = [Model::Echo, Model::UniqueIds, Model::Queue];
        if shows_nothing.contains(&history.tables.model) {
            return vec![(ANSWERED, answered)];
        }
        vec![
            (ANSWERED, answered),
            (RETURNED, returned),
            (ELSEWHERE, elsewhere),
        ]
    }

    fn delays(verdict: &Verdict) -> &[TimeNs] {
        &verdict.figures.delays
    }

    fn write_history(history: &History, writer: &mut dyn Write) -> io::Result<()> {
        crate::format::write_calls(history, writer)
    }
}

/// An operation as part of a sentence: `the add of 3 by c1 at 5 ns`.
fn describe(history: &History, op: OpId) -> String {
    let operation = &history.operations[op.at()];
    let Action { call, asked, .. } = &operation.action;
    let (call, of) = match call {
        Call::TxnExecute | Call::TxnRead => {
            let of = format!(" ({})", transactions::in_words(asked));
            ("transaction", of)
        }
        // Other tools do not always record where a poll was to begin.
        Call::Poll if super::fields(asked).next().is_none() => (call.name(), String::new()),
        _ if asked.is_null() => (call.name(), String::new()),
        _ => (call.name(), format!(" of {}", shown::value(asked))),
    };
    let client = history.client_name(operation.client);
    let node = history.nodes.get(operation.node as usize);
    let node = node.map_or(String::new(), |node| format!(" at {node}"));
    let when = moment(history.tables.clock, operation.invoked);
    let last = final_prefix(&operation.action);
    format!("the {last}{call}{of} by {client}{node} {when}")
}

/// What an operation returned.
fn returned(history: &History, op: OpId) -> String {
    shown::value(&history.operations[op.at()].action.answered)
}

/// The finding in one sentence.
fn sentence(history: &History, finding: &Finding) -> String {
    let describe = |op: &OpId| describe(history, *op);
    let returned = |op: &OpId| returned(history, *op);
    match finding {
        Finding::Altered { op } => format!("{} came back as {}", describe(op), returned(op)),
        Finding::GivenTwice {
            ops: [first, second],
        } => format!(
            "{} and {} both got the id {}",
            describe(first),
            describe(second),
            returned(first)
        ),
        Finding::FromNowhere { op, element, sent } => from_nowhere(history, *op, element, *sent),
        Finding::Repeated { op, write, sent } => {
            let times = if *sent == 1 { "once" } else { "less often" };
            format!(
                "{} shows what {} had sent more than once, and it was sent {times}",
                describe(op),
                describe(write)
            )
        }
        Finding::TakenAgain {
            op, earlier, sent, ..
        } => taken_again(history, [*op, *earlier], *sent),
        Finding::Missing {
            read,
            write,
            seen_by,
        } => missing(history, *read, *write, *seen_by),
        Finding::Vanished {
            earlier,
            read,
            write,
        } => format!(
            "{} lacks {}, which {} had returned at the same node",
            describe(read),
            describe(write),
            describe(earlier)
        ),
        Finding::WrongSum { read, possible } => wrong_sum(history, *read, possible),
        Finding::CountedTwice { read, write } => format!(
            "{} returned {}, which has {} twice",
            describe(read),
            returned(read),
            describe(write)
        ),
        Finding::Shrank { earlier, read } => format!(
            "{} returned {}, after {} had returned {} at the same node",
            describe(read),
            returned(read),
            describe(earlier),
            returned(earlier)
        ),
        Finding::HalfSeen {
            read,
            write,
            seen,
            missed,
        } => format!(
            "{} saw half of {}: what that one wrote to {}, and for {} what was there before",
            describe(read),
            describe(write),
            shown::key(seen),
            shown::key(missed)
        ),
        Finding::NoOrder {
            stuck,
            transactions: 1,
        } => format!(
            "{} returned {}, which contradicts what it does itself",
            describe(stuck),
            returned(stuck)
        ),
        Finding::NoOrder {
            stuck,
            transactions,
        } => format!(
            "{} returned {}, which no order of these {transactions} transactions explains",
            describe(stuck),
            returned(stuck)
        ),
        of_a_log => sentence_of_a_log(history, of_a_log),
    }
}

/// The sentence for something that was returned although nobody had sent it by then.
fn from_nowhere(history: &History, op: OpId, element: &Data, sent: Option<OpId>) -> String {
    let why = match sent {
        None => "which nobody had sent".to_owned(),
        Some(sent) => {
            let sending = describe(history, sent);
            match history.operations[sent.at()].status {
                Status::Fail => format!("but {sending} was refused"),
                _ if Some(history.operations[sent.at()].invoked)
                    <= history.operations[op.at()].completed =>
                {
                    format!("but {sending} left something else there")
                }
                Status::Ok | Status::Info => format!("but {sending} came later"),
            }
        }
    };
    let element = shown::value(element);
    format!("{} returned {element}, {why}", describe(history, op))
}

/// The sentence for an element that was taken out of a queue more often than it was put in.
fn taken_again(history: &History, [op, earlier]: [OpId; 2], sent: usize) -> String {
    let times = if sent == 1 { "once" } else { "less often" };
    let element = returned(history, op);
    let [op, earlier] = [op, earlier].map(|op| describe(history, op));
    format!("{op} got {element}, as {earlier} had, and it was put in {times}")
}

/// The sentence for a read that lacks what had been acknowledged, or returned by another read.
fn missing(history: &History, read: OpId, write: OpId, seen_by: Option<OpId>) -> String {
    let [reading, writing] = [read, write].map(|op| describe(history, op));
    match seen_by {
        None if history.tables.model == Model::Queue => format!(
            "{reading} found nothing more, but nobody got what {writing} had put in, although it had been acknowledged"
        ),
        None => {
            let returned = returned(history, read);
            format!(
                "{reading} returned {returned}, which lacks {writing}, although it had been acknowledged"
            )
        }
        Some(seen_by) => {
            let earlier = describe(history, seen_by);
            format!("{reading} lacks {writing}, although {earlier} had returned it")
        }
    }
}

/// The sentence for a sum that cannot have come about.
fn wrong_sum(history: &History, read: OpId, [least, most]: &[String; 2]) -> String {
    let returned = returned(history, read);
    let [sum, from, to] = [&returned, least, most].map(|text| text.parse::<i128>().ok());
    let possible = if least == most {
        format!("the sum was {least}")
    } else if (from..=to).contains(&sum) {
        "all acknowledged numbers and some of the others have no such sum".to_owned()
    } else {
        format!("the sum was between {least} and {most}")
    };
    let read = describe(history, read);
    format!("{read} returned {returned}, but {possible}")
}

/// The sentence for what can only be wrong with logs.
fn sentence_of_a_log(history: &History, finding: &Finding) -> String {
    let describe = |op: &OpId| describe(history, *op);
    let returned = |op: &OpId| returned(history, *op);
    match finding {
        Finding::TwoMessages {
            ops: [first, second],
            offset,
        } => format!(
            "{} and {} show different messages at offset {offset}",
            describe(first),
            describe(second)
        ),
        Finding::WentBack { poll, offset } => format!(
            "{} returned offset {offset} after a later one, or before the one that was asked for",
            describe(poll)
        ),
        Finding::Skipped {
            poll,
            offset,
            shown_by,
        } => format!(
            "{} went past offset {offset} without its message, which {} shows",
            describe(poll),
            describe(shown_by)
        ),
        Finding::NotCommitted { op, offset } => format!(
            "{} returned offset {offset}, which nobody had committed",
            describe(op)
        ),
        Finding::OutOfOrder { earlier, later } => format!(
            "{} got offset {}, below {} of {}, which had been acknowledged before",
            describe(later),
            returned(later),
            returned(earlier),
            describe(earlier)
        ),
        // The others have their sentences above.
        _ => String::new(),
    }
}
