//! Decides whether a refused change has made a node fail.
//!
//! Launchers and runtimes try many writes that they can do without. A refusal is *pending* until the node's next message. If that
//! message is no error, the node has *tolerated* the refusal, and that path is never blamed again.

use std::{
    collections::BTreeSet,
    fmt,
    path::{Path, PathBuf},
};

use sibcheck_base::{outside, registry::lock};

use super::{Confinement, places};

/// The most pending refusals that are remembered, and the most harmless ones.
const MAX_PENDING: usize = 16;
const MAX_HARMLESS: usize = 1_000;

/// How the folders begin that Python and Java always do without.
const OPTIONAL_FOLDERS: [&str; 2] = ["__pycache__", "hsperfdata_"];

/// How runtimes spell the error of a refused change, in lower case.
const DENIALS: [&str; 3] = ["permission denied", "eacces", "accessdenied"];

/// What all nodes of a program have shown about refused paths.
#[derive(Debug, Default)]
pub(super) struct KnownRefusals {
    tolerated: BTreeSet<PathBuf>,
    /// The paths that no failure has been blamed on.
    pub(super) harmless: BTreeSet<PathBuf>,
}

/// The pending refusals of one node.
#[derive(Debug, Default)]
pub(crate) struct Refusals {
    pending: Vec<PathBuf>,
    /// Whether the node has started a program since the last one, as a launcher does that has gone on.
    pub(crate) has_gone_on: bool,
}

/// A refusal that has made a node fail. It is printed with its remedies.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// What the node tried to change. Only the tracer sees that.
    pub path: Option<PathBuf>,
}

/// Whether a log has the error of a refused change.
pub(crate) fn mentions_denial(log: &str) -> bool {
    let log = log.to_lowercase();
    DENIALS.iter().any(|denial| log.contains(denial))
}

/// Whether a path is in a folder that a runtime does without.
pub(crate) fn is_optional(path: &Path) -> bool {
    let mut names = path.iter().filter_map(|name| name.to_str());
    names.any(|name| OPTIONAL_FOLDERS.iter().any(|start| name.starts_with(start)))
}

impl Refusals {
    /// Records that the kernel has refused a change of this path.
    #[allow(dead_code, reason = "some builds have no tracer")]
    pub(crate) fn add(&mut self, program: &Confinement, path: PathBuf) {
        let mut known = lock(&program.refusals);
        if is_optional(&path) || known.tolerated.contains(&path) {
            return;
        }
        if known.harmless.len() < MAX_HARMLESS {
            known.harmless.insert(path.clone());
        }
        if self.pending.len() == MAX_PENDING {
            self.pending.remove(0);
        }
        self.pending.push(path);
        self.has_gone_on = false;
    }

    pub(crate) const fn is_empty(&self) -> bool {
        self.pending.is_empty()
    }

    /// Records that the node has sent a message in spite of them.
    pub(crate) fn tolerate(&mut self, program: &Confinement) {
        lock(&program.refusals)
            .tolerated
            .extend(self.pending.drain(..));
    }

    /// The refusal that explains a failure of a node with this log: the last one that the log names, or else the last one.
    pub(crate) fn blame(&self, program: &Confinement, log: &str) -> Option<Refusal> {
        let last = self.pending.last()?;
        if self.has_gone_on && !mentions_denial(log) {
            return None;
        }
        let is_logged = |path: &&PathBuf| {
            let name = path.file_name().unwrap_or_default().to_string_lossy();
            log.contains(&*name)
        };
        let path = self.pending.iter().rfind(is_logged).unwrap_or(last);
        let mut known = lock(&program.refusals);
        known.harmless.retain(|path| !self.pending.contains(path));
        Some(Refusal {
            path: Some(path.clone()),
        })
    }
}

impl fmt::Display for Refusal {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Some(path) = &self.path else {
            return f.write_str(
                "it was denied access to a file, and sibcheck lets a node change only its own folder, temporary files and caches\n\
                 give it a relative path, which leads into its own folder, or allow the change with --writable PATH",
            );
        };
        writeln!(
            f,
            "sibcheck did not let it change {}, since a node may change only its own folder, temporary files and caches",
            outside::path(path)
        )?;
        let here = places::working_directory();
        let holds_project =
            |folder: &&Path| places::is_temporary(folder) && here.starts_with(folder);
        if let Some(folder) = path
            .parent()
            .filter(holds_project)
            .filter(|folder| *folder != here)
        {
            return write!(
                f,
                "your directory lies within {}, so no node may create a file there; create that file first, or work in another directory",
                outside::path(folder)
            );
        }
        // A node that writes a new file needs its folder.
        let existing = path.ancestors().find(|path| path.exists()).unwrap_or(path);
        let environment = path.ancestors().find(|path| places::is_environment(path));
        if environment.is_some() || path.ends_with(".venv") {
            return write!(
                f,
                "install its packages first, as `uv sync` does, and let the launcher leave them alone, as `uv run --no-sync` does; \
                 or allow the change with {}",
                writable_flag(environment.unwrap_or(existing))
            );
        }
        write!(
            f,
            "give it a relative path that does not exist in your directory, and each node has its own file; \
             or allow the change with {}, and all nodes and runs share it",
            writable_flag(existing)
        )
    }
}

/// The flag that makes a path writable, as a shell needs it.
fn writable_flag(path: &Path) -> String {
    let path = outside::path(path).to_string();
    format!("--writable {}", shell_words::quote(&path))
}
