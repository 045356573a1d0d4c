//! Reverts the folder of a program to its durable state.

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions, Permissions},
    io,
    os::unix::fs::{MetadataExt, PermissionsExt},
    path::{Path, PathBuf},
    sync::Arc,
};

use sibcheck_base::{
    random::{mixed, stable_hash},
    sorting::Gather as _,
};

use super::{
    super::file_times::stamp_of, EntryTarget, Listing, Storage, SyncId, SyncedFile, change::Change,
    tear,
};
use crate::{
    node_folder::{NodeFolder, refuse_link},
    sparse::{copy, copy_from, have_same_content},
};

impl Storage {
    /// Simulates a power loss, after all processes have exited: reverts the folder to its durable state. Returns how
    /// many names were reverted or lost content; `None` if the durable state is unknown.
    pub(in super::super) fn lose_power(&mut self, keeps_names: bool) -> io::Result<Option<u64>> {
        if let Err(error) = refuse_link(&self.folder) {
            self.mark_unknown(error.to_string());
        }
        if self.unknown.is_some() {
            return Ok(None);
        }
        // This comes first, since opening the folder gives some files new inodes.
        let listing = Listing::of(&self.folder, self.device)?;
        let present = &listing.names;
        let folder = NodeFolder::open(&self.folder)?;
        for path in folder.detached_files() {
            if let Some(EntryTarget::File(inode)) = present.get(path) {
                self.adopt(*inode, path)?;
            }
        }
        let durable = Arc::clone(&self.durable);
        let kept = if keeps_names { &listing } else { &durable };
        let names = &kept.names;
        let mut reverted = BTreeMap::new();
        // Remove the content of a folder before the folder itself.
        for (path, entry) in present.iter().rev() {
            let removable = *entry != EntryTarget::Other || names.contains_key(path);
            if removable && names.get(path) != Some(entry) {
                reverted.insert(path.clone(), Change::Vanished(self.length(path)));
                folder.remove(path)?;
            }
        }
        let unchanged = |(path, entry): (&PathBuf, &EntryTarget)| match entry {
            EntryTarget::File(inode) if names.get(path) == Some(entry) => {
                Some((*inode, path.clone()))
            }
            _ => None,
        };
        // The paths at which files exist at this point.
        let mut paths: BTreeMap<u64, PathBuf> = present.iter().filter_map(unchanged).gather();
        for (inode, path) in &paths {
            if let Some(change) = self.restore(
                &folder,
                *inode,
                path,
                if keeps_names { self.tear_seed } else { None },
            )? {
                reverted.insert(path.clone(), change);
            }
        }
        for (path, entry) in names {
            if present.get(path) == Some(entry) {
                continue;
            }
            match entry {
                EntryTarget::Other => continue,
                EntryTarget::Folder => folder.create_folder(path)?,
                EntryTarget::Symlink(target) => folder.create_symlink(path, target)?,
                EntryTarget::File(inode) => {
                    if let Some(existing) = paths.get(inode) {
                        folder.create_hard_link(path, existing)?;
                    } else {
                        self.recreate(*inode, folder.create_file(path)?)?;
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
        self.restore_times(&folder, kept);
        Ok(Some(self.reverted.len() as u64))
    }

    /// Takes the content of a file that was linked from outside the folder as durable, unless the program has synced it.
    fn adopt(&mut self, inode: u64, path: &Path) -> io::Result<()> {
        if self.files.contains_key(&inode) {
            return Ok(());
        }
        let mut file = File::open(self.folder.join(path))?;
        copy(&mut file, &mut File::create(self.copy_path(inode))?)?;
        let metadata = file.metadata()?;
        let synced = SyncedFile {
            file,
            mode: metadata.mode(),
            modified: stamp_of(&metadata),
            unlinked: false,
        };
        self.files.insert(inode, synced);
        Ok(())
    }

    /// Gives the reverted files and their folders their durable times.
    fn restore_times(&self, folder: &NodeFolder, Listing { names, times, .. }: &Listing) {
        let paths = self
            .reverted
            .keys()
            .flat_map(|path| path.ancestors().take(2));
        for path in paths {
            let synced = match names.get(path) {
                Some(EntryTarget::File(inode)) => {
                    self.files.get(inode).and_then(|file| file.modified)
                }
                _ => None,
            };
            if let Some(time) = synced.or_else(|| times.get(path).copied()) {
                // The name may have vanished.
                let _ = folder.set_modified(path, time);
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
        folder: &NodeFolder,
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
        let seed = tear_seed.map(|seed| mixed(seed, stable_hash(&path.to_string_lossy())));
        folder.change_file(path, |file| {
            let kept = match seed {
                Some(seed) if self.keeps_truncation(inode, synced.as_ref(), seed)? => {
                    tear::surviving_prefix(file, synced.as_ref(), seed)?
                }
                _ => 0,
            };
            if kept > 0 && kept >= metadata.len() {
                return Ok(None);
            }
            let change = Change::of_content(file, synced.as_ref(), kept)?;
            file.set_len(kept)?;
            if let Some(synced) = &synced {
                copy_from(synced, file, kept)?;
            }
            Ok((!change.is_empty()).then_some(change))
        })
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

    /// Makes an empty file a copy of one that no longer has a name.
    fn recreate(&self, inode: u64, mut file: File) -> io::Result<()> {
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
