//! Histories of other objects as transactions. Operations keep their numbers, clients, nodes and times.

use std::{collections::BTreeMap, sync::Arc};

use serde_json::Value as Json;

use super::{
    Builder, KeyTypeConflict, Level, RepeatedWrite, Transaction, TransactionHistory, check,
    check_with_repeats, details::Details,
};
use crate::{
    CheckedHistory,
    collections::{
        history::{Action as Call, CollectionHistory, field},
        transactions::returned,
    },
    display,
    history::{self, Actions, Operation, Status},
    registers::{self, history::Action},
};

/// The field of a recorded result that holds a response with other micro-operations than its request.
pub const MISMATCHED: &str = "mismatched response";

/// Why a history cannot be checked as one of transactions.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NotTransactions {
    /// A key is both a register and a list.
    #[error(transparent)]
    KeyTypeConflict(#[from] KeyTypeConflict),
    /// A value is written twice.
    #[error(transparent)]
    RepeatedWrite(#[from] RepeatedWrite),
    /// It has appends to strings.
    #[error(
        "it has appends, and only reads, writes and compare-and-sets can be checked for this claim"
    )]
    Appends,
    /// The initial value is also written, so that a read of it does not tell its writer.
    #[error(
        "{0} is taken for the initial value and is also written, so a read of it is ambiguous; if the registers start empty, add --initial nil"
    )]
    WrittenInitial(String),
}

pub(super) fn convert<A: Actions, E>(
    source: &history::History<A>,
    mut add: impl FnMut(&mut Builder, history::OpId, &Operation<A>) -> Result<Transaction, E>,
) -> Result<TransactionHistory, E> {
    let mut builder = Builder::with_keys(&source.keys);
    let mut operations = Vec::with_capacity(source.operations.len());
    for (op, operation) in source.numbered() {
        let Operation {
            client,
            node,
            key,
            invoked,
            completed,
            status,
            ..
        } = *operation;
        let action = add(&mut builder, op, operation)?;
        operations.push(Operation {
            client,
            node,
            key,
            invoked,
            completed,
            status,
            action,
        });
    }
    let mut history = builder.finish(String::new(), source.clients.clone(), operations, true);
    history.header.clone_from(&source.header);
    history.nodes.clone_from(&source.nodes);
    history.faults.clone_from(&source.faults);
    Ok(history)
}

/// Converts what the clients of a run recorded: lists of `get`, `put`, `delete` and `append`, and their results. With
/// `has_details`, versions, timestamps and regions in them are checked, too.
///
/// # Errors
///
/// When a key is both a register and a list.
pub fn from_calls(
    source: &CollectionHistory,
    claimed: Option<Level>,
    has_details: bool,
) -> Result<TransactionHistory, KeyTypeConflict> {
    let mut details = BTreeMap::new();
    let mut history = convert(source, |builder, op, operation| {
        let Call {
            request,
            response,
            last,
            ..
        } = &operation.action;
        let micro_ops = request.to_json();
        let steps = micro_ops.as_array().map_or(&[][..], Vec::as_slice);
        let is_mismatched = field(response, MISMATCHED).is_some();
        if has_details {
            let results = response.to_json();
            details.extend(
                Details::of(steps, results.as_array().map_or(&[], Vec::as_slice))
                    .map(|found| (op.0, found)),
            );
        }
        let mut results = returned(steps, response, Json::is_array).into_iter();
        for step in steps {
            let key = step["key"].as_str().unwrap_or_default();
            let value = step["value"].to_string();
            match step["op"].as_str() {
                Some("get") => match results.next().flatten() {
                    Some(result) => builder.read_json(key, result)?,
                    None if operation.status != Status::Ok => builder.read(key, None)?,
                    // The response does not tell what it read.
                    None => {}
                },
                Some("append") => builder.append(key, &value)?,
                Some("split" | "gc" | "retry") => {}
                _ => builder.write(key, &value)?,
            }
        }
        Ok::<_, KeyTypeConflict>(builder.transaction(is_mismatched).with_final(*last))
    })?;
    (history.tables.claimed, history.tables.details) = (claimed, details);
    Ok(history)
}

/// Checks plain registers, as transactions of one operation each, for `sequential`, `causal` or session guarantees.
///
/// # Errors
///
/// When there are appends, or a value is written twice to a key and the level is not `sequential`.
pub fn check_registers(
    source: &registers::RegisterHistory,
    level: Level,
    max_steps: u64,
) -> Result<CheckedHistory<Transaction>, NotTransactions> {
    let tables = &source.tables;
    // The initial value stands for an empty key.
    let text = |value: u32| match &tables.values[value as usize] {
        _ if value == tables.initial => None,
        Json::Null => Some("nil".to_owned()),
        value => Some(value.to_string()),
    };
    let history = convert(source, |builder, op, operation| {
        let key = source.key_name(operation.key).as_str();
        let (read, written) = match operation.action {
            Action::Read(value) => (value, None),
            Action::Write(value) => (None, Some(value)),
            Action::CompareAndSet {
                expected,
                new,
                swapped,
            } => (swapped.then_some(expected), swapped.then_some(new)),
            Action::Append(_) => return Err(NotTransactions::Appends),
        };
        if let Some(value) = read {
            builder.read(key, text(value).as_deref())?;
        }
        if let Some(value) = written {
            let json = &tables.values[value as usize];
            if value == tables.initial && !json.is_null() {
                return Err(NotTransactions::WrittenInitial(display::value(json)));
            }
            builder.write(key, text(value).as_deref().unwrap_or("null"))?;
        }
        Ok(builder
            .transaction(false)
            .with_final(tables.final_reads.binary_search(&op).is_ok()))
    })?;
    if level == Level::SEQUENTIAL {
        return Ok(check_with_repeats(history, Some(level), max_steps)?);
    }
    let verdict = check(&history, level, max_steps)?;
    Ok(CheckedHistory {
        history: Arc::new(history),
        verdict,
    })
}
