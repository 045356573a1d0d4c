//! The operations of a history of sets, counters, queues, ids, echoes or logs while it is built.

use sibcheck_checkers::{
    collections::{Action, Call, CollectionOperation},
    history::{Data, NAMELESS, Status},
    interned::NameTables,
    raw_json::Raw,
};

use crate::import::pairing::{self, Operations};

/// Operations and the names that they refer to.
#[derive(Default)]
pub(crate) struct Calls {
    pub(crate) names: NameTables,
    pub(crate) operations: Vec<CollectionOperation>,
}

impl Calls {
    /// Adds an operation with the client, node, times and status of a recorded one.
    pub(crate) fn add(
        &mut self,
        all: &Operations,
        recorded: &pairing::RecordedOperation,
        call: Call,
        argument: Data,
    ) -> &mut CollectionOperation {
        let action = Action {
            call,
            request: argument,
            response: Data::NULL,
            last: call == Call::Read && recorded.marks.is_final && recorded.status == Status::Ok,
        };
        let mut operation = all.timed(
            recorded,
            self.names.clients.number(all.client(recorded)),
            action,
        );
        let node = recorded.node.map(|node| all.label(node).as_name());
        operation.node = self
            .names
            .nodes
            .number(node.as_deref().unwrap_or(NAMELESS.as_str()));
        self.operations.push_mut(operation)
    }
}

/// A whole number, which may be written as a text.
pub(crate) fn whole(value: Raw<'_>) -> Option<i64> {
    value
        .as_i64()
        .or_else(|| Raw(value.as_name().trim()).to_json_with(true).as_i64())
}
