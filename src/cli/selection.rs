//! Finds the programs that a command is about: in a profile, or by `--bin`.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::files;
use sibcheck_checkers::outside::{self, Outside};

use super::{Failure, output};
use crate::{
    profile::{self, FILE_NAME, PLANS_FOLDER, values},
    settings::{NamedDialect, Options, Profile},
};

/// The flags that select programs.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct Selection {
    /// The node program: its command line, as a shell would split it [default: that of the profile]
    #[arg(long, value_name = "COMMAND")]
    pub(super) bin: Option<String>,

    /// The profile that declares the program and its promises [default: sibcheck.toml, if there is one]
    #[arg(long, value_name = "FILE")]
    profile: Option<PathBuf>,

    /// One of the profile's programs [default: all]
    #[arg(long = "program", value_name = "NAME")]
    program_name: Option<String>,

    /// Ignore sibcheck.toml
    #[arg(long, conflicts_with_all = ["profile", "program_name"])]
    no_profile: bool,
}

/// A program with all that is declared about it.
#[derive(Debug)]
pub(super) struct Selected {
    pub(super) profile: Profile,
    /// Whether a file declares it.
    pub(super) has_file: bool,
    /// The flags that select it again, each after a space, unless `--bin` alone does.
    pub(super) flags: Option<String>,
}

impl Selected {
    /// The folder of its kept plans.
    pub(super) fn plans(&self) -> PathBuf {
        self.profile
            .plans
            .clone()
            .unwrap_or_else(|| PLANS_FOLDER.into())
    }
}

/// A flag with its value, after a space.
pub(super) fn flag(name: &str, value: &str) -> String {
    format!(" --{name} {}", shell_words::quote(value))
}

/// The flag that a command needs in order to ignore the working directory's profile, after a space.
pub(super) fn no_profile_flag() -> &'static str {
    if Path::new(FILE_NAME).exists() {
        " --no-profile"
    } else {
        ""
    }
}

impl Selection {
    /// The flags as they were given, each after a space.
    pub(super) fn flags(&self) -> String {
        let profile = self
            .profile
            .as_ref()
            .map(|path| path.to_string_lossy().into_owned());
        let given = [
            ("bin", &self.bin),
            ("profile", &profile),
            ("program", &self.program_name),
        ];
        let flags = given
            .iter()
            .filter_map(|(name, value)| Some(flag(name, value.as_ref()?)));
        flags
            .chain(self.no_profile.then(|| " --no-profile".to_owned()))
            .collect()
    }

    /// The error for something that needs a program.
    pub(super) fn missing(what: &str) -> Failure {
        Failure::usage(format!(
            "{what} needs a program: give --bin <COMMAND>, or write a {FILE_NAME} with `sibcheck init`"
        ))
    }

    /// The selected programs, with options and a dialect that override the file's. A profile within the `untrusted` paths
    /// is used only if it is named.
    pub(super) fn programs(
        &self,
        overrides: &Options,
        dialect: Option<&NamedDialect>,
        untrusted: &[PathBuf],
    ) -> Result<Vec<Selected>, Failure> {
        let mut path = self.profile.as_deref();
        if path.is_none()
            && !self.no_profile
            && (Path::new(FILE_NAME).exists() || self.program_name.is_some())
        {
            let here = Path::new(".").canonicalize().unwrap_or_default();
            if untrusted
                .iter()
                .flat_map(|path| path.canonicalize())
                .any(|path| here.starts_with(path))
            {
                output::tell(&format!(
                    "ignoring {FILE_NAME} in a replayed folder; if you trust it: --profile {FILE_NAME}"
                ));
            } else {
                path = Some(Path::new(FILE_NAME));
            }
        }
        let profiles = match path {
            Some(path) => self.read(path)?,
            None => self.bin.iter().map(|_| Profile::default()).collect(),
        };
        let select = |mut profile: Profile| {
            let file = self
                .profile
                .as_ref()
                .map(|path| path.to_string_lossy().into_owned());
            let given = [
                ("profile", &file),
                ("program", &profile.name),
                ("bin", &self.bin),
            ];
            let mut flags: String = given
                .iter()
                .filter_map(|(name, value)| Some(flag(name, value.as_ref()?)))
                .collect();
            flags.extend(self.no_profile.then_some(" --no-profile"));
            profile.command = self
                .bin
                .clone()
                .map(|line| (line, PathBuf::new()))
                .or(profile.command);
            (profile.overrides, profile.only_dialect) = (overrides.clone(), dialect.cloned());
            Selected {
                profile,
                has_file: path.is_some(),
                flags: (path.is_some() || self.no_profile).then_some(flags),
            }
        };
        Ok(profiles.into_iter().map(select).collect())
    }

    /// Reads the selected programs of a file.
    fn read(&self, path: &Path) -> Result<Vec<Profile>, Failure> {
        let file = outside::path(path);
        let refuse =
            |what: &str| Failure::usage(format!("{file}: {}", outside::OutsideLines(what)));
        let text = crate::text_file::read_text(path, files::Kind::Programs)
            .map_err(|error| Failure::reading(&error, format!("failed to read {file}: {error}")))?;
        let folder = path.parent().unwrap_or(Path::new(""));
        let mut profiles = profile::parse(&text, folder, values::dialect)
            .map_err(|error| refuse(&error.to_string()))?;
        let names: Vec<_> = profiles
            .iter()
            .filter_map(|profile| profile.name.clone())
            .collect();
        if self.program_name.is_some() {
            profiles.retain(|profile| profile.name == self.program_name);
        } else if let Some(bin) = self.bin.as_ref().filter(|_| profiles.len() > 1) {
            profiles.retain(|profile| profile.command_line() == bin);
        }
        if profiles.is_empty() {
            return Err(refuse(&match names.join(", ") {
                names if names.is_empty() => {
                    "it has no table [program.NAME]; leave --program out".to_owned()
                }
                names => format!(
                    "its programs are {names}; choose one with --program, or add --no-profile"
                ),
            }));
        }
        if let Some(profile) = profiles
            .iter()
            .find(|profile| profile.command.is_none() && self.bin.is_none())
        {
            let name = Outside(profile.name.as_deref().unwrap_or("it"));
            return Err(refuse(&format!(
                "{name} has no command; add command = \"./my-node\", or give --bin"
            )));
        }
        output::tell(&format!("using the profile {file}"));
        Ok(profiles)
    }
}
