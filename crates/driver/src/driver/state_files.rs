//! Watches whether nodes keep their state in files, during a run in which each restarts cleanly once.
//!
//! A file holds state if the node syncs it while it serves, or if it changes after the clients have begun and is read after the
//! restart. A sync during the shutdown does not count, since loggers make one.

use std::{
    collections::BTreeSet,
    fs::Metadata,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use sibcheck_base::sorting::Gather as _;
use sibcheck_process::{
    FileUse,
    node_folder::{self, Listing},
};

use super::External;

/// What nodes were seen to do with their files, from the weakest evidence of persistence to the strongest.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FileEvidence {
    /// No file has changed.
    #[default]
    Unchanged,
    /// A file has changed, as a log does.
    Changed,
    /// A file was synced, or a changed one was read after a restart.
    Persisted,
}

/// The files of one node.
#[derive(Debug, Default)]
pub(super) struct StateFiles {
    folder: PathBuf,
    /// What the tracer records of the node's current incarnation.
    file_use: FileUse,
    /// The files when the clients began.
    initial: Listing,
    /// Whether one of its files was synced before the node stopped.
    has_synced: bool,
    /// The inodes of the files that had changed at the latest start.
    changed: BTreeSet<u64>,
    has_begun: bool,
}

impl StateFiles {
    /// Notes that the clients begin.
    pub(super) fn on_begin(&mut self) {
        self.initial = list(&self.folder);
        self.file_use.synced.take();
        self.has_begun = true;
    }

    /// Notes that the node is about to shut down.
    pub(super) fn on_stop(&mut self) {
        let synced = self.file_use.synced.take();
        self.has_synced |= list(&self.folder)
            .values()
            .any(|file| file.is_file() && synced.contains(&file.ino()));
    }

    /// Notes that the node is about to start, and returns where its tracer is to record the use of files.
    pub(super) fn on_spawn(&mut self) -> FileUse {
        if self.has_begun {
            self.changed = self.changed_files().values().map(Metadata::ino).gather();
        }
        self.file_use = FileUse::default();
        self.file_use.clone()
    }

    /// The files with content that are new or have changed since the clients began.
    fn changed_files(&self) -> Listing {
        let version = |file: &Metadata| (file.ino(), file.len(), file.modified().ok());
        let mut files = list(&self.folder);
        files.retain(|path, file| {
            file.is_file()
                && file.len() > 0
                && self.initial.get(path).map(version) != Some(version(file))
        });
        files
    }

    fn take_evidence(&self) -> FileEvidence {
        if self.has_synced || !self.changed.is_disjoint(&self.file_use.read.take()) {
            FileEvidence::Persisted
        } else if self.changed.is_empty() {
            FileEvidence::Unchanged
        } else {
            FileEvidence::Changed
        }
    }
}

/// Lists a folder. One that cannot be read is no evidence.
fn list(folder: &Path) -> Listing {
    node_folder::list(folder).unwrap_or_default()
}

impl External {
    /// Watches which files change at all nodes, which have not started yet.
    pub(crate) fn watch_changes(&mut self) {
        let files = self.names.iter().map(|name| StateFiles {
            folder: self.folder.join(name.as_str()),
            ..StateFiles::default()
        });
        self.state_files = files.collect();
    }

    /// The paths of these files so far, within the folders of their nodes.
    pub(crate) fn changed_paths(&self) -> BTreeSet<PathBuf> {
        let begun = self.state_files.iter().filter(|files| files.has_begun);
        begun
            .flat_map(|files| files.changed_files().into_keys())
            .gather()
    }

    /// Also watches which files are synced and read.
    pub(crate) fn watch_files(&mut self) {
        self.watch_changes();
        if let Some(time) = self.time.simulated_mut() {
            // Syncs are tracked only on machines that can lose power.
            time.power_losses = (0..).take(self.names.len()).collect();
        }
    }

    /// Takes the strongest evidence of any node.
    pub(crate) fn take_file_evidence(&self) -> FileEvidence {
        let evidence = self.state_files.iter().map(StateFiles::take_evidence);
        evidence.max().unwrap_or_default()
    }
}
