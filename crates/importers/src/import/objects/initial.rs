//! Infers what registers held before the first event. Jepsen's histories do not say it.
//!
//! If 0 or an empty value is read before any write of that value begins, all keys start with it. This is not assumed if
//! the file has Maelstrom's errors.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::registers::history::{
    Action, Interner, RegisterHistory, RegisterOperation, Status, Time, ValueId,
};

use crate::import::Remark;

/// The most initial values that are tried by checking the history with each.
const MAX_CANDIDATES: usize = 8;

/// The value that an operation may have written.
const fn written(action: Action) -> Option<ValueId> {
    match action {
        Action::Write(value) | Action::CompareAndSet { new: value, .. } => Some(value),
        Action::Read(_) | Action::Append(_) => None,
    }
}

/// The operations that may have seen what their register held at first, since no write of it had completed when they
/// began, each with the value that it found.
fn early_observations(operations: &[RegisterOperation]) -> Vec<(&RegisterOperation, ValueId)> {
    let keys = operations.iter().map(|each| each.key as usize + 1);
    let mut replaced = vec![Time::MAX; keys.max().unwrap_or(0)];
    let mut early = Vec::new();
    // Operations are in the order of their invocations.
    for operation in operations.iter().filter(|each| each.status == Status::Ok) {
        let replaced = &mut replaced[operation.key as usize];
        match operation.action {
            Action::CompareAndSet { swapped: false, .. } => continue,
            Action::Read(Some(found))
            | Action::CompareAndSet {
                expected: found, ..
            } if *replaced >= operation.invoked => {
                early.push((operation, found));
            }
            _ => {}
        }
        if !matches!(operation.action, Action::Read(_)) {
            *replaced = operation.completed.unwrap_or(Time::MAX).min(*replaced);
        }
    }
    early
}

/// The early observations that ended before any write of their value began, even one that failed.
fn unwritten(operations: &[RegisterOperation]) -> Vec<(&RegisterOperation, ValueId)> {
    let mut early = early_observations(operations);
    let place = |operation: &RegisterOperation, value| (operation.key, value);
    let mut first_writes: BTreeMap<_, _> = early
        .iter()
        .map(|(operation, found)| (place(operation, *found), Time::MAX))
        .gather();
    // Compare-and-sets fail all the time.
    for operation in operations
        .iter()
        .filter(|each| each.status != Status::Fail || matches!(each.action, Action::Write(_)))
    {
        if let Some(first) = written(operation.action)
            .and_then(|value| first_writes.get_mut(&place(operation, value)))
        {
            *first = operation.invoked.min(*first);
        }
    }
    early.retain(|(operation, found)| {
        operation.completed < Some(first_writes[&place(operation, *found)])
    });
    early
}

/// The initial value of all registers, if only one empty value or 0 was found before any write of it.
pub(crate) fn infer(operations: &[RegisterOperation], names: &Interner) -> Option<ValueId> {
    let mut found: BTreeSet<ValueId> = unwritten(operations)
        .iter()
        .map(|(_, value)| *value)
        .gather();
    found.retain(|value| {
        ["null", "0", "0.0", "\"0\"", "\"\"", "[]", "{}"]
            .contains(&&*names.named(*value).to_string())
    });
    if found.len() == 1 {
        found.pop_first()
    } else {
        None
    }
}

/// Other values that the registers may have held at first. There are none if one was found empty.
fn candidates(history: &RegisterHistory) -> Vec<ValueId> {
    let found: BTreeSet<ValueId> = early_observations(&history.operations)
        .iter()
        .map(|(_, value)| *value)
        .gather();
    let initial = history.tables.initial;
    let is_open = |value: &ValueId| {
        *value != initial && !(found.contains(&initial) && history.value(initial).is_null())
    };
    found
        .iter()
        .copied()
        .filter(is_open)
        .take(MAX_CANDIDATES)
        .collect()
}

/// The remark with the assumed initial value and the other possible ones, if there are any.
pub(crate) fn remark(history: &RegisterHistory) -> Option<Remark> {
    let values = [history.tables.initial]
        .into_iter()
        .chain(candidates(history));
    let text = "the file does not show the initial value".to_owned();
    let mut remark = Remark::new(Remark::ASSUMED_INITIAL, "assumed", text);
    remark.values = values.map(|id| history.value(id).clone()).collect();
    (remark.values.len() > 1).then_some(remark)
}

/// Gives each register of an imported history the first value that was found in it before any write of that value.
pub(crate) fn preload(history: &mut RegisterHistory) {
    let found = unwritten(&history.operations).into_iter().rev();
    let found: BTreeMap<_, _> = found
        .map(|(operation, value)| (operation.key, value))
        .gather();
    let client = sibcheck_checkers::index::number(history.clients.len());
    history.clients.push("initially".into());
    let write = |(key, value)| RegisterOperation {
        client,
        node: 0,
        key,
        action: Action::Write(value),
        status: Status::Ok,
        invoked: 0,
        completed: Some(0),
    };
    history
        .operations
        .splice(0..0, found.into_iter().map(write));
}
