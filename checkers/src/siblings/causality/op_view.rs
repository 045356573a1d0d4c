//! The operations of a key, writes and reads alike.

use super::{ReadView, WriteView};
use crate::history::{OpId, TimeNs};

/// An operation that can matter, with its number among the writes or reads of its key.
pub(crate) enum OpView<'v, 'h> {
    /// A write that may have been applied.
    Write(usize, &'v WriteView<'h>),
    /// An answered read.
    Read(usize, &'v ReadView<'h>),
}

impl OpView<'_, '_> {
    pub(crate) fn is_write(&self) -> bool {
        matches!(self, Self::Write(..))
    }

    pub(super) fn id(&self) -> OpId {
        match self {
            Self::Write(_, write) => write.id,
            Self::Read(_, read) => read.id,
        }
    }

    pub(super) fn completed(&self) -> Option<TimeNs> {
        match self {
            Self::Write(_, write) => write.completed,
            Self::Read(_, read) => Some(read.completed),
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        match self {
            Self::Write(_, write) => write.settled,
            Self::Read(_, read) => read.settled,
        }
    }
}
