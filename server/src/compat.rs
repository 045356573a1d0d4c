//! Released constructors, which take the closed `StoreName`.

use std::{path::Path, time::Duration};

use sibcheck_stores::StoreName;

use super::{DataFolder, FolderError, Server};

impl Server {
    /// As [`Server::of_store`].
    pub fn new(store: StoreName, anti_entropy: Duration) -> Self {
        Self::of_store(store.into(), anti_entropy)
    }
}

impl DataFolder {
    /// As [`DataFolder::lock`].
    ///
    /// # Errors
    ///
    /// The same.
    pub fn take(path: &Path, store: StoreName) -> Result<Self, FolderError> {
        Self::lock(path, store.into())
    }
}
