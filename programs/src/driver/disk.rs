//! Disk faults: a node's folder is lost, restored from an old backup, or has a bit flipped.

use std::{
    fs::{self, File, Permissions},
    io,
    os::unix::fs::{FileExt, PermissionsExt, symlink},
    path::{Path, PathBuf},
};

use sibcheck_base::{files::remove_folder, outside, random::mixed};
use sibcheck_process::sparse;
use sibcheck_simulator::workloads::Workload;

use super::{External, FailureKind};

/// The folder of the backups, beside the folders of the nodes.
const BACKUPS: &str = "copies-of-disks";

impl<W: Workload> External<'_, W> {
    fn folder_of(&self, node: u32) -> PathBuf {
        self.folder.join(self.names[node as usize].as_str())
    }

    fn backup_of(&self, node: u32) -> PathBuf {
        let backups = self.folder.join(BACKUPS);
        backups.join(self.names[node as usize].as_str())
    }

    /// Removes all files of a dead node.
    pub(super) fn lose_disk(&mut self, node: u32) {
        if let Err(error) = remove_folder(&self.folder_of(node)) {
            self.fail_disk(node, "removed", &error);
        }
    }

    /// Backs up the folder of a node. In real time the node is paused meanwhile.
    pub(super) fn back_up_disk(&mut self, node: u32) {
        let is_running = self.time.is_real() && !self.members[node as usize].paused;
        if is_running {
            self.set_paused(node, true);
        }
        let (folder, backup) = (self.folder_of(node), self.backup_of(node));
        if let Err(error) = remove_folder(&backup).and_then(|()| copy_all(&folder, &backup)) {
            self.fail_disk(node, "copied", &error);
        }
        if is_running {
            self.set_paused(node, false);
        }
    }

    /// Restores a dead node's folder from its last backup. Returns the number of files that this changes.
    pub(super) fn restore_disk(&mut self, node: u32) -> Option<u64> {
        let (folder, backup) = (self.folder_of(node), self.backup_of(node));
        let restore = || {
            let changed = count_changed(&folder, &backup)?;
            remove_folder(&folder)?;
            copy_all(&backup, &folder)?;
            Ok(changed)
        };
        let changed = restore().map_err(|error| self.fail_disk(node, "replaced", &error));
        changed.ok()
    }

    /// Flips a bit in the files of a dead node, if they have any data. Returns its place in words.
    pub(super) fn flip_bit(&mut self, node: u32, choice: u64) -> Option<String> {
        let place = flip_bit(&self.folder_of(node), choice);
        place
            .map_err(|error| self.fail_disk(node, "corrupted", &error))
            .ok()?
    }

    fn fail_disk(&mut self, node: u32, what: &str, error: &io::Error) {
        let what = format!("its folder could not be {what}: {error}");
        let remedy = "it should create files and folders that its group may read and remove";
        self.fail(FailureKind::Start, node, &what, remedy);
    }
}

/// The names in a folder, which need not exist.
fn file_names(folder: &Path) -> io::Result<Vec<std::ffi::OsString>> {
    match fs::read_dir(folder) {
        Ok(entries) => entries.map(|entry| Ok(entry?.file_name())).collect(),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        Err(error) => Err(error),
    }
}

/// Adds the regular files below a folder that have data, each with the number of its bytes that are not zero.
fn list_data(folder: &Path, files: &mut Vec<(PathBuf, u64)>) -> io::Result<()> {
    for name in file_names(folder)? {
        let path = folder.join(name);
        let kind = fs::symlink_metadata(&path)?.file_type();
        if kind.is_dir() {
            list_data(&path, files)?;
        } else if kind.is_file() {
            let mut count = 0;
            sparse::for_each_nonzero(&File::open(&path)?, |_| count += 1)?;
            files.extend((count > 0).then_some((path, count)));
        }
    }
    Ok(())
}

/// Flips a bit below a folder. Zeros are left alone, since they are mostly room that was reserved. The file keeps its time.
fn flip_bit(folder: &Path, choice: u64) -> io::Result<Option<String>> {
    let mut files = Vec::new();
    list_data(folder, &mut files)?;
    files.sort_unstable();
    let chosen = mixed(choice, 0).checked_rem(files.len() as u64);
    let Some((path, count)) = chosen.and_then(|at| files.get(usize::try_from(at).ok()?)) else {
        return Ok(None);
    };
    let (wanted, bit) = (mixed(choice, 1) % count, mixed(choice, 2) % 8);
    let (mut seen, mut offset) = (0, 0);
    sparse::for_each_nonzero(&File::open(path)?, |at| {
        if seen == wanted {
            offset = at;
        }
        seen += 1;
    })?;
    let metadata = fs::metadata(path)?;
    // A read-only file is made writable temporarily.
    fs::set_permissions(
        path,
        Permissions::from_mode(metadata.permissions().mode() | 0o600),
    )?;
    let file = File::options().read(true).write(true).open(path)?;
    let mut byte = [0];
    file.read_exact_at(&mut byte, offset)?;
    file.write_all_at(&[byte[0] ^ 1 << bit], offset)?;
    file.set_modified(metadata.modified()?)?;
    file.set_permissions(metadata.permissions())?;
    let name = outside::path(path.strip_prefix(folder).unwrap_or(path));
    Ok(Some(format!(
        "bit {bit} at offset {offset} of {name} ({} bytes)",
        metadata.len()
    )))
}

/// Copies files, folders and links, the first two with their times. Sockets and pipes are skipped: their process is gone when the copy is used.
fn copy_all(from: &Path, to: &Path) -> io::Result<()> {
    fs::create_dir_all(to)?;
    for name in file_names(from)? {
        let (from, to) = (from.join(&name), to.join(&name));
        match copy(&from, &to) {
            // A thread of the node may have removed it meanwhile.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            copied => copied?,
        }
    }
    match fs::metadata(from) {
        Ok(folder) => File::open(to)?.set_modified(folder.modified()?),
        Err(_) => Ok(()),
    }
}

fn copy(from: &Path, to: &Path) -> io::Result<()> {
    let kind = fs::symlink_metadata(from)?.file_type();
    if kind.is_dir() {
        copy_all(from, to)?;
    } else if kind.is_symlink() {
        symlink(fs::read_link(from)?, to)?;
    } else if kind.is_file() {
        let (mut from, mut to) = (File::open(from)?, File::create(to)?);
        sparse::copy(&mut from, &mut to)?;
        let metadata = from.metadata()?;
        to.set_permissions(metadata.permissions())?;
        to.set_modified(metadata.modified()?)?;
    }
    Ok(())
}

/// Opens a regular file; `None` for anything else, such as a pipe, where reading might block forever.
fn open_regular(path: &Path) -> Option<File> {
    let is_file = fs::metadata(path).is_ok_and(|data| data.is_file());
    is_file.then(|| File::open(path).ok())?
}

/// Counts the files of two folders that differ, or exist in only one of them.
fn count_changed(one: &Path, other: &Path) -> io::Result<u64> {
    let mut all = file_names(one)?;
    all.extend(file_names(other)?);
    all.sort_unstable();
    all.dedup();
    let mut count = 0;
    for name in all {
        let (one, other) = (one.join(&name), other.join(&name));
        if one.is_dir() || other.is_dir() {
            count += count_changed(&one, &other)?;
        } else {
            count += u64::from(match (open_regular(&one), open_regular(&other)) {
                (Some(one), Some(other)) => !sparse::have_same_content(&one, &other)?,
                (one, other) => one.is_some() != other.is_some(),
            });
        }
    }
    Ok(count)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::MetadataExt;

    use sibcheck_base::files::Temporary;

    use super::*;

    #[test]
    fn exactly_one_bit_of_data_is_flipped() {
        let temporary = Temporary::of_process("flip");
        let (folder, path) = (temporary.path(), temporary.path().join("wal/0"));
        fs::create_dir_all(folder.join("wal")).unwrap();
        fs::write(folder.join("lock"), "").unwrap();
        assert_eq!(flip_bit(folder, 1).unwrap(), None);
        for choice in 0..20 {
            fs::write(&path, b"\0\0a\0").unwrap();
            let place = flip_bit(folder, choice).unwrap().unwrap();
            assert!(place.ends_with("at offset 2 of wal/0 (4 bytes)"), "{place}");
            let bytes = fs::read(&path).unwrap();
            assert_eq!(
                (bytes[0], bytes[1], (bytes[2] ^ b'a').count_ones(), bytes[3]),
                (0, 0, 1, 0)
            );
        }
    }

    #[test]
    fn a_backup_keeps_holes_and_times() {
        let temporary = Temporary::of_process("backup");
        let [folder, backup] = ["node", "backup"].map(|name| temporary.path().join(name));
        fs::create_dir_all(&folder).unwrap();
        let file = File::create(folder.join("arena")).unwrap();
        file.write_all_at(b"a", 1 << 30).unwrap();
        file.set_modified(std::time::UNIX_EPOCH).unwrap();
        copy_all(&folder, &backup).unwrap();
        assert_eq!(fs::metadata(backup.join("arena")).unwrap().mtime(), 0);
        assert!(fs::metadata(backup.join("arena")).unwrap().blocks() < 1 << 12);
        assert_eq!(count_changed(&folder, &backup).unwrap(), 0);
        file.write_all_at(b"b", 1 << 29).unwrap();
        assert_eq!(count_changed(&folder, &backup).unwrap(), 1);
    }
}
