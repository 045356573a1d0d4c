//! `--library`: the flags, and the start of an adapter's host.

pub(super) mod replay;
mod saved;
pub(super) mod target;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, Command};
use sibcheck_base::interrupt::Interrupt;
use sibcheck_checkers::outside::{self, Outside, OutsideLines};
use sibcheck_libraries::{Adapter, Contract, Host, Language, LibraryError};
use sibcheck_process::GUARD_COMMAND;

use super::{Exit, Failure, output, selection::flag};
use crate::profile::values;

/// The time after which a call is a hang, unless the command line gives one.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The arguments of all commands that apply to libraries.
const COMPATIBLE: &str = "library call_timeout seed runs duration shard jobs shrink_for results first verbose format \
                          output shrink diagram paths finding name model force no_profile";

/// The flags that select a library.
#[derive(Debug, Args)]
#[group(skip)]
pub(super) struct LibraryFlags {
    /// The adapter of a clock, store or CRDT: a Python or JavaScript module, or a program that is its own host
    #[arg(long, value_name = "FILE")]
    library: Option<PathBuf>,

    /// The time after which one call of a library is a hang [default: 2s]
    #[arg(long, value_name = "TIME", requires = "library", value_parser = values::duration, hide_short_help = true)]
    call_timeout: Option<Duration>,
}

impl LibraryFlags {
    /// The selected adapter, if there is one.
    pub(super) fn adapter(&self) -> Option<Adapter> {
        Some(adapter(self.library.clone()?, self.call_timeout))
    }
}

/// A file for a host that dies with this process.
pub(super) fn adapter(path: PathBuf, timeout: Option<Duration>) -> Adapter {
    let guard = |exe: PathBuf| {
        vec![
            exe.into(),
            GUARD_COMMAND.into(),
            std::process::id().to_string().into(),
        ]
    };
    Adapter {
        path,
        timeout: timeout.unwrap_or(CALL_TIMEOUT),
        guard: std::env::current_exe().map(guard).unwrap_or_default(),
        interrupt: Interrupt::default(),
    }
}

/// Lets a command's `--library`, if it has one, refuse the flags for stores and programs.
pub(super) fn restrict(command: Command) -> Command {
    let ids = command.get_arguments().map(|arg| arg.get_id().clone());
    let others: Vec<_> = ids
        .filter(|id| COMPATIBLE.split(' ').all(|own| id != own))
        .collect();
    command.mut_args(|arg| {
        if arg.get_id() == "library" {
            arg.conflicts_with_all(&others)
        } else {
            arg
        }
    })
}

/// The flag that selects an adapter, after a space.
pub(super) fn library_flag(adapter: &Path) -> String {
    flag("library", &adapter.to_string_lossy())
}

/// The flags that run an adapter in the same way, each after a space.
fn flags(adapter: &Adapter) -> String {
    let timeout = (adapter.timeout != CALL_TIMEOUT).then(|| {
        flag(
            "call-timeout",
            &humantime::format_duration(adapter.timeout).to_string(),
        )
    });
    library_flag(&adapter.path) + &timeout.unwrap_or_default()
}

/// The folder of an adapter's kept scripts.
pub(super) fn scripts_folder(adapter: &Path) -> PathBuf {
    adapter.with_extension("scripts")
}

/// Loads an adapter, and warns of misspelt options.
fn start(adapter: &Adapter) -> Result<Host, Failure> {
    use std::os::unix::fs::PermissionsExt;

    if adapter.timeout.is_zero() {
        return Err(Failure::usage("--call-timeout must be more than 0s"));
    }
    let file = outside::path(&adapter.path);
    let metadata = adapter.path.metadata().map_err(|error| {
        Failure::reading(
            &error,
            format!("failed to read {file}: {error}; paths start at the working directory, and `sibcheck init --library` writes an adapter"),
        )
    })?;
    if !metadata.is_file()
        || Language::of(&adapter.path).is_none() && metadata.permissions().mode() & 0o111 == 0
    {
        return Err(Failure::usage(format!(
            "{file} is not an adapter: give a .py, .mjs, .js or .cjs file, or an executable host"
        )));
    }
    let host = Host::start(adapter.clone()).map_err(|error| to_failure(adapter, &error))?;
    let defaults = serde_json::json!(Contract::default());
    for option in defaults
        .as_object()
        .into_iter()
        .flat_map(serde_json::Map::keys)
    {
        let is_similar = |name: &&String| {
            *name != option
                && strsim::normalized_damerau_levenshtein(&name.to_lowercase(), option) > 0.8
        };
        for name in host.variables.iter().filter(is_similar) {
            output::tell(&format!(
                "warning: {file}: {} is not an option; did you mean {option}?",
                Outside(name)
            ));
        }
    }
    Ok(host)
}

pub(super) fn to_failure(adapter: &Adapter, error: &LibraryError) -> Failure {
    Failure {
        exit: match error {
            LibraryError::Adapter(_) => Exit::Usage,
            _ => adapter
                .interrupt
                .signal()
                .map_or(Exit::Machine, Exit::Interrupted),
        },
        message: format!("{}: {}", outside::path(&adapter.path), OutsideLines(error)),
    }
}
