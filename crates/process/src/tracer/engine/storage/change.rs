//! Describes what a power loss does to a file.

use std::{fmt, fs::File, io};

use sibcheck_base::numbers::plural;

use crate::sparse::for_each_difference;

/// The effect of a power loss on one name. Lengths are in bytes, and 0 for anything but a file.
#[derive(Clone, Copy, Debug)]
pub(in super::super) enum Change {
    /// The name was new, and its file had this length.
    Vanished(u64),
    /// The name had been removed, and its file has this length.
    Reappeared(u64),
    /// The name has its earlier file again.
    Replaced { before: u64, after: u64 },
    /// The file has lost appended or overwritten bytes.
    Content { lost: u64, before: u64, after: u64 },
}

impl Change {
    /// The change of a file that goes back to its `synced` content from the offset `kept` on.
    pub(super) fn of_content(file: &File, synced: Option<&File>, kept: u64) -> io::Result<Self> {
        let before = file.metadata()?.len();
        let after = synced
            .map(File::metadata)
            .transpose()?
            .map_or(kept, |synced| synced.len().max(kept));
        let mut lost = before.saturating_sub(after);
        for_each_difference(file, synced, kept..before.min(after), |_| lost += 1)?;
        Ok(Self::Content {
            lost,
            before,
            after,
        })
    }

    /// Whether it leaves the file as it is.
    pub(super) const fn is_empty(self) -> bool {
        matches!(self, Self::Content { lost: 0, before, after } if before == after)
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let bytes = |count: u64| format!("{count} byte{}", plural(count));
        match *self {
            Self::Vanished(length) => write!(
                f,
                "vanished with {}, since its name was not synced",
                bytes(length)
            ),
            Self::Reappeared(length) => write!(
                f,
                "reappeared with {}, since its removal was not synced",
                bytes(length)
            ),
            Self::Replaced { before, after } => write!(
                f,
                "is the earlier file again, with {} instead of {before}",
                bytes(after)
            ),
            Self::Content {
                lost,
                before,
                after,
            } => write!(
                f,
                "lost {} of unsynced writes (length {before}, now {after})",
                bytes(lost)
            ),
        }
    }
}
