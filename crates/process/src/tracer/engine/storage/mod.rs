//! Tracks which data of a program's files is durable, and discards all other data when its machine loses power.
//!
//! # The model
//!
//! *Whatever a completed syscall has synced survives a power loss, as it was then or as a later write left it.* Whether
//! other data survives is up to the disk. A power loss leaves the oldest state that a disk may be in, or one with a part of
//! the later changes.
//!
//! - A sync covers what was written before it began, and only once it has ended. `msync` and a synchronous write cover
//!   their range, and the lengths that were set before them.
//! - A file has the content of its last sync; one that was never synced is empty.
//! - Names (files and folders that were created, renamed, linked or removed) are as they were when any
//!   file or folder of the node was last synced, as in file systems whose journal keeps the order of
//!   changes (ext4, XFS). POSIX would allow more loss: of the name of a file that was synced, but whose
//!   folder was not. Alternatively, as a journal may have been written just before, all names survive
//!   and only contents are lost. A file may then keep its unsynced content up to some sector.
//! - A file that was truncated since its last sync is as it was then, or has lost what the truncation removed. Later
//!   writes survive only with the truncation.
//! - A sync that fails covers nothing, and neither do later ones of its pages (`failed_sync`).
//! - A file that loses data has the modification time of its last sync.
//! - Everything that a program finds when it starts counts as synced: writeback has completed by then.
//!
//! It does not matter how a file was written: by a syscall, through a mapping, or by the kernel on
//! behalf of another. A syscall that cannot be tracked makes the durable state unknown. Then a power loss loses
//! nothing, so that no program is blamed for losing data that a real disk might have kept.
//!
//! # Cost
//!
//! A sync copies the pages that were written since the last one, or all of a mapped file (`dirty`). It lists the folder if a name
//! has changed (`listing`). A start and a power loss cost O(total size + names in the folder). Tracked files are kept open, so that their inode numbers are
//! not reused.

mod change;
mod dirty;
mod failed_sync;
mod listing;
mod power_loss;
mod tear;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, OpenOptions},
    io,
    ops::Range,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use rustix::fs::Timespec;
use sibcheck_base::sorting::Gather as _;

use super::file_times::stamp_of;
use crate::sparse::{copy, copy_bytes};
use change::Change;
use dirty::{DirtyRanges, WHOLE};
use failed_sync::UnwrittenPages;
use listing::{EntryTarget, Listing};

/// A file for which the content of its last sync is kept.
#[derive(Debug)]
struct SyncedFile {
    /// Kept open so that its inode number is not reused.
    file: File,
    mode: u32,
    modified: Option<Timespec>,
    /// It had no links when it was synced, but may get one later.
    unlinked: bool,
}

/// A file, or a range of it, that a call syncs.
#[derive(Debug)]
pub(super) struct Extent {
    pub(super) file: File,
    pub(super) range: Option<Range<u64>>,
}

impl From<File> for Extent {
    fn from(file: File) -> Self {
        Self { file, range: None }
    }
}

/// Identifies a sync. A later one is greater.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct SyncId(u64);

/// The content that a file had when a sync began.
#[derive(Debug)]
struct Snapshot {
    sync: SyncId,
    inode: u64,
    source: SyncedFile,
    /// The copy, which has the file's length but only the bytes of the ranges, if there are any.
    path: PathBuf,
    ranges: Option<Vec<Range<u64>>>,
    /// Whether the sync covers the whole file.
    is_whole: bool,
    /// The length that the sync makes durable, unless the file is shorter or was longer already.
    covered_length: u64,
    /// The offsets of the pages that it leaves out, since an earlier sync of them has failed.
    unwritten: Vec<u64>,
}

/// The storage of one incarnation of a node.
#[derive(Debug)]
pub(super) struct Storage {
    folder: PathBuf,
    /// The device that the folder is on.
    device: u64,
    /// The folder with the synced contents of files, by inode number.
    copies: PathBuf,
    /// The names as of the last sync.
    durable: Arc<Listing>,
    /// The latest listing, unless a syscall has changed a name since.
    listed: Option<Arc<Listing>>,
    dirty: DirtyRanges,
    files: BTreeMap<u64, SyncedFile>,
    last_sync: SyncId,
    /// The files that finished syncs have covered, if they are recorded.
    pub(super) synced_files: Option<crate::SharedFiles>,
    /// What the syncs in flight will make durable, oldest first.
    pending_files: Vec<Snapshot>,
    pending_names: BTreeMap<SyncId, Arc<Listing>>,
    /// The least length of synced files by unsynced truncations, by inode and by the last sync that began before them.
    truncations: BTreeMap<(u64, SyncId), u64>,
    /// The length to which each file was last set, by inode.
    set_lengths: BTreeMap<u64, u64>,
    unwritten: UnwrittenPages,
    /// Why the durable state is unknown, if it is.
    unknown: Option<String>,
    /// The seed that chooses which unsynced content survives with the names. Without one, none does.
    pub(super) tear_seed: Option<u64>,
    /// What the power loss has changed.
    pub(super) reverted: BTreeMap<PathBuf, Change>,
}

impl Storage {
    /// Starts tracking the folder of a program that is about to start; everything in it counts as synced. Copies of its
    /// files are kept in the folder `copies`.
    pub(super) fn begin(folder: &Path, copies: PathBuf) -> io::Result<Self> {
        let _ = fs::remove_dir_all(&copies);
        fs::create_dir_all(&copies)?;
        let mut storage = Self {
            device: fs::metadata(folder)?.dev(),
            folder: folder.to_owned(),
            copies,
            durable: Arc::default(),
            listed: None,
            dirty: DirtyRanges::default(),
            files: BTreeMap::new(),
            last_sync: SyncId::default(),
            synced_files: None,
            pending_files: Vec::new(),
            pending_names: BTreeMap::new(),
            truncations: BTreeMap::new(),
            set_lengths: BTreeMap::new(),
            unwritten: UnwrittenPages::new(),
            unknown: None,
            tear_seed: None,
            reverted: BTreeMap::new(),
        };
        storage.sync_all();
        Ok(storage)
    }

    /// Returns why the durable state is unknown, if it is.
    pub(super) fn unknown(&self) -> Option<&str> {
        self.unknown.as_deref()
    }

    /// Marks the durable state as unknown from now on.
    pub(super) fn mark_unknown(&mut self, reason: String) {
        self.unknown.get_or_insert(reason);
        // Descriptors and copies are no longer needed.
        self.files.clear();
        self.durable = Arc::default();
        self.pending_files.clear();
        self.pending_names.clear();
        let _ = fs::remove_dir_all(&self.copies);
    }

    /// Records a finished write. If it `is_synchronous`, its sync takes no further time.
    pub(super) fn record_write(&mut self, extent: Extent, is_synchronous: bool) {
        if let Ok(file) = extent.file.metadata() {
            self.on_write(file.ino(), extent.range.clone().unwrap_or(WHOLE));
        }
        if is_synchronous {
            let sync = self.begin_sync([extent]);
            self.end_sync(sync);
        }
    }

    /// Records that a range of a file was written or removed.
    fn on_write(&mut self, inode: u64, range: Range<u64>) {
        self.forget_unwritten(inode, &range);
        self.dirty.add(inode, self.last_sync, range);
    }

    /// Records that any part of a file may have changed, as when a hole is punched.
    pub(super) fn on_allocate(&mut self, inode: u64) {
        self.dirty.add(inode, self.last_sync, WHOLE);
    }

    /// Records that a file can change without a syscall from now on.
    pub(super) fn never_follow(&mut self, inode: u64) {
        self.dirty.never_follow(inode);
    }

    /// Records that a name may have been added or removed, or that a time was set.
    pub(super) fn on_name_change(&mut self) {
        self.listed = None;
    }

    /// Records a sync of all files that takes no time.
    pub(super) fn sync_all(&mut self) {
        let sync = self.begin_sync_of_all();
        self.end_sync(sync);
    }

    /// Records that a file was set to a length.
    pub(super) fn on_truncate(&mut self, inode: u64, length: u64) {
        self.set_lengths.insert(inode, length);
        self.on_write(inode, length..u64::MAX);
        let is_pending = |snapshot: &Snapshot| snapshot.inode == inode;
        if self.files.contains_key(&inode) || self.pending_files.iter().any(is_pending) {
            let least = self
                .truncations
                .entry((inode, self.last_sync))
                .or_insert(length);
            *least = length.min(*least);
        }
    }

    /// Begins a sync of files or folders, which includes all names.
    pub(super) fn begin_sync(&mut self, extents: impl IntoIterator<Item = Extent>) -> SyncId {
        self.begin_with(|storage, listing| {
            extents
                .into_iter()
                .try_for_each(|extent| storage.snapshot(extent, listing))
        })
    }

    /// Begins a sync of all files.
    pub(super) fn begin_sync_of_all(&mut self) -> SyncId {
        self.begin_with(|storage, listing| {
            let mut seen = BTreeSet::new();
            for (path, entry) in &listing.names {
                if let EntryTarget::File(inode) = entry
                    && seen.insert(*inode)
                {
                    match File::open(storage.folder.join(path)) {
                        Ok(file) => storage.snapshot(file.into(), listing)?,
                        // Removed meanwhile.
                        Err(error) if error.kind() == io::ErrorKind::NotFound => {}
                        Err(error) => return Err(error),
                    }
                }
            }
            Ok(())
        })
    }

    fn begin_with(
        &mut self,
        take_snapshots: impl FnOnce(&mut Self, &Listing) -> io::Result<()>,
    ) -> SyncId {
        self.last_sync.0 += 1;
        self.track(|storage| {
            let listing = match storage.listed.take() {
                Some(listing) if listing.has_same_stamps(&storage.folder) => listing,
                _ => Listing::of(&storage.folder, storage.device)?.into(),
            };
            take_snapshots(storage, &listing)?;
            storage.listed = Some(Arc::clone(&listing));
            storage.pending_names.insert(storage.last_sync, listing);
            Ok(())
        });
        self.last_sync
    }

    /// Makes durable what a sync covers. Earlier syncs of its files end with it, so that old content never replaces new.
    pub(super) fn end_sync(&mut self, sync: SyncId) {
        let own = self
            .pending_files
            .iter()
            .filter(|snapshot| snapshot.sync == sync);
        let inodes: BTreeSet<u64> = own.map(|snapshot| snapshot.inode).gather();
        let has_ended =
            |snapshot: &mut Snapshot| snapshot.sync <= sync && inodes.contains(&snapshot.inode);
        for snapshot in self
            .pending_files
            .extract_if(.., has_ended)
            .collect::<Vec<_>>()
        {
            if let Some(files) = &self.synced_files {
                files.insert(snapshot.inode);
            }
            self.track(|storage| storage.commit(snapshot));
        }
        if let Some(listing) = self.pending_names.remove(&sync) {
            self.pending_names.retain(|other, _| *other > sync);
            if !Arc::ptr_eq(&listing, &self.durable) {
                self.durable = listing;
                self.forget_removed();
            }
        }
    }

    /// Takes a step while the durable state is known. An error makes it unknown.
    fn track(&mut self, step: impl FnOnce(&mut Self) -> io::Result<()>) {
        if self.unknown.is_none()
            && let Err(error) = step(self)
        {
            self.mark_unknown(format!("a file that was synced: {error}"));
        }
    }

    /// Saves a copy of the current content of a file. Anything but a regular file on this device is ignored.
    fn snapshot(
        &mut self,
        Extent { mut file, range }: Extent,
        listing: &Listing,
    ) -> io::Result<()> {
        let metadata = file.metadata()?;
        if !metadata.is_file() || metadata.dev() != self.device {
            return Ok(());
        }
        let path = self
            .copies
            .join(format!("{}-{}", self.last_sync.0, self.pending_files.len()));
        let mut target = File::create_new(&path)?;
        let (inode, length) = (metadata.ino(), metadata.len());
        // Only changes within the folder are recorded, and each of these stamps its file.
        if !listing.inodes.contains(&inode) || stamp_of(&metadata).is_none() {
            self.dirty.forget(inode);
        }
        let part = range.filter(|range| range.start > 0 || range.end < length);
        let is_whole = part.is_none();
        let (ranges, covered_length) = match part {
            Some(range) => {
                // What was appended beyond the range does not make the file longer yet.
                let set_length = self.set_lengths.get(&inode).copied().unwrap_or(0);
                let covered_length = range.end.max(set_length);
                (Some(vec![range]), covered_length)
            }
            None if !listing.inodes.contains(&inode) => (None, length),
            None => (self.dirty.begin_sync(inode, self.last_sync, length), length),
        };
        match &ranges {
            Some(ranges) => {
                target.set_len(length)?;
                for range in ranges {
                    copy_bytes(&file, &target, range)?;
                }
            }
            None => copy(&mut file, &mut target)?,
        }
        let unwritten = self.unwritten_pages(inode, &file)?;
        let source = SyncedFile {
            file,
            mode: metadata.mode(),
            modified: stamp_of(&metadata),
            unlinked: metadata.nlink() == 0,
        };
        self.pending_files.push(Snapshot {
            sync: self.last_sync,
            inode,
            source,
            path,
            ranges,
            is_whole,
            covered_length,
            unwritten,
        });
        Ok(())
    }

    /// Makes a snapshot the durable content of its file, or of its ranges.
    fn commit(&mut self, snapshot: Snapshot) -> io::Result<()> {
        let durable = self.copy_path(snapshot.inode);
        let least = self
            .forget_truncations(snapshot.inode, snapshot.sync)
            .unwrap_or(u64::MAX);
        self.leave_out_unwritten(&snapshot, least)?;
        self.files.insert(snapshot.inode, snapshot.source);
        if snapshot.is_whole {
            self.dirty.end_sync(snapshot.inode, snapshot.sync);
        }
        if let Some(ranges) = snapshot.ranges {
            let source = File::open(&snapshot.path)?;
            let target = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(false)
                .open(durable)?;
            let kept = target.metadata()?.len().min(least);
            target.set_len(kept)?;
            let most = kept.max(snapshot.covered_length);
            target.set_len(source.metadata()?.len().min(most))?;
            for range in &ranges {
                copy_bytes(&source, &target, range)?;
            }
            return fs::remove_file(snapshot.path);
        }
        // ext4 writes a file to the disk when it replaces another. A new one stays in memory.
        let _ = fs::remove_file(&durable);
        fs::rename(snapshot.path, durable)
    }

    /// Forgets the truncations of a file that came before a sync began, and returns their least length.
    fn forget_truncations(&mut self, inode: u64, sync: SyncId) -> Option<u64> {
        let earlier = (inode, SyncId::default())..(inode, sync);
        self.truncations
            .extract_if(earlier, |_, _| true)
            .map(|(_, length)| length)
            .min()
    }

    /// Forgets files that are gone, which limits the number of open files.
    fn forget_removed(&mut self) {
        let linked = &self.durable.inodes;
        let gone = |(inode, synced): (&u64, &SyncedFile)| {
            let removed = || {
                synced
                    .file
                    .metadata()
                    .is_ok_and(|metadata| metadata.nlink() == 0)
            };
            (!linked.contains(inode) && !synced.unlinked && removed()).then_some(*inode)
        };
        let gone: Vec<u64> = self.files.iter().filter_map(gone).collect();
        for inode in gone {
            self.files.remove(&inode);
            self.dirty.forget(inode);
            self.forget_truncations(inode, SyncId(u64::MAX));
            let _ = fs::remove_file(self.copy_path(inode));
        }
    }

    /// Opens a file of the folder by its inode number, if it has a name. O(names in the folder).
    pub(super) fn open_inode(&self, inode: u64) -> Option<File> {
        let names = Listing::of(&self.folder, self.device).ok()?.names;
        let (path, _) = names
            .iter()
            .find(|(_, entry)| **entry == EntryTarget::File(inode))?;
        File::open(self.folder.join(path)).ok()
    }

    fn copy_path(&self, inode: u64) -> PathBuf {
        self.copies.join(inode.to_string())
    }
}

impl Drop for Storage {
    fn drop(&mut self) {
        let _ = fs::remove_dir_all(&self.copies);
    }
}

#[cfg(test)]
mod tests;
