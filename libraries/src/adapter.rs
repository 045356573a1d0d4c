//! An adapter's file, and the interpreter that runs it.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::interrupt::Interrupt;

/// The functions that the JavaScript host shares with standalone tests.
pub(crate) const JAVASCRIPT_VALUES: &str = include_str!("hosts/values.mjs");

/// A language for which a host is built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// Python 3.8 or later.
    Python,
    /// JavaScript, on Node.js 18 or later.
    JavaScript,
}

impl Language {
    /// The language of a file, by its extension.
    pub fn of(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()?.to_lowercase().as_str() {
            "py" => Some(Self::Python),
            "mjs" | "js" | "cjs" => Some(Self::JavaScript),
            _ => None,
        }
    }

    /// The environment variable that selects its interpreter.
    const fn variable(self) -> &'static str {
        match self {
            Self::Python => "SIBCHECK_PYTHON",
            Self::JavaScript => "SIBCHECK_NODE",
        }
    }

    /// The user's interpreter. `ENV/bin/sibcheck` uses the Python of that virtual environment, even if it is not active.
    pub fn interpreter(self) -> OsString {
        let usual = match self {
            Self::Python => "python3",
            Self::JavaScript => "node",
        };
        let of_environment = || {
            // Not the resolved path: pipx links to an environment without the user's packages.
            let started = PathBuf::from(std::env::args_os().next()?);
            let sibling = started.with_file_name(usual);
            (started.with_file_name("../pyvenv.cfg").is_file() && sibling.is_file())
                .then(|| sibling.into())
        };
        std::env::var_os(self.variable())
            .or_else(of_environment)
            .unwrap_or_else(|| usual.into())
    }
}

/// An adapter, and how its host is run.
#[derive(Clone, Debug)]
pub struct Adapter {
    /// A module in one of the [`Language`]s, a source file for a [`Toolchain`](crate::Toolchain), or an executable
    /// that is its own host.
    pub path: PathBuf,
    /// The time after which a single call is a hang.
    pub timeout: Duration,
    /// The host's working directory; empty for that of this process.
    pub folder: PathBuf,
    /// Further variables of the host.
    pub env: BTreeMap<String, String>,
    /// The words that start a command so that it dies with its parent.
    pub guard: Vec<OsString>,
    /// Ends every wait once it is raised.
    pub interrupt: Interrupt,
}

impl Adapter {
    /// The interpreter of its language, which its own variables may select.
    pub fn interpreter(&self, language: Language) -> OsString {
        match self.env.get(language.variable()) {
            Some(path) if path.contains('/') => self.folder.join(path).into(),
            Some(name) => name.into(),
            None => language.interpreter(),
        }
    }
}
