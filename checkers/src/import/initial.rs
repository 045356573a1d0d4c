//! Infers what registers held before the first event. Jepsen's histories do not say it.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value as Json;

use crate::{
    Claim, Outcome,
    registers::{
        Budget,
        history::{Action, History, Interner, Operation, Status, Time, ValueId},
        judge_claim,
    },
    shown,
};

/// The most initial values that are tried by judging the history with each.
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
fn early_observations(operations: &[Operation]) -> Vec<(&Operation, ValueId)> {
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
        if written(operation.action).is_some() {
            *replaced = operation.completed.unwrap_or(Time::MAX).min(*replaced);
        }
    }
    early
}

/// The initial value of all registers, and how it is shown.
///
/// A value that nothing in the file writes, and that was found early, was there at first. Where registers differ in it,
/// each gets a write of its own before all events; but if one was found empty, all were. Without such values, it is the
/// only one that was found before any write of it to that register was invoked.
pub(super) fn infer(operations: &mut Vec<Operation>, names: &mut Interner) -> (ValueId, String) {
    let null = names.value(&Json::Null);
    // What was appended to may have been there.
    let has_appends = operations
        .iter()
        .any(|each| matches!(each.action, Action::Append(_)));
    let early = early_observations(if has_appends { &[] } else { operations });
    let mut unwritten: BTreeSet<ValueId> = early.iter().map(|(_, found)| *found).collect();
    let mut first_writes: BTreeMap<(u32, ValueId), Time> = early
        .iter()
        .map(|(each, found)| ((each.key, *found), Time::MAX))
        .collect();
    for operation in &*operations {
        if let Some(value) = written(operation.action) {
            unwritten.remove(&value);
            if let Some(first) = first_writes.get_mut(&(operation.key, value))
                && operation.status != Status::Fail
            {
                *first = operation.invoked.min(*first);
            }
        }
    }
    // `None` where several values were found.
    let mut by_key: BTreeMap<u32, Option<ValueId>> = BTreeMap::new();
    for (operation, found) in early.iter().filter(|(_, found)| unwritten.contains(found)) {
        let initial = by_key.entry(operation.key).or_insert(Some(*found));
        *initial = initial.filter(|initial| initial == found);
    }
    let mut values: BTreeSet<ValueId> = by_key.values().flatten().copied().collect();
    if values.len() > 1 && !values.contains(&null) {
        let client = names.client("initially");
        let writes = by_key.into_iter().filter_map(|(key, value)| {
            Some(Operation {
                client,
                node: 0,
                key,
                action: Action::Write(value?),
                status: Status::Ok,
                invoked: 0,
                completed: Some(0),
            })
        });
        operations.splice(0..0, writes);
        return (
            null,
            "null, or what was found in them before any write,".to_owned(),
        );
    }
    if by_key.is_empty() {
        let is_before_writes = |(each, found): &&(&Operation, ValueId)| {
            each.completed < Some(first_writes[&(each.key, *found)])
        };
        values.extend(
            early
                .iter()
                .filter(is_before_writes)
                .map(|(_, found)| *found),
        );
    }
    let initial = values
        .first()
        .filter(|_| values.len() == 1)
        .map_or(null, |only| *only);
    (initial, shown::value(names.named(initial)))
}

/// If the history is not linearizable with empty registers, but is with a value that was found early, makes that the
/// initial value and returns true. [`infer`] misses it if a write of it was in progress whenever it was found.
pub(super) fn search(history: &mut History) -> bool {
    let empty = history.tables.initial;
    let early = early_observations(&history.operations);
    let candidates: BTreeSet<ValueId> = early.into_iter().map(|(_, found)| found).collect();
    let mut outcome_with = |initial| {
        history.tables.initial = initial;
        let verdict = judge_claim(history, Claim::Linearizable, Budget::default());
        verdict.ok().map(|verdict| verdict.outcome)
    };
    let is_found = (1..=MAX_CANDIDATES).contains(&candidates.len())
        && !candidates.contains(&empty)
        && outcome_with(empty) == Some(Outcome::Violated)
        && candidates
            .into_iter()
            .any(|value| outcome_with(value) == Some(Outcome::Valid));
    if !is_found {
        history.tables.initial = empty;
    }
    is_found
}
