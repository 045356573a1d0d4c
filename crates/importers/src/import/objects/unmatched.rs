//! Keeps what can be checked of a key after a write whose context matches no response.
//!
//! It is unknown what that write replaces, so the history of its key ends where the write begins. Writes that have not
//! completed by then get an unknown outcome. Later reads are left out, unless they are wrong whatever was replaced: they
//! return a value more often than it was written.

use std::collections::BTreeMap;

use sibcheck_base::sorting::Gather as _;
use sibcheck_checkers::history::{Action, OpId, Operation, Read, Sources, Status};

/// How often each value occurs, by its JSON.
type ValueCounts = BTreeMap<String, usize>;

/// Ends the history of each of these keys at the invocation of its write.
pub(super) fn truncate(operations: &mut Vec<Operation>, unmatched: &BTreeMap<u32, OpId>) {
    if unmatched.is_empty() {
        return;
    }
    let ends: BTreeMap<u32, u64> = unmatched
        .iter()
        .map(|(key, write)| (*key, operations[write.at()].invoked))
        .gather();
    let mut written: BTreeMap<u32, ValueCounts> = BTreeMap::new();
    for operation in operations.iter() {
        if let Action::Write(write) = &operation.action
            && operation.status != Status::Fail
            && ends.contains_key(&operation.key)
        {
            let counts = written.entry(operation.key).or_default();
            *counts.entry(write.value.data.to_string()).or_default() += 1;
        }
    }
    let mut numbers = Vec::with_capacity(operations.len());
    let mut next = OpId(0);
    operations.retain_mut(|operation| {
        let is_kept = match (ends.get(&operation.key), written.get(&operation.key)) {
            (Some(end), Some(written)) => truncate_operation(operation, *end, written),
            _ => true,
        };
        numbers.push(next);
        next.0 += u32::from(is_kept);
        is_kept
    });
    for operation in operations {
        if let Action::Write(write) = &mut operation.action {
            let sources = write.sources.iter();
            write.sources = sources.map(|source| numbers[source.at()]).collect();
        }
    }
}

/// Removes from an operation what happened from `end` on. Returns whether anything is left to check.
fn truncate_operation(operation: &mut Operation, end: u64, written: &ValueCounts) -> bool {
    if operation.completed.is_some_and(|completed| completed < end) {
        return true;
    }
    match &mut operation.action {
        Action::Write(write) => {
            write.version = None;
            if operation.invoked >= end {
                write.sources = Sources::NONE;
                write.context = None;
            }
            if operation.status == Status::Ok {
                operation.status = Status::Info;
                operation.completed = None;
            }
            true
        }
        Action::Read(read) if has_unwritten_value(read, written) => {
            let mut siblings = read.siblings.to_vec();
            for sibling in &mut siblings {
                sibling.version = None;
            }
            read.siblings = siblings.into();
            read.context = None;
            true
        }
        Action::Read(_) => false,
    }
}

/// Whether a read returns a value more often than it was written.
fn has_unwritten_value(read: &Read, written: &ValueCounts) -> bool {
    let mut returned = ValueCounts::new();
    for sibling in read.siblings.iter().filter(|sibling| !sibling.tombstone) {
        *returned.entry(sibling.value.data.to_string()).or_default() += 1;
    }
    returned
        .iter()
        .any(|(value, times)| written.get(value).is_none_or(|writes| times > writes))
}
