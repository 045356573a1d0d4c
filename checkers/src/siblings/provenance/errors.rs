//! Contradictions within a history.

use crate::history::{History, OpId, Operation, Status, TimeNs};

/// A contradiction within a history. The store is not to blame for it, but whatever recorded or
/// edited the history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// More operations than can be numbered.
    #[error(
        "the history has {operations} operations, and there can be {} at most; split it by key",
        OpId::MAX_COUNT
    )]
    TooLong {
        /// The number of operations.
        operations: usize,
    },
    /// Operations are not ordered by invocation.
    #[error("operation {op} was invoked before operation {}; sort the operations by invocation time", .op.0 - 1)]
    NotSorted {
        /// The operation that comes too late in the file.
        op: OpId,
    },
    /// An index refers to no name.
    #[error("operation {op} refers to {what} number {index}, and the history names only {names}")]
    NoSuchName {
        /// The operation.
        op: OpId,
        /// `client`, `node` or `key`.
        what: &'static str,
        /// The index.
        index: u32,
        /// The number of names.
        names: usize,
    },
    /// An operation completed before it was invoked.
    #[error("operation {op} completed before it was invoked")]
    CompletedTooEarly {
        /// The operation.
        op: OpId,
    },
    /// An operation was acknowledged or refused, but never completed.
    #[error("operation {op} has an outcome but no completion time; give it one, or make it info")]
    NeverCompleted {
        /// The operation.
        op: OpId,
    },
    /// Two writes have the same tag.
    #[error(
        "operations {first} and {op} wrote values with one tag, {tag}; a tag tells writes apart"
    )]
    TagUsedTwice {
        /// The later write.
        op: OpId,
        /// The earlier write.
        first: OpId,
        /// The tag.
        tag: u64,
    },
    /// Two writes of a key have the same value and no tags.
    #[error(
        "operations {first} and {op} wrote one value to one key without tags; make the values unique or tag them"
    )]
    ValueUsedTwice {
        /// The later write.
        op: OpId,
        /// The earlier write.
        first: OpId,
    },
    /// A context comes from an operation that does not precede the write in the history.
    #[error(
        "the context of operation {op} comes from operation {source_op}, which is not an earlier one"
    )]
    SourceNotEarlier {
        /// The write.
        op: OpId,
        /// The source.
        source_op: OpId,
    },
    /// A context comes from an operation on another key.
    #[error(
        "the context of operation {op} comes from operation {source_op}, which is about another key"
    )]
    SourceOfOtherKey {
        /// The write.
        op: OpId,
        /// The source.
        source_op: OpId,
    },
    /// A context comes from an operation that was not answered.
    #[error(
        "the context of operation {op} comes from operation {source_op}, which had no ok response"
    )]
    SourceWithoutAnswer {
        /// The write.
        op: OpId,
        /// The source.
        source_op: OpId,
    },
    /// A context comes from an answer that was given only after the write was invoked.
    #[error(
        "the context of operation {op} comes from operation {source_op}, which completed only after {op} was invoked"
    )]
    SourceTooLate {
        /// The write.
        op: OpId,
        /// The source.
        source_op: OpId,
    },
}

/// Checks an operation that follows one invoked at `now`.
pub(super) fn validate(
    history: &History,
    op: OpId,
    operation: &Operation,
    previous_invoked: TimeNs,
) -> Result<(), HistoryError> {
    if operation.invoked < previous_invoked {
        return Err(HistoryError::NotSorted { op });
    }
    let are_indexes_in_range = (operation.client as usize) < history.clients.len()
        && (operation.node as usize) < history.nodes.len()
        && (operation.key as usize) < history.keys.len();
    if !are_indexes_in_range {
        return Err(no_such_name(history, op, operation));
    }
    match (operation.completed, operation.status) {
        (Some(completed), _) if completed < operation.invoked => {
            return Err(HistoryError::CompletedTooEarly { op });
        }
        (None, Status::Ok | Status::Fail) => return Err(HistoryError::NeverCompleted { op }),
        _ => {}
    }
    Ok(())
}

fn no_such_name(history: &History, op: OpId, operation: &Operation) -> HistoryError {
    let indexed = [
        ("client", operation.client, history.clients.len()),
        ("node", operation.node, history.nodes.len()),
        ("key", operation.key, history.keys.len()),
    ];
    let unnamed = indexed
        .into_iter()
        .find(|(_, index, names)| *index as usize >= *names);
    let (what, index, names) = unnamed.unwrap_or(indexed[0]);
    HistoryError::NoSuchName {
        op,
        what,
        index,
        names,
    }
}

pub(super) fn validate_source(
    history: &History,
    op: OpId,
    write: &Operation,
    source_op: OpId,
) -> Result<(), HistoryError> {
    if source_op >= op {
        return Err(HistoryError::SourceNotEarlier { op, source_op });
    }
    let source = &history.operations[source_op.at()];
    if source.key != write.key {
        return Err(HistoryError::SourceOfOtherKey { op, source_op });
    }
    if source.status != Status::Ok {
        return Err(HistoryError::SourceWithoutAnswer { op, source_op });
    }
    if source.completed > Some(write.invoked) {
        return Err(HistoryError::SourceTooLate { op, source_op });
    }
    Ok(())
}
