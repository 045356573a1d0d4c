//! Spells the flags of the commands that reports and plans print.

use std::{
    fmt::{self, Display},
    time::Duration,
};

use crate::durations;

/// Flags, which are printed each after a space. Those without a value are left out.
#[derive(Debug, Default)]
#[must_use]
pub struct Flags(Vec<String>);

impl Flags {
    /// Adds a value that a shell leaves as it is.
    pub fn value(mut self, name: &str, value: Option<impl Display>) -> Self {
        self.0
            .extend(value.map(|value| format!(" --{name} {value}")));
        self
    }

    /// Adds such a value if it `is_given`.
    pub fn value_if(self, name: &str, is_given: bool, value: impl Display) -> Self {
        self.value(name, is_given.then_some(value))
    }

    /// Adds any text.
    #[cfg(feature = "programs")]
    pub fn text(mut self, name: &str, value: Option<impl Display>) -> Self {
        if let Some(text) = value.map(|value| value.to_string()) {
            // A word of its own would be taken for a flag.
            let separator = if text.starts_with('-') { '=' } else { ' ' };
            self.0
                .push(format!(" --{name}{separator}{}", shell_words::quote(&text)));
        }
        self
    }

    /// Adds a time.
    pub fn time(self, name: &str, time: Option<impl Into<Duration>>) -> Self {
        self.value(name, time.map(|time| durations::format(time.into())))
    }

    /// Adds a flag that is only turned on.
    pub fn switch(self, name: &str, is_on: bool) -> Self {
        self.boolean(name, is_on.then_some(true))
    }

    /// Adds a flag that may be turned off, too.
    pub fn boolean(mut self, name: &str, value: Option<bool>) -> Self {
        self.0
            .extend(value.map(|is_on| format!(" --{name}{}", if is_on { "" } else { "=false" })));
        self
    }
}

impl Display for Flags {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0.concat())
    }
}
