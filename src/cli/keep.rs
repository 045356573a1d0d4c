//! `sibcheck keep`: copies a failing plan or script into the folder that `check`, `fuzz` and a bare `replay` run.

use std::{
    fs,
    path::{Path, PathBuf},
};

use clap::Args;
use serde_json::Value as Json;
use sibcheck_base::{
    files,
    outside::{self, Outside},
    random::stable_hash,
};
use sibcheck_campaign::{
    kept::{NODE_FAILURE, Reliability},
    logs::anomaly_of,
};
use sibcheck_engine::KeptCase;
use sibcheck_simulator::plans::Plan;

use super::{
    Exit, Failure,
    library::LibraryFlags,
    option_flags::KeepFlags,
    output,
    selection::{Selection, Subjects},
    terminal::Terminal,
};
use crate::{
    corpus::{ADAPTER_FILE, SCRIPT_FILE, VERDICT_FILE},
    job::RESULTS_FOLDER,
    observer::Observer,
    profile::PLANS_FOLDER,
    replay::{script::ScriptRunner, subject::measure},
    results::FIRST_SEEN,
    subjects::{
        kept::{PLAN_FILE, original_of, read_kept, read_plan},
        library::{SelectedLibrary, read_script},
        program::SelectedProgram,
        scenario::is_scenario,
    },
};

/// The warning for a case that has passed every replay.
const DOES_NOT_FAIL: &str = "warning: this case does not fail as it did; unless you have fixed the bug already, the case does not guard against it";

/// A case is called unreliable if fewer of its runs fail, apart from repeats of its plan.
const MIN_FAILURES: u32 = 3;

/// Keep a failure as a regression test for check, fuzz and replay
#[derive(Debug, Args)]
#[command(
    after_help = "Exits with 3 if it replays a case, and the case does not fail.\n\nExample: sibcheck keep sibcheck-results/program-seed-7 --name lost-gossip"
)]
pub(super) struct Arguments {
    /// The folder of a finding or any file in it, a plan or script, or a results folder for all of its findings
    finding: PathBuf,

    /// The name of the test [default: the violated invariant and a hash of the plan]
    #[arg(long)]
    name: Option<String>,

    /// Mark the case as a known bug. Its failure is then expected, and a pass exits with 1 until you delete the mark. For a
    /// library, this also excuses other exceptions of the same type from the same line
    #[arg(long)]
    known: bool,

    #[command(flatten)]
    selection: Selection,

    #[command(flatten)]
    declared: KeepFlags,

    /// The adapter that the finding is about; the cases of clock.py are kept in clock.scripts/
    #[arg(long, value_name = "FILE")]
    library: Option<PathBuf>,
}

impl Arguments {
    /// Whether a results folder is given, and not one finding.
    fn takes_all(&self) -> bool {
        self.finding.is_dir() && case_in(&self.finding).is_none()
    }

    /// The case at a path, with the label of a known bug. Only a finding that is given alone loses its earlier mark.
    fn case(&self, path: PathBuf, known: Option<String>) -> KeptCase {
        let earlier = KeptCase::at(path.clone()).ok().filter(|_| self.takes_all());
        KeptCase {
            path,
            known: known.or(earlier.and_then(|case| case.known)),
        }
    }
}

pub(super) fn keep(arguments: &Arguments) -> Result<Exit, Failure> {
    let given = LibraryFlags {
        library: arguments.library.clone(),
        call_timeout: None,
    };
    let subjects =
        arguments
            .selection
            .subjects(&given, &arguments.declared.options()?, None, &[])?;
    let mut files = case_files(&arguments.finding);
    let is_script = |file: &PathBuf| read_script(file).is_ok();
    let may_be_foreign = files.len() > 1 || files.iter().any(|file| adapter_of(file).is_some());
    if arguments.takes_all() && may_be_foreign && !subjects.is_empty() {
        // A results folder may have findings of other subjects.
        files.retain(|file| {
            if is_script(file) {
                library_of(file, &subjects).is_some()
            } else {
                !subjects.programs.is_empty()
            }
        });
    }
    let place = outside::path(&arguments.finding);
    if files.is_empty() {
        return Err(Failure::usage(format!(
            "{place} holds no finding to keep; give the folder that a report names"
        )));
    }
    if files.len() > 1 && (arguments.name.is_some() || arguments.known) {
        return Err(Failure::usage(format!(
            "{place} holds {} findings; --name and --known need the folder of a single finding",
            files.len()
        )));
    }
    let terminal = Terminal::listen(RESULTS_FOLDER)?;
    let mut exit = Exit::Holds;
    for file in &files {
        let has_passed = if arguments.library.is_none() && !is_script(file) {
            keep_plan(arguments, file, &subjects, &terminal)?
        } else if let Some(library) = library_of(file, &subjects).or(subjects
            .libraries
            .first()
            .filter(|_| subjects.libraries.len() == 1))
        {
            keep_script(arguments, file, library, &terminal)?
        } else {
            return Err(Failure::usage(
                "this finding is about a library; add --library FILE",
            ));
        };
        if let Some(signal) = terminal.interrupt().signal() {
            return Ok(Exit::Interrupted(signal));
        }
        if has_passed {
            output::note(DOES_NOT_FAIL);
            exit = Exit::Inconclusive;
        }
    }
    Ok(exit)
}

/// The adapter that the folder of a finding's script names, if it is found from here.
fn adapter_of(script: &Path) -> Option<PathBuf> {
    let text =
        crate::text_file::read_text(&script.with_file_name(ADAPTER_FILE), files::FileKind::Case)
            .ok()?;
    Path::new(text.lines().next()?).canonicalize().ok()
}

/// The library of a finding's script: by its adapter, or else the only one after which its folder is named.
fn library_of<'s>(script: &Path, subjects: &'s Subjects) -> Option<&'s SelectedLibrary> {
    if let Some(adapter) = adapter_of(script) {
        let mut all = subjects.libraries.iter();
        return all.find(|library| {
            library
                .adapter
                .path
                .canonicalize()
                .is_ok_and(|path| path == adapter)
        });
    }
    let (stem, _) = script
        .parent()?
        .file_name()?
        .to_str()?
        .rsplit_once("-seed-")?;
    let mut named = subjects
        .libraries
        .iter()
        .filter(|library| library.adapter.path.file_stem() == Some(stem.as_ref()));
    named.next().filter(|_| named.next().is_none())
}

/// The plan or script of the finding in a folder.
fn case_in(folder: &Path) -> Option<PathBuf> {
    [PLAN_FILE, SCRIPT_FILE]
        .into_iter()
        .map(|name| folder.join(name))
        .find(|file| file.is_file())
}

/// The plans and scripts that a path stands for.
fn case_files(path: &Path) -> Vec<PathBuf> {
    if !path.is_dir() {
        let is_case = !path.exists() || read_plan(path).is_ok() || read_script(path).is_ok();
        let folder = path
            .ancestors()
            .skip(1)
            .find(|folder| !folder.ends_with(FIRST_SEEN));
        return vec![
            folder
                .and_then(case_in)
                .filter(|_| !is_case)
                .unwrap_or_else(|| path.to_owned()),
        ];
    }
    if let Some(file) = case_in(path) {
        return vec![file];
    }
    let folders = fs::read_dir(path).into_iter().flatten().flatten();
    let mut files: Vec<_> = folders
        .filter_map(|folder| case_in(&folder.path()))
        .filter(|file| !has_passed(file))
        .collect();
    files.sort();
    files
}

/// The verdict beside a plan, or null.
fn verdict_of(plan: &Path) -> Json {
    let text = files::read(&plan.with_file_name(VERDICT_FILE), files::FileKind::Report)
        .unwrap_or_default();
    serde_json::from_slice(&text).unwrap_or_default()
}

/// Whether the verdict beside a plan is that of a run without a finding, as `--save-first` leaves it.
fn has_passed(plan: &Path) -> bool {
    let verdict = verdict_of(plan);
    verdict["violations"].as_array().is_some_and(Vec::is_empty)
        && verdict["node_failure"].is_null()
        && verdict["log_violation"].is_null()
}

/// Reads a plan, with the text to keep. That is written anew if it has a command line in its origin, or a secret.
fn read_to_keep(path: &Path) -> Result<(String, Plan), Failure> {
    let (text, plan) = read_plan(path)?;
    let saved: Json = serde_json::from_str(&text).unwrap_or_default();
    let variables = plan.setup.machine().env;
    let has_secrets = variables.is_some_and(|variables| variables != variables.without_secrets());
    if saved["origin"] == plan.origin && !has_secrets {
        return Ok((text, plan));
    }
    let mut text = Vec::new();
    // Writing to memory cannot fail.
    let _ = plan.write(&mut text);
    Ok((String::from_utf8_lossy(&text).into_owned(), plan))
}

/// Keeps a plan with its original, and says how reliably it fails. Returns whether it was replayed and never failed.
fn keep_plan(
    arguments: &Arguments,
    path: &Path,
    subjects: &Subjects,
    terminal: &Terminal,
) -> Result<bool, Failure> {
    let program = match &subjects.programs[..] {
        [] => None,
        [program] => Some(program),
        _ => {
            return Err(Failure::usage(
                "the profile has several programs; choose one with --program",
            ));
        }
    };
    let folder = program.map_or_else(|| PLANS_FOLDER.into(), SelectedProgram::plans);
    if is_scenario(path) {
        let folder = outside::path(&folder);
        let remedy = format!("to keep a scenario, copy it into {folder}");
        return Err(Failure::usage(remedy).in_file(path));
    }
    let (text, plan) = read_to_keep(path).map_err(|failure| Failure {
        message: failure.message
            + "\nkeep takes a plan or a script; for a recorded history, run sibcheck verify in CI",
        ..failure
    })?;
    let original = original_of(path);
    let original = original
        .exists()
        .then(|| read_to_keep(&original))
        .transpose()?;
    let violated = plan.violated.map(|violated| violated.0.name());
    let violated = violated.or(plan.setup.violated_pattern.as_ref().map(anomaly_of));
    let has_node_failure = !verdict_of(path)["node_failure"].is_null();
    let label = violated
        .or(has_node_failure.then_some(NODE_FAILURE))
        .unwrap_or_default();
    let target = path_in(
        &folder,
        arguments.name.clone(),
        violated.unwrap_or("plan"),
        &text,
    )?;
    let case = arguments.case(target, arguments.known.then(|| label.to_owned()));
    let selection = match program {
        Some(program) => program.replay_flags(),
        None if plan.store.is_none() => " --bin COMMAND".to_owned(),
        None => String::new(),
    };
    write(
        &case,
        (&text, original.as_ref().map(|(text, _)| text.as_str())),
        "plans",
        &selection,
    )?;
    match read_kept(&case).and_then(|kept| {
        kept.map(|kept| measure(kept, program, terminal))
            .transpose()
    }) {
        _ if terminal.interrupt().is_raised() => Ok(false),
        Ok(Some(reliability)) => report(reliability),
        Ok(None) => Ok(false),
        Err(failure) => {
            output::note(&format!(
                "warning: the case was not replayed: {}",
                failure.message
            ));
            Ok(false)
        }
    }
}

/// Prints how often a case has failed, and warns if that is seldom. Returns whether it has never failed.
fn report(Reliability { plan, others }: Reliability) -> Result<bool, Failure> {
    output::print_with_commands(&format!(
        "it fails in {} of {} replays of its plan, and in {} of {} variations\n",
        plan.failed, plan.runs, others.failed, others.runs
    ))?;
    if plan.failed + others.failed == 0 {
        return Ok(true);
    }
    if others.failed + u32::from(plan.failed == plan.runs) < MIN_FAILURES.min(others.runs) {
        output::note(
            "warning: this case seldom fails, so it may miss the bug after a change; keep the findings of other seeds, too",
        );
    }
    Ok(false)
}

/// Keeps a script, and runs it to learn how it fails. Returns whether it has run and not failed.
fn keep_script(
    arguments: &Arguments,
    path: &Path,
    library: &SelectedLibrary,
    terminal: &Terminal,
) -> Result<bool, Failure> {
    let mut script = read_script(path)?;
    let source = outside::path(path);
    let target = path_in(
        &library.scripts_folder(),
        arguments.name.clone(),
        "script",
        &script.to_json(),
    )?;
    if holds(&target, &script.to_json()) {
        // It has the repeats that were measured while the bug was there.
        script = read_script(&target)?;
    }
    // An adapter that cannot be loaded here does not prevent keeping. One that refuses the script does.
    let label = match ScriptRunner::new(library, terminal) {
        Ok(mut runner) => {
            script = runner.measure(script);
            Ok(runner.failure(&script)?)
        }
        Err(failure) => Err(failure),
    };
    let label = label.map(|finding| finding.map(|finding| finding.label()));
    let passes = || {
        Failure::usage(format!(
            "{source} does not fail, so it is no known bug; leave --known out"
        ))
    };
    let known = arguments.known.then(|| label.clone()?.ok_or_else(passes));
    let case = arguments.case(target, known.transpose()?);
    write(
        &case,
        (&script.to_json(), None),
        "scripts",
        &library.selector.to_string(),
    )?;
    if let Some(repeats) = script.repeats() {
        output::print_with_commands(&format!(
            "it fails only sometimes, so a replay runs it up to {repeats} times\n"
        ))?;
    }
    match label {
        Ok(Some(label)) => {
            output::print_with_commands(&format!("it fails with {}\n", Outside(label)))?;
        }
        Ok(None) => return Ok(true),
        Err(failure) => output::note(&format!(
            "warning: the case was not replayed: {}",
            failure.message
        )),
    }
    Ok(false)
}

/// The path of a case in a folder. By default it is named after `what` it shows.
fn path_in(
    folder: &Path,
    name: Option<String>,
    what: &str,
    text: &str,
) -> Result<PathBuf, Failure> {
    let name = name
        .unwrap_or_else(|| format!("{}-{:08x}", what.replace(' ', "-"), stable_hash(text) >> 32));
    if name.is_empty()
        || name.starts_with('.')
        || name.contains('/')
        || name.trim_end_matches(".json").ends_with(".original")
    {
        return Err(Failure::usage(
            "--name is a file name, without a slash, a leading dot or the ending .original",
        ));
    }
    Ok(folder.join(format!("{}.json", name.trim_end_matches(".json"))))
}

/// Whether a file has this case, whatever its line endings, its layout, its origin and its number of repeats.
fn holds(path: &Path, text: &str) -> bool {
    let parse = |text: &str| {
        let mut case: Json = serde_json::from_str(text).ok()?;
        case.as_object_mut()?.remove("repeats");
        case.as_object_mut()?.remove("origin");
        Some(case)
    };
    crate::text_file::read_text(path, files::FileKind::Plan)
        .is_ok_and(|kept| parse(&kept) == parse(text))
}

/// Saves a case and its original, which `replay` runs with these flags like `all` others.
fn write(
    case: &KeptCase,
    (text, original): (&str, Option<&str>),
    all: &str,
    selection: &str,
) -> Result<(), Failure> {
    let path = &case.path;
    let target = outside::path(path);
    if path.exists() && !holds(path, text) {
        return Err(Failure::usage(format!(
            "{target} holds another plan; choose another --name"
        )));
    }
    let was_known = KeptCase::at(path.clone()).is_ok_and(|kept| kept.known.is_some());
    if was_known && case.known.is_none() {
        output::note("this case is no longer marked as a known bug");
    } else if path.exists() && was_known == case.known.is_some() {
        output::note(
            "warning: this failure was kept before; if you meant another one, give the folder that its report names",
        );
    }
    case.save(text, original)
        .map_err(|error| Failure::machine(format!("failed to write {target}: {error}")))?;
    let known = if case.known.is_some() {
        " as a known bug"
    } else {
        ""
    };
    output::print_with_commands(&format!(
        "kept {target}{known}\nrun all kept {all} with: sibcheck replay{}\n",
        Outside(selection)
    ))
}
