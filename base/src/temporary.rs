//! Temporary folders that outlive no process for long, not even one that was killed.
//!
//! A process holds the lock on a file in each of its folders. The kernel frees that lock when the process dies. So whoever
//! creates a folder can remove those beside it whose lock is free. A folder without such a file is never removed.

use std::{
    borrow::Cow,
    env,
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use crate::{
    files::{self, in_folder, remove_folder, temporary_file_in},
    secrets,
};

/// The file that marks a folder as temporary. It holds the name of the machine.
pub const LOCK_FILE: &str = ".sibcheck-lock";

/// How the names of these folders begin: in the system's temporary folder, and in a results folder.
const SYSTEM_PREFIX: &str = "sibcheck-";
const NODES_PREFIX: &str = "nodes-";

/// A larger file is a node's data, and not a log or a configuration.
const MAX_MASKED_BYTES: u64 = 256 << 20;

/// A new folder, which is removed when this value is dropped.
#[derive(Debug)]
pub struct Temporary {
    path: PathBuf,
    /// `None` on a file system without locks.
    lock: Option<File>,
    keeps_content: bool,
}

impl Temporary {
    /// Creates a folder in the system's temporary folder. Its name includes `purpose`.
    ///
    /// # Errors
    ///
    /// When it cannot be created. The message names the place and the remedy.
    pub fn new(purpose: &str) -> io::Result<Self> {
        Self::create(&env::temp_dir(), &format!("{SYSTEM_PREFIX}{purpose}-")).map_err(|error| {
            let what = format!("failed to create a temporary folder: {error}; set TMPDIR to a folder that can be written");
            io::Error::new(error.kind(), what)
        })
    }

    /// Creates a folder for nodes in a results folder, which need not exist. It [keeps its content](Self::keeping_content).
    ///
    /// # Errors
    ///
    /// When it cannot be created.
    pub fn for_nodes(results: &Path) -> io::Result<Self> {
        remove_abandoned(&env::temp_dir());
        in_folder(results, || Self::create(results, NODES_PREFIX)).map(Self::keeping_content)
    }

    /// Lets the folder stay for good if something is left in it, such as the files of a node that has failed. These
    /// then lose their secrets.
    #[must_use]
    pub const fn keeping_content(mut self) -> Self {
        self.keeps_content = true;
        self
    }

    /// The path of the folder.
    pub fn path(&self) -> &Path {
        &self.path
    }

    fn create(parent: &Path, prefix: &str) -> io::Result<Self> {
        remove_abandoned(parent);
        let created = tempfile::Builder::new().prefix(prefix).tempdir_in(parent)?;
        // The file gets its name only when it is locked.
        let mut file = temporary_file_in(created.path())?;
        file.write_all(&machine_name())?;
        let lock = match file.as_file().try_lock() {
            Ok(()) => Some(file.persist(created.path().join(LOCK_FILE))?),
            Err(_) => None,
        };
        Ok(Self {
            // Unlike the path that `tempfile` returns, this one is relative if the parent is.
            path: parent.join(created.keep().file_name().unwrap_or_default()),
            lock,
            keeps_content: false,
        })
    }
}

impl Drop for Temporary {
    fn drop(&mut self) {
        if self.lock.is_some() {
            let _ = fs::remove_file(self.path.join(LOCK_FILE));
        }
        if !self.keeps_content {
            let _ = remove_folder(&self.path);
        } else if fs::remove_dir(&self.path).is_err() {
            mask_secrets_in(&self.path);
        }
    }
}

/// Masks the secrets in the files below a folder, as far as they can be read and replaced. Follows no link.
fn mask_secrets_in(folder: &Path) {
    let mut pending = vec![folder.to_owned()];
    while let Some(path) = pending.pop() {
        let Ok(metadata) = fs::symlink_metadata(&path) else {
            continue;
        };
        if metadata.is_dir() {
            let entries = fs::read_dir(&path).into_iter().flatten().flatten();
            pending.extend(entries.map(|entry| entry.path()));
        } else if metadata.is_file()
            && metadata.len() <= MAX_MASKED_BYTES
            && let Ok(content) = fs::read(&path)
            && let Cow::Owned(masked) = secrets::masked_bytes(&content)
        {
            let _ = files::write(&path, |out| out.write_all(&masked));
        }
    }
}

/// The host name, where Linux has one. The locks of a shared file system may not reach other machines.
fn machine_name() -> Vec<u8> {
    fs::read("/proc/sys/kernel/hostname").unwrap_or_default()
}

/// Removes the temporary folders in `parent` whose processes have died. A later call tries again what fails.
fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        let name = entry.file_name();
        let has_prefix = |prefix| name.as_encoded_bytes().starts_with(str::as_bytes(prefix));
        if (has_prefix(SYSTEM_PREFIX) || has_prefix(NODES_PREFIX))
            && entry.file_type().is_ok_and(|kind| kind.is_dir())
        {
            let _ = remove_if_abandoned(&entry.path());
        }
    }
}

fn remove_if_abandoned(folder: &Path) -> io::Result<()> {
    let path = folder.join(LOCK_FILE);
    if !fs::symlink_metadata(&path)?.is_file() {
        return Ok(());
    }
    let lock = File::options().read(true).write(true).open(&path)?;
    lock.try_lock()?;
    let mut owner = Vec::new();
    (&lock).take(1 << 10).read_to_end(&mut owner)?;
    // A process that ends normally removes the file before it frees the lock.
    if owner == machine_name() && path.exists() {
        remove_folder(folder)?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_abandoned_folders_of_this_machine_are_removed() {
        let results = Temporary::new("test").unwrap();
        let folder_with = |name: &str, file: &str, content: &[u8]| {
            let folder = results.path().join(name);
            fs::create_dir(&folder).unwrap();
            fs::write(folder.join(file), content).unwrap();
            folder
        };
        let live = Temporary::for_nodes(results.path()).unwrap();
        let abandoned = folder_with("nodes-1", LOCK_FILE, &machine_name());
        let staying = [
            live.path().to_owned(),
            folder_with("nodes-2", LOCK_FILE, b"another machine"),
            folder_with("nodes-3", "notes", b""),
            folder_with("copy", LOCK_FILE, &machine_name()),
        ];
        drop(Temporary::for_nodes(results.path()).unwrap());
        assert!(!abandoned.exists());
        assert!(staying.iter().all(|folder| folder.exists()));
    }

    #[test]
    fn kept_content_stays_for_good() {
        let results = Temporary::new("test").unwrap();
        let nodes = Temporary::for_nodes(results.path()).unwrap();
        let log = nodes.path().join("n1.stderr");
        fs::write(&log, "").unwrap();
        drop(nodes);
        let second = Temporary::for_nodes(results.path())
            .unwrap()
            .path()
            .to_owned();
        assert!(log.exists());
        assert!(!second.exists());
    }
}
