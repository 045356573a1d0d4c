//! An adapter's file, and the interpreter that runs it.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fmt::Debug,
    io,
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::interrupt::Interrupt;

use crate::environment::python_for;

/// The functions that the JavaScript host shares with standalone tests.
pub(crate) const JAVASCRIPT_VALUES: &str = include_str!("hosts/values.mjs");

/// A language for which a host is built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Language {
    /// Python 3.8 or later.
    Python,
    /// JavaScript or TypeScript, on Node.js 26 or later.
    JavaScript,
}

impl Language {
    /// The language of a file, by its extension.
    pub fn of(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()?.to_lowercase().as_str() {
            "py" => Some(Self::Python),
            "mjs" | "js" | "cjs" | "ts" | "mts" | "cts" => Some(Self::JavaScript),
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

    /// Rewrites an option or a constant of JSON in this language.
    pub fn spell(self, code: &str) -> String {
        match self {
            Self::Python => code
                .replace("true", "True")
                .replace("false", "False")
                .replace("null", "None"),
            Self::JavaScript => code.replace(" = ", ": "),
        }
    }

    /// The arguments with which its interpreter becomes a host.
    fn host_arguments(self) -> Vec<String> {
        // With `--input-type=module`, no `Worker` could load a file.
        const IMPORT: &str =
            "import('data:text/javascript,' + encodeURIComponent(process.argv[1]))";
        match self {
            Self::Python => ["-B", "-c", include_str!("hosts/host.py")]
                .map(str::to_owned)
                .into(),
            Self::JavaScript => {
                let source = include_str!("hosts/host.mjs").replace(
                    "import { Misuse, deepCopy, replaceRandom, toJson } from \"./values.mjs\";",
                    JAVASCRIPT_VALUES,
                ) + "//# sourceURL=[eval]";
                ["--trace-sigint", "-e", IMPORT, &source]
                    .map(str::to_owned)
                    .into()
            }
        }
    }
}

/// Kills what hosts have started if this process dies.
pub trait Watchdog: Debug + Sync {
    /// The environment variable that marks those processes, with its value.
    fn mark(&self) -> Option<(&str, &str)>;
    /// Notes whether the process group of a host exists.
    fn watch(&self, group: u32, exists: bool);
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
    /// What kills the children of that command.
    pub watchdog: &'static dyn Watchdog,
    /// Ends every wait once it is raised.
    pub interrupt: Interrupt,
}

impl Adapter {
    /// The interpreter of its language, which its own variables may select.
    pub fn interpreter(&self, language: Language) -> OsString {
        match self.env.get(language.variable()) {
            Some(path) if path.contains('/') => self.folder.join(path).into(),
            Some(name) => name.into(),
            None => std::env::var_os(language.variable()).unwrap_or_else(|| match language {
                Language::Python => python_for(&self.path).into(),
                Language::JavaScript => "node".into(),
            }),
        }
    }

    /// The seed of Python's hashes, which decides the order of sets.
    pub(crate) fn hash_seed(&self) -> String {
        let own = self.env.get("PYTHONHASHSEED").cloned();
        own.or_else(|| std::env::var("PYTHONHASHSEED").ok())
            .unwrap_or_else(|| "0".to_owned())
    }

    /// The words that start its interpreter, if it has one, with some arguments and a file.
    pub(crate) fn command(&self, arguments: Vec<String>, file: &Path) -> io::Result<Vec<OsString>> {
        let mut words = Vec::new();
        if let Some(language) = Language::of(&self.path) {
            let interpreter = PathBuf::from(self.interpreter(language));
            words.push(
                if interpreter.iter().count() > 1 {
                    std::path::absolute(interpreter)?
                } else {
                    interpreter
                }
                .into(),
            );
        }
        words.extend(arguments.into_iter().map(OsString::from));
        words.push(std::path::absolute(file)?.into());
        Ok(words)
    }

    /// The words that start its host, unless that has to be compiled.
    pub(crate) fn host_command(&self) -> io::Result<Vec<OsString>> {
        let arguments = Language::of(&self.path).map(Language::host_arguments);
        self.command(arguments.unwrap_or_default(), &self.path)
    }
}
