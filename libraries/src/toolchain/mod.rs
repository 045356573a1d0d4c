//! Compiles an adapter in Go or Java together with its embedded host, by the user's toolchain.

mod go;
mod java;

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
};

use sibcheck_base::{files, temporary::Temporary};

use crate::compiled::LibraryError;

/// A compiled language for which a host is built in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Toolchain {
    /// Go 1.18 or later.
    Go,
    /// Java 17 or later.
    Java,
}

/// A compiled host. Its files are removed with it.
#[derive(Debug)]
pub(crate) struct Build {
    /// The words that start it.
    pub(crate) command: Vec<OsString>,
    _folder: Temporary,
}

/// The surroundings of one build.
struct Builder<'a> {
    /// The absolute path of the adapter.
    source: &'a Path,
    /// The folder for the host and for what is compiled.
    output: &'a Path,
    /// The host's working directory.
    folder: &'a Path,
    env: &'a BTreeMap<String, String>,
}

#[expect(clippy::needless_pass_by_value, reason = "the argument of map_err")]
fn machine(error: io::Error) -> LibraryError {
    LibraryError::Machine(format!("failed to build its host: {error}"))
}

impl Toolchain {
    /// The language of a file, by its extension.
    pub fn of(path: &Path) -> Option<Self> {
        match path.extension()?.to_str()? {
            "go" => Some(Self::Go),
            "java" => Some(Self::Java),
            _ => None,
        }
    }

    /// Compiles an adapter whose host is to run in a folder, with further variables.
    pub(crate) fn build(
        self,
        path: &Path,
        folder: &Path,
        env: &BTreeMap<String, String>,
    ) -> Result<Build, LibraryError> {
        let output = Temporary::new("host").map_err(machine)?;
        let builder = Builder {
            source: &path.canonicalize().map_err(machine)?,
            output: &output.path().canonicalize().map_err(machine)?,
            folder: &Path::new(".").join(folder),
            env,
        };
        let command = match self {
            Self::Go => builder.go()?,
            Self::Java => builder.java()?,
        };
        Ok(Build {
            command,
            _folder: output,
        })
    }
}

/// The lines of a source file, without their indentation; none if it cannot be read.
fn lines_of(path: &Path) -> Vec<String> {
    let text = files::read(path, files::FileKind::Plan).unwrap_or_default();
    String::from_utf8_lossy(&text)
        .lines()
        .map(|line| line.trim().to_owned())
        .collect()
}

impl Builder<'_> {
    /// Writes a file into the output folder.
    fn write(&self, name: &str, text: &str) -> Result<PathBuf, LibraryError> {
        let path = self.output.join(name);
        fs::write(&path, text).map(|()| path).map_err(machine)
    }

    /// Runs a compiler. Its messages are the error. Returns its output.
    fn compile(&self, command: &mut Command) -> Result<String, LibraryError> {
        let name = command.get_program().to_string_lossy().into_owned();
        let done = command.envs(self.env).stdin(Stdio::null()).output();
        let done = done.map_err(|error| {
            LibraryError::Adapter(format!(
                "failed to run {name}: {error}; install it, or add it to PATH"
            ))
        })?;
        if done.status.success() {
            return Ok(String::from_utf8_lossy(&done.stdout).into_owned());
        }
        let messages = [done.stdout, done.stderr].concat();
        Err(LibraryError::Adapter(format!(
            "{name} failed:\n{}",
            String::from_utf8_lossy(&messages).trim_end()
        )))
    }
}
