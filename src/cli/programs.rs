//! The programs on which saved plans are run: one for all, or one for each folder of plans.

use std::{
    collections::BTreeMap,
    path::{Path, PathBuf},
};

use sibcheck_base::files;
use sibcheck_checkers::outside;
use sibcheck_programs::driver::Program;

use super::Failure;

/// Programs, each for the plans in a folder.
#[derive(Debug, Default)]
pub(super) struct Programs(BTreeMap<PathBuf, Program>);

impl Programs {
    /// One program for all plans.
    pub(super) fn one(program: Program) -> Self {
        Self([(PathBuf::from("/"), program)].into())
    }

    /// Reads a TOML file with a command line for each folder. Folders are given from where the file is.
    pub(super) fn read(
        path: &Path,
        make: impl Fn(&str) -> Result<Program, Failure>,
    ) -> Result<Self, Failure> {
        let wrong = |what: &dyn std::fmt::Display| {
            Failure::usage(format!(
                "{}: {what}\nit should have a line for each folder of plans, as in \"python\" = \"python3 node.py\"",
                outside::path(path)
            ))
        };
        let text = crate::text_file::read_text(path, files::Kind::Programs).map_err(|error| {
            Failure::reading(&error, format!("{}: {error}", outside::path(path)))
        })?;
        let commands: BTreeMap<PathBuf, String> =
            toml::from_str(&text).map_err(|error| wrong(&error))?;
        let beside = path.parent().unwrap_or(Path::new(""));
        let mut programs = BTreeMap::new();
        for (folder, command) in commands {
            let known = beside.join(&folder).canonicalize();
            let known = known.map_err(|error| {
                wrong(&format_args!(
                    "the folder {}: {error}",
                    outside::path(&folder)
                ))
            })?;
            let program = make(&command).map_err(|failure| Failure {
                message: format!(
                    "{}: the program for {}: {}\npaths in commands begin where you are, those of folders where the file is",
                    outside::path(path),
                    outside::path(&folder),
                    failure.message
                ),
                ..failure
            })?;
            programs.insert(known, program);
        }
        Ok(Self(programs))
    }

    /// The program for a plan: that of the innermost folder around it.
    pub(super) fn of(&self, plan: &Path) -> Option<&Program> {
        let plan = plan.canonicalize().ok()?;
        plan.ancestors().find_map(|folder| self.0.get(folder))
    }
}
