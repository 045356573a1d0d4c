//! Decides linearizability of registers from the definition, by trying all orders. For tests.
//!
//! It shares no code with the checker: the register holds JSON, and an order is built operation by
//! operation. An operation may come next if no remaining operation completed before it was invoked.
//! The cost is exponential, so it works only for a handful of operations of each key.

use serde_json::Value as Json;

use sibcheck_checkers::registers::{
    history::{Action, HistoryError, OpId, RegisterHistory, RegisterOperation, Status},
    verdict::{RegisterViolation, Start},
};

/// True when the operations of every key have a valid order.
///
/// # Errors
///
/// When the history contradicts itself.
pub fn linearizable(history: &RegisterHistory) -> Result<bool, HistoryError> {
    history.validate()?;
    let mut keys = (0..).take(history.keys.len());
    Ok(keys.all(|key| {
        let of_key = history
            .numbered()
            .filter(|(_, operation)| operation.key == key);
        let operations: Vec<OpId> = of_key.map(|(op, _)| op).collect();
        let start = vec![Some(history.value(history.tables.initial).clone())];
        Orders::new(history, &operations, &[], start).exist()
    }))
}

/// True when the evidence of a violation, taken by itself, has no valid order. Then the history has
/// none either.
pub fn proves(history: &RegisterHistory, violation: &RegisterViolation) -> bool {
    evidence_fails(history, violation, &violation.evidence)
}

/// True when these operations, a part of the evidence of a violation, have no valid order by
/// themselves.
pub fn evidence_fails<'h>(
    history: &'h RegisterHistory,
    violation: &'h RegisterViolation,
    operations: &[OpId],
) -> bool {
    let start = match violation.finding.start {
        Start::Initial => vec![Some(history.value(history.tables.initial).clone())],
        Start::Anything => {
            let mut start = vec![None];
            for value in &history.tables.values {
                if let Json::String(text) = value {
                    let ends = text.char_indices().map(|(end, _)| end);
                    start.extend(ends.map(|end| Some(Json::from(&text[..end]))));
                }
                start.push(Some(value.clone()));
            }
            start
        }
    };
    let mut orders = Orders::new(history, operations, &violation.finding.optional, start);
    orders.waived = &violation.finding.waived;
    !orders.exist()
}

/// The value of a register; `None` for a value that no operation can name.
type RegisterValue = Option<Json>;

struct Orders<'h> {
    history: &'h RegisterHistory,
    left: Vec<OpId>,
    optional: Vec<OpId>,
    start: Vec<RegisterValue>,
    /// Compare-and-sets that are treated as writes.
    waived: &'h [OpId],
}

impl<'h> Orders<'h> {
    fn new(
        history: &'h RegisterHistory,
        operations: &[OpId],
        optional: &[OpId],
        start: Vec<RegisterValue>,
    ) -> Self {
        let counts = |op: &&OpId| {
            let operation = &history.operations[op.at()];
            match operation.status {
                Status::Ok => true,
                Status::Fail => false,
                Status::Info => !matches!(operation.action, Action::Read(_)),
            }
        };
        Self {
            history,
            left: operations.iter().filter(counts).copied().collect(),
            optional: optional.to_vec(),
            start,
            waived: &[],
        }
    }

    fn exist(&self) -> bool {
        self.start
            .iter()
            .any(|held| self.completes(&mut self.left.clone(), held))
    }

    fn operation(&self, op: OpId) -> &'h RegisterOperation {
        &self.history.operations[op.at()]
    }

    /// True when the operation has to take effect.
    fn required(&self, op: OpId) -> bool {
        self.operation(op).status == Status::Ok && !self.optional.contains(&op)
    }

    fn completes(&self, left: &mut Vec<OpId>, held: &RegisterValue) -> bool {
        if !left.iter().any(|op| self.required(*op)) {
            return true;
        }
        for at in 0..left.len() {
            let op = left[at];
            let must_wait = left.iter().any(|other| {
                self.required(*other)
                    && self.operation(*other).completed < Some(self.operation(op).invoked)
            });
            if must_wait {
                continue;
            }
            if let Some(next) = self.after(held, op) {
                left.remove(at);
                let found = self.completes(left, &next);
                left.insert(at, op);
                if found {
                    return true;
                }
            }
        }
        false
    }

    /// The value after an operation; `None` if the operation is impossible at this point.
    fn after(&self, held: &RegisterValue, op: OpId) -> Option<RegisterValue> {
        let operation = self.operation(op);
        let value = |id| self.history.value(id).clone();
        let holds = |id| held.as_ref() == Some(self.history.value(id));
        match operation.action {
            Action::Read(None) => Some(held.clone()),
            Action::Read(Some(returned)) => holds(returned).then(|| held.clone()),
            Action::Write(written) => Some(Some(value(written))),
            Action::CompareAndSet {
                expected,
                swapped: false,
                ..
            } => (!holds(expected)).then(|| held.clone()),
            Action::CompareAndSet { expected, new, .. } => {
                (self.waived.contains(&op) || holds(expected)).then(|| Some(value(new)))
            }
            Action::Append(added) => Some(match (held, value(added)) {
                (Some(Json::Null), Json::String(added)) => Some(Json::String(added)),
                (Some(Json::String(text)), Json::String(added)) => {
                    Some(Json::String(text.clone() + &added))
                }
                _ => None,
            }),
        }
    }
}
