//! `--library`: the flags, and the start of an adapter's host.

mod dependency;
pub(super) mod replay;
pub(super) mod rust_files;
mod saved;
pub(super) mod target;

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use clap::{Args, Command, Id};
use sibcheck_base::interrupt::Interrupt;
use sibcheck_checkers::outside::{self, Outside, OutsideLines};
use sibcheck_libraries::{
    Adapter, Contract, Host, Language, LibraryError, Machine, Toolchain, Watchdog,
};
use sibcheck_process::{GUARD_COMMAND, Guardian};

use super::{Exit, Failure, flag, output};
use crate::{profile::values, settings::Profile};

/// The time after which a call is a hang, unless the command line gives one.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// The arguments of all commands that apply to libraries.
const COMPATIBLE: &str = "library call_timeout seed runs duration shard jobs shrink_for results first verbose format \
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

/// A library with all that is declared about it.
#[derive(Clone, Debug)]
pub(super) struct SelectedLibrary {
    pub(super) adapter: Adapter,
    /// The number of scripts that its profile asks of a check.
    pub(super) runs: Option<u64>,
    /// The flags that select it again, each after a space.
    pub(super) flags: String,
    /// The flag for its timeout, if that was given.
    timeout_flag: String,
}

impl SelectedLibrary {
    /// The library at a path, with the declarations of a profile that these flags select.
    pub(super) fn new(
        path: &Path,
        profile: &Profile,
        profile_flags: &str,
        timeout: Option<Duration>,
    ) -> Self {
        let folder = profile.file.as_deref().and_then(Path::parent);
        let timeout_flag = timeout.map(|timeout| {
            flag(
                "call-timeout",
                &humantime::format_duration(timeout).to_string(),
            )
        });
        Self {
            adapter: Adapter {
                folder: folder.unwrap_or(Path::new("")).to_owned(),
                env: profile.env.clone(),
                ..adapter(path.to_owned(), timeout.or(profile.call_timeout))
            },
            runs: profile.runs,
            flags: profile_flags.to_owned() + &library_flag(path),
            timeout_flag: timeout_flag.unwrap_or_default(),
        }
    }

    /// The flags that run it in the same way, each after a space.
    fn run_flags(&self) -> String {
        self.flags.clone() + &self.timeout_flag
    }

    /// The folder of its kept scripts.
    pub(super) fn scripts_folder(&self) -> PathBuf {
        self.adapter.path.with_extension("scripts")
    }
}

/// The guardian of this process, which starts with the first host.
#[derive(Debug)]
struct OwnGuardian;

fn guardian() -> Option<&'static Guardian> {
    Guardian::of_this_process(&std::env::current_exe().ok()?)
}

impl Watchdog for OwnGuardian {
    fn mark(&self) -> Option<(&str, &str)> {
        guardian().map(Guardian::env_variable)
    }

    fn watch(&self, group: u32, exists: bool) {
        match guardian() {
            Some(guardian) if exists => guardian.register_group(group),
            Some(guardian) => guardian.unregister_group(group),
            None => {}
        }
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
        folder: PathBuf::new(),
        env: [].into(),
        guard: std::env::current_exe().map(guard).unwrap_or_default(),
        watchdog: &OwnGuardian,
        interrupt: Interrupt::default(),
    }
}

/// Whether an argument of any command applies to libraries.
pub(super) fn applies_to_libraries(id: &Id) -> bool {
    COMPATIBLE.split(' ').any(|own| id == own)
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

/// The flag that selects an adapter, after a space.
pub(super) fn library_flag(adapter: &Path) -> String {
    flag("library", &adapter.to_string_lossy())
}

/// Loads an adapter, and warns of misspelt options.
fn start(adapter: &Adapter) -> Result<Host, Failure> {
    use std::os::unix::fs::PermissionsExt;

    if adapter.timeout.is_zero() {
        return Err(Failure::usage("the call-timeout must be more than 0s"));
    }
    let file = outside::path(&adapter.path);
    if adapter.path.extension() == Some("rs".as_ref()) {
        return Err(Failure::usage(format!(
            "{file} is a Rust test: run it with cargo test"
        )));
    }
    let metadata = adapter.path.metadata().map_err(|error| {
        Failure::reading(
            &error,
            format!("failed to read {file}: {error}; paths start at the working directory or at the profile's folder, and `sibcheck init --library` writes an adapter"),
        )
    })?;
    if !metadata.is_file()
        || Language::of(&adapter.path).is_none()
            && Toolchain::of(&adapter.path).is_none()
            && metadata.permissions().mode() & 0o111 == 0
    {
        return Err(Failure::usage(format!(
            "{file} is not an adapter: give a .py, .mjs, .js, .cjs, .ts, .mts, .go or .java file, or an executable host"
        )));
    }
    let host = Host::start(adapter.clone()).map_err(|error| to_failure(adapter, &error))?;
    for option in &host.ignored {
        output::tell(&format!(
            "warning: {file}: {option} is an option only with edition = 2"
        ));
    }
    let defaults = serde_json::json!(Contract::default());
    let options = defaults
        .as_object()
        .into_iter()
        .flat_map(serde_json::Map::keys);
    let options = options.map(|option| (option.as_str(), "an option", &host.variables));
    let functions = host.contract().not_checked().into_iter();
    let functions =
        functions.map(|name| (name, "a function of the model", &host.contract().functions));
    for (known, what, names) in options.chain(functions) {
        let is_similar = |name: &&String| {
            !names.iter().any(|other| other == known)
                && strsim::normalized_damerau_levenshtein(&name.to_lowercase(), known) > 0.8
        };
        for name in names.iter().filter(is_similar) {
            output::tell(&format!(
                "warning: {file}: {} is not {what}; did you mean {known}?",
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
