//! A selected library, and the start of its adapter's host.

use std::{
    path::{Path, PathBuf},
    time::Duration,
};

use sibcheck_base::{
    files,
    interrupt::Interrupt,
    outside::{self, Outside, OutsideLines},
};
use sibcheck_libraries::{
    Adapter, Contract, Host, Language, LibraryError, Machine, Script, Toolchain, Watchdog,
};
use sibcheck_process::{GUARD_COMMAND, Guardian};
use sibcheck_results::exit::{Exit, Failure};
use sibcheck_simulator::durations;

use crate::{
    job::{Selector, flag},
    observer::Observer,
    settings::Profile,
};

/// The time after which a call is a hang, unless the command line gives one.
const CALL_TIMEOUT: Duration = Duration::from_secs(2);

/// A library with all that is declared about it.
#[derive(Clone, Debug)]
pub(crate) struct SelectedLibrary {
    pub(crate) adapter: Adapter,
    /// The number of scripts that its profile asks of a check.
    pub(crate) runs: Option<u64>,
    /// What selects it again.
    pub(crate) selector: Selector,
    /// The timeout of its calls, if a flag has given it.
    timeout: Option<Duration>,
}

impl SelectedLibrary {
    /// The library at a path, with the declarations of a profile that the selector finds.
    pub(crate) fn new(
        path: &Path,
        profile: &Profile,
        selector: Selector,
        timeout: Option<Duration>,
    ) -> Self {
        let folder = profile.file.as_deref().and_then(Path::parent);
        Self {
            adapter: Adapter {
                folder: folder.unwrap_or(Path::new("")).to_owned(),
                env: profile.env.clone(),
                ..adapter(path.to_owned(), timeout.or(profile.call_timeout))
            },
            runs: profile.runs,
            selector: Selector {
                library: Some(path.to_owned()),
                ..selector
            },
            timeout,
        }
    }

    /// The flags that run it in the same way, each after a space.
    pub(crate) fn run_flags(&self) -> String {
        let timeout = self
            .timeout
            .map(|timeout| flag("call-timeout", &durations::format(timeout)));
        format!("{}{}", self.selector, timeout.unwrap_or_default())
    }

    /// The folder of its kept scripts.
    pub(crate) fn scripts_folder(&self) -> PathBuf {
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
pub(crate) fn adapter(path: PathBuf, timeout: Option<Duration>) -> Adapter {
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
        guard: std::env::current_exe().map_or_default(guard),
        watchdog: &OwnGuardian,
        interrupt: Interrupt::default(),
    }
}

/// The flag that selects an adapter, after a space.
pub(crate) fn library_flag(adapter: &Path) -> String {
    flag("library", &adapter.to_string_lossy())
}

/// Loads an adapter, and warns of misspelt options.
pub(crate) fn start(adapter: &Adapter, observer: &dyn Observer) -> Result<Host, Failure> {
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
            observer.note(&format!(
                "warning: {file}: {} is not {what}; did you mean {known}?",
                Outside(name)
            ));
        }
    }
    Ok(host)
}

pub(crate) fn to_failure(adapter: &Adapter, error: &LibraryError) -> Failure {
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

/// Reads a saved script.
pub(crate) fn read_script(path: &Path) -> Result<Script, Failure> {
    let file = outside::path(path);
    let text = crate::text_file::read_text(path, files::FileKind::Plan)
        .map_err(|error| Failure::reading(&error, format!("failed to read {file}: {error}")))?;
    if !Script::is_in(&text) {
        return Err(Failure::usage(format!(
            "{file} is not a script for a library; for other cases, leave --library out"
        )));
    }
    Script::read(&text).map_err(|error| Failure::usage(format!("{file}: {error}")))
}
