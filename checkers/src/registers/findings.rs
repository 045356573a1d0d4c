//! Explains the findings of the register checkers.

use super::{
    history::{Action, OpId, RegisterHistory, RegisterOperation, Status, ValueId},
    verdict::{RegisterFinding, RegisterViolation, Start},
};
use crate::{
    display,
    explanation::{Explanation, kinds, time},
    relations::precedes,
};

/// Explains a violation.
pub(super) fn explain(history: &RegisterHistory, violation: &RegisterViolation) -> Explanation {
    let key = display::key(history.key_name(violation.key).as_str());
    Explainer {
        history,
        violation,
        key: &key,
    }
    .explain()
}

struct Explainer<'a> {
    history: &'a RegisterHistory,
    violation: &'a RegisterViolation,
    key: &'a str,
}

impl Explainer<'_> {
    #[expect(clippy::too_many_lines, reason = "an arm for each finding")]
    fn explain(&self) -> Explanation {
        let key = self.key;
        let describe = |op| self.history.describe(op);
        match self.violation.finding.what {
            RegisterFinding::NeverWritten { op, value, failed } => {
                self.never_written(op, value, failed)
            }
            RegisterFinding::BeforeItsWrite { op, write } => kinds::FUTURE_READ
                .explain(format!(
                    "{} before that value could be written",
                    self.observation(op)
                ))
                .with(format!(
                    "It had completed when {} was invoked",
                    describe(write)
                )),
            RegisterFinding::Circle { op } => kinds::FUTURE_READ.explain(format!(
                "{}, a value that can only be written after this operation",
                self.observation(op)
            )),
            RegisterFinding::ReplacedTwice {
                ops: [first, second],
            } => kinds::LOST_UPDATE
                .explain(format!(
                    "{} and {} both replaced the same value of key {key}",
                    self.client(first),
                    self.client(second)
                ))
                .with(format!(
                    "The value was written only once, so {} and {} cannot both succeed",
                    describe(first),
                    describe(second)
                )),
            RegisterFinding::Stale { op, gone_by } => self.stale(op, gone_by),
            RegisterFinding::CameBack {
                before,
                after,
                between: [first, second],
            } => self.stale(after, second).with_all(before.map(|before| {
                let value = self.history.observed(after);
                format!(
                    "The value {value} was written only once, and {} had completed before {} began",
                    describe(before),
                    describe(first)
                )
            })),
            RegisterFinding::Garbled { op, against: None } => kinds::GARBAGE_READ.explain(format!(
                "{}, which no sequence of the appends produces",
                self.observation(op)
            )),
            RegisterFinding::Garbled {
                op,
                against: Some(other),
            } => kinds::INCOMPATIBLE_ORDER.explain(format!(
                "{}, but {} saw these appends in another order",
                self.observation(op),
                self.client(other)
            )),
            RegisterFinding::Diverged {
                reads: [first, second],
            } => kinds::DIVERGENCE
                .explain(format!(
                    "final reads disagree on key {key} after all faults have healed"
                ))
                .with(format!(
                    "{} read {}, and {} read {}",
                    self.who(first),
                    self.observed(first),
                    self.who(second),
                    self.observed(second)
                )),
            RegisterFinding::LostUpdate {
                read,
                write,
                by,
                observed_by,
            } => {
                let old = self.observed(read);
                let is_swap = matches!(self.op(by).action, Action::CompareAndSet { .. });
                let how = match (write, observed_by) {
                    (Some(_), Some(_)) => Some("returned"),
                    (Some(_), None) if !is_swap => Some("acknowledged"),
                    _ => None,
                };
                kinds::LOST_WRITE
                    .explain(format!(
                        "the {} was acknowledged, but the final read of key {key} returns {old}",
                        self.request(by)
                    ))
                    .with_all(how.map(|how| {
                        format!(
                            "Its node had already {how} {old}, so the write replaced that value"
                        )
                    }))
            }
            RegisterFinding::TooOld {
                op,
                gone_by,
                age,
                most,
            } => self.stale(op, gone_by).with(format!(
                "That was {} before the read, and its client accepts {}",
                time(age),
                time(most)
            )),
            RegisterFinding::NoOrder { op } => self
                .contradicting_pair(op)
                .unwrap_or_else(|| self.no_order(op)),
        }
    }

    /// An operation that observed a value after `by` had shown that it was replaced.
    fn stale(&self, op: OpId, by: OpId) -> Explanation {
        let is_own = self.op(op).client == self.op(by).client;
        let after = match self.op(by).action {
            Action::Read(_) if is_own => format!("it had read {}", self.observed(by)),
            Action::Read(_) => format!("{} had read {}", self.client(by), self.observed(by)),
            Action::CompareAndSet { swapped: false, .. } => {
                format!("the {} was refused", self.request(by))
            }
            _ if is_own => format!("its own {} was acknowledged", self.request(by)),
            _ => format!(
                "{}'s {} was acknowledged",
                self.client(by),
                self.request(by)
            ),
        };
        let kind = match self.op(op).action {
            Action::Read(_) => kinds::STALE_READ,
            _ => kinds::LOST_UPDATE,
        };
        kind.explain(format!("{} after {after}", self.observation(op)))
    }

    /// A value that nothing wrote, or only a write that failed.
    fn never_written(&self, op: OpId, value: ValueId, failed: Option<OpId>) -> Explanation {
        let history = self.history;
        let observation = self.observation(op);
        if let Some(failed) = failed {
            return kinds::ABORTED_READ
                .explain(format!(
                    "{observation}, although its only write, by {}, failed",
                    self.client(failed)
                ))
                .with("If that write only timed out, it may have taken effect: record it as info");
        }
        let read = self.op(op);
        let is_refused_cas = |other: &RegisterOperation| {
            other.key == read.key
                && read.completed.is_none_or(|ended| other.invoked <= ended)
                && matches!(other.action, Action::CompareAndSet { new, swapped: false, .. } if new == value)
        };
        if let Some((cas, _)) = history.numbered().find(|(_, other)| is_refused_cas(other)) {
            return kinds::GARBAGE_READ
                .explain(format!("{observation}, which only a refused cas had sent"))
                .with(format!("That was {}", history.describe(cas)));
        }
        let likeness = |(op, write): (OpId, &RegisterOperation)| {
            let (Action::Write(written) | Action::CompareAndSet { new: written, .. }) =
                write.action
            else {
                return None;
            };
            if write.key != read.key || read.completed.is_some_and(|ended| ended < write.invoked) {
                return None;
            }
            let (value, written) = (history.value(value), history.value(written));
            if display::is_beginning(value, written) {
                let write = history.describe(op);
                return Some(format!("It is only the beginning of what {write} wrote"));
            }
            display::is_retyped(value, written).then(|| display::retyped(&history.describe(op)))
        };
        kinds::GARBAGE_READ
            .explain(format!("{observation}, which nobody wrote"))
            .with_all(history.numbered().find_map(likeness))
    }

    /// Evidence of which no order explains every response.
    fn no_order(&self, op: OpId) -> Explanation {
        let start = match self.violation.finding.start {
            Start::Initial => format!("starting from {}", self.value(self.history.tables.initial)),
            Start::Anything => "whatever the key held before".to_owned(),
        };
        if self.violation.evidence.len() == 1 {
            return kinds::NOT_LINEARIZABLE.explain(format!(
                "{}, which no order of the other operations explains",
                self.observation(op)
            ));
        }
        kinds::NOT_LINEARIZABLE
            .explain(format!(
                "no order of these {} operations on key {} explains their responses",
                self.violation.evidence.len(),
                self.key
            ))
            .with(format!(
                "Every order that respects real time fails at {}, {start}",
                self.history.describe(op)
            ))
    }

    /// The case that a single completed operation contradicts a later one.
    fn contradicting_pair(&self, op: OpId) -> Option<Explanation> {
        let finding = &self.violation.finding;
        let [first, last] = self.violation.evidence[..] else {
            return None;
        };
        if last != op {
            return None;
        }
        precedes(self.history, first, op)?;
        let is_certain = self.op(first).status == Status::Ok && !finding.optional.contains(&first);
        let held = match (self.op(first).action, self.op(op).action) {
            (Action::Read(Some(value)), Action::Read(_)) if finding.start == Start::Anything => {
                value
            }
            (
                Action::Write(value)
                | Action::CompareAndSet {
                    new: value,
                    swapped: true,
                    ..
                },
                _,
            ) if is_certain => value,
            _ => return None,
        };
        match self.op(op).action {
            // A write of the value that could come between them would be part of the evidence.
            Action::Read(Some(value))
            | Action::CompareAndSet {
                expected: value,
                swapped: true,
                ..
            } if value != held => Some(
                self.stale(op, first)
                    .with("No write in between can have restored that"),
            ),
            Action::CompareAndSet {
                expected,
                swapped: false,
                ..
            } if expected == held => Some(
                kinds::STALE_READ
                    .explain(format!(
                        "{}'s {} was refused, although key {} held {}",
                        self.client(op),
                        self.request(op),
                        self.key,
                        self.value(held)
                    ))
                    .with(format!(
                        "Nothing replaced that value after {}",
                        self.history.describe(first)
                    )),
            ),
            _ => None,
        }
    }

    fn op(&self, op: OpId) -> &RegisterOperation {
        &self.history.operations[op.at()]
    }

    fn client(&self, op: OpId) -> String {
        display::client(self.history.client_name(self.op(op).client))
    }

    /// `c1 at n2`
    fn who(&self, op: OpId) -> String {
        match self.history.nodes.get(self.op(op).node as usize) {
            Some(node) => format!("{} at {node}", self.client(op)),
            None => self.client(op),
        }
    }

    /// `write of "a"`
    fn request(&self, op: OpId) -> String {
        self.history.request(self.op(op))
    }

    fn value(&self, value: ValueId) -> String {
        match self.history.value(value) {
            value if value.is_null() => "no value".to_owned(),
            value => display::value(value),
        }
    }

    fn observed(&self, op: OpId) -> String {
        match self.op(op).action {
            Action::Read(Some(value))
            | Action::CompareAndSet {
                expected: value, ..
            } => self.value(value),
            _ => "its value".to_owned(),
        }
    }

    /// `c1 read "a" for key 0`
    fn observation(&self, op: OpId) -> String {
        let verb = match self.op(op).action {
            Action::Read(_) => " read",
            _ => "'s compare-and-set found",
        };
        format!(
            "{}{verb} {} for key {}",
            self.client(op),
            self.observed(op),
            self.key
        )
    }
}
