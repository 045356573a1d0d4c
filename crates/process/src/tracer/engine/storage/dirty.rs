//! Remembers which parts of files may differ from their durable content, so that a sync copies only these.
//!
//! A file is *followed* from its first sync on. Everything beyond the length that it had at a sync is dirty, so an append is
//! never missed. A file that can change without a syscall, as through a mapping, is not followed and is copied whole.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::Range,
};

use sibcheck_base::sorting::Order as _;

use super::SyncId;

/// All bytes of a file.
pub(super) const WHOLE: Range<u64> = 0..u64::MAX;

/// The dirty ranges of a node's files.
#[derive(Debug, Default)]
pub(super) struct DirtyRanges {
    /// The ranges of each followed file, by inode. Each has the last sync that began before it became dirty.
    by_inode: BTreeMap<u64, Vec<(SyncId, Range<u64>)>>,
    /// The files that can change without a syscall.
    unfollowed: BTreeSet<u64>,
}

impl DirtyRanges {
    /// Records that a range of a file has changed after the sync `last` began.
    pub(super) fn add(&mut self, inode: u64, last: SyncId, range: Range<u64>) {
        if let Some(ranges) = self.by_inode.get_mut(&inode) {
            ranges.push((last, range));
        }
    }

    /// Makes the next sync of a file copy all of it.
    pub(super) fn forget(&mut self, inode: u64) {
        self.by_inode.remove(&inode);
    }

    /// Makes every sync of a file copy all of it.
    pub(super) fn never_follow(&mut self, inode: u64) {
        self.forget(inode);
        self.unfollowed.insert(inode);
    }

    /// Begins a sync of a whole file of this length, and returns the ranges that it has to copy, in ascending order. Returns
    /// `None` if these are most of the file, since a copy of the whole skips its holes.
    pub(super) fn begin_sync(
        &mut self,
        inode: u64,
        sync: SyncId,
        length: u64,
    ) -> Option<Vec<Range<u64>>> {
        if self.unfollowed.contains(&inode) {
            return None;
        }
        let dirty = self.by_inode.entry(inode);
        let dirty = dirty.or_insert_with(|| vec![(SyncId(sync.0 - 1), WHOLE)]);
        dirty.order_by_key(|(_, range)| range.start);
        let mut merged: Vec<Range<u64>> = Vec::new();
        for (_, range) in dirty.iter().filter(|(_, range)| range.start < length) {
            let end = range.end.min(length);
            match merged.last_mut() {
                Some(last) if range.start <= last.end => last.end = last.end.max(end),
                _ => merged.push(range.start..end),
            }
        }
        dirty.push((sync, length..u64::MAX));
        let bytes: u64 = merged.iter().map(|range| range.end - range.start).sum();
        (bytes < length / 2).then_some(merged)
    }

    /// Records that a sync of a whole file has succeeded.
    pub(super) fn end_sync(&mut self, inode: u64, sync: SyncId) {
        if let Some(ranges) = self.by_inode.get_mut(&inode) {
            ranges.retain(|(last, _)| *last >= sync);
        }
    }
}
