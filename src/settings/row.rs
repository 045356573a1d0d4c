//! The row of an option, from which come its flag, its key, its help, and its part of a printed command.

use sibcheck_simulator::plans::Flags;

use super::{Options, ROWS};

/// How a value is written in a flag and in a profile.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Form {
    /// A flag without a value.
    Switch,
    /// `--name` or `--name=false`; `true` or `false`.
    Boolean,
    /// A whole number.
    Integer,
    /// A text.
    Text,
    /// A date, or `now`.
    Date,
    /// A command line. A profile may have an array of its words.
    Command,
    /// Items with commas between them; an array.
    List,
    /// The same, and the flag may be repeated.
    OpenList,
    /// An open list whose items may begin with a sign.
    SignedList,
    /// A flag for each item, which may have commas; an array, or one item.
    Repeated,
}

/// Who takes an option. Each scope includes those before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Scope {
    /// `check` and `fuzz`: it describes a search rather than a program.
    Search,
    /// Also `init` and profiles.
    Profile,
    /// Also `replay`: it says how nodes are connected, started or watched.
    Replay,
    /// Also `keep`: a saved plan cannot say it, or not all of it.
    Keep,
    /// Also `conform`.
    Conform,
}

/// How an option is read from text, and written back. A value is a list of items, most often of one.
#[derive(Clone, Copy)]
pub(crate) struct Field {
    /// Parses a value into the options.
    pub(crate) set: fn(&mut Options, &[String]) -> Result<(), String>,
    /// The value, if the options have one.
    pub(crate) get: fn(&Options) -> Option<Vec<String>>,
    /// Takes the value of the second options if the first have none.
    pub(crate) inherit: fn(&mut Options, &Options),
}

/// An option.
#[derive(Clone, Copy)]
pub(crate) struct Row {
    /// The name of its flag.
    pub(crate) name: &'static str,
    /// The name of its key, if its scope includes profiles.
    pub(crate) key: &'static str,
    pub(crate) form: Form,
    /// What stands for its value in the help.
    pub(crate) value_name: &'static str,
    pub(crate) field: Field,
    pub(crate) help: &'static str,
    /// Its heading in `check --help`; empty for a common option.
    pub(crate) heading: &'static str,
    pub(crate) scope: Scope,
    /// The commands beyond its scope that take it too, each with its text in their `--help`.
    pub(crate) also: &'static [(Scope, &'static str)],
    /// Whether it only says something about a program, so that built-in stores refuse it.
    pub(crate) is_of_programs: bool,
}

impl Row {
    /// An option of profiles, for any subject.
    pub(super) const fn new(
        name: &'static str,
        form: Form,
        value_name: &'static str,
        field: Field,
    ) -> Self {
        Self {
            name,
            key: name,
            form,
            value_name,
            field,
            help: "",
            heading: "",
            scope: Scope::Profile,
            also: &[],
            is_of_programs: false,
        }
    }

    /// Sets its heading and its text in `--help`.
    pub(super) const fn help(mut self, heading: &'static str, help: &'static str) -> Self {
        self.heading = heading;
        self.help = help;
        self
    }

    /// Gives its key another name than its flag.
    pub(super) const fn key(self, key: &'static str) -> Self {
        Self { key, ..self }
    }

    /// Sets who takes it.
    pub(super) const fn scope(self, scope: Scope) -> Self {
        Self { scope, ..self }
    }

    /// Lets further commands take it.
    pub(super) const fn also(self, also: &'static [(Scope, &'static str)]) -> Self {
        Self { also, ..self }
    }

    /// Makes built-in stores refuse it.
    pub(super) const fn of_programs(mut self) -> Self {
        self.is_of_programs = true;
        self
    }

    /// The options that are keys of profiles.
    pub(crate) fn keys() -> impl Iterator<Item = &'static Self> {
        ROWS.iter().filter(|row| row.scope >= Scope::Profile)
    }

    /// Its value in some options, if they have one.
    pub(crate) fn value(&self, options: &Options) -> Option<Vec<String>> {
        (self.field.get)(options)
    }

    /// Adds its flag, if the options have a value for it.
    pub(crate) fn add_flag(&self, flags: Flags, options: &Options) -> Flags {
        let Some(items) = self.value(options) else {
            return flags;
        };
        let text = items.join(",");
        match self.form {
            // A command has to begin at the same date tomorrow.
            Form::Date => flags.value(self.name, options.date.map(|start| start.date)),
            Form::Switch | Form::Boolean => flags.boolean(self.name, Some(text == "true")),
            Form::SignedList => flags.value(self.name, Some(text)),
            Form::Repeated => items
                .iter()
                .fold(flags, |flags, item| flags.text(self.name, Some(item))),
            _ => flags.text(self.name, Some(text)),
        }
    }
}
