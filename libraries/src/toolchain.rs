//! Compiles an adapter in Go or Java together with its embedded host, by the user's toolchain.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    fs, io,
    path::{Path, PathBuf},
    process::{Command, Stdio},
    sync::atomic::{AtomicU64, Ordering},
};

use serde_json::json;
use sibcheck_base::files::{self, Temporary};

use crate::program::LibraryError;

/// The packages whose objects the Java host copies field by field.
const OPENED_PACKAGES: [&str; 4] = [
    "java.util",
    "java.util.concurrent",
    "java.util.concurrent.atomic",
    "java.util.concurrent.locks",
];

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
        static BUILDS: AtomicU64 = AtomicU64::new(0);
        let output =
            Temporary::of_process(&format!("host-{}", BUILDS.fetch_add(1, Ordering::Relaxed)));
        // Nobody else may have prepared the folder from which a program is started.
        files::remove_folder(output.path())
            .and_then(|()| fs::create_dir(output.path()))
            .map_err(machine)?;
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
    let text = files::read(path, files::Kind::Plan).unwrap_or_default();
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

    /// Runs a compiler. Its messages are the error.
    fn compile(&self, command: &mut Command) -> Result<(), LibraryError> {
        let name = command.get_program().to_string_lossy().into_owned();
        let done = command.envs(self.env).stdin(Stdio::null()).output();
        let done = done.map_err(|error| {
            LibraryError::Adapter(format!(
                "failed to run {name}: {error}; install it, or add it to PATH"
            ))
        })?;
        if done.status.success() {
            return Ok(());
        }
        let messages = [done.stdout, done.stderr].concat();
        Err(LibraryError::Adapter(format!(
            "{name} failed:\n{}",
            String::from_utf8_lossy(&messages).trim_end()
        )))
    }

    /// Builds the adapter in its own module. If it uses names that it does not import, the `package main` beside it is added.
    fn go(&self) -> Result<Vec<OsString>, LibraryError> {
        let (folder, program) = (self.source.with_file_name(""), self.output.join("host"));
        // The overlay makes the host appear beside the adapter.
        let (host, main) = (
            folder.join("sibcheck_host.go"),
            folder.join("sibcheck_main.go"),
        );
        let overlay = json!({"Replace": {
            host.to_string_lossy(): self.write("host.go", include_str!("hosts/host.go"))?.to_string_lossy(),
            main.to_string_lossy(): self.write("main.go", "//go:build ignore\n\npackage main\n\nfunc main() {}\n")?.to_string_lossy(),
        }});
        let overlay = self.write("overlay.json", &overlay.to_string())?;
        let build = |mut sources: Vec<PathBuf>| {
            let has_main = sources
                .iter()
                .flat_map(|source| lines_of(source))
                .any(|line| line.starts_with("func main("));
            sources.extend((!has_main).then(|| main.clone()));
            let mut command = Command::new("go");
            command
                .args(["build", "-overlay"])
                .arg(&overlay)
                .arg("-o")
                .arg(&program)
                .args(sources)
                .arg(&host);
            self.compile(command.current_dir(&folder))
        };
        let is_neighbour = |path: &PathBuf| {
            let lines = || lines_of(path);
            Toolchain::of(path) == Some(Toolchain::Go)
                && path != self.source
                && !path.to_string_lossy().ends_with("_test.go")
                && lines().iter().any(|line| line == "package main")
                && !lines()
                    .iter()
                    .any(|line| line == "//go:build ignore" || line.starts_with("var Adapter "))
        };
        let mut sources: Vec<_> = fs::read_dir(&folder)
            .map_err(machine)?
            .flatten()
            .map(|entry| entry.path())
            .filter(is_neighbour)
            .collect();
        sources.sort();
        sources.push(self.source.to_owned());
        match build(vec![self.source.to_owned()]) {
            Err(error) if sources.len() > 1 && error.to_string().contains("undefined: ") => {
                build(sources)
            }
            result => result,
        }?;
        Ok(vec![program.into()])
    }

    /// Compiles the adapter with the sources that it uses, against the user's class path.
    fn java(&self) -> Result<Vec<OsString>, LibraryError> {
        let lines = lines_of(self.source);
        let package = lines
            .iter()
            .find_map(|line| Some(line.strip_prefix("package ")?.split(';').next()?.trim()));
        let mut parts: Vec<_> = package
            .into_iter()
            .flat_map(|package| package.split('.'))
            .collect();
        let root = self
            .source
            .ancestors()
            .nth(parts.len() + 1)
            .unwrap_or(self.folder);
        let name = self
            .source
            .file_stem()
            .unwrap_or_default()
            .to_string_lossy();
        parts.push(&name);
        let mut classes = OsString::from(self.output);
        classes.push(":");
        classes.push(
            self.env
                .get("CLASSPATH")
                .map(OsString::from)
                .or_else(|| std::env::var_os("CLASSPATH"))
                .unwrap_or_else(|| ".".into()),
        );
        let mut sources = OsString::from(root);
        sources.push(":src/main/java:src:.");
        let host = self.write("SibcheckHost.java", include_str!("hosts/SibcheckHost.java"))?;
        let mut command = Command::new("javac");
        command
            .args(["-encoding", "UTF-8", "-d"])
            .arg(self.output)
            .arg("-cp")
            .arg(&classes)
            .arg("-sourcepath")
            .arg(sources);
        self.compile(command.arg(self.source).arg(host).current_dir(self.folder))?;
        let opens = OPENED_PACKAGES
            .map(|package| format!("--add-opens=java.base/{package}=ALL-UNNAMED").into());
        // Without the last flag, the JVM drops the stack of an exception that it throws often.
        let flags = [
            "java",
            "-ea",
            "-XX:+UseSerialGC",
            "-XX:TieredStopAtLevel=1",
            "-XX:-OmitStackTraceInFastThrow",
        ]
        .map(OsString::from);
        Ok([
            &flags[..],
            &opens,
            &[
                "-cp".into(),
                classes,
                "SibcheckHost".into(),
                parts.join(".").into(),
            ],
        ]
        .concat())
    }
}
