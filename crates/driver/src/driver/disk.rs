//! Disk faults: a node's folder is lost, restored from an old backup, or has a bit flipped.

use std::{
    fs::{self, File, Metadata},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
};

use sibcheck_base::{outside, random::mixed};
use sibcheck_process::{
    node_folder::{self, Listing, NodeFolder},
    sparse,
};

use super::{External, FailureKind};

/// The folder of the backups, beside the folders of the nodes.
const BACKUPS: &str = "copies-of-disks";

impl External {
    fn folder_of(&self, node: u32) -> PathBuf {
        self.folder.join(self.names[node as usize].as_str())
    }

    fn backup_of(&self, node: u32) -> PathBuf {
        let backups = self.folder.join(BACKUPS);
        backups.join(self.names[node as usize].as_str())
    }

    /// Removes all files of a dead node.
    pub(super) fn lose_disk(&mut self, node: u32) {
        if let Err(error) = NodeFolder::emptied(&self.folder_of(node)) {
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
        if let Err(error) = replace(&backup, &folder) {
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
            replace(&folder, &backup)?;
            Ok(changed)
        };
        let changed = restore().map_err(|error| self.fail_disk(node, "replaced", &error));
        changed.ok()
    }

    /// Flips a bit in the files of a dead node, if they have any data. Returns its place in words.
    pub(super) fn flip_bit(&mut self, node: u32, choice: u64) -> Option<String> {
        let folder = self.folder_of(node);
        let place = node_folder::list(&folder).and_then(|mut listing| {
            // The code and the configuration of a program are not its data.
            listing.retain(|path, metadata| !self.program.files.is_intact_copy(path, metadata));
            flip_bit(&folder, &listing, choice)
        });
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

/// Makes a folder a copy of another.
fn replace(folder: &Path, source: &Path) -> io::Result<()> {
    NodeFolder::emptied(folder)?.copy_from(source, &node_folder::list(source)?)?;
    match fs::symlink_metadata(source) {
        Ok(source) => File::open(folder)?.set_modified(source.modified()?),
        Err(_) => Ok(()),
    }
}

/// Flips a bit in one of the listed files. Zeros are left alone, since they are mostly room that was reserved. The file
/// keeps its time.
fn flip_bit(folder: &Path, listing: &Listing, choice: u64) -> io::Result<Option<String>> {
    let mut files = Vec::new();
    for (path, metadata) in listing.iter().filter(|(_, each)| each.is_file()) {
        let mut count = 0;
        sparse::for_each_nonzero(&File::open(folder.join(path))?, |_| count += 1)?;
        if count > 0 {
            files.push((path, metadata, count));
        }
    }
    let chosen = mixed(choice, 0).checked_rem(files.len() as u64);
    let Some((path, metadata, count)) = chosen.and_then(|at| files.get(usize::try_from(at).ok()?))
    else {
        return Ok(None);
    };
    let wanted = mixed(choice, 1) % count;
    let bit = mixed(choice, 2) % 8;
    let offset = NodeFolder::open(folder)?.change_file(path, |file| {
        let offset = nth_nonzero(file, wanted)?;
        let mut byte = [0];
        file.read_exact_at(&mut byte, offset)?;
        file.write_all_at(&[byte[0] ^ 1 << bit], offset)?;
        file.set_modified(metadata.modified()?)?;
        Ok(offset)
    })?;
    let name = outside::path(path);
    Ok(Some(format!(
        "bit {bit} at offset {offset} of {name} ({} bytes)",
        metadata.len()
    )))
}

/// The offset of a byte that is not zero, by its position among these.
fn nth_nonzero(file: &File, position: u64) -> io::Result<u64> {
    let mut seen = 0;
    let mut offset = 0;
    sparse::for_each_nonzero(file, |at| {
        if seen == position {
            offset = at;
        }
        seen += 1;
    })?;
    Ok(offset)
}

/// Counts the regular files of two folders that differ, or exist in only one of them.
fn count_changed(one: &Path, other: &Path) -> io::Result<u64> {
    let mut unmatched = node_folder::list(other)?;
    let mut count = 0;
    for (path, metadata) in node_folder::list(one)? {
        if metadata.is_file() {
            let is_same = unmatched
                .remove(&path)
                .as_ref()
                .is_some_and(Metadata::is_file)
                && sparse::have_same_content(
                    &File::open(one.join(&path))?,
                    &File::open(other.join(&path))?,
                )?;
            count += u64::from(!is_same);
        }
    }
    Ok(count + unmatched.values().filter(|each| each.is_file()).count() as u64)
}

#[cfg(test)]
mod tests {
    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn exactly_one_bit_of_data_is_flipped() {
        let temporary = Temporary::new("test").unwrap();
        let (folder, path) = (temporary.path(), temporary.path().join("wal/0"));
        let flip = |choice| {
            let mut listing = node_folder::list(folder).unwrap();
            listing.retain(|path, _| path.starts_with("wal"));
            flip_bit(folder, &listing, choice).unwrap()
        };
        fs::create_dir_all(folder.join("wal")).unwrap();
        fs::write(folder.join("wal/lock"), "").unwrap();
        assert_eq!(flip(1), None);
        for choice in 0..20 {
            fs::write(&path, b"\0\0a\0").unwrap();
            let place = flip(choice).unwrap();
            assert!(place.ends_with("at offset 2 of wal/0 (4 bytes)"), "{place}");
            let bytes = fs::read(&path).unwrap();
            assert_eq!(
                (bytes[0], bytes[1], (bytes[2] ^ b'a').count_ones(), bytes[3]),
                (0, 0, 1, 0)
            );
        }
    }

    #[test]
    fn changed_new_and_removed_files_are_counted() {
        let temporary = Temporary::new("test").unwrap();
        let [folder, backup] = ["node", "backup"].map(|name| temporary.path().join(name));
        fs::create_dir_all(&folder).unwrap();
        std::os::unix::fs::symlink(".", folder.join("loop")).unwrap();
        for name in ["same", "changed", "removed"] {
            fs::write(folder.join(name), "a").unwrap();
        }
        replace(&backup, &folder).unwrap();
        assert_eq!(count_changed(&folder, &backup).unwrap(), 0);
        fs::write(folder.join("changed"), "b").unwrap();
        fs::rename(folder.join("removed"), folder.join("new")).unwrap();
        assert_eq!(count_changed(&folder, &backup).unwrap(), 3);
    }
}
