//! Chooses how much of a file's unsynced content survives a power loss.

use std::{fs::File, io};

use sibcheck_base::random::mixed;

use crate::sparse::{SECTOR_BYTES, differing_sectors};

/// The offset up to which a file keeps its current content. Beyond it, the file is as it was `synced`.
///
/// Changes of several sectors are mostly torn, and others are mostly lost.
pub(super) fn surviving_prefix(
    current: &File,
    synced: Option<&File>,
    seed: u64,
) -> io::Result<u64> {
    let length = current.metadata()?.len();
    let random = mixed(seed, length);
    Ok(match random % 8 {
        0 => 0,
        1 => length,
        _ => match differing_sectors(current, synced)? {
            Some((first, last)) if first < last => {
                (first + 1 + random / 8 % (last - first)) * SECTOR_BYTES
            }
            _ => 0,
        },
    })
}
