//! The pages that a failed sync has marked clean without writing them, as Linux does (Rebello et al. 2020).
//!
//! They can still be read, and later syncs succeed. But these leave them out, until they are written again.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, OpenOptions},
    io,
    ops::Range,
    os::unix::fs::{FileExt, MetadataExt},
};

use super::{super::memory::page_bytes, Extent, Snapshot, Storage, SyncId, WHOLE};
use crate::sparse::{for_each_difference, read_range};

/// The content of each such page, by inode and offset. A page with other content was written through a mapping.
pub(super) type UnwrittenPages = BTreeMap<(u64, u64), Vec<u8>>;

impl Storage {
    /// Ends a sync without making anything durable. If it `drops_pages`, later syncs leave out what it should have written.
    pub(in super::super) fn fail_sync(&mut self, sync: SyncId, drops_pages: bool) {
        self.pending_names.remove(&sync);
        let is_own = |snapshot: &mut Snapshot| snapshot.sync == sync;
        let own: Vec<_> = self.pending_files.extract_if(.., is_own).collect();
        for snapshot in own {
            self.track(|storage| {
                if drops_pages {
                    storage.drop_pages(&snapshot)?;
                }
                fs::remove_file(&snapshot.path)
            });
        }
    }

    /// Records a synchronous write that has changed its file, but whose sync has failed.
    pub(in super::super) fn record_failed_write(&mut self, extent: Extent, drops_pages: bool) {
        if let Ok(file) = extent.file.metadata() {
            self.on_write(file.ino(), extent.range.clone().unwrap_or(WHOLE));
        }
        let sync = self.begin_sync([extent]);
        self.fail_sync(sync, drops_pages);
    }

    fn drop_pages(&mut self, snapshot: &Snapshot) -> io::Result<()> {
        let (content, durable) = (
            File::open(&snapshot.path)?,
            self.synced_content(snapshot.inode)?,
        );
        let length = content.metadata()?.len();
        let mut pages = BTreeSet::new();
        for range in snapshot.ranges.as_deref().unwrap_or(&[WHOLE]) {
            let range = range.start..range.end.min(length);
            for_each_difference(&content, durable.as_ref(), range, |offset| {
                pages.insert(offset - offset % page_bytes());
            })?;
        }
        for page in pages {
            let bytes = read_range(&content, page, page_bytes())?;
            self.unwritten.insert((snapshot.inode, page), bytes);
        }
        Ok(())
    }

    /// Whether it has such pages, so that it has to learn of each write.
    pub(in super::super) fn has_unwritten_pages(&self) -> bool {
        !self.unwritten.is_empty()
    }

    /// Records that the pages that begin in a range of a file were written or removed.
    pub(super) fn forget_unwritten(&mut self, inode: u64, range: &Range<u64>) {
        let pages = (inode, range.start)..(inode, range.end);
        self.unwritten.extract_if(pages, |_, _| true).for_each(drop);
    }

    /// The offsets of those pages of a file that a sync would leave out now.
    pub(super) fn unwritten_pages(&self, inode: u64, file: &File) -> io::Result<Vec<u64>> {
        let mut offsets = Vec::new();
        for ((_, offset), bytes) in self.unwritten.range((inode, 0)..=(inode, u64::MAX)) {
            if read_range(file, *offset, page_bytes())? == *bytes {
                offsets.push(*offset);
            }
        }
        Ok(offsets)
    }

    /// Gives these pages of a snapshot their durable content. Beyond `truncated_to`, that is zeros.
    pub(super) fn leave_out_unwritten(
        &self,
        snapshot: &Snapshot,
        truncated_to: u64,
    ) -> io::Result<()> {
        for &offset in &snapshot.unwritten {
            let target = OpenOptions::new().write(true).open(&snapshot.path)?;
            let length = page_bytes().min(target.metadata()?.len().saturating_sub(offset));
            let mut bytes = match self.synced_content(snapshot.inode)? {
                Some(durable) => read_range(
                    &durable,
                    offset,
                    length.min(truncated_to.saturating_sub(offset)),
                )?,
                None => Vec::new(),
            };
            bytes.resize(usize::try_from(length).unwrap_or(0), 0);
            target.write_all_at(&bytes, offset)?;
        }
        Ok(())
    }
}
