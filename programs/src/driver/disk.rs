//! The folders of nodes whose disk is lost, or replaced by an old copy.

use std::{
    fs, io,
    os::unix::fs::symlink,
    path::{Path, PathBuf},
};

use sibcheck_base::files::remove_folder;
use sibcheck_process::{ExternalError, Process};
use sibcheck_simulator::workloads::Workload;

use super::{External, FailureKind};

/// Where the copies are, beside the folders of the nodes.
const COPIES: &str = "copies-of-disks";

impl<W: Workload> External<'_, W> {
    fn folder_of(&self, node: u32) -> PathBuf {
        self.folder.join(self.names[node as usize].as_str())
    }

    fn copy_of(&self, node: u32) -> PathBuf {
        let copies = self.folder.join(COPIES);
        copies.join(self.names[node as usize].as_str())
    }

    /// Removes all files of a dead node.
    pub(super) fn lose_disk(&mut self, node: u32) {
        if let Err(error) = remove_folder(&self.folder_of(node)) {
            self.fail_disk(node, "removed", &error);
        }
    }

    /// Copies the folder of a node. In real time it stands still meanwhile.
    pub(super) fn copy_disk(&mut self, node: u32) {
        self.hold(node, Process::pause);
        let (folder, copy) = (self.folder_of(node), self.copy_of(node));
        if let Err(error) = remove_folder(&copy).and_then(|()| copy_all(&folder, &copy)) {
            self.fail_disk(node, "copied", &error);
        }
        self.hold(node, Process::resume);
    }

    /// Pauses or resumes a node that runs in real time, unless a fault has paused it.
    fn hold(&mut self, node: u32, change: fn(&mut Process) -> Result<(), ExternalError>) {
        let member = &mut self.members[node as usize];
        if self.time.is_real()
            && !member.paused
            && let Some(process) = &mut member.process
            && let Err(error) = change(process)
        {
            self.fail_process(&error);
        }
    }

    /// Gives a dead node the last copy of its folder. Returns how many files are not as they were.
    pub(super) fn put_old_disk_back(&mut self, node: u32) -> Option<u64> {
        let (folder, copy) = (self.folder_of(node), self.copy_of(node));
        let put_back = || {
            let changed = changed(&folder, &copy)?;
            remove_folder(&folder)?;
            copy_all(&copy, &folder)?;
            Ok(changed)
        };
        let changed = put_back().map_err(|error| self.fail_disk(node, "replaced", &error));
        changed.ok()
    }

    fn fail_disk(&mut self, node: u32, what: &str, error: &io::Error) {
        let what = format!("its folder could not be {what}: {error}");
        let remedy = "let it make files and folders that others of its group may read and remove";
        self.fail(FailureKind::Start, node, &what, remedy);
    }
}

/// The names in a folder, which need not exist.
fn names(folder: &Path) -> io::Result<Vec<std::ffi::OsString>> {
    match fs::read_dir(folder) {
        Ok(entries) => entries.map(|entry| Ok(entry?.file_name())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Copies files, folders and links. Sockets and pipes are of a process that is gone when the copy is used.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for name in names(from)? {
        let (from, to) = (from.join(&name), to.join(&name));
        match copy(&from, &to) {
            // A thread of the node may have removed it meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            copied => copied?,
        }
    }
    Ok(())
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let kind = fs::symlink_metadata(from)?.file_type();
    if kind.is_dir() {
        copy_all(from, to)?;
    } else if kind.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if kind.is_file() {
        fs::copy(from, to)?;
    }
    Ok(())
}

/// What is in a file; `None` for anything else, such as a pipe, which might never end.
fn content(path: &Path) -> Option<Vec<u8>> {
    let is_file = fs::metadata(path).is_ok_and(|data| data.is_file());
    is_file.then(|| fs::read(path).ok())?
}

/// How many files of two folders differ, or are in one of them only.
fn changed(one: &Path, other: &Path) -> io::Result<u64> {
    let mut all = names(one)?;
    all.extend(names(other)?);
    all.sort_unstable();
    all.dedup();
    let mut count = 0;
    for name in all {
        let (one, other) = (one.join(&name), other.join(&name));
        if one.is_dir() || other.is_dir() {
            count += changed(&one, &other)?;
        } else {
            count += u64::from(content(&one) != content(&other));
        }
    }
    Ok(count)
}
