//! The programs and libraries that a command has selected: how they are started, and how their saved cases are read.

pub(crate) mod kept;
pub(crate) mod library;
pub(crate) mod program;
pub(crate) mod replayer;

/// A flag with its value, after a space.
pub(crate) fn flag(name: &str, value: &str) -> String {
    format!(" --{name} {}", shell_words::quote(value))
}
