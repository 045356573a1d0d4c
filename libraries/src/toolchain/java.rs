//! Compiles a Java adapter with its host and the sources that it uses.

use std::{
    env,
    ffi::{OsStr, OsString},
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{Builder, lines_of};
use crate::compiled::LibraryError;

/// The packages whose objects the Java host copies field by field.
const OPENED_PACKAGES: [&str; 4] = [
    "java.util",
    "java.util.concurrent",
    "java.util.concurrent.atomic",
    "java.util.concurrent.locks",
];

/// The usual folders of sources within a module.
const SOURCE_FOLDERS: [&str; 2] = ["src/main/java", "src"];

/// What marks the folder of a module.
const MODULE_MARKS: [&str; 5] = [
    "pom.xml",
    "build.gradle",
    "build.gradle.kts",
    "src/main/java",
    ".git",
];

impl Builder<'_> {
    /// Compiles the adapter with the sources that it uses, against the user's class path.
    pub(super) fn java(&self) -> Result<Vec<OsString>, LibraryError> {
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
        self.compile_java(root, &classes)?;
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

    /// Compiles from sources wherever there are any, since class files may be of an earlier edit. Sources that need their
    /// project's build, as with Lombok, are replaced by their classes unless one of these is out of date.
    fn compile_java(&self, root: &Path, classes: &OsStr) -> Result<(), LibraryError> {
        let host = self.write(
            "SibcheckHost.java",
            include_str!("../hosts/SibcheckHost.java"),
        )?;
        let javac = |preference: &str, sources: &[PathBuf]| {
            let sources: Vec<_> = sources.iter().map(|folder| folder.as_os_str()).collect();
            let mut command = Command::new("javac");
            command
                .args(["-encoding", "UTF-8", preference, "-d"])
                .arg(self.output)
                .arg("-cp")
                .arg(classes)
                .arg("-sourcepath")
                .arg(sources.join(":".as_ref()));
            self.compile(command.arg(self.source).arg(&host).current_dir(self.folder))
                .map(drop)
        };
        let is_module = |folder: &&Path| MODULE_MARKS.iter().any(|mark| folder.join(mark).exists());
        let module = root.ancestors().find(is_module).unwrap_or(root);
        let (of_module, own) = (
            SOURCE_FOLDERS.map(|name| module.join(name)),
            [root.to_owned()],
        );
        let of_folder = [&SOURCE_FOLDERS.map(PathBuf::from)[..], &[".".into()]].concat();
        let all = [&own[..], &of_module, &of_folder].concat();
        javac("-Xprefer:source", &all).or_else(|error| {
            let is_stale = |built: PathBuf| {
                all.iter().any(|sources| {
                    has_stale_class(
                        &self.folder.join(&built),
                        &self.folder.join(sources),
                        self.source,
                    )
                })
            };
            if env::split_paths(classes).any(is_stale) {
                return Err(error);
            }
            javac("-Xprefer:newer", &[&own[..], &of_folder].concat()).map_err(|_| error)
        })
    }
}

/// Whether a class in a folder is older than its source in another, apart from that of the adapter.
fn has_stale_class(classes: &Path, sources: &Path, adapter: &Path) -> bool {
    let modified = |path: &Path| path.metadata().and_then(|file| file.modified()).ok();
    sources.is_dir()
        && fs::read_dir(classes)
            .into_iter()
            .flatten()
            .flatten()
            .any(|entry| {
                let (class, source) = (entry.path(), sources.join(entry.file_name()));
                if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
                    return has_stale_class(&class, &source, adapter);
                }
                class.extension() == Some("class".as_ref())
                    && class.file_stem() != adapter.file_stem()
                    && modified(&source.with_extension("java")) > modified(&class)
            })
}
