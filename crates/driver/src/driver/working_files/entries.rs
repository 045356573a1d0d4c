//! Lists the entries of the working directory, and chooses those that fit a limit.

use std::{
    fs,
    path::{Path, PathBuf},
};

use sibcheck_base::temporary::LOCK_FILE;
use sibcheck_process::node_folder::Listing;

/// An amount of data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Size {
    pub(super) bytes: u64,
    pub(super) entry_count: usize,
}

/// What each node gets at first, and the most that it gets.
pub(super) const INITIAL_SIZE_LIMIT: Size = Size {
    bytes: 4 << 20,
    entry_count: 500,
};
pub(super) const MAX_SIZE_LIMIT: Size = Size {
    bytes: 128 << 20,
    entry_count: 10_000,
};

/// The folders that no node needs.
const IGNORED: [&str; 5] = [".git", ".hg", ".jj", "sibcheck-plans", "sibcheck-results"];

/// The folders of installed packages and of builds, by their names and by a name in them.
const TOOL_FOLDERS: [&str; 2] = ["node_modules", "target"];
const TOOL_MARKERS: [&str; 3] = ["pyvenv.cfg", "conda-meta", "CACHEDIR.TAG"];

/// A file, or a folder with all that is in it.
#[derive(Debug)]
pub(super) struct WorkingEntry {
    /// The folder that has it. All other paths are relative to this one.
    pub(super) parent: PathBuf,
    pub(super) name: PathBuf,
    /// Whether the command line names it.
    pub(super) is_in_command_line: bool,
    /// Its files and folders. A symbolic link is listed as its target, so that no copy leads back to the user's files.
    pub(super) listing: Listing,
    /// The folders of packages and builds in it, which are never copied.
    pub(super) tool_folders: Vec<PathBuf>,
    /// The size of the listing, which ends once it exceeds [`MAX_SIZE_LIMIT`].
    pub(super) size: Size,
}

impl Size {
    fn plus(self, other: Self) -> Self {
        Self {
            bytes: self.bytes + other.bytes,
            entry_count: self.entry_count + other.entry_count,
        }
    }

    const fn fits(self, limit: Self) -> bool {
        self.bytes <= limit.bytes && self.entry_count <= limit.entry_count
    }
}

impl WorkingEntry {
    /// Lists what is at an absolute path, apart from what cannot be read.
    fn read(path: &Path, is_in_command_line: bool) -> Option<Self> {
        let mut entry = Self {
            parent: path.parent()?.to_owned(),
            name: path.file_name()?.into(),
            is_in_command_line,
            listing: Listing::new(),
            tool_folders: Vec::new(),
            size: Size::default(),
        };
        let mut pending = vec![entry.name.clone()];
        while entry.size.fits(MAX_SIZE_LIMIT)
            && let Some(relative) = pending.pop()
        {
            let path = entry.parent.join(&relative);
            let Ok(metadata) = fs::metadata(&path) else {
                continue;
            };
            if metadata.is_file() && fs::File::open(&path).is_ok() {
                entry.size.bytes += metadata.len();
            } else if !metadata.is_dir() || is_ignored(&path) {
                continue;
            } else if is_tool_folder(&path) {
                entry.tool_folders.push(relative);
                continue;
            } else {
                let children = fs::read_dir(&path).into_iter().flatten().flatten();
                pending.extend(children.map(|child| relative.join(child.file_name())));
            }
            entry.size.entry_count += 1;
            entry.listing.insert(relative, metadata);
        }
        (!entry.listing.is_empty() || !entry.tool_folders.is_empty()).then_some(entry)
    }
}

fn is_ignored(folder: &Path) -> bool {
    IGNORED.iter().any(|name| folder.ends_with(name)) || folder.join(LOCK_FILE).exists()
}

fn is_tool_folder(folder: &Path) -> bool {
    TOOL_FOLDERS.iter().any(|name| folder.ends_with(name))
        || TOOL_MARKERS.iter().any(|name| folder.join(name).exists())
}

/// The named folders, and then the other entries of a folder from the smallest to the largest.
pub(super) fn read(folder: &Path, named: &[PathBuf]) -> Vec<WorkingEntry> {
    let others = fs::read_dir(folder).into_iter().flatten().flatten();
    let others = others.filter_map(|other| WorkingEntry::read(&other.path(), false));
    let named = named
        .iter()
        .filter_map(|path| WorkingEntry::read(path, true));
    let mut entries: Vec<WorkingEntry> = Vec::new();
    for entry in named.chain(others) {
        let is_taken = |known: &WorkingEntry| known.is_in_command_line && known.name == entry.name;
        if !entries
            .iter()
            .take_while(|known| known.is_in_command_line)
            .any(is_taken)
        {
            entries.push(entry);
        }
    }
    entries.sort_by_cached_key(|entry| (!entry.is_in_command_line, entry.size, entry.name.clone()));
    entries
}

/// The entries that fit a limit together, in their order. Named ones only have to fit [`MAX_SIZE_LIMIT`].
pub(super) fn entries_within_limit(
    entries: &[WorkingEntry],
    limit: Size,
) -> impl Iterator<Item = &WorkingEntry> {
    let mut used = Size::default();
    entries.iter().filter(move |entry| {
        if entry.is_in_command_line {
            return entry.size.fits(MAX_SIZE_LIMIT);
        }
        let fits = used.plus(entry.size).fits(limit);
        if fits {
            used = used.plus(entry.size);
        }
        fits
    })
}
