//! `--library`: its flags, and the files that `init` writes for it.

mod dependency;

pub(super) mod rust_files;

use std::{path::PathBuf, time::Duration};

use clap::{Args, Command, Id};

use crate::settings::values;

/// The arguments of all commands that apply to libraries.
const APPLICABLE: &str = "library call_timeout seed runs duration shard jobs shrink_for results first verbose format \
                          output shrink diagram paths finding name model force no_profile profile program_name \
                          no_kept known only list color require_profile";

/// The flags that select a library.
#[derive(Debug, Default, Args)]
#[group(skip)]
pub(super) struct LibraryFlags {
    /// The adapter of a clock, store or CRDT: a file of Python, JavaScript, Go or Java, or a program that speaks the library protocol
    #[arg(long, value_name = "FILE")]
    pub(super) library: Option<PathBuf>,

    /// Report a hang if one call of a library takes longer than this [default: 2s]
    #[arg(long, value_name = "TIME", value_parser = values::duration)]
    pub(super) call_timeout: Option<Duration>,
}

/// Whether an argument of any command applies to libraries.
pub(super) fn applies_to_libraries(id: &Id) -> bool {
    APPLICABLE.split(' ').any(|own| id == own)
}

/// Lets a command's `--library`, if it has one, refuse the flags for stores and programs.
pub(super) fn restrict(command: Command) -> Command {
    let ids = command.get_arguments().map(|arg| arg.get_id().clone());
    let is_init = command.get_name() == "init";
    let others: Vec<_> = ids
        .filter(|id| !applies_to_libraries(id) || is_init && id == "profile")
        .collect();
    command.mut_args(|arg| {
        if arg.get_id() == "library" {
            arg.conflicts_with_all(&others)
        } else {
            arg
        }
    })
}
