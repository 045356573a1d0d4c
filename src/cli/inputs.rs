//! Keeps `--output` from replacing a file that the same command reads.
//!
//! This looks at words, not at parsed arguments, since the error of a command line that cannot be parsed goes to `--output` too.

use std::{
    ffi::OsString,
    fs,
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
};

use sibcheck_base::outside;

use super::{Failure, run_folder};
use crate::{corpus, profile};

/// The options whose values are written, and not read.
const OUTPUT: &str = "--output";
const RESULTS: &str = "--results";

/// Refuses a command line whose `--output` is one of its inputs.
pub(super) fn protect(words: &[OsString]) -> Result<(), Failure> {
    let words = split_options(words);
    let Some(pair) = words.windows(2).find(|pair| pair[0] == OUTPUT) else {
        return Ok(());
    };
    let output = Path::new(&pair[1]);
    let Some(identity) = identity_of(output) else {
        return Ok(());
    };
    if inputs(&words)
        .iter()
        .any(|input| identity_of(input) == Some(identity))
    {
        return Err(Failure::usage(format!(
            "--output {} would replace a file that this command reads; name another file",
            outside::path(output)
        )));
    }
    Ok(())
}

/// The words with each `--option=value` as two.
fn split_options(words: &[OsString]) -> Vec<OsString> {
    let mut split = Vec::new();
    for word in words {
        match word.to_str().and_then(|word| word.split_once('=')) {
            Some((option, value)) if option.starts_with("--") => {
                split.extend([option.into(), value.into()]);
            }
            _ => split.push(word.clone()),
        }
    }
    split
}

/// All paths that the command may read.
fn inputs(words: &[OsString]) -> Vec<PathBuf> {
    let has_word = |wanted: &str| words.iter().any(|word| word == wanted);
    let mut inputs = vec![profile::FILE_NAME.into(), "/dev/stdin".into()];
    for pair in words.windows(2) {
        if pair[0] == OUTPUT || pair[0] == RESULTS {
            continue;
        }
        let path = Path::new(&pair[1]);
        inputs.push(path.to_owned());
        // The word may be the command line of a program.
        let parts = shell_words::split(&pair[1].to_string_lossy()).unwrap_or_default();
        inputs.extend(parts.into_iter().map(PathBuf::from));
        if path.is_dir() && has_word("verify") {
            inputs.extend(run_folder::files_in(path));
        }
        if path.is_dir() && has_word("replay") {
            inputs.extend(
                corpus::find(path)
                    .into_iter()
                    .flatten()
                    .map(|case| case.path),
            );
        }
    }
    inputs
}

/// The device and the inode of a regular file.
fn identity_of(path: &Path) -> Option<(u64, u64)> {
    let metadata = fs::metadata(path).ok().filter(fs::Metadata::is_file)?;
    Some((metadata.dev(), metadata.ino()))
}
