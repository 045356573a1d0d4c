//! Checks that each operation of a history makes sense by itself.

use super::{
    history::{Action, Call, CollectionHistory, CollectionOperation, Model, is_list, whole},
    logs, transactions,
};
use crate::{
    history::{Data, OpId, Status},
    parallel::map_each,
    raw_json::Raw,
};

/// A contradiction within a history, or an answer of the wrong kind. The store is not to blame for it, but whatever
/// recorded or edited the history.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum HistoryError {
    /// An operation makes no sense.
    #[error("operation {op}: {what}")]
    Operation {
        /// The operation.
        op: OpId,
        /// What is wrong.
        what: &'static str,
    },
}

/// Checks every operation by itself.
pub(crate) fn check(history: &CollectionHistory) -> Result<(), HistoryError> {
    const PIECE: usize = 10_000;
    let pieces: Vec<_> = history.operations.chunks(PIECE).collect();
    let wrong = map_each(history.operations.len(), pieces, |piece| {
        piece
            .iter()
            .enumerate()
            .find_map(|(at, operation)| Some((at, wrong(history, operation)?)))
    });
    let mut wrong = (0..).step_by(PIECE).zip(wrong);
    let first = wrong.find_map(|(start, wrong)| wrong.map(|(at, what)| (start + at, what)));
    first.map_or(Ok(()), |(at, what)| {
        let op = OpId::new(at);
        Err(HistoryError::Operation { op, what })
    })
}

/// What is wrong with an operation, if anything.
fn wrong(history: &CollectionHistory, operation: &CollectionOperation) -> Option<&'static str> {
    let Action {
        call,
        request,
        response,
        ..
    } = &operation.action;
    let counts = matches!(history.tables.model, Model::GCounter | Model::PnCounter);
    let ok = operation.status == Status::Ok;
    if ok && operation.completed.is_none() {
        return Some("it is ok and has no completion; give it one, or make it info");
    }
    if operation
        .completed
        .is_some_and(|completed| completed < operation.invoked)
    {
        return Some("it completed before it was invoked");
    }
    let is_whole = |data: &Data| whole(data).is_some();
    let of_offsets = |data: &Data| logs::is_map(data, |offset| offset.as_u64().is_some());
    match call {
        Call::Add if counts && !is_whole(request) => {
            Some("it adds something that is not an integer")
        }
        Call::Read if ok && counts && !is_whole(response) => Some("it did not return an integer"),
        Call::Read if ok && !counts && !is_list(response) => Some("it returned no list"),
        Call::Enqueue if request.is_null() => {
            Some("it enqueues null, which stands for an empty queue")
        }
        Call::Send if Raw(&request.text()).fields().count() != 2 => {
            Some("it has no \"key\" and \"msg\"")
        }
        Call::Send if ok && response.as_u64().is_none() => Some("it returned no offset"),
        Call::Poll | Call::CommitOffsets if !of_offsets(request) => Some("it names no offsets"),
        Call::ListCommittedOffsets if ok && !of_offsets(response) => Some("it returned no offsets"),
        Call::TxnExecute | Call::TxnRead if !transactions::is_transaction(request) => {
            Some("it has no list of operations, each with \"op\" (put, get or delete) and \"key\"")
        }
        Call::Poll if ok && !logs::is_answer(response) => {
            Some("it returned no lists of offsets with their messages")
        }
        Call::TxnExecute | Call::TxnRead if ok && !transactions::is_answer(request, response) => {
            Some("it returned no result for each operation, or for each get")
        }
        _ => None,
    }
}
