//! Finds the profile of the working directory.

use std::{
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use super::FILE_NAME;

/// What the root of a repository has.
const REPOSITORY_MARKS: [&str; 3] = [".git", ".hg", ".jj"];

/// The nearest profile in the working directory or above it, up to the root of its repository. Outside of a repository
/// only the working directory counts.
pub(crate) fn find() -> Option<PathBuf> {
    let is_root = |folder: &Path| {
        REPOSITORY_MARKS
            .iter()
            .any(|mark| folder.join(mark).exists())
    };
    let here = std::env::current_dir().unwrap_or_default();
    let depth = here.ancestors().position(is_root).unwrap_or(0);
    let candidate = |up| {
        std::iter::repeat_n("..", up)
            .chain([FILE_NAME])
            .collect::<PathBuf>()
    };
    (0..=depth).map(candidate).find(|path| path.exists())
}

/// Whether the user owns a file, and the link to it if the path is one.
pub(crate) fn is_own(path: &Path) -> bool {
    let user = rustix::process::geteuid().as_raw();
    [path.metadata(), path.symlink_metadata()]
        .into_iter()
        .all(|metadata| metadata.is_ok_and(|metadata| metadata.uid() == user))
}
