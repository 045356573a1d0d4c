//! Kept cases: failures that the user has made regression tests.
//!
//! A case is a file `NAME.json` or `NAME.scenario`. If `NAME.known` lies beside it, it is expected to fail, in the way that this file names.
//! `NAME.original.json` is the same case before shrinking.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use serde::{Deserialize, Serialize};
use sibcheck_base::files;

/// The extension of the file that marks a case as a known bug.
pub const KNOWN_EXTENSION: &str = "known";

/// The extension of the file with a case before shrinking.
const ORIGINAL_EXTENSION: &str = "original.json";

/// A kept case.
#[derive(Clone, Debug)]
pub struct KeptCase {
    /// Its file.
    pub path: PathBuf,
    /// If it is a known bug, the label of its failure; an empty one stands for any.
    pub known: Option<String>,
}

impl KeptCase {
    /// The case in a file.
    ///
    /// # Errors
    ///
    /// When its mark cannot be read.
    pub fn at(path: PathBuf) -> io::Result<Self> {
        let known = match files::read(&path.with_extension(KNOWN_EXTENSION), files::FileKind::Case)
        {
            Ok(label) => Some(String::from_utf8_lossy(&label).trim().to_owned()),
            Err(error) if error.kind() == io::ErrorKind::NotFound => None,
            Err(error) => return Err(error),
        };
        Ok(Self { path, known })
    }

    /// The cases in a folder and its subfolders, in the order of their paths. A missing folder has none.
    ///
    /// # Errors
    ///
    /// When a folder or a mark cannot be read.
    pub fn all_in(folder: &Path) -> io::Result<Vec<Self>> {
        if !folder.is_dir() {
            return Ok(Vec::new());
        }
        let mut entries = fs::read_dir(folder)?.collect::<io::Result<Vec<_>>>()?;
        entries.retain(|entry| !entry.file_name().to_string_lossy().starts_with('.'));
        entries.sort_by_key(fs::DirEntry::file_name);
        let mut cases = Vec::new();
        for path in entries.iter().map(fs::DirEntry::path) {
            if path.is_dir() {
                cases.extend(Self::all_in(&path)?);
            } else if ["json", "scenario"]
                .iter()
                .any(|end| files::has_extension(&path, end))
                && !Self::is_original(&path)
            {
                cases.push(Self::at(path)?);
            }
        }
        Ok(cases)
    }

    /// The file of the case before shrinking, which need not exist.
    pub fn original(&self) -> PathBuf {
        self.path.with_extension(ORIGINAL_EXTENSION)
    }

    /// Whether a file is the original of a case beside it.
    pub fn is_original(path: &Path) -> bool {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let stem = name
            .strip_suffix(ORIGINAL_EXTENSION)
            .filter(|stem| stem.ends_with('.'));
        stem.is_some_and(|stem| path.with_file_name(format!("{stem}json")).exists())
    }

    /// Saves the case with this text and its original, and writes or removes its mark.
    ///
    /// # Errors
    ///
    /// When a file cannot be written.
    pub fn save(&self, text: &str, original: Option<&str>) -> io::Result<()> {
        let mark = self.path.with_extension(KNOWN_EXTENSION);
        files::in_folder(self.path.parent().unwrap_or(Path::new(".")), || {
            files::write(&self.path, |out| out.write_all(text.as_bytes()))
        })?;
        if let Some(original) = original.filter(|original| *original != text) {
            files::write(&self.original(), |out| out.write_all(original.as_bytes()))?;
        }
        match &self.known {
            Some(label) => files::write(&mark, |out| writeln!(out, "{label}")),
            None if mark.exists() => fs::remove_file(mark),
            None => Ok(()),
        }
    }

    /// Its result if it has passed.
    pub fn passed(&self) -> KeptResult {
        if self.known.is_none() {
            return self.result(KeptState::Passed, String::new());
        }
        let mark = self.path.with_extension(KNOWN_EXTENSION);
        let mark = mark.file_name().unwrap_or_default().to_string_lossy();
        self.result(
            KeptState::Fixed,
            format!("this known bug passes now; delete {mark} to make it a regression test"),
        )
    }

    /// Its result if it has failed with these labels.
    pub fn failed(&self, labels: &[String], is_violation: bool) -> KeptResult {
        let (found, failed) = (
            labels.join(", "),
            if is_violation {
                KeptState::Violated
            } else {
                KeptState::Failed
            },
        );
        match &self.known {
            Some(label) if label.is_empty() || labels.contains(label) => {
                self.result(KeptState::Known, format!("known bug: {found}"))
            }
            Some(label) => self.result(
                failed,
                format!("fails with {found}, but is known for {label}"),
            ),
            None => self.result(failed, format!("fails with {found}")),
        }
    }

    /// Its result in this state.
    pub fn result(&self, state: KeptState, detail: String) -> KeptResult {
        KeptResult {
            path: self.path.to_string_lossy().into_owned(),
            state,
            detail,
        }
    }
}

/// How a kept case has ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum KeptState {
    /// It passed.
    Passed,
    /// It showed a violation.
    Violated,
    /// A call or a node failed.
    Failed,
    /// It failed as its mark says.
    Known,
    /// It passed although it is marked, which fails the run.
    Fixed,
    /// It no longer exercises anything.
    Stale,
    /// This machine could not inject its fault, or lost its evidence.
    Untested,
    /// It was not run, or proved nothing.
    Inconclusive,
}

/// The result of a kept case.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct KeptResult {
    /// Its file.
    pub path: String,
    /// How it has ended: `passed`, `violated`, `failed`, `known`, `fixed`, `stale`, `untested` or `inconclusive`.
    pub state: KeptState,
    /// A description of the outcome; empty if the case passed.
    pub detail: String,
}

#[cfg(test)]
mod tests {
    use sibcheck_base::temporary::Temporary;

    use super::*;

    #[test]
    fn a_mark_is_read_in_the_encodings_that_editors_save() {
        let folder = Temporary::new("test").unwrap();
        for mark in [
            &b"ab\n"[..],
            b"\xef\xbb\xbfab\r\n",
            b"\xff\xfea\0b\0",
            b"\xfe\xff\0a\0b",
        ] {
            fs::write(folder.path().join("case.known"), mark).unwrap();
            let case = KeptCase::at(folder.path().join("case.json")).unwrap();
            assert_eq!(case.known.as_deref(), Some("ab"));
        }
    }
}
