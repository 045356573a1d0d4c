//! What was typed, for messages on flags that do not fit their subjects.

use std::ffi::OsString;

use clap::{Arg, ArgMatches, Command, Id, parser::ValueSource};

use super::{
    Failure,
    library::applies_to_libraries,
    selection::{Selection, Subjects},
};

/// The words of a command line, and the first of its flags that only some subjects take.
#[derive(Default)]
pub(super) struct CommandLine {
    /// Bytes that are not UTF-8 are replaced.
    pub(super) words: Vec<String>,
    program_flag: Option<String>,
    flag_without_libraries: Option<String>,
}

impl CommandLine {
    /// The words that a command has parsed into these matches.
    pub(super) fn new(words: &[OsString], command: &Command, matches: &ArgMatches) -> Self {
        let mut line = Self {
            words: words
                .iter()
                .map(|word| word.to_string_lossy().into_owned())
                .collect(),
            ..Self::default()
        };
        if let Some((name, matches)) = matches.subcommand()
            && let Some(command) = command.find_subcommand(name)
        {
            let id = matches.try_get_one::<Id>("program").ok().flatten();
            line.program_flag = id.map(|id| format!("--{}", id.as_str().replace('_', "-")));
            let is_given = |arg: &&Arg| {
                matches.value_source(arg.get_id().as_str()) == Some(ValueSource::CommandLine)
                    && !applies_to_libraries(arg.get_id())
            };
            let given = command
                .get_arguments()
                .find(is_given)
                .and_then(Arg::get_long);
            line.flag_without_libraries = given.map(|name| format!("--{name}"));
        }
        line
    }

    /// Refuses a flag that applies to none of the subjects.
    pub(super) fn validate(&self, subjects: &Subjects) -> Result<(), Failure> {
        match (&self.flag_without_libraries, &self.program_flag) {
            _ if !subjects.programs.is_empty() => Ok(()),
            (Some(flag), _) if !subjects.libraries.is_empty() => Err(Failure::usage(format!(
                "{flag} does not apply to a library; leave it out, or add --no-profile"
            ))),
            (_, Some(flag)) => Err(Selection::missing(flag)),
            _ => Ok(()),
        }
    }
}
