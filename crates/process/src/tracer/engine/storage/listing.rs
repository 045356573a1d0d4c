//! Lists the names in a node's folder, and tells whether an earlier listing still holds.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs, io,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use rustix::fs::Timespec;

use super::super::file_times::stamp_of;

/// The target of a directory entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum EntryTarget {
    /// A file, by its inode number.
    File(u64),
    Folder,
    Symlink(PathBuf),
    /// A socket, or something on another file system: it is left unchanged.
    Other,
}

/// The names in a folder and below at one moment. Paths are relative to the folder, whose own path is empty.
#[derive(Debug, Default)]
pub(super) struct Listing {
    /// The target of each name. A folder comes before its content.
    pub(super) names: BTreeMap<PathBuf, EntryTarget>,
    /// The stamps of the files and folders that have one.
    pub(super) times: BTreeMap<PathBuf, Timespec>,
    /// The inode numbers of the files.
    pub(super) inodes: BTreeSet<u64>,
    folders: Vec<PathBuf>,
}

impl Listing {
    /// Lists a folder on this device. Names that are removed meanwhile may be missing. O(names).
    pub(super) fn of(folder: &Path, device: u64) -> io::Result<Self> {
        crate::node_folder::refuse_link(folder)?;
        let mut listing = Self::default();
        let own_time = fs::metadata(folder).ok().as_ref().and_then(stamp_of);
        listing
            .times
            .extend(own_time.map(|time| (PathBuf::new(), time)));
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
                    listing.inodes.insert(metadata.ino());
                    EntryTarget::File(metadata.ino())
                } else if metadata.is_dir() {
                    pending.push(path.clone());
                    EntryTarget::Folder
                } else if metadata.is_symlink() {
                    EntryTarget::Symlink(fs::read_link(dir_entry.path())?)
                } else {
                    EntryTarget::Other
                };
                let time = stamp_of(&metadata);
                listing.times.extend(time.map(|time| (path.clone(), time)));
                listing.names.insert(path, entry);
            }
            listing.folders.push(relative);
        }
        Ok(listing)
    }

    /// Whether each folder still has the stamp that it had. A syscall that the tracer does not see, such as `openat2`, gives a
    /// folder the machine's time. O(folders).
    pub(super) fn has_same_stamps(&self, folder: &Path) -> bool {
        self.folders.iter().all(|path| {
            let metadata = fs::symlink_metadata(folder.join(path)).ok();
            let stamp = metadata.as_ref().and_then(stamp_of);
            stamp.is_some() && stamp.as_ref() == self.times.get(path)
        })
    }
}
