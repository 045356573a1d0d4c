//! Reverts the folder of a program to its durable state.

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};

use rustix::fs::AtFlags;
use sibcheck_base::random::{mixed, stable_hash};

use super::{
    super::file_times::set_modified, Entry, Names, Storage, SyncId, Times, change::Change, scan,
    tear,
};
use crate::sparse::{copy, copy_from, have_same_content};

impl Storage {
    /// Simulates a power loss, after all processes have exited: reverts the folder to its durable state. Returns how
    /// many names were reverted or lost content; `None` if the durable state is unknown.
    pub(in super::super) fn lose_power(&mut self, keeps_names: bool) -> io::Result<Option<u64>> {
        if self.unknown.is_some() {
            return Ok(None);
        }
        fs::create_dir_all(&self.folder)?;
        let (present, present_times) = scan(&self.folder, self.device)?;
        let (names, times) = if keeps_names {
            (present.clone(), present_times)
        } else {
            (
                std::mem::take(&mut self.names),
                std::mem::take(&mut self.times),
            )
        };
        let mut reverted = BTreeMap::new();
        // Remove the content of a folder before the folder itself.
        for (path, entry) in present.iter().rev() {
            let removable = *entry != Entry::Other || names.contains_key(path);
            if removable && names.get(path) != Some(entry) {
                reverted.insert(path.clone(), Change::Vanished(self.length(path)));
                remove(&self.folder.join(path), entry)?;
            }
        }
        let unchanged = |(path, entry): (&PathBuf, &Entry)| match entry {
            Entry::File(inode) if names.get(path) == Some(entry) => Some((*inode, path.clone())),
            _ => None,
        };
        // The paths at which files exist at this point.
        let mut paths: BTreeMap<u64, PathBuf> = present.iter().filter_map(unchanged).collect();
        for (inode, path) in &paths {
            if let Some(change) =
                self.restore(*inode, path, self.tear_seed.filter(|_| keeps_names))?
            {
                reverted.insert(path.clone(), change);
            }
        }
        for (path, entry) in &names {
            if present.get(path) == Some(entry) {
                continue;
            }
            let full_path = self.folder.join(path);
            match entry {
                Entry::Other => continue,
                Entry::Folder => fs::create_dir(&full_path)?,
                Entry::Symlink(target) => symlink(target, &full_path)?,
                Entry::File(inode) => {
                    if let Some(existing) = paths.get(inode) {
                        fs::hard_link(self.folder.join(existing), &full_path)?;
                    } else {
                        self.recreate(*inode, &full_path)?;
                        paths.insert(*inode, path.clone());
                    }
                }
            }
            let after = self.length(path);
            let change = match reverted.get(path) {
                Some(&Change::Vanished(before)) => Change::Replaced { before, after },
                _ => Change::Reappeared(after),
            };
            reverted.insert(path.clone(), change);
        }
        self.reverted = reverted;
        if self.restores_times {
            self.restore_times(&names, &times);
        }
        Ok(Some(self.reverted.len() as u64))
    }

    /// Gives the reverted files and their folders their durable times.
    fn restore_times(&self, names: &Names, times: &Times) {
        let paths = self
            .reverted
            .keys()
            .flat_map(|path| path.ancestors().take(2));
        for path in paths {
            let synced = match names.get(path) {
                Some(Entry::File(inode)) => self.files.get(inode).and_then(|file| file.modified),
                _ => None,
            };
            if let Some(time) = synced.or_else(|| times.get(path).copied()) {
                set_modified(&self.folder.join(path), time, AtFlags::SYMLINK_NOFOLLOW);
            }
        }
    }

    /// The length of a file in the folder; 0 for anything else.
    fn length(&self, path: &Path) -> u64 {
        let metadata = fs::symlink_metadata(self.folder.join(path)).ok();
        metadata
            .filter(fs::Metadata::is_file)
            .map_or(0, |file| file.len())
    }

    /// Reverts a file to its durable content, apart from a prefix that a seed chooses. Returns `None` if it loses nothing.
    fn restore(
        &self,
        inode: u64,
        path: &Path,
        tear_seed: Option<u64>,
    ) -> io::Result<Option<Change>> {
        let full_path = self.folder.join(path);
        let synced = self.synced_content(inode)?;
        let metadata = fs::metadata(&full_path)?;
        let unchanged = match &synced {
            None => metadata.len() == 0,
            Some(synced) => have_same_content(synced, &File::open(&full_path)?)?,
        };
        if unchanged {
            return Ok(None);
        }
        // A read-only file is made writable temporarily.
        fs::set_permissions(&full_path, Permissions::from_mode(metadata.mode() | 0o600))?;
        let file = OpenOptions::new().read(true).write(true).open(&full_path)?;
        let seed = tear_seed.map(|seed| mixed(seed, stable_hash(&path.to_string_lossy())));
        let kept = match seed {
            Some(seed) if self.keeps_truncation(inode, synced.as_ref(), seed)? => {
                tear::surviving_prefix(&file, synced.as_ref(), seed)?
            }
            _ => 0,
        };
        let mut change = None;
        if kept == 0 || kept < metadata.len() {
            change = Some(Change::of_content(&file, synced.as_ref(), kept)?);
            file.set_len(kept)?;
            if let Some(synced) = &synced {
                copy_from(synced, &file, kept)?;
            }
        }
        fs::set_permissions(&full_path, metadata.permissions())?;
        Ok(change.filter(|change| !change.is_empty()))
    }

    /// Chooses whether the unsynced truncations of a file have reached the disk, and if so applies them to its durable
    /// content. True if there were none.
    fn keeps_truncation(&self, inode: u64, synced: Option<&File>, seed: u64) -> io::Result<bool> {
        let all = (inode, SyncId::default())..(inode, SyncId(u64::MAX));
        let least = self.truncations.range(all).map(|(_, length)| *length).min();
        match synced.zip(least) {
            Some((synced, length)) if length < synced.metadata()?.len() => {
                if seed.is_multiple_of(4) {
                    return Ok(false);
                }
                let durable = OpenOptions::new().write(true).open(self.copy_path(inode))?;
                durable.set_len(length).map(|()| true)
            }
            _ => Ok(true),
        }
    }

    /// Recreates a file that no longer has a name.
    fn recreate(&self, inode: u64, full_path: &Path) -> io::Result<()> {
        let mut file = File::create_new(full_path)?;
        if let Some(synced) = &mut self.synced_content(inode)? {
            copy(synced, &mut file)?;
        }
        if let Some(synced) = self.files.get(&inode) {
            file.set_permissions(Permissions::from_mode(synced.mode))?;
        }
        Ok(())
    }

    /// Opens the durable content of a file; `None` if it was never synced.
    pub(super) fn synced_content(&self, inode: u64) -> io::Result<Option<File>> {
        let known = self.files.contains_key(&inode);
        known.then(|| File::open(self.copy_path(inode))).transpose()
    }
}

fn remove(path: &Path, entry: &Entry) -> io::Result<()> {
    match entry {
        // It may still hold a socket.
        Entry::Folder => fs::remove_dir_all(path),
        _ => fs::remove_file(path),
    }
}
