//! Finds the subjects of a command: in a profile, or by `--bin` or `--library`.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::{
    files,
    outside::{self, Outside},
    secrets,
};

use super::{Failure, library::LibraryFlags, output};
use crate::{
    job::{Selector, flag},
    profile::{self, FILE_NAME},
    settings::{NamedDialect, Options, Profile},
    subjects::{library::SelectedLibrary, program::SelectedProgram},
};

/// The flags that select programs.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Selection {
    /// The node program: its command line, as a shell would split it [default: that of the profile]
    #[arg(long, value_name = "COMMAND")]
    pub(super) bin: Option<String>,

    /// The profile that declares the program and its promises [default: sibcheck.toml in the working directory].
    /// Without --bin and --library, the parent folders in the repository are searched too
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,

    /// One of the profile's programs [default: all]
    #[arg(long = "program", value_name = "NAME")]
    program_name: Option<String>,

    /// Ignore sibcheck.toml
    #[arg(long, conflicts_with_all = ["profile", "program_name"])]
    no_profile: bool,

    /// Fail without a profile, instead of checking the reference stores
    #[arg(long, hide = true)]
    pub(super) require_profile: bool,
}

/// The user's subjects of a command.
#[derive(Debug, Default)]
pub(super) struct Subjects {
    pub(super) programs: Vec<SelectedProgram>,
    pub(super) libraries: Vec<SelectedLibrary>,
    /// The seed that their profile gives a check.
    pub(super) seed: Option<u64>,
}

impl Subjects {
    pub(super) const fn is_empty(&self) -> bool {
        self.programs.is_empty() && self.libraries.is_empty()
    }
}

impl Selection {
    /// The flags as they were given.
    pub(super) fn selector(&self) -> Selector {
        Selector {
            profile: self.profile.clone(),
            program: self.program_name.clone(),
            bin: self.bin.clone(),
            no_profile: self.no_profile,
            ..Selector::default()
        }
    }

    /// The error for something that needs a program.
    pub(super) fn missing(what: &str) -> Failure {
        Failure::usage(format!(
            "{what} needs a program: give --bin <COMMAND>, or write a {FILE_NAME} with `sibcheck init`"
        ))
    }

    /// The selected subjects, with options and a dialect that override the file's. A profile within the `untrusted` paths
    /// is used only if it is named.
    pub(super) fn subjects(
        &self,
        given: &LibraryFlags,
        overrides: &Options,
        dialect: Option<&NamedDialect>,
        untrusted: &[PathBuf],
    ) -> Result<Subjects, Failure> {
        let mut profiles = match (self.path(given, untrusted)?, &given.library) {
            (Some(path), Some(library)) => self.read_library(&path, library)?,
            (Some(path), None) => self.read_subjects(&path)?,
            (None, _) => Vec::new(),
        };
        match profiles.first().and_then(|profile| profile.file.as_ref()) {
            Some(file) => output::note(&format!("using the profile {}", outside::path(file))),
            None => profiles.push(Profile {
                libraries: given.library.iter().cloned().collect(),
                ..Profile::default()
            }),
        }
        let mut subjects = Subjects {
            seed: profiles[0].seed,
            ..Subjects::default()
        };
        for mut profile in profiles {
            for (name, value) in &profile.env {
                secrets::learn(&[format!("{name}={value}")]);
            }
            let has_file = profile.file.is_some();
            let selector = |file: Option<&PathBuf>| Selector {
                profile: file.cloned(),
                program: profile.name.clone(),
                ..self.selector()
            };
            let of_program = selector(self.profile.as_ref());
            for path in &profile.libraries {
                // With `--library`, only the profile of the working directory is found.
                let file = profile
                    .file
                    .as_ref()
                    .filter(|file| *file != Path::new(FILE_NAME));

                subjects.libraries.push(SelectedLibrary::new(
                    path,
                    &profile,
                    selector(file),
                    given.call_timeout,
                ));
            }
            if let Some(line) = &self.bin {
                (profile.command, profile.has_command_flag) =
                    (Some((line.clone(), PathBuf::new())), true);
            }
            if profile.command.is_some() {
                (profile.overrides, profile.only_dialect) = (overrides.clone(), dialect.cloned());
                subjects.programs.push(SelectedProgram {
                    profile,
                    has_file,
                    selector: of_program,
                });
            }
        }
        if given.call_timeout.is_some() && subjects.libraries.is_empty() {
            return Err(Failure::usage(
                "--call-timeout needs a library: give --library <FILE>",
            ));
        }
        Ok(subjects)
    }

    /// The profile to read, if there is one.
    fn path(
        &self,
        given: &LibraryFlags,
        untrusted: &[PathBuf],
    ) -> Result<Option<PathBuf>, Failure> {
        if self.profile.is_some() || self.no_profile {
            return Ok(self.profile.clone());
        }
        let here = Path::new(FILE_NAME);
        let has_subject = self.bin.is_some() || given.library.is_some();
        let Some(path) = profile::find().filter(|path| path == here || !has_subject) else {
            return Ok(
                (self.program_name.is_some() || self.require_profile).then(|| here.to_owned())
            );
        };
        let remedy = format!(
            "if you trust it:{}",
            flag("profile", &path.to_string_lossy())
        );
        let folder = Path::new(".")
            .join(&path)
            .with_file_name("")
            .canonicalize()
            .unwrap_or_default();
        if untrusted
            .iter()
            .flat_map(|path| path.canonicalize())
            .any(|path| folder.starts_with(path))
        {
            output::note(&format!(
                "ignoring {FILE_NAME} in a replayed folder; {remedy}"
            ));
            return Ok(None);
        }
        if path != here && !profile::is_own(&path) {
            let file = outside::path(&path);
            return Err(Failure::usage(format!(
                "{file} belongs to another user; add --no-profile, or {remedy}"
            )));
        }
        Ok(Some(path))
    }

    /// Reads the entry of a file that names a library. Unless the file was requested, there need be none.
    fn read_library(&self, path: &Path, library: &Path) -> Result<Vec<Profile>, Failure> {
        let is_optional = self.profile.is_none() && self.program_name.is_none();
        let profiles = match self.read(path) {
            Err(failure) if is_optional => {
                output::note(&format!("warning: ignoring {}", failure.message));
                Vec::new()
            }
            profiles => profiles?,
        };
        let is_same = |path: &PathBuf| path.canonicalize().ok() == library.canonicalize().ok();
        match profiles
            .into_iter()
            .find(|profile| profile.libraries.iter().any(is_same))
        {
            Some(profile) => Ok(vec![Profile {
                libraries: vec![library.to_owned()],
                command: None,
                ..profile
            }]),
            None if is_optional => Ok(Vec::new()),
            None => Err(refusal(
                path,
                "it does not name this library; add it under the key library, or leave --profile out",
            )),
        }
    }

    /// Reads the subjects of a file, or the entry for `--bin`.
    fn read_subjects(&self, path: &Path) -> Result<Vec<Profile>, Failure> {
        let mut profiles = self.read(path)?;
        if let Some(bin) = &self.bin {
            let is_of_program =
                |profile: &Profile| profile.command.is_some() || profile.libraries.is_empty();
            if profiles.len() > 1 {
                profiles.retain(is_of_program);
            }
            if profiles.len() > 1 {
                let all = names(&profiles);
                profiles.retain(|profile| profile.command_line() == bin);
                if profiles.is_empty() {
                    return Err(refusal(path, &all));
                }
            }
            for profile in &mut profiles {
                profile.libraries.clear();
            }
        } else if let Some(profile) = profiles
            .iter()
            .find(|profile| profile.command.is_none() && profile.libraries.is_empty())
        {
            let name = Outside(profile.name.as_deref().unwrap_or("it"));
            return Err(refusal(
                path,
                &format!(
                    "{name} has no command; add command = \"./my-node\" or library = \"adapter.py\", or give --bin"
                ),
            ));
        }
        Ok(profiles)
    }

    /// Reads all entries of a file, or that of `--program`.
    fn read(&self, path: &Path) -> Result<Vec<Profile>, Failure> {
        let text =
            crate::text_file::read_text(path, files::FileKind::Programs).map_err(|error| {
                Failure::reading(
                    &error,
                    format!("failed to read {}: {error}", outside::path(path)),
                )
            })?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let mut profiles = profile::parse(&text, folder, crate::settings::values::dialect)
            .map_err(|error| refusal(path, &error.to_string()))?;
        let all = names(&profiles);
        profiles.retain(|profile| self.program_name.is_none() || profile.name == self.program_name);
        if profiles.is_empty() {
            return Err(refusal(path, &all));
        }
        for profile in &mut profiles {
            profile.file = Some(path.to_owned());
        }
        Ok(profiles)
    }
}

/// The error for what is wrong with a profile.
fn refusal(path: &Path, what: &str) -> Failure {
    Failure::usage(format!(
        "{}: {}",
        outside::path(path),
        outside::OutsideLines(what)
    ))
}

/// Says among which programs the user has to choose.
fn names(profiles: &[Profile]) -> String {
    let names: Vec<_> = profiles
        .iter()
        .filter_map(|profile| profile.name.as_deref())
        .collect();
    if names.is_empty() {
        return "it has no table [program.NAME]; leave --program out".to_owned();
    }
    format!(
        "its programs are {}; choose one with --program, or add --no-profile",
        names.join(", ")
    )
}
