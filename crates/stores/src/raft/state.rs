//! The interface between a Raft group and the state machine that it replicates (paper §2).

use std::fmt::Debug;

use serde::{Deserialize, Serialize};

use super::{configuration::Members, identity::RequestKey};
use crate::{Key, NumberedWrite, RegisterAct, safeguards::Safeguards};

/// The state machine command of a log entry. `A` is the type of operations.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Command<A = RegisterAct> {
    /// `NoOp`: the no-op that a leader appends at the start of its term.
    Nothing,
    /// A client's request.
    Act {
        /// Identifies the request, which is applied once however often it is in the log.
        request: RequestKey,
        /// The oldest pending request of that incarnation. Earlier ones have completed or timed out.
        oldest: u64,
        /// The key.
        key: Key,
        /// The operation.
        act: A,
        /// The client's id and sequence number, if it gave any.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        numbered: Option<NumberedWrite>,
    },
    /// A configuration entry, joint or final.
    Members(Members),
}

/// What a state machine knows of the entry that it applies, besides its command.
#[derive(Clone, Copy)]
pub(crate) struct Applying<'a> {
    pub(crate) index: u64,
    /// The configuration as of the entry.
    pub(crate) members: &'a Members,
    pub(crate) safeguards: Safeguards,
}

/// A deterministic state machine: its state depends only on the commands that it has applied. A clone is a snapshot.
pub(crate) trait StateMachine: Clone + Debug + Default {
    type Operation: Clone + Debug;
    type Response: Clone + Debug;

    /// Applies a committed command. Returns `None` if nobody awaits a response.
    fn apply(
        &mut self,
        command: &Command<Self::Operation>,
        entry: Applying<'_>,
    ) -> Option<Self::Response>;

    /// Whether an operation changes nothing, so that it needs no log entry.
    fn is_query(operation: &Self::Operation) -> bool;

    /// Executes such an operation.
    fn query(
        &self,
        key: &Key,
        operation: &Self::Operation,
        safeguards: Safeguards,
    ) -> Self::Response;

    /// The response to a request that timed out. If it `was_forwarded`, it may still take effect.
    fn timed_out(was_forwarded: bool) -> Self::Response;

    /// The number of items in a snapshot, which determines its cost.
    fn size(&self) -> usize;

    /// For a planted bug: the response to an operation, if it does not depend on the state.
    fn blind_response(operation: &Self::Operation) -> Option<Self::Response>;

    /// For planted bugs: drops the means to detect duplicate requests.
    fn clear_sessions(&mut self);
}
