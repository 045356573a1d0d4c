//! A selected program: splits its command line, looks it up, and detects its dialect.

use std::{
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
};

use sibcheck_base::{outside, secrets};
use sibcheck_campaign::{Breach, Planner as _, Purpose, RunError, Subject as _, WantedFaults};
use sibcheck_driver::driver::{
    FailureKind, NodeFailure, Program, WorkingFiles, why_no_virtual_time,
};
use sibcheck_engine::SearchPolicy;
use sibcheck_process::Confinement;
use sibcheck_results::exit::{Exit, Failure};
use sibcheck_simulator::{
    plans::{Shape, Time},
    runner::Shortfall,
    scenario::Scenario,
    simulation::FaultName,
    workloads::Dialect,
};

use super::scenario;
use crate::{
    job::Selector,
    observer::Observer,
    profile::{PLANS_FOLDER, in_own_words},
    settings::{NamedDialect, Options, PreparedProgram, Probes, Profile, SettingsError},
};

/// Whether anything has had to do without virtual time.
static HAS_FALLEN_BACK: AtomicBool = AtomicBool::new(false);

/// The task of detection, in progress lines.
const DETECTING: &str = "detecting the dialects";

/// The flag that gives a command line.
const FLAG: &str = "--bin";

/// The same for the program from which it is upgraded.
const OLD_FLAG: &str = "--upgrade-from";

/// A program with all that is declared about it.
#[derive(Debug)]
pub(crate) struct SelectedProgram {
    pub(crate) profile: Profile,
    /// Whether a file declares it.
    pub(crate) has_file: bool,
    /// What selects it again.
    pub(crate) selector: Selector,
}

impl SelectedProgram {
    /// The flags with which `replay` runs its kept plans, each after a space.
    pub(crate) fn replay_flags(&self) -> String {
        let given = &self.profile.overrides;
        let flags = given
            .start_flags()
            .text("upgrade-from", given.upgrade_from.as_ref());
        format!("{}{flags}", self.selector)
    }

    /// The folder of its kept plans.
    pub(crate) fn plans(&self) -> PathBuf {
        self.profile
            .plans
            .clone()
            .unwrap_or_else(|| PLANS_FOLDER.into())
    }
}

/// The words of a command line, as a shell splits them. `key` is what gave it.
fn words(command_line: &str, base: &Path, key: &str) -> Result<Vec<String>, Failure> {
    let words = shell_words::split(command_line)
        .map_err(|error| Failure::usage(format!("{key} {command_line:?}: {error}")))?;
    secrets::learn(&words);
    let Some(first) = words.first() else {
        return Err(Failure::usage(format!(
            "{key} is empty: give the program and its arguments"
        )));
    };
    if let Some((name, _)) = first.split_once('=')
        && !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
        && !base.join(first).exists()
    {
        let command = shell_words::quote(&format!("env {command_line}")).into_owned();
        let remedy = if key.starts_with("--") {
            format!("write {key} {command}")
        } else {
            format!("move it to env = {{ {name} = \"…\" }}")
        };
        return Err(Failure::usage(format!(
            "{key}: {name}=… sets a variable only in a shell, and there is none: {remedy}"
        )));
    }
    Ok(words)
}

/// Prepares the words of a command line for nodes, which run in their own folders. Returns the folders that they get there.
///
/// The paths of existing files become absolute. The bare name of a folder stays, and nodes get a copy of that folder: the
/// word may be no path at all, as in `python3 -m store`, or name the user's data, as in `--data-dir data`.
fn resolve_paths(words: &mut [String], base: &Path) -> Vec<PathBuf> {
    let mut folders = Vec::new();
    for (index, word) in words.iter_mut().enumerate() {
        let Ok(path) = std::path::absolute(base.join(&word)) else {
            continue;
        };
        let is_bare = !word.contains('/') && word != "." && word != "..";
        let is_path = if index == 0 {
            // A bare name is searched in `PATH`. A missing program must not be looked for in another folder.
            word.contains('/') && (path.exists() || base != Path::new(""))
        } else {
            !word.is_empty() && path.exists()
        };
        if is_path && is_bare && path.is_dir() {
            folders.push(path);
        } else if is_path {
            *word = path.to_string_lossy().into_owned();
        }
    }
    folders
}

/// The folder of the nearest `package.json`, if a command line has a tool that runs its scripts there. The folders of nodes
/// are usually below that one.
fn package_of(words: &[String]) -> Option<PathBuf> {
    const TOOLS: [&str; 4] = ["npm", "pnpm", "yarn", "bun"];
    let mut parts = words.iter().flat_map(|word| word.split_whitespace());
    parts.find(|part| TOOLS.iter().any(|tool| Path::new(part).ends_with(tool)))?;
    let here = std::env::current_dir().ok()?;
    let package = here
        .ancestors()
        .find(|folder| folder.join("package.json").exists());
    package.map(Path::to_owned)
}

/// Looks up the program of a profile. Its nodes get folders in `folder`.
pub(crate) fn look_up(profile: &Profile, folder: &Path) -> Result<Program, Failure> {
    if let Some(program) = &profile.program {
        return Ok(program.clone());
    }
    let (command_line, base) = profile.command.clone().unwrap_or_default();
    let file = profile.file.as_ref().filter(|_| !profile.has_command_flag);
    let key = file.map_or_else(
        || FLAG.to_owned(),
        |file| format!("{}: command", outside::path(file)),
    );
    let (argv, mut folders) = command(profile, &command_line, &base, &key)?;
    let project = package_of(&argv);
    let mut program = Program {
        guard: std::env::current_exe().ok(),
        ..Program::new(argv, Dialect::Vc, folder.to_owned())
    };
    let old = match (&profile.overrides.upgrade_from, &profile.file) {
        (None, Some(file)) => profile.shared.upgrade_from.as_ref().map(|line| {
            (
                line,
                file.with_file_name(""),
                format!("{}: upgrade-from", outside::path(file)),
            )
        }),
        (line, _) => line
            .as_ref()
            .map(|line| (line, PathBuf::new(), OLD_FLAG.to_owned())),
    };
    if let Some((line, base, key)) = old {
        let (argv, more) = command(profile, line, &base, &key)?;
        program.old_argv = Some(argv);
        folders.extend(
            more.into_iter()
                .filter(|named| !folders.contains(named))
                .collect::<Vec<_>>(),
        );
    }
    program.files = WorkingFiles::new(folders, project).into();
    program.confinement = confinement(&program, profile)?.into();
    Ok(program)
}

/// The confinement of a program, with the paths that the flags and the file of its profile make writable.
pub(crate) fn confinement(program: &Program, profile: &Profile) -> Result<Confinement, Failure> {
    let paths_of = |options: &Options| options.writable.clone().unwrap_or_default();
    let mut writable = paths_of(&profile.overrides);
    let file = profile.file.clone().unwrap_or_default();
    let tables = profile.by_dialect.values().chain([&profile.shared]);
    let of_tables = tables.flat_map(paths_of);
    writable.extend(of_tables.map(|path| file.with_file_name("").join(path)));
    if let Some(missing) = writable.iter().find(|path| !path.exists()) {
        return Err(Failure::usage(format!(
            "the writable path {} does not exist; create it, or name its folder",
            outside::path(missing)
        )));
    }
    let words = program.argv.iter().chain(program.old_argv.iter().flatten());
    let named = words.map(PathBuf::from).filter(|path| path.is_absolute());
    Ok(Confinement::new(writable, named.collect()))
}

/// Warns if a node went on after it could not change a file of the user's, which it may have been meant to write.
pub(crate) fn warn_of_refusal(program: &Program, observer: &dyn Observer) {
    if let Some(path) = program.confinement.harmless_refusal() {
        observer.note(&format!(
            "warning: a node was not allowed to change {}, and went on; to allow that, add --writable PATH",
            outside::path(&path)
        ));
    }
}

/// The words that start a command line with a profile's variables, and the folders that they name. `key` is what gave it.
fn command(
    profile: &Profile,
    line: &str,
    base: &Path,
    key: &str,
) -> Result<(Vec<String>, Vec<PathBuf>), Failure> {
    let mut argv = words(line, base, key)?;
    let folders = resolve_paths(&mut argv, base);
    let found = Program::new(argv.clone(), Dialect::Vc, PathBuf::new()).look_up();
    if let (Err(failure), false) = (found, profile.env.contains_key("PATH")) {
        let is_of_shell = |word: &String| ["&&", "||", ";", "|"].contains(&word.as_str());
        return Err(Failure::usage(if argv.iter().any(is_of_shell) {
            format!(
                "{key}: there is no shell; give one program with its arguments, or start it with sh -c '…'"
            )
        } else if key == FLAG {
            failure.to_string()
        } else {
            format!("{key}: {failure}")
        }));
    }
    if !profile.env.is_empty() {
        let variables = profile
            .env
            .iter()
            .map(|(name, value)| format!("{name}={value}"));
        argv.splice(
            ..0,
            ["/usr/bin/env".to_owned()].into_iter().chain(variables),
        );
    }
    Ok((argv, folders))
}

/// Turns an error in a profile's settings into a failure, which names keys where the user has typed keys.
pub(crate) fn refusal(profile: &Profile) -> impl Fn(SettingsError) -> Failure {
    |error| match error {
        SettingsError::Usage(message) => Failure::usage(in_own_words(&message, profile)),
        other => other.into(),
    }
}

/// Whether a saved plan or a profile that asks for virtual time has to do without, since this machine has none and no flag
/// gives a time. The first fallback is announced.
pub(crate) fn falls_back_to_real_time(flags: &Options, observer: &dyn Observer) -> bool {
    let Some(why) = flags.time().is_none().then(why_no_virtual_time).flatten() else {
        return false;
    };
    if !HAS_FALLEN_BACK.swap(true, Ordering::Relaxed) {
        observer.note(&format!(
            "warning: there is no virtual time here ({why}), so the machine's clock is used; add --time virtual to make this an error"
        ));
    }
    true
}

/// Whether [`falls_back_to_real_time`] has been true.
pub(crate) fn has_fallen_back() -> bool {
    HAS_FALLEN_BACK.load(Ordering::Relaxed)
}

/// The profile without what needs virtual time, if that falls back. Its time is then probed again.
fn for_this_machine(profile: &Profile, observer: &dyn Observer) -> Profile {
    let mut profile = profile.clone();
    let has_namespaces = profile.options(None).has_namespaces();
    for options in profile.by_dialect.values_mut().chain([&mut profile.shared]) {
        if options.time() == Some(Time::Virtual)
            && falls_back_to_real_time(&profile.overrides, observer)
        {
            options.forget_time(has_namespaces);
        }
        let needs_virtual = |fault: &FaultName| fault.in_virtual_time().is_some();
        let faults = match &mut options.survives {
            Some(WantedFaults::Named(faults)) => faults,
            _ => &mut options.changes.added,
        };
        if faults.iter().any(needs_virtual) && falls_back_to_real_time(&profile.overrides, observer)
        {
            faults.retain(|fault| !needs_virtual(fault));
        }
    }
    profile
}

/// A shortfall for each declared fault that [`for_this_machine`] has taken from the options that are used.
pub(crate) fn omitted_faults(declared: &Options, used: &Options) -> Vec<Shortfall> {
    let faults_of = |options: &Options| match &options.survives {
        Some(listed) => listed.of(&FaultName::ALL),
        None => options.changes.added.clone(),
    };
    let used = faults_of(used);
    let mut omitted = faults_of(declared);
    omitted.retain(|fault| !used.contains(fault));
    omitted.into_iter().map(Shortfall::Fault).collect()
}

/// The probes for a profile's program, of which none has run yet.
pub(crate) fn probes(
    profile: &Profile,
    folder: &Path,
    policy: SearchPolicy,
    observer: &dyn Observer,
) -> Result<Probes, Failure> {
    let program = Program {
        interrupt: observer.interrupt(),
        ..look_up(profile, folder)?
    };
    let own = if profile.file.is_some() {
        for_this_machine(profile, observer)
    } else {
        profile.clone()
    };
    Probes::new(&own, program, policy).map_err(refusal(profile))
}

/// As [`Probes::first_dialect`], and shows progress.
pub(crate) fn first_dialect(probes: &mut Probes, observer: &dyn Observer) -> Option<NamedDialect> {
    let _task = observer.begin_task(DETECTING);
    probes.first_dialect()
}

/// As [`Probes::dialects`], and shows progress.
pub(crate) fn dialects(
    probes: &mut Probes,
    profile: &Profile,
    observer: &dyn Observer,
) -> Result<Vec<NamedDialect>, Failure> {
    let _task = observer.begin_task(DETECTING);
    probes
        .dialects()
        .map_err(|error| match probes.program().interrupt.signal() {
            Some(signal) => Failure {
                exit: Exit::Interrupted(signal),
                message: "interrupted while the dialects were detected".to_owned(),
            },
            // Detection may have taken a refused request for one that the program does not know.
            None => match probes
                .program()
                .refusal
                .get()
                .and_then(NodeFailure::as_error)
            {
                Some(error) => error.into(),
                None => refusal(profile)(error),
            },
        })
}

/// Runs probes in one dialect, shows progress, and reports the nodes that die in them.
pub(crate) fn probing<T>(
    probes: &mut Probes,
    dialect: &NamedDialect,
    observer: &dyn Observer,
    probe: impl FnOnce(&mut Probes) -> T,
) -> T {
    let _task = observer.begin_task(&format!(
        "probing the dialect {}",
        outside::Outside(&dialect.name)
    ));
    let result = probe(probes);
    for death in probes.deaths.take() {
        observer.note(&format!(
            "warning: {}",
            outside::OutsideLines(death.trim_end())
        ));
    }
    result
}

/// Reads a scenario for a program, after the probes that this needs.
pub(crate) fn read_scenario(
    probes: &mut Probes,
    profile: &Profile,
    path: &Path,
    seed: u64,
    observer: &dyn Observer,
) -> Result<Scenario, Failure> {
    let _task = observer.begin_task(DETECTING);
    let scenario = scenario::read(path, observer, |text| {
        probes.read_scenario(text, seed).map_err(refusal(profile))
    })?;
    let upgrade = scenario
        .plan
        .faults
        .iter()
        .position(|fault| fault.what.name() == FaultName::Upgrade);
    match upgrade.filter(|_| probes.program().old_argv.is_none()) {
        Some(at) => Err(Failure::usage(format!(
            "{}: line {}: {}",
            outside::path(path),
            scenario.fault_lines[at],
            Shortfall::NoOldProgram
        ))),
        None => Ok(scenario),
    }
}

/// Refuses a program that fails on its first request, of which the probes have learned nothing.
pub(crate) fn require_start(
    PreparedProgram {
        subject, settings, ..
    }: &PreparedProgram,
    observer: &dyn Observer,
) -> Result<(), SettingsError> {
    let _task = observer.begin_task("trying a first request");
    let shape = Shape {
        operations: 1,
        faults: Vec::new(),
        ..settings.shape.clone()
    };
    match subject.run(&subject.plan(0, &shape), Purpose::Repeat) {
        // No other run shows that the program can serve.
        Ok(run) if run.serves_nothing() => Ok(()),
        Ok(run) => run
            .breach
            .map_or(Ok(()), |breach| Err(SettingsError::Failed(breach))),
        Err(RunError::Machine(why)) if subject.capabilities().has_long_runs() => {
            Err(SettingsError::Machine(why))
        }
        Err(RunError::Machine(_) | RunError::Interrupted) => Ok(()),
        Err(error) => Err(SettingsError::Run(error)),
    }
}

impl From<SettingsError> for Failure {
    fn from(error: SettingsError) -> Self {
        let exit = match &error {
            SettingsError::Usage(_) => Exit::Usage,
            SettingsError::Machine(_) => Exit::Machine,
            SettingsError::Failed(Breach::Node(failure))
                if failure.kind() == FailureKind::BusyMachine =>
            {
                Exit::Inconclusive
            }
            SettingsError::Failed(Breach::Node(failure))
                if let Some(error) = failure.as_error() =>
            {
                return error.into();
            }
            SettingsError::Run(error) => return error.clone().into(),
            SettingsError::Failed(_) => Exit::Node,
        };
        Self {
            exit,
            message: error.to_string(),
        }
    }
}
