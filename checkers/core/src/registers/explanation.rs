//! Registers as an object: how they are judged and how their findings are described.

use std::io::{self, Write};

use serde_json::{Value as Json, json};

use super::{
    Budget,
    history::{Action, Clock, History, HistoryFault, OpId, Operation, Status, ValueId},
    verdict::{Figures, Finding, Start, Verdict, Violation},
    weaker::promised,
};
use crate::{
    claim::{Claim, Promise},
    explanation::{moment, time},
    object::{Numbers, Object},
    relations::{Link, Relation, precedes},
    shown,
    sorting::Order,
    verdict::{Invariant, Outcome},
};

impl Object for Action {
    type Fault = HistoryFault;

    const NAME: &'static str = "register";

    const INVARIANTS: &'static [Invariant] = &[
        Invariant::NoThinAir,
        Invariant::NoLostUpdate,
        Invariant::Convergence,
        Invariant::ReadYourWrites,
        Invariant::RegularReads,
        Invariant::Linearizability,
        Invariant::BoundedStaleness,
    ];

    const CLAIMS: &'static [Claim] = &super::CLAIMS;

    fn summary(claim: Claim) -> &'static str {
        match claim {
            Claim::Eventual => {
                "once faults have healed, all nodes agree on a value that was written and not replaced"
            }
            _ => claim.summary(),
        }
    }

    const USUAL_CLAIM: Claim = Claim::Linearizable;

    fn tested(promise: Promise) -> &'static [Invariant] {
        promised(promise.claim)
    }

    fn judge(history: &History, promise: Promise) -> Result<Verdict, HistoryFault> {
        super::judge_claim(history, promise.claim, Budget::default())
    }

    fn keeps(history: &History, verdict: &Verdict) -> Vec<Claim> {
        let violated = verdict.outcome == Outcome::Violated;
        let weaker = if violated && verdict.claim != Claim::Convergent {
            super::judge_weaker_claims(history)
        } else {
            return Vec::new();
        };
        let holding = weaker.holding().into_iter();
        holding.map(|verdict| verdict.claim).collect()
    }

    fn clock(history: &History) -> Clock {
        history.tables.clock
    }

    fn is_write(&self) -> bool {
        !matches!(self, Self::Read(_))
    }

    fn sentence(history: &History, violation: &Violation) -> String {
        sentence(history, violation)
    }

    fn told(history: &History, op: OpId) -> String {
        history.describe(op)
    }

    fn step(history: &History, op: OpId, _numbers: Numbers<'_>) -> String {
        let [asked, answered] = Self::exchange(history, op, &|_| None);
        let operation = &history.operations[op.at()];
        let done = operation.completed.map_or(String::new(), |completed| {
            format!(" {}", moment(history.tables.clock, completed))
        });
        match operation.status {
            Status::Info => format!("{asked} → {answered}"),
            Status::Ok | Status::Fail => format!("{asked} → {answered}{done}"),
        }
    }

    fn exchange(history: &History, op: OpId, _numbers: Numbers<'_>) -> [String; 2] {
        history.asked_and_answered(op)
    }

    fn expected(history: &History, violation: &Violation) -> Vec<(OpId, String)> {
        super::expected::expected(history, violation)
    }

    fn part(violation: &Violation, history: &History, op: OpId) -> &'static str {
        let answered = history.operations[op.at()].status == Status::Ok;
        if answered && violation.finding.optional.contains(&op) {
            " (may have taken effect before the others)"
        } else {
            ""
        }
    }

    fn links(history: &History, violation: &Violation) -> Vec<Link> {
        links(history, violation)
    }

    fn why_nothing_was_tested(_history: &History) -> &'static str {
        "no operation observed anything, so nothing was tested"
    }

    fn situations(history: &History, _verdict: &Verdict) -> Vec<(&'static str, u64)> {
        super::situations::of(history)
    }

    fn how_decided(verdict: &Verdict) -> Option<String> {
        let figures = &verdict.figures;
        let many = |count: u64| if count == 1 { "" } else { "s" };
        let zones = (figures.keys_by_zones > 0).then(|| {
            let count = figures.keys_by_zones;
            format!(
                "{count} register{} by zones, as values are unique",
                many(count)
            )
        });
        let search = (figures.keys_by_search > 0).then(|| {
            let (count, steps) = (figures.keys_by_search, figures.search_steps);
            format!(
                "{count} register{} by a search of {steps} steps",
                many(count)
            )
        });
        let parts: Vec<String> = zones.into_iter().chain(search).collect();
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    fn write_history(history: &History, writer: &mut dyn Write) -> io::Result<()> {
        crate::format::write_registers(history, writer)
    }

    fn figures_as_json(figures: &Figures) -> Option<Json> {
        Some(json!(figures))
    }
}

/// The links that the finding rests on: which operation saw what another wrote, and which one came
/// first in time.
fn links(history: &History, violation: &Violation) -> Vec<Link> {
    let in_time = |from: OpId, to: OpId| {
        let relation = precedes(history, from, to)?;
        Some(Link { from, to, relation })
    };
    let saw = |from: OpId, to: OpId| Link {
        from,
        to,
        relation: Relation::Visibility,
    };
    let mut links: Vec<Link> = match &violation.finding.what {
        Finding::BeforeItsWrite { op, write } => in_time(*op, *write)
            .into_iter()
            .chain([saw(*write, *op)])
            .collect(),
        Finding::Stale { op, gone_by }
        | Finding::TooOld { op, gone_by, .. }
        | Finding::LostUpdate {
            read: op,
            by: gone_by,
            ..
        } => in_time(*gone_by, *op).into_iter().collect(),
        Finding::CameBack {
            before,
            after,
            between: [first, second],
        } => {
            let before = before.and_then(|before| in_time(before, *first));
            before.into_iter().chain(in_time(*second, *after)).collect()
        }
        Finding::NeverWritten { .. }
        | Finding::ReplacedTwice { .. }
        | Finding::Circle { .. }
        | Finding::Garbled { .. }
        | Finding::Diverged { .. }
        | Finding::NoOrder { .. } => Vec::new(),
    };
    links.order_by_key(|link| (link.to, link.from));
    links
}

/// The finding in one sentence.
fn sentence(history: &History, violation: &Violation) -> String {
    let describe = |op: OpId| history.describe(op);
    let value = |op: OpId| history.observed(op);
    match &violation.finding.what {
        Finding::NeverWritten { op, value, failed } => never_written(history, *op, *value, *failed),
        Finding::BeforeItsWrite { op, write } => format!(
            "{} had completed before {} was invoked, without which it cannot have come about",
            describe(*op),
            describe(*write)
        ),
        Finding::ReplacedTwice {
            ops: [first, second],
        } => format!(
            "{} and {} each replaced the same value, which was written only once",
            describe(*first),
            describe(*second)
        ),
        Finding::Circle { op } => format!(
            "{} found a value that could only come about after it",
            describe(*op)
        ),
        Finding::Stale { op, gone_by } => format!(
            "{} found {}, which had been replaced: {} had completed before",
            describe(*op),
            value(*op),
            describe(*gone_by)
        ),
        Finding::Garbled { op, against: None } => format!(
            "{} found {}, which no appends to what was written can have made",
            describe(*op),
            value(*op)
        ),
        Finding::Garbled {
            op,
            against: Some(other),
        } => format!(
            "{} found {}, and {} found the same appends in another order",
            describe(*op),
            value(*op),
            describe(*other)
        ),
        Finding::CameBack {
            before,
            after,
            between,
        } => came_back(history, *before, *after, *between),
        Finding::Diverged { .. } | Finding::LostUpdate { .. } | Finding::TooOld { .. } => {
            weaker_sentence(history, &violation.finding.what)
        }
        Finding::NoOrder { op } => without_order_of_two(history, violation, *op)
            .unwrap_or_else(|| without_order(history, violation, *op)),
    }
}

/// The sentence for a value that nothing wrote, or only a write that failed.
fn never_written(history: &History, op: OpId, value: ValueId, failed: Option<OpId>) -> String {
    let found = history.value(value);
    let read = history.operations.get(op.at());
    let before = |write: &Operation| {
        read.is_some_and(|read| {
            write.key == read.key && read.completed.is_none_or(|ended| write.invoked <= ended)
        })
    };
    let cut_off = history.numbered().find(|(_, write)| match write.action {
        Action::Write(written) | Action::CompareAndSet { new: written, .. } => {
            before(write) && shown::is_beginning(found, history.value(written))
        }
        _ => false,
    });
    let why = match failed {
        None if let Some((write, _)) = cut_off => format!(
            "which is only the beginning of what {} wrote",
            history.describe(write)
        ),
        None => "which nothing wrote".to_owned(),
        Some(failed) => format!(
            "and the only write of it, {}, failed; if it only timed out, it may have taken effect: record it as info",
            history.describe(failed)
        ),
    };
    let value = shown::value(history.value(value));
    format!("{} found {value}, {why}", history.describe(op))
}

/// The sentence for a value that was found again although another one had replaced it. Without an operation `before`
/// that had found it or written it, it is the initial value.
fn came_back(
    history: &History,
    before: Option<OpId>,
    after: OpId,
    [first, second]: [OpId; 2],
) -> String {
    let value = history.observed(after);
    let found = format!("{} found {value}", history.describe(after));
    let other = format!("{} another value", shown(history, first, second));
    match before {
        Some(before) => format!(
            "{found}, which had been replaced: {other} after {}, and {value} was written only once",
            history.describe(before)
        ),
        None => format!("{found}, as at the start, although it had been replaced: {other}"),
    }
}

/// The sentence for evidence of which no order explains every answer.
fn without_order(history: &History, violation: &Violation, op: OpId) -> String {
    let start = match violation.finding.start {
        Start::Initial => format!(
            "beginning with {}",
            shown::value(history.value(history.tables.initial))
        ),
        Start::Anything => "whatever the key held before".to_owned(),
    };
    format!(
        "no order of these {} operations that respects real time gives each of them its answer, {start}; the first that fits into none is {}",
        violation.evidence.len(),
        history.describe(op)
    )
}

/// The sentence for a finding that only claims below linearizability have.
fn weaker_sentence(history: &History, finding: &Finding) -> String {
    match finding {
        Finding::Diverged {
            reads: [first, second],
        } => format!(
            "after all had settled, {} found {}, but {} found {}",
            history.describe_with_node(*first),
            history.observed(*first),
            history.describe_with_node(*second),
            history.observed(*second)
        ),
        Finding::LostUpdate {
            read,
            write,
            by,
            shown_by,
        } => {
            let swaps = matches!(
                history.operations[by.at()].action,
                Action::CompareAndSet { .. }
            );
            let (start, known) = match (write, shown_by) {
                (None, _) => (", as at the start", ""),
                (Some(_), Some(_)) => ("", " at a node that had returned it"),
                (Some(_), None) if swaps => ("", ""),
                (Some(_), None) => ("", " at the node that had acknowledged it"),
            };
            format!(
                "after all had settled, {} found {}{start}, although {} had replaced it{known}",
                history.describe_with_node(*read),
                history.observed(*read),
                history.describe_with_node(*by)
            )
        }
        Finding::TooOld {
            op,
            gone_by,
            age,
            most,
        } => format!(
            "{} found {}, which {} had replaced {} before, and its client accepts {}",
            history.describe(*op),
            history.observed(*op),
            history.describe(*gone_by),
            time(*age),
            time(*most)
        ),
        _ => String::new(),
    }
}

/// The sentence for the case that a single completed write contradicts a later operation.
fn without_order_of_two(history: &History, violation: &Violation, op: OpId) -> Option<String> {
    let [write, last] = violation.evidence[..] else {
        return None;
    };
    let [earlier, later] = [write, last].map(|op| &history.operations[op.at()]);
    let follows = last == op && precedes(history, write, op).is_some();
    let certain = earlier.status == Status::Ok && !violation.finding.optional.contains(&write);
    if let (Action::Read(Some(before)), Action::Read(Some(value))) = (earlier.action, later.action)
        && follows
        && before != value
        && violation.finding.start == Start::Anything
    {
        // A write of the value that could come between them would be part of the evidence.
        return Some(format!(
            "{} found {value}, which had been replaced: {} had completed before, and no write of {value} can have come between them",
            history.describe(op),
            history.describe(write),
            value = shown::value(history.value(value)),
        ));
    }
    let (Action::Write(written)
    | Action::CompareAndSet {
        new: written,
        swapped: true,
        ..
    }) = earlier.action
    else {
        return None;
    };
    if !follows || !certain {
        return None;
    }
    let [subject, before] = [op, write].map(|op| history.describe(op));
    let nothing = |value| {
        let value = shown::value(history.value(value));
        format!("{before} had completed before, and nothing between them wrote {value}")
    };
    match later.action {
        Action::Read(Some(value)) if value != written => {
            let returned = shown::value(history.value(value));
            Some(format!(
                "{subject} returned {returned}, but {}",
                nothing(value)
            ))
        }
        Action::CompareAndSet {
            expected,
            swapped: true,
            ..
        } if expected != written => Some(format!("{subject} succeeded, but {}", nothing(expected))),
        Action::CompareAndSet {
            expected,
            swapped: false,
            ..
        } if expected == written => Some(format!(
            "{subject} was refused, but {before} had completed before, and nothing between them replaced it"
        )),
        _ => None,
    }
}

fn shown(history: &History, first: OpId, second: OpId) -> String {
    if first == second {
        format!("{} shows", history.describe(first))
    } else {
        format!(
            "{} and {} show",
            history.describe(first),
            history.describe(second)
        )
    }
}

impl History {
    /// The value that an operation observed.
    pub(super) fn observed(&self, op: OpId) -> String {
        match self.operations[op.at()].action {
            Action::Read(Some(value))
            | Action::CompareAndSet {
                expected: value, ..
            } => shown::value(self.value(value)),
            Action::Read(None) | Action::Write(_) | Action::Append(_) => "its value".to_owned(),
        }
    }

    /// An operation as part of a sentence: `the read of 3 by c1 at 5 ns`.
    fn describe(&self, op: OpId) -> String {
        let operation = &self.operations[op.at()];
        let client = self.client_name(operation.client);
        let when = moment(self.tables.clock, operation.invoked);
        format!("{} by {client} {when}", self.asked(operation))
    }

    /// The same with the node that was asked: `the read of 3 by c1 at n2 at 5 ns`.
    fn describe_with_node(&self, op: OpId) -> String {
        let operation = &self.operations[op.at()];
        let client = self.client_name(operation.client);
        let node = self.nodes.get(operation.node as usize);
        let node = node.map_or_else(String::new, |node| format!(" at {node}"));
        let when = moment(self.tables.clock, operation.invoked);
        format!("{} by {client}{node} {when}", self.asked(operation))
    }

    fn asked(&self, operation: &Operation) -> String {
        let value = |id| shown::value(self.value(id));
        match operation.action {
            Action::Read(None) => "the read".to_owned(),
            Action::Read(Some(returned)) => format!("the read of {}", value(returned)),
            Action::Write(written) if self.value(written).is_null() => "the delete".to_owned(),
            Action::Write(written) => format!("the write of {}", value(written)),
            Action::CompareAndSet { expected, new, .. } => {
                format!(
                    "the compare-and-set from {} to {}",
                    value(expected),
                    value(new)
                )
            }
            Action::Append(added) => format!("the append of {}", value(added)),
        }
    }

    /// `read`, `ok 3`
    fn asked_and_answered(&self, op: OpId) -> [String; 2] {
        let operation = &self.operations[op.at()];
        let value = |id| shown::value(self.value(id));
        let asked = match operation.action {
            Action::Read(_) => "read".to_owned(),
            Action::Write(written) if self.value(written).is_null() => "delete".to_owned(),
            Action::Write(written) => format!("write {}", value(written)),
            Action::CompareAndSet { expected, new, .. } => {
                format!("compare {} and set {}", value(expected), value(new))
            }
            Action::Append(added) => format!("append {}", value(added)),
        };
        let answered = match (operation.status, operation.action) {
            (Status::Ok, Action::Read(Some(returned))) => format!("ok {}", value(returned)),
            (Status::Ok, Action::CompareAndSet { swapped: false, .. }) => "ok, refused".to_owned(),
            (Status::Ok, _) => "ok".to_owned(),
            (Status::Fail, _) => "failed".to_owned(),
            (Status::Info, _) => "unknown".to_owned(),
        };
        [asked, answered]
    }
}
