//! Detects a message storm: messages between nodes that keep causing more messages.
//!
//! The usual causes are a node that forwards a value every time it receives it, and two nodes that answer each other's
//! responses. Such a run would take hours to reach its limit of events.

use crate::plans::Plan;

/// The number of messages that any plan allows in a row.
const BASE_LIMIT: u64 = 20_000;

/// How many more it allows for each operation and pair of nodes.
const PER_OPERATION_AND_PAIR: u64 = 4;

/// The messages that nodes have sent to each other since the last request of a client or timeout.
#[derive(Debug)]
pub(super) struct Cascade {
    messages: u64,
    limit: u64,
}

impl Cascade {
    pub(super) fn new(plan: &Plan) -> Self {
        let per_operation = PER_OPERATION_AND_PAIR * u64::from(plan.nodes).pow(2);
        Self {
            messages: 0,
            limit: BASE_LIMIT + per_operation.saturating_mul(plan.operations() as u64),
        }
    }

    /// Notes a client's request or a timeout, which may start new traffic.
    pub(super) fn reset(&mut self) {
        self.messages = 0;
    }

    /// Notes that a node sent a message to a peer. Returns the limit if that is now exceeded.
    pub(super) fn sent(&mut self) -> Option<u64> {
        self.messages += 1;
        (self.messages > self.limit).then_some(self.limit)
    }
}
