//! Builds a Go adapter with its host. An overlay makes the host appear beside the adapter, so no file of the user changes.

use std::{
    collections::BTreeMap,
    ffi::OsString,
    path::{Path, PathBuf},
    process::Command,
};

use serde_json::json;
use sibcheck_base::{files, sorting::Gather as _};

use super::{Builder, lines_of, machine};
use crate::compiled::LibraryError;

/// The name of the host sorts last, so that the `init` functions of the package run before its own.
const HOST_FILE: &str = "zz_sibcheck_host.go";

/// The constraint that keeps a file out of its package.
const IGNORED: &str = "//go:build ignore";

/// From this minor version on, a file's constraint sets its language version. Earlier versions differ only in their features.
const VERSIONS_OF_FILES: u32 = 21;

impl Builder<'_> {
    /// Builds the adapter in its own module. If it uses names that it does not import, the `package main` beside it is added.
    pub(super) fn go(&self) -> Result<Vec<OsString>, LibraryError> {
        match self.build_go(&[], None) {
            Err(error) if error.to_string().contains("undefined: ") => {
                let neighbours = self.main_package().ok_or(error)?;
                self.build_go(&neighbours, self.version_in_module())
            }
            result => result,
        }
    }

    fn go_command(&self, arguments: &[&str]) -> Command {
        let mut command = Command::new("go");
        command
            .args(arguments)
            .current_dir(self.source.with_file_name(""));
        command
    }

    /// The files that `go build .` takes beside the adapter, if they are a `package main`.
    fn main_package(&self) -> Option<Vec<PathBuf>> {
        const FORMAT: &str =
            "{{.Name}}{{range .GoFiles}}\n{{.}}{{end}}{{range .CgoFiles}}\n{{.}}{{end}}";
        // The folder may belong to no module.
        let listed = self
            .compile(
                self.go_command(&["list", "-e", "-find", "-f", FORMAT])
                    .env("GO111MODULE", "off"),
            )
            .ok()?;
        let names = listed.strip_prefix("main\n")?.lines();
        Some(
            names
                .map(|name| self.source.with_file_name(name))
                .filter(|path| path != self.source)
                .collect(),
        )
    }

    /// The minor version of the toolchain, if the adapter is in a module and can have another language version than that.
    fn version_in_module(&self) -> Option<u32> {
        let variables = self
            .compile(&mut self.go_command(&["env", "GOVERSION", "GOMOD"]))
            .ok()?;
        let (_, version) = variables.strip_suffix("go.mod\n")?.split_once("go1.")?;
        let minor = version
            .split(|letter: char| !letter.is_ascii_digit())
            .next()?;
        minor
            .parse()
            .ok()
            .filter(|minor| *minor >= VERSIONS_OF_FILES)
    }

    /// Builds the adapter with its neighbours. Given the toolchain's `version`, they are built as a package, and so get the
    /// language version of their module. A list of files would ignore that.
    fn build_go(
        &self,
        neighbours: &[PathBuf],
        version: Option<u32>,
    ) -> Result<Vec<OsString>, LibraryError> {
        let has_line =
            |path: &Path, start| lines_of(path).iter().any(|line| line.starts_with(start));
        let (adapters, mut sources): (Vec<_>, Vec<_>) = neighbours
            .iter()
            .cloned()
            .partition(|path| has_line(path, "var Adapter "));
        sources.push(self.source.to_owned());
        let mut host = include_str!("../hosts/host.go").to_owned();
        if !sources.iter().any(|source| has_line(source, "func main(")) {
            host += "\nfunc main() {}\n";
        }
        // An empty path hides a file.
        let mut overlay: BTreeMap<_, _> = adapters
            .into_iter()
            .map(|path| (path, PathBuf::new()))
            .gather();
        if let Some(version) = version {
            let constraint = format!("//go:build go1.{version}");
            let text = files::read(self.source, files::FileKind::Plan).map_err(machine)?;
            let text = String::from_utf8_lossy(&text)
                .replacen("//go:build", "//", 1)
                .replace("// +build", "//");
            let adapter = format!(
                "{constraint}\n\n//line {}:1:1\n{text}",
                self.source.to_string_lossy()
            );
            overlay.insert(self.source.to_owned(), PathBuf::new());
            overlay.insert(
                self.source.with_file_name("zz_sibcheck_adapter.go"),
                self.write("adapter.go", &adapter)?,
            );
            host = host.replacen(IGNORED, &constraint, 1);
            sources = vec![".".into()];
        } else {
            sources.push(self.source.with_file_name(HOST_FILE));
        }
        overlay.insert(
            self.source.with_file_name(HOST_FILE),
            self.write("host.go", &host)?,
        );
        let overlay: BTreeMap<_, _> = overlay
            .iter()
            .map(|(from, to)| (from.to_string_lossy(), to.to_string_lossy()))
            .gather();
        let overlay = self.write("overlay.json", &json!({"Replace": overlay}).to_string())?;
        let program = self.output.join("host");
        self.compile(
            self.go_command(&["build", "-buildvcs=false", "-overlay"])
                .arg(overlay)
                .arg("-o")
                .arg(&program)
                .args(sources),
        )?;
        Ok(vec![program.into()])
    }
}
