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
//! So, unless a sync fails, only syscalls that sync or truncate matter, not how a file was written: by a syscall, through a mapping, or by the kernel on
//! behalf of another. A syscall that cannot be tracked makes the durable state unknown. Then a power loss loses
//! nothing, so that no program is blamed for losing data that a real disk might have kept.
//!
//! # Cost
//!
//! A sync copies the file, without its holes, and lists the folder: O(file size + names in the folder). A start and a
//! power loss cost O(total size + names in the folder). Tracked files are kept open, so that their inode numbers are
//! not reused.

mod change;
mod failed_sync;
mod power_loss;
mod tear;

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::{self, File, OpenOptions},
    io,
    ops::Range,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use rustix::fs::Timespec;
use sibcheck_base::sorting::Gather as _;

use super::file_times::stamp_of;
use crate::sparse::{copy, copy_bytes};
use change::Change;
use failed_sync::UnwrittenPages;

/// The target of a directory entry.
#[derive(Clone, Debug, PartialEq, Eq)]
enum EntryTarget {
    /// A file, by its inode number.
    File(u64),
    Folder,
    Symlink(PathBuf),
    /// A socket, or something on another file system: it is left unchanged.
    Other,
}

/// All names, by path relative to the folder. A folder comes before its content.
type NameTable = BTreeMap<PathBuf, EntryTarget>;

/// The stamps of files and folders, by the same paths. That of the folder itself is empty.
type Times = BTreeMap<PathBuf, Timespec>;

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
    /// The copy, which has the file's length but only the bytes of the range.
    path: PathBuf,
    range: Option<Range<u64>>,
    /// The length to which the file was last set, or 0.
    set_length: u64,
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
    names: NameTable,
    times: Times,
    files: BTreeMap<u64, SyncedFile>,
    last_sync: SyncId,
    /// The files that finished syncs have covered, if they are recorded.
    pub(super) synced_files: Option<crate::SharedFiles>,
    /// What the syncs in flight will make durable, oldest first.
    pending_files: Vec<Snapshot>,
    pending_names: BTreeMap<SyncId, (NameTable, Times)>,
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
            names: NameTable::new(),
            times: Times::new(),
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
        self.names.clear();
        self.pending_files.clear();
        self.pending_names.clear();
        let _ = fs::remove_dir_all(&self.copies);
    }

    /// Records a finished write. If it `is_synchronous`, its sync takes no further time.
    pub(super) fn record_write(&mut self, extent: Extent, is_synchronous: bool) {
        if let Ok(file) = extent.file.metadata() {
            self.on_write(file.ino(), extent.range.clone().unwrap_or(0..u64::MAX));
        }
        if is_synchronous {
            let sync = self.begin_sync([extent]);
            self.end_sync(sync);
        }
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

    /// Begins a sync of files or folders, which includes all names. O(file sizes + names in the folder).
    pub(super) fn begin_sync(&mut self, extents: impl IntoIterator<Item = Extent>) -> SyncId {
        self.begin_with(|storage, _| {
            extents
                .into_iter()
                .try_for_each(|extent| storage.snapshot(extent))
        })
    }

    /// Begins a sync of all files. O(total size + names in the folder).
    pub(super) fn begin_sync_of_all(&mut self) -> SyncId {
        self.begin_with(|storage, names| {
            let mut seen = BTreeSet::new();
            for (path, entry) in names {
                if let EntryTarget::File(inode) = entry
                    && seen.insert(*inode)
                {
                    match File::open(storage.folder.join(path)) {
                        Ok(file) => storage.snapshot(file.into())?,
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
        take_snapshots: impl FnOnce(&mut Self, &NameTable) -> io::Result<()>,
    ) -> SyncId {
        self.last_sync.0 += 1;
        self.track(|storage| {
            let (names, times) = scan(&storage.folder, storage.device)?;
            take_snapshots(storage, &names)?;
            storage
                .pending_names
                .insert(storage.last_sync, (names, times));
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
        if let Some((names, times)) = self.pending_names.remove(&sync) {
            self.pending_names.retain(|other, _| *other > sync);
            (self.names, self.times) = (names, times);
            self.forget_removed();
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
    fn snapshot(&mut self, Extent { mut file, range }: Extent) -> io::Result<()> {
        let metadata = file.metadata()?;
        if !metadata.is_file() || metadata.dev() != self.device {
            return Ok(());
        }
        let path = self
            .copies
            .join(format!("{}-{}", self.last_sync.0, self.pending_files.len()));
        let mut target = File::create_new(&path)?;
        // The copy of a whole file skips its holes.
        let range = range.filter(|range| range.start > 0 || range.end < metadata.len());
        match &range {
            Some(range) => {
                target.set_len(metadata.len())?;
                copy_bytes(&file, &target, range)?;
            }
            None => copy(&mut file, &mut target)?,
        }
        let unwritten = self.unwritten_pages(metadata.ino(), &file)?;
        let source = SyncedFile {
            file,
            mode: metadata.mode(),
            modified: stamp_of(&metadata),
            unlinked: metadata.nlink() == 0,
        };
        self.pending_files.push(Snapshot {
            sync: self.last_sync,
            inode: metadata.ino(),
            source,
            path,
            range,
            set_length: self.set_lengths.get(&metadata.ino()).copied().unwrap_or(0),
            unwritten,
        });
        Ok(())
    }

    /// Makes a snapshot the durable content of its file, or of its range.
    fn commit(&mut self, snapshot: Snapshot) -> io::Result<()> {
        let durable = self.copy_path(snapshot.inode);
        let least = self
            .forget_truncations(snapshot.inode, snapshot.sync)
            .unwrap_or(u64::MAX);
        self.leave_out_unwritten(&snapshot, least)?;
        self.files.insert(snapshot.inode, snapshot.source);
        if let Some(range) = snapshot.range {
            let source = File::open(&snapshot.path)?;
            let target = OpenOptions::new()
                .write(true)
                .create(true)
                .truncate(false)
                .open(durable)?;
            let kept = target.metadata()?.len().min(least);
            target.set_len(kept)?;
            // What was appended beyond the range does not make the file longer yet.
            let most = kept.max(range.end).max(snapshot.set_length);
            target.set_len(source.metadata()?.len().min(most))?;
            copy_bytes(&source, &target, &range)?;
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
        let linked: BTreeSet<u64> = inodes(&self.names).gather();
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
            self.forget_truncations(inode, SyncId(u64::MAX));
            let _ = fs::remove_file(self.copy_path(inode));
        }
    }

    /// Opens a file of the folder by its inode number, if it has a name. O(names in the folder).
    pub(super) fn open_inode(&self, inode: u64) -> Option<File> {
        let (names, _) = scan(&self.folder, self.device).ok()?;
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

fn inodes(names: &NameTable) -> impl Iterator<Item = u64> {
    names.values().filter_map(|entry| match entry {
        EntryTarget::File(inode) => Some(*inode),
        _ => None,
    })
}

/// Lists the names in a folder and below. Names removed meanwhile may be missing.
fn scan(folder: &Path, device: u64) -> io::Result<(NameTable, Times)> {
    crate::node_folder::refuse_link(folder)?;
    let mut names = NameTable::new();
    let mut times = Times::new();
    let own_time = fs::metadata(folder).ok().as_ref().and_then(stamp_of);
    times.extend(own_time.map(|time| (PathBuf::new(), time)));
    let mut pending = vec![PathBuf::new()];
    while let Some(relative) = pending.pop() {
        let entries = match fs::read_dir(folder.join(&relative)) {
            Ok(entries) => entries,
            Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
            Err(error) => return Err(error),
        };
        for dir_entry in entries {
            let dir_entry = dir_entry?;
            let path = relative.join(dir_entry.file_name());
            let metadata = match dir_entry.metadata() {
                Ok(metadata) => metadata,
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                Err(error) => return Err(error),
            };
            let entry = if metadata.dev() != device {
                EntryTarget::Other
            } else if metadata.is_file() {
                EntryTarget::File(metadata.ino())
            } else if metadata.is_dir() {
                pending.push(path.clone());
                EntryTarget::Folder
            } else if metadata.is_symlink() {
                EntryTarget::Symlink(fs::read_link(dir_entry.path())?)
            } else {
                EntryTarget::Other
            };
            times.extend(stamp_of(&metadata).map(|time| (path.clone(), time)));
            names.insert(path, entry);
        }
    }
    Ok((names, times))
}

#[cfg(test)]
mod tests;
