//! A search within a Rust test: its environment variables, its kept cases and its files. Errors are texts for people.

use std::{
    fmt::Display,
    fs,
    path::{Path, PathBuf},
};

use sibcheck_base::{
    files,
    outside::{self, Outside},
    random::stable_hash,
};

use crate::{KeptCase, KeptResult, KeptState};

/// The environment variable with the seed of the first run.
pub const SEED: &str = "SIBCHECK_SEED";

/// The environment variable with the number of runs.
pub const RUNS: &str = "SIBCHECK_RUNS";

/// The environment variable that lets a failing test keep its failure.
const KEEP: &str = "SIBCHECK_KEEP";

/// The folder that has a subfolder of kept cases for each test.
pub const KEPT_FOLDER: &str = "sibcheck-tests";

/// Where a test has its files. What is not given follows from its name.
#[derive(Clone, Debug, Default)]
pub struct Folders {
    /// The folder for failures.
    pub results: Option<PathBuf>,
    /// The folder of kept cases.
    pub kept: Option<PathBuf>,
    /// Whether kept cases are skipped.
    pub no_kept: bool,
}

impl Folders {
    /// The folder of the kept cases, if it has a name.
    pub fn kept_folder(&self) -> Option<PathBuf> {
        self.kept
            .clone()
            .or_else(|| Some(Path::new(KEPT_FOLDER).join(file_name(&test_name()?))))
    }

    /// Keeps a new failure if the environment asks for that. Returns a further line of its message, on how that went or is done.
    pub fn keep(&self, text: &str, original: Option<&str>) -> String {
        let Some(folder) = self.kept_folder() else {
            return String::new();
        };
        let path = folder.join(format!("case-{:08x}.json", stable_hash(text) >> 32));
        let is_requested =
            std::env::var_os(KEEP).is_some_and(|value| !value.is_empty() && value != "0");
        // A known violation is found again by each search, and stays known.
        let save = || KeptCase::at(path.clone())?.save(text, original);
        match is_requested.then(save) {
            Some(Ok(())) => format!("\n  it is kept in {}", outside::path(&path)),
            Some(Err(error)) => format!(
                "\n  failed to keep it in {}: {error}",
                outside::path(&folder)
            ),
            None => format!("\n  to keep it as a regression test, run this again with {KEEP}=1"),
        }
    }

    /// Saves the case and the page of a failure, and says where.
    pub fn save(&self, subject: String, number: u64, case: &str, html: &str) -> String {
        let name = file_name(&test_name().unwrap_or(subject));
        let folder = self
            .results
            .clone()
            .unwrap_or_else(|| Path::new("target").join("sibcheck"));
        let [page, file] = ["html", "json"]
            .map(|extension| folder.join(format!("{name}-seed-{number}.{extension}")));
        let saved = fs::create_dir_all(&folder).and_then(|()| {
            fs::write(&file, case)?;
            fs::write(&page, html)
        });
        match saved {
            Ok(()) => format!(
                "a picture of it is in {}\n  its plan, for Check::replay, is in {}",
                outside::path(&page),
                outside::path(&file)
            ),
            Err(error) => format!("its picture was not saved: {error}"),
        }
    }
}

/// A line for each kept case that has not passed.
pub fn list(kept: &[KeptResult]) -> String {
    let line = |case: &KeptResult| format!("{}: {}\n", Outside(&case.path), Outside(&case.detail));
    kept.iter()
        .filter(|case| case.state != KeptState::Passed)
        .map(line)
        .collect()
}

/// Whether a kept case is stale, could not be tested, or passes although it is a known bug.
pub fn is_outdated(kept: &[KeptResult]) -> bool {
    kept.iter().any(|case| {
        matches!(
            case.state,
            KeptState::Fixed | KeptState::Stale | KeptState::Untested
        )
    })
}

/// A name without the characters that a file name should not have.
fn file_name(name: &str) -> String {
    name.replace(|c: char| !c.is_alphanumeric() && c != '_', "-")
}

/// Reads a kept case.
///
/// # Errors
///
/// When the file cannot be read.
pub fn read_case(path: &Path) -> Result<String, String> {
    let bytes =
        files::read(path, files::FileKind::Plan).map_err(|error| unreadable(path, error))?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The name of the test that runs, if its thread has it.
pub fn test_name() -> Option<String> {
    #[expect(
        clippy::disallowed_methods,
        reason = "the name only stands in messages and file names"
    )]
    let thread = std::thread::current();
    let name = thread.name().filter(|name| *name != "main");
    name.map(str::to_owned)
}

/// The error for a kept case, or a folder of them, that cannot be read.
pub fn unreadable(path: &Path, error: impl Display) -> String {
    format!("{}: {error}", outside::path(path))
}

/// A number in the environment.
///
/// # Errors
///
/// When the variable holds something else.
pub fn given(variable: &str) -> Result<Option<u64>, String> {
    let parse = |text: String| {
        text.parse()
            .map_err(|_| format!("{variable} is {text:?}, which is not a whole number"))
    };
    std::env::var(variable).ok().map(parse).transpose()
}
