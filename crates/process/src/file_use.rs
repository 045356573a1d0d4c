//! Which of its files a traced program has synced or read.

use std::{
    collections::BTreeSet,
    sync::{Arc, Mutex},
};

use sibcheck_base::registry::lock;

/// A set of files, by their inode numbers. Clones share one set, so it outlives the process whose tracer fills it.
#[derive(Clone, Debug, Default)]
pub struct SharedFiles(Arc<Mutex<BTreeSet<u64>>>);

impl SharedFiles {
    /// Adds a file.
    pub fn insert(&self, inode: u64) {
        lock(&self.0).insert(inode);
    }

    /// Takes all files.
    pub fn take(&self) -> BTreeSet<u64> {
        std::mem::take(&mut lock(&self.0))
    }
}

/// Where a tracer records the use of files.
#[derive(Clone, Debug, Default)]
pub struct FileUse {
    /// The files that were synced, if the program's machine can lose power.
    pub synced: SharedFiles,
    /// The files in its folder that it has read, or opened only for reading.
    pub read: SharedFiles,
}
