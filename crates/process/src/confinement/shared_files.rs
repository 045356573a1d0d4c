//! Finds state that nodes keep in the shared places, where it outlives their run.
//!
//! A file is *state* if nodes write it while they serve, and a node has read content in it that its own run did not begin. So
//! neither a log that nobody reads is state, nor a cache that is filled at the start.

#![allow(dead_code, reason = "some builds have no tracer")]

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use sibcheck_base::registry::lock;

use super::NodeConfinement;

/// How nodes have used the files in the shared places.
#[derive(Debug, Default)]
pub(super) struct SharedFileUse {
    files: BTreeMap<PathBuf, FileRecord>,
    /// The first file that was seen to be state.
    pub(super) state: Option<PathBuf>,
}

#[derive(Debug, Default)]
struct FileRecord {
    /// The folder of the last run in which the file was empty or replaced.
    begun_by: Option<PathBuf>,
    is_read_by_other_run: bool,
    is_written_while_serving: bool,
}

impl SharedFileUse {
    fn update(&mut self, path: &Path, change: impl FnOnce(&mut FileRecord)) {
        let file = self.files.entry(path.to_owned()).or_default();
        change(file);
        if file.is_read_by_other_run && file.is_written_while_serving {
            self.state.get_or_insert_with(|| path.to_owned());
        }
    }
}

impl NodeConfinement {
    /// Records that the node has created, emptied or replaced a shared file.
    pub(crate) fn on_new_content(&self, path: &Path) {
        let run = Some(self.run_folder.clone());
        lock(&self.program.shared_files).update(path, |file| file.begun_by = run);
    }

    /// Records that the node has changed a shared file after its first message.
    pub(crate) fn on_write_while_serving(&self, path: &Path) {
        lock(&self.program.shared_files).update(path, |file| file.is_written_while_serving = true);
    }

    /// Records that the node has read a shared file that is not empty.
    pub(crate) fn on_read(&self, path: &Path) {
        lock(&self.program.shared_files).update(path, |file| {
            file.is_read_by_other_run |= file.begun_by.as_ref() != Some(&self.run_folder);
        });
    }
}
