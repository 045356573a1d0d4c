//! Tells a program's file operations apart, so that a crash can be aimed at each kind.
//!
//! The *site* of an operation is a hash of its syscall and its file's name, and of those of the operation before it. Addresses
//! would not do: an interpreter makes all its calls from one place.

use std::{
    fs,
    path::{Path, PathBuf},
};

use sibcheck_base::random::{mixed, stable_hash};

use super::{
    super::descriptors,
    Call,
    operands::{Change, Operand},
};
use crate::{FileSite, sparse::SECTOR_BYTES};

/// The most sites that wait to be taken.
const MAX_RECORDED: usize = 1 << 16;

/// The sites of one program's file operations.
#[derive(Debug, Default)]
pub(in super::super) struct Sites {
    /// Those that were not taken yet, oldest first.
    pub(in super::super) recorded: Vec<FileSite>,
    /// The hash of the latest operation's syscall and name.
    latest: u64,
    /// The file of that operation and its length before it, if they are known.
    latest_file: Option<(PathBuf, u64)>,
}

impl Sites {
    /// Records an operation. If writes `can_tear`, one after an append across sectors has a site of its own.
    pub(super) fn record(&mut self, call: &Call, can_tear: bool) {
        let (path, length) = file_of(call);
        let follows_long_append = match (self.latest_file.take(), length) {
            (Some((file, before)), Some(length)) => {
                file == path && length > (before + 1).next_multiple_of(SECTOR_BYTES)
            }
            _ => false,
        };
        let own = mixed(stable_hash(call.name), stable_hash(&pattern(&path)));
        if self.recorded.len() < MAX_RECORDED {
            let can_tear = can_tear && follows_long_append;
            let hash = mixed(mixed(self.latest, own), can_tear.into());
            self.recorded.push(FileSite { hash, can_tear });
        }
        self.latest = own;
        self.latest_file = length.map(|length| (path, length));
    }
}

/// An operation in words, such as `fsync of store.db`.
pub(super) fn describe(call: &Call) -> String {
    let (path, _) = file_of(call);
    let relation = match call.name {
        "link" | "linkat" | "rename" | "renameat" | "renameat2" | "sendfile" | "splice"
        | "copy_file_range" => "to",
        "fsync" | "fdatasync"
            if Path::new(&descriptors::path(call.tid, call.syscall.int(0))).is_dir() =>
        {
            "of the folder"
        }
        _ => "of",
    };
    path.file_name().map_or_else(
        || call.name.to_owned(),
        |name| format!("{} {relation} {}", call.name, name.to_string_lossy()),
    )
}

/// The file that a call changes, or its new name. The length is known if the file is open.
fn file_of(call: &Call) -> (PathBuf, Option<u64>) {
    match Change::of(call).file {
        _ if matches!(call.name, "msync" | "io_submit") => (PathBuf::new(), None),
        Operand::Path(_, path) => (path, None),
        Operand::Descriptor(number) => {
            let link = descriptors::path(call.tid, number);
            let length = fs::metadata(&link).map(|file| file.len());
            (fs::read_link(link).unwrap_or_default(), length.ok())
        }
    }
}

/// A file's name without the words that look numbered or random.
fn pattern(path: &Path) -> String {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_plain = |word: &&str| {
        let letters = || word.chars().filter(|letter| *letter != '_');
        letters().all(char::is_lowercase) || letters().all(char::is_uppercase)
    };
    name.split(['.', '-'])
        .map(|word| if word.starts_with("tmp") { "tmp" } else { word })
        .filter(is_plain)
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbered_and_random_names_share_a_pattern() {
        let of = |name| pattern(Path::new(name));
        assert_eq!(of("n1/000017.log"), of("n2/0a0018.log"));
        assert_eq!(of("tmpqwe_rtzu"), of("tmp8s7d6f5g"));
        assert_eq!(of("state.XyZabc"), of("state.a1b2c3"));
        assert_ne!(of("17.log"), of("17.sst"));
        assert_ne!(of("state"), of("state.tmp"));
        assert_ne!(of("CURRENT"), of("MANIFEST-000001"));
    }
}
