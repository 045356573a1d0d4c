//! Makes flags from the rows of options.

use clap::{Arg, ArgAction, ArgMatches, Args, Command, FromArgMatches, ValueHint};

use super::{Failure, lists};
use crate::settings::{Form, Options, ROWS, Row, Scope};

/// The flags of `check` and `fuzz`.
pub(super) type SearchFlags = OptionFlags<{ Scope::Search as u8 }>;
/// The flags that are also keys of a profile.
pub(super) type ProfileFlags = OptionFlags<{ Scope::Profile as u8 }>;
/// The flags of `replay`.
pub(super) type ReplayFlags = OptionFlags<{ Scope::Replay as u8 }>;
/// The flags of `keep`.
pub(super) type KeepFlags = OptionFlags<{ Scope::Keep as u8 }>;
/// The flags of `conform`.
pub(super) type ConformFlags = OptionFlags<{ Scope::Conform as u8 }>;

/// The flags of the options that a command of this scope takes. It holds what was typed for each, in the order of their rows.
#[derive(Debug)]
pub(super) struct OptionFlags<const SCOPE: u8>(Vec<Vec<String>>);

impl<const SCOPE: u8> OptionFlags<SCOPE> {
    fn rows() -> impl Iterator<Item = &'static Row> {
        ROWS.iter()
            .filter(|row| row.scope as u8 >= SCOPE || Self::own_help(row).is_some())
    }

    /// The help of an option whose scope does not include the command, but that it takes.
    fn own_help(row: &Row) -> Option<&'static str> {
        let own = row.also.iter().find(|(scope, _)| *scope as u8 == SCOPE);
        own.map(|(_, help)| *help)
    }

    /// The options that were given.
    pub(super) fn options(&self) -> Result<Options, Failure> {
        let mut options = Options::default();
        for (row, items) in Self::rows()
            .zip(&self.0)
            .filter(|(_, items)| !items.is_empty())
        {
            (row.field.set)(&mut options, items).map_err(|why| {
                let flag = format!("--{}", row.name);
                Failure::usage(if why.starts_with(&flag) {
                    why
                } else {
                    format!("{flag}: {why}")
                })
            })?;
        }
        Ok(options)
    }
}

/// The flag of an option.
fn flag(row: &'static Row) -> Arg {
    let help = match row.name {
        "faults" => lists::faults(),
        "claim" => lists::claims(
            "one that `sibcheck verify --help` lists, such as serializable",
            row.help,
        ),
        _ => row.help.to_owned(),
    };
    let arg = Arg::new(row.name).long(row.name).help(help);
    let validate = |text: &str| {
        let text = text.to_owned();
        (row.field.set)(&mut Options::default(), std::slice::from_ref(&text)).map(|()| text)
    };
    let with_value = |arg: Arg| arg.value_name(row.value_name).value_hint(ValueHint::Other);
    let open_list = |arg: Arg| {
        with_value(arg)
            .action(ArgAction::Append)
            .value_delimiter(',')
    };
    match row.form {
        Form::Switch => arg.action(ArgAction::SetTrue),
        Form::Boolean => arg
            .value_name(row.value_name)
            .num_args(0..=1)
            .require_equals(true)
            .default_missing_value("true")
            .value_parser(["true", "false"])
            .hide_possible_values(true),
        Form::Integer | Form::Text | Form::Date | Form::List => {
            with_value(arg).value_parser(validate)
        }
        Form::Command => arg.value_name(row.value_name),
        Form::OpenList => open_list(arg),
        Form::SignedList => open_list(arg).allow_hyphen_values(true),
        Form::Repeated => with_value(arg)
            .action(ArgAction::Append)
            .value_parser(validate),
    }
}

impl<const SCOPE: u8> Args for OptionFlags<SCOPE> {
    fn augment_args(command: Command) -> Command {
        command.args(Self::rows().map(|row| match Self::own_help(row) {
            Some(help) => flag(row).help(help),
            None => flag(row),
        }))
    }

    fn augment_args_for_update(command: Command) -> Command {
        Self::augment_args(command)
    }
}

impl<const SCOPE: u8> FromArgMatches for OptionFlags<SCOPE> {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let typed = |row: &Row| match row.form {
            Form::Switch => Vec::from_iter(matches.get_flag(row.name).then(|| true.to_string())),
            _ => matches
                .get_many(row.name)
                .unwrap_or_default()
                .cloned()
                .collect(),
        };
        Ok(Self(Self::rows().map(typed).collect()))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}
