//! Registers as an object: how they are checked and how their findings are described.

use std::io::{self, Write};

use serde_json::{Value as Json, json};
use sibcheck_base::numbers::plural;

use super::{
    Budget,
    history::{Action, HistoryError, OpId, RegisterHistory, RegisterOperation, Status},
    verdict::{Figures, RegisterFinding, RegisterVerdict, RegisterViolation},
    weaker::promised,
};
use crate::{
    claim::{Claim, Promise},
    display,
    explanation::{Explanation, moment},
    figures::VerdictFigures,
    object::{Numbers, Object, ObjectInfo, ProofLine},
    relations::{Link, Relation, precedes},
    sorting::Order,
    verdict::{Invariant, Outcome},
};

impl Object for Action {
    type Error = HistoryError;

    const INVARIANTS: &'static [Invariant] = &[
        Invariant::NoThinAir,
        Invariant::NoLostUpdate,
        Invariant::Convergence,
        Invariant::ReadYourWrites,
        Invariant::RegularReads,
        Invariant::Linearizability,
        Invariant::BoundedStaleness,
    ];

    fn summary(claim: Claim) -> &'static str {
        match claim {
            Claim::Eventual => {
                "once faults have healed, all nodes agree on a value that was written and not replaced"
            }
            _ => claim.summary(),
        }
    }

    const DEFAULT_CLAIM: Claim = Claim::Linearizable;

    fn promised_invariants(promise: Promise) -> &'static [Invariant] {
        promised(promise.claim)
    }

    fn info(history: &RegisterHistory) -> ObjectInfo {
        ObjectInfo {
            name: "register",
            has_keys: true,
            invariants: Self::INVARIANTS,
            counted: &Invariant::OF_SIBLINGS,
            clock: history.header.clock,
        }
    }

    fn check(history: &RegisterHistory, promise: Promise) -> Result<RegisterVerdict, HistoryError> {
        super::check_claim(history, promise.claim, Budget::default())
    }

    fn keeps(history: &RegisterHistory, verdict: &RegisterVerdict) -> Vec<Claim> {
        let violated = verdict.outcome == Outcome::Violated;
        let weaker = if violated && verdict.claim != Claim::Convergent {
            super::check_weaker_claims(history)
        } else {
            return Vec::new();
        };
        let holding = weaker.holding().into_iter();
        holding.map(|verdict| verdict.claim).collect()
    }

    fn explain(history: &RegisterHistory, violation: &RegisterViolation) -> Explanation {
        super::findings::explain(history, violation)
    }

    fn describe(history: &RegisterHistory, op: OpId) -> String {
        history.describe(op)
    }

    fn step(history: &RegisterHistory, op: OpId, _numbers: Numbers<'_>) -> String {
        let [request, response] = Self::exchange(history, op, &|_| None);
        let operation = &history.operations[op.at()];
        let done = operation.completed.map_or(String::new(), |completed| {
            format!(" {}", moment(history.header.clock, completed))
        });
        match operation.status {
            Status::Info => format!("{request} → {response}"),
            Status::Ok | Status::Fail => format!("{request} → {response}{done}"),
        }
    }

    fn proof_line(
        history: &RegisterHistory,
        violation: &RegisterViolation,
        op: OpId,
        numbers: Numbers<'_>,
    ) -> ProofLine {
        let mut text = Self::step(history, op, numbers);
        let answered = history.operations[op.at()].status == Status::Ok;
        if answered && violation.finding.optional.contains(&op) {
            text += " (may have taken effect before the others)";
        }
        ProofLine { label: None, text }
    }

    fn exchange(history: &RegisterHistory, op: OpId, _numbers: Numbers<'_>) -> [String; 2] {
        history.request_and_response(op)
    }

    fn expected(history: &RegisterHistory, violation: &RegisterViolation) -> Vec<(OpId, String)> {
        super::expected::expected(history, violation)
    }

    fn links(history: &RegisterHistory, violation: &RegisterViolation) -> Vec<Link> {
        links(history, violation)
    }

    fn why_nothing_was_tested(_history: &RegisterHistory) -> &'static str {
        "no operation observed anything, so nothing was tested"
    }

    fn situations(
        history: &RegisterHistory,
        _verdict: &RegisterVerdict,
    ) -> Vec<(&'static str, u64)> {
        super::situations::of(history)
    }

    fn write_history(history: &RegisterHistory, writer: &mut dyn Write) -> io::Result<()> {
        crate::format::write_registers(history, writer)
    }
}

impl VerdictFigures for Figures {
    fn how_decided(&self) -> Option<String> {
        let zones = (self.keys_by_zones > 0).then(|| {
            let count = self.keys_by_zones;
            format!(
                "{count} register{} without a search, as values are unique",
                plural(count)
            )
        });
        let search = (self.keys_by_search > 0).then(|| {
            let count = self.keys_by_search;
            let steps = self.search_steps;
            format!(
                "{count} register{} by a search of {steps} steps",
                plural(count)
            )
        });
        let parts: Vec<String> = zones.into_iter().chain(search).collect();
        (!parts.is_empty()).then(|| parts.join(", "))
    }

    fn to_json(&self) -> Option<Json> {
        Some(json!(self))
    }
}

/// The links that the finding rests on: which operation saw what another wrote, and which one came
/// first in time.
fn links(history: &RegisterHistory, violation: &RegisterViolation) -> Vec<Link> {
    let in_time = |from: OpId, to: OpId| {
        let relation = precedes(history, from, to)?;
        Some(Link { from, to, relation })
    };
    let visibility = |from: OpId, to: OpId| Link {
        from,
        to,
        relation: Relation::Visibility,
    };
    let mut links: Vec<Link> = match &violation.finding.what {
        RegisterFinding::BeforeItsWrite { op, write } => in_time(*op, *write)
            .into_iter()
            .chain([visibility(*write, *op)])
            .collect(),
        RegisterFinding::Stale { op, gone_by }
        | RegisterFinding::TooOld { op, gone_by, .. }
        | RegisterFinding::LostUpdate {
            read: op,
            by: gone_by,
            ..
        } => in_time(*gone_by, *op).into_iter().collect(),
        RegisterFinding::CameBack {
            before,
            after,
            between: [first, second],
        } => {
            let before = before.and_then(|before| in_time(before, *first));
            before.into_iter().chain(in_time(*second, *after)).collect()
        }
        RegisterFinding::NeverWritten { .. }
        | RegisterFinding::ReplacedTwice { .. }
        | RegisterFinding::Circle { .. }
        | RegisterFinding::Garbled { .. }
        | RegisterFinding::Diverged { .. }
        | RegisterFinding::NoOrder { .. } => Vec::new(),
    };
    links.order_by_key(|link| (link.to, link.from));
    links
}

impl RegisterHistory {
    /// The value that an operation observed.
    pub(super) fn observed(&self, op: OpId) -> String {
        match self.operations[op.at()].action {
            Action::Read(Some(value))
            | Action::CompareAndSet {
                expected: value, ..
            } => display::value(self.value(value)),
            Action::Read(None) | Action::Write(_) | Action::Append(_) => "its value".to_owned(),
        }
    }

    /// An operation as part of a sentence: `the read of 3 by c1 at 5 ns`.
    pub(super) fn describe(&self, op: OpId) -> String {
        let operation = &self.operations[op.at()];
        let client = display::client(self.client_name(operation.client));
        let when = moment(self.header.clock, operation.invoked);
        format!("the {} by {client} {when}", self.request(operation))
    }

    /// `write of "a"`
    pub(super) fn request(&self, operation: &RegisterOperation) -> String {
        let value = |id| display::value(self.value(id));
        match operation.action {
            Action::Read(None) => "read".to_owned(),
            Action::Read(Some(returned)) => format!("read of {}", value(returned)),
            Action::Write(written) if self.value(written).is_null() => "delete".to_owned(),
            Action::Write(written) => format!("write of {}", value(written)),
            Action::CompareAndSet { expected, new, .. } => {
                format!("compare-and-set from {} to {}", value(expected), value(new))
            }
            Action::Append(added) => format!("append of {}", value(added)),
        }
    }

    /// `read`, `ok 3`
    fn request_and_response(&self, op: OpId) -> [String; 2] {
        let operation = &self.operations[op.at()];
        let value = |id| display::value(self.value(id));
        let request = match operation.action {
            Action::Read(_) => "read".to_owned(),
            Action::Write(written) if self.value(written).is_null() => "delete".to_owned(),
            Action::Write(written) => format!("write {}", value(written)),
            Action::CompareAndSet { expected, new, .. } => {
                format!("compare {} and set {}", value(expected), value(new))
            }
            Action::Append(added) => format!("append {}", value(added)),
        };
        let response = match (operation.status, operation.action) {
            (Status::Ok, Action::Read(Some(returned))) if self.value(returned).is_null() => {
                "ok, no value".to_owned()
            }
            (Status::Ok, Action::Read(Some(returned))) => format!("ok {}", value(returned)),
            (Status::Ok, Action::CompareAndSet { swapped: false, .. }) => "ok, refused".to_owned(),
            (Status::Ok, _) => "ok".to_owned(),
            (Status::Fail, _) => "failed".to_owned(),
            (Status::Info, _) => "unknown".to_owned(),
        };
        [request, response]
    }
}
