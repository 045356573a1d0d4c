//! What a line of a scenario or of a console means.

use std::path::PathBuf;

use sibcheck_checkers::collections::Call;

use crate::{simulation::FaultKind, workloads::collections::Verb};

/// A line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Something happens in the cluster.
    Step(Step),
    /// A console shows something.
    Show(View),
    /// A console checks the history so far.
    Judge,
    /// A console saves its plan to this file.
    Save(PathBuf),
    /// A console lists its commands.
    Help,
    /// A console ends.
    Quit,
}

/// What a console can show of its cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum View {
    /// The state of the nodes, or the owners of a key.
    Ring(Option<String>),
    /// The siblings of a key on each node.
    Siblings(String),
    /// The role of each node, and what it has of a key.
    Nodes(Option<String>),
    /// So many of the latest entries in all logs.
    Log(usize),
    /// The cost of each way to read.
    Reads,
    /// So many of the latest operations.
    History(usize),
}

/// A step of a scenario.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Step {
    /// A client sends a request.
    Request(Request),
    /// Many requests follow each other.
    Repeat {
        /// The requests.
        requests: Vec<Request>,
        /// How many clients send them, one each at a time.
        width: usize,
    },
    /// This client sends the requests that name none.
    As(String),
    /// This many milliseconds pass.
    Wait(u64),
    /// Faults begin or end.
    Change(Change),
}

/// A step that begins or ends faults.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Change {
    /// These faults begin together.
    Begin(Vec<FaultKind>),
    /// Nodes reach only their own group, by position. An earlier partition ends.
    Partition(Vec<Vec<u32>>),
    /// Nodes that are down start again.
    Restart(Vec<Target>),
    /// A paused node goes on.
    Resume(Target),
    /// The node at this position is requested to join again.
    Join(u32),
    /// The messages that are held arrive.
    Release,
    /// All faults of the network end.
    Heal,
}

/// The node that a fault hits.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Target {
    /// The node at this position.
    Node(u32),
    /// The node that leads when the fault begins.
    Leader,
}

/// A client's request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Request {
    /// What it asks for.
    pub operation: Operation,
    /// Its key. It is empty in a workload with a single object.
    pub key: String,
    /// The position of the node that gets it; `None` for the usual one.
    pub via: Option<u32>,
    /// Its client, unless that is the current one.
    pub client: Option<String>,
    /// Whether the next step begins without waiting for the response.
    pub nowait: bool,
}

/// What a request asks for. Values are the words that were typed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Operation {
    /// A read.
    Read,
    /// A write. Among siblings it supersedes what the client's last response for the key has shown.
    Write {
        /// The value.
        value: String,
        /// Whether it supersedes nothing instead.
        blind: bool,
    },
    /// A delete, which supersedes what a write would.
    Delete {
        /// Whether it supersedes nothing instead.
        blind: bool,
    },
    /// A read, and at once a write of this value in place of what was read.
    Resolve(String),
    /// A compare-and-set.
    Cas {
        /// The expected value.
        from: String,
        /// The new value.
        to: String,
    },
    /// Writes of 1, 2 and so on up to this number, one after the other.
    Fill(u64),
    /// A request to a set, a counter, a log or a queue, with its value if it has one.
    Call(Call, Option<String>),
    /// A transaction: its micro-operations with their keys.
    Transaction(Vec<(Verb, String)>),
}

/// Why a line is invalid or cannot be done now, with the remedy.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct StepError(String);

impl StepError {
    /// An error with this message.
    pub fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}

/// Fails with a message.
pub(super) fn wrong<T>(message: impl Into<String>) -> Result<T, StepError> {
    Err(StepError::new(message))
}
