//! The one way to change the files of a node.
//!
//! A node's folder may have links to files of the user. Nothing here follows a symbolic link, or writes to an inode that has
//! a name outside the folder. The node must not be running while its files are changed.

use std::{
    collections::BTreeMap,
    fs::{self, File, Metadata, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{MetadataExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};

use rustix::fs::{AtFlags, CWD, Timespec, Timestamps, UTIME_OMIT, utimensat};
use sibcheck_base::{files, outside};

use crate::sparse;

/// What a folder has at any depth, by relative paths. A folder comes before its content.
pub type Listing = BTreeMap<PathBuf, Metadata>;

/// Lists a folder, without what is mounted in it. A folder that is missing or has become a link is empty, and names that
/// are removed meanwhile may be missing.
///
/// # Errors
///
/// When a folder cannot be read.
pub fn list(folder: &Path) -> io::Result<Listing> {
    let mut listing = Listing::new();
    let root = if_present(fs::symlink_metadata(folder))?;
    let Some(root) = root.filter(Metadata::is_dir) else {
        return Ok(listing);
    };
    let mut pending = vec![PathBuf::new()];
    while let Some(parent) = pending.pop() {
        for entry in if_present(fs::read_dir(folder.join(&parent)))?
            .into_iter()
            .flatten()
        {
            let entry = entry?;
            let Some(metadata) = if_present(entry.metadata())? else {
                continue;
            };
            let path = parent.join(entry.file_name());
            if metadata.is_dir() && metadata.dev() == root.dev() {
                pending.push(path.clone());
            }
            listing.insert(path, metadata);
        }
    }
    Ok(listing)
}

/// Turns the error for a missing file into `None`.
fn if_present<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// The folder of a node, opened for changes. Its methods take relative paths. Read-only folders in it are writable until
/// this value is dropped.
#[derive(Debug)]
pub struct NodeFolder {
    root: PathBuf,
    unlocked: Vec<(PathBuf, Permissions)>,
    detached: Vec<PathBuf>,
}

impl NodeFolder {
    /// Opens a folder, which is created if it is missing. Each file that also has a name outside it is replaced by a copy.
    ///
    /// # Errors
    ///
    /// When the folder has become a symbolic link, or cannot be changed.
    pub fn open(root: &Path) -> io::Result<Self> {
        refuse_link(root)?;
        files::create_folder(root)?;
        let mut folder = Self {
            root: root.to_owned(),
            unlocked: files::unlock_folders(root)?,
            detached: Vec::new(),
        };
        let listing = list(root)?;
        let mut names: BTreeMap<u64, Vec<&PathBuf>> = BTreeMap::new();
        for (path, metadata) in listing.iter().filter(|(_, metadata)| metadata.is_file()) {
            names.entry(metadata.ino()).or_default().push(path);
        }
        for names in names.values() {
            let metadata = &listing[names[0]];
            if metadata.nlink() > names.len() as u64 {
                folder.detach(names, metadata)?;
            }
        }
        Ok(folder)
    }

    /// Opens a folder after removing all that it had, or the link in its place.
    ///
    /// # Errors
    ///
    /// When the folder cannot be changed.
    pub fn emptied(root: &Path) -> io::Result<Self> {
        files::remove_folder(root)?;
        Self::open(root)
    }

    /// Gives all names of a file to one copy of it.
    fn detach(&mut self, names: &[&PathBuf], metadata: &Metadata) -> io::Result<()> {
        let source = File::open(self.resolve(names[0])?)?;
        for name in names {
            self.remove(name)?;
        }
        self.create_copy(names[0], source, metadata)?;
        for name in &names[1..] {
            self.create_hard_link(name, names[0])?;
        }
        self.detached.push(names[0].clone());
        Ok(())
    }

    /// One name of each file that had a name outside the folder when that was opened.
    pub fn detached_files(&self) -> &[PathBuf] {
        &self.detached
    }

    /// Copies the files, folders and links of a listing of `source` into this folder, the first two with their permissions and
    /// times. Sockets and pipes are skipped: their process is gone when the copy is used.
    ///
    /// # Errors
    ///
    /// When a file cannot be read or created.
    pub fn copy_from(&self, source: &Path, listing: &Listing) -> io::Result<()> {
        for (path, metadata) in listing {
            if metadata.is_dir() {
                self.create_folder(path)?;
            } else if metadata.is_symlink() {
                if let Some(target) = if_present(fs::read_link(source.join(path)))? {
                    self.create_symlink(path, &target)?;
                }
            } else if metadata.is_file()
                && let Some(file) = if_present(File::open(source.join(path)))?
            {
                self.create_copy(path, file, metadata)?;
            }
        }
        for (path, metadata) in listing.iter().rev().filter(|(_, each)| each.is_dir()) {
            copy_attributes(metadata, &File::open(self.resolve(path)?)?)?;
        }
        Ok(())
    }

    fn create_copy(&self, path: &Path, mut source: File, metadata: &Metadata) -> io::Result<()> {
        let mut copy = self.create_file(path)?;
        sparse::copy(&mut source, &mut copy)?;
        copy_attributes(metadata, &copy)
    }

    /// Lets `change` read and write a regular file, even a read-only one.
    ///
    /// # Errors
    ///
    /// When there is no such file, or `change` fails.
    pub fn change_file<T>(
        &self,
        path: &Path,
        change: impl FnOnce(&File) -> io::Result<T>,
    ) -> io::Result<T> {
        let path = self.resolve(path)?;
        refuse_link(&path)?;
        let permissions = fs::metadata(&path)?.permissions();
        fs::set_permissions(&path, Permissions::from_mode(permissions.mode() | 0o600))?;
        let file = File::options().read(true).write(true).open(&path)?;
        file.set_permissions(permissions)?;
        change(&file)
    }

    /// Creates a symbolic link.
    ///
    /// # Errors
    ///
    /// When the name exists, or cannot be created.
    pub fn create_symlink(&self, path: &Path, target: &Path) -> io::Result<()> {
        symlink(target, self.resolve(path)?)
    }

    pub(crate) fn create_file(&self, path: &Path) -> io::Result<File> {
        File::create_new(self.resolve(path)?)
    }

    pub(crate) fn create_folder(&self, path: &Path) -> io::Result<()> {
        fs::create_dir(self.resolve(path)?)
    }

    pub(crate) fn create_hard_link(&self, path: &Path, existing: &Path) -> io::Result<()> {
        fs::hard_link(self.resolve(existing)?, self.resolve(path)?)
    }

    /// Removes a name, and all that is below it.
    pub(crate) fn remove(&self, path: &Path) -> io::Result<()> {
        let path = self.resolve(path)?;
        if fs::symlink_metadata(&path)?.is_dir() {
            files::remove_folder(&path)
        } else {
            fs::remove_file(path)
        }
    }

    /// Sets the modification time of a name. The empty path is the folder itself.
    ///
    /// # Errors
    ///
    /// When there is no such name.
    pub fn set_modified(&self, path: &Path, time: Timespec) -> io::Result<()> {
        let times = Timestamps {
            last_access: Timespec {
                tv_sec: 0,
                tv_nsec: UTIME_OMIT,
            },
            last_modification: time,
        };
        let path = self.resolve(path)?;
        Ok(utimensat(CWD, path, &times, AtFlags::SYMLINK_NOFOLLOW)?)
    }

    /// The full path of a name, unless it leads through a link.
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        for parent in path.ancestors().skip(1) {
            refuse_link(&self.root.join(parent))?;
        }
        Ok(self.root.join(path))
    }
}

impl Drop for NodeFolder {
    fn drop(&mut self) {
        for (path, permissions) in std::mem::take(&mut self.unlocked).into_iter().rev() {
            let Ok(relative) = path.strip_prefix(&self.root) else {
                continue;
            };
            // A change may have removed the folder, or put something else in its place.
            let is_folder = fs::symlink_metadata(&path).is_ok_and(|found| found.is_dir());
            if is_folder && self.resolve(relative).is_ok() {
                let _ = fs::set_permissions(&path, permissions);
            }
        }
    }
}

/// Fails if there is a symbolic link at this path.
pub(crate) fn refuse_link(path: &Path) -> io::Result<()> {
    if path.is_symlink() {
        let what = format!("{} has become a symbolic link", outside::path(path));
        return Err(io::Error::other(what));
    }
    Ok(())
}

fn copy_attributes(from: &Metadata, to: &File) -> io::Result<()> {
    to.set_modified(from.modified()?)?;
    to.set_permissions(from.permissions())
}

#[cfg(test)]
mod tests {
    use std::{io::Write, os::unix::fs::FileExt};

    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn no_change_leaves_the_folder() {
        let temporary = Temporary::new("test").unwrap();
        let [user, node] = ["user", "node"].map(|name| temporary.path().join(name));
        fs::create_dir(&user).unwrap();
        fs::create_dir(&node).unwrap();
        fs::write(user.join("notes"), "mine").unwrap();
        fs::hard_link(user.join("notes"), node.join("a")).unwrap();
        fs::hard_link(user.join("notes"), node.join("b")).unwrap();
        symlink(user.join("notes"), node.join("file")).unwrap();
        symlink(&user, node.join("folder")).unwrap();

        assert!(NodeFolder::open(&node.join("folder")).is_err());
        assert!(list(&node.join("folder")).unwrap().is_empty());
        assert_eq!(list(&node).unwrap().len(), 4);
        let folder = NodeFolder::open(&node).unwrap();
        let overwrite =
            |name: &str| folder.change_file(name.as_ref(), |mut file| file.write_all(b"ours"));
        overwrite("a").unwrap();
        assert!(overwrite("file").is_err() && overwrite("folder/notes").is_err());
        assert!(folder.remove("folder/notes".as_ref()).is_err());
        assert_eq!(fs::read(node.join("b")).unwrap(), b"ours");
        drop(NodeFolder::emptied(&node.join("folder")).unwrap());
        assert_eq!(fs::read(user.join("notes")).unwrap(), b"mine");
    }

    #[test]
    fn a_copy_keeps_holes_times_and_permissions() {
        let temporary = Temporary::new("test").unwrap();
        let [node, backup] = ["node", "backup"].map(|name| temporary.path().join(name));
        fs::create_dir_all(node.join("sealed")).unwrap();
        let file = File::create(node.join("sealed/arena")).unwrap();
        file.write_all_at(b"a", 1 << 30).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        fs::set_permissions(node.join("sealed"), Permissions::from_mode(0o555)).unwrap();
        drop(NodeFolder::open(&node).unwrap());

        let copy = NodeFolder::open(&backup).unwrap();
        copy.copy_from(&node, &list(&node).unwrap()).unwrap();
        let arena = fs::metadata(backup.join("sealed/arena")).unwrap();
        assert_eq!((arena.mtime(), arena.len()), (0, (1 << 30) + 1));
        assert!(arena.blocks() < 1 << 12);
        assert_eq!(
            fs::metadata(backup.join("sealed")).unwrap().mode() & 0o777,
            0o555
        );
    }
}
