//! What can be wrong with an echo, an id, a set, a counter, a log or a queue, as data.

use serde::Serialize;

use crate::history::{Data, OpId};

/// What is wrong.
#[derive(Clone, Debug, PartialEq, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum CollectionFinding {
    /// An echo came back changed.
    Altered {
        /// The request.
        op: OpId,
    },
    /// Two requests got one id.
    GivenTwice {
        /// The requests.
        ops: [OpId; 2],
    },
    /// Something was returned that nobody had sent by then.
    FromNowhere {
        /// The operation that returned it.
        op: OpId,
        /// What was returned.
        element: Data,
        /// The request that sent it later, or was refused.
        sent: Option<OpId>,
    },
    /// Something was returned more often than it was sent.
    Repeated {
        /// The operation that returned it.
        op: OpId,
        /// The request that sent it.
        write: OpId,
        /// How often it was sent.
        sent: usize,
    },
    /// Something was taken out of a queue more often than it was put in.
    TakenAgain {
        /// The request that got it once too often.
        op: OpId,
        /// The first one that got it.
        earlier: OpId,
        /// The request that put it in.
        write: OpId,
        /// How often it was put in.
        sent: usize,
    },
    /// A read lacks something that was known to be there.
    Missing {
        /// The read.
        read: OpId,
        /// The request that sent it.
        write: OpId,
        /// The earlier read that returned it, if it was not acknowledged in time.
        seen_by: Option<OpId>,
    },
    /// A node no longer returns what it had returned.
    Vanished {
        /// The earlier read.
        earlier: OpId,
        /// The later one.
        read: OpId,
        /// The request that sent what vanished.
        write: OpId,
    },
    /// A sum cannot have come about.
    WrongSum {
        /// The read.
        read: OpId,
        /// The least and the greatest possible sum, as text: they may have more than 64 bits.
        possible: [String; 2],
    },
    /// A sum has one number twice.
    CountedTwice {
        /// The read.
        read: OpId,
        /// The request that added the number.
        write: OpId,
    },
    /// A node returned less than before.
    Shrank {
        /// The earlier read.
        earlier: OpId,
        /// The later one.
        read: OpId,
    },
    /// An offset has two messages.
    TwoMessages {
        /// The operations that showed them.
        ops: [OpId; 2],
        /// The offset.
        offset: u64,
    },
    /// A poll returned an offset before the one that was asked for, or out of order.
    WentBack {
        /// The poll.
        poll: OpId,
        /// The offset.
        offset: u64,
    },
    /// A poll returned a later message and left out an earlier one.
    Skipped {
        /// The poll.
        poll: OpId,
        /// The offset that it left out.
        offset: u64,
        /// The operation that shows that there is a message.
        #[serde(rename = "shown_by")]
        observed_by: OpId,
    },
    /// An offset was returned as committed that nobody had committed.
    NotCommitted {
        /// The request.
        op: OpId,
        /// The offset.
        offset: u64,
    },
    /// An id is below one that had been given out before it was requested.
    LowerId {
        /// The request that ended first.
        earlier: OpId,
        /// The request that began after that.
        later: OpId,
    },
    /// Messages are not in the order in which they were acknowledged.
    OutOfOrder {
        /// The request that was acknowledged first.
        earlier: OpId,
        /// The request that was sent after that, and got a smaller offset.
        later: OpId,
    },
}

impl CollectionFinding {
    /// The operations that it names.
    pub(super) fn operations(&mut self) -> Vec<&mut OpId> {
        match self {
            Self::Altered { op } | Self::NotCommitted { op, .. } => vec![op],
            Self::GivenTwice { ops } | Self::TwoMessages { ops, .. } => ops.iter_mut().collect(),
            Self::FromNowhere { op, sent, .. } => [op].into_iter().chain(sent).collect(),
            Self::Repeated { op, write, .. } => vec![op, write],
            Self::TakenAgain {
                op, earlier, write, ..
            } => vec![op, earlier, write],
            Self::Missing {
                read,
                write,
                seen_by,
            } => [read, write].into_iter().chain(seen_by).collect(),
            Self::Vanished {
                earlier,
                read,
                write,
            } => vec![earlier, read, write],
            Self::WrongSum { read, .. } => vec![read],
            Self::CountedTwice { read, write } => vec![read, write],
            Self::Shrank { earlier, read } => vec![earlier, read],
            Self::WentBack { poll, .. } => vec![poll],
            Self::Skipped {
                poll, observed_by, ..
            } => vec![poll, observed_by],
            Self::OutOfOrder { earlier, later } | Self::LowerId { earlier, later } => {
                vec![earlier, later]
            }
        }
    }

    /// A sum that is not among the possible ones.
    pub(super) fn sum(read: OpId, possible: [i128; 2]) -> Self {
        let possible = possible.map(|sum| sum.to_string());
        Self::WrongSum { read, possible }
    }
}
