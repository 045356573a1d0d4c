//! `sibcheck keep`: copies a failing plan or script into the folder that `check`, `fuzz` and a bare `replay` run.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::{files, random::stable_hash};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_search::KeptCase;
use sibcheck_simulator::plans::PlanFile;

use super::{
    Exit, Failure,
    library::{
        LibraryFlags, SelectedLibrary,
        replay::{ScriptRunner, read_script},
    },
    output,
    selection::Selection,
};
use crate::{corpus::SCRIPT_FILE, profile::PLANS_FOLDER, settings::Options};

/// Keep a failure as a regression test, which check, fuzz and replay run
#[derive(Debug, Args)]
#[command(after_help = "Example: sibcheck keep sibcheck-results/program-seed-7 --name lost-gossip")]
pub(super) struct Arguments {
    /// The folder of a finding, or a plan
    finding: PathBuf,

    /// The name of the test [default: the violated invariant and a hash of the plan]
    #[arg(long)]
    name: Option<String>,

    /// Expect it to fail: it is listed, and fails a run only once it passes. Exceptions of the same type and place are
    /// excused, too
    #[arg(long)]
    known: bool,

    #[command(flatten)]
    selection: Selection,

    /// The adapter that the finding is about; its scripts are kept in a folder beside it
    #[arg(long, value_name = "FILE")]
    library: Option<PathBuf>,
}

pub(super) fn keep(arguments: &Arguments) -> Result<Exit, Failure> {
    let file = |name| {
        if arguments.finding.is_dir() {
            arguments.finding.join(name)
        } else {
            arguments.finding.clone()
        }
    };
    let given = LibraryFlags {
        library: arguments.library.clone(),
        call_timeout: None,
    };
    let subjects = arguments
        .selection
        .subjects(&given, &Options::default(), None, &[])?;
    if arguments.library.is_some() || read_script(&file(SCRIPT_FILE)).is_ok() {
        let [library] = &subjects.libraries[..] else {
            return Err(Failure::usage(
                "this finding is about a library; add --library FILE",
            ));
        };
        return keep_script(arguments, &file(SCRIPT_FILE), library);
    }
    let (folder, selection) = match &subjects.programs[..] {
        [] => (PLANS_FOLDER.into(), None),
        [program] => (program.plans(), program.flags.clone()),
        _ => {
            return Err(Failure::usage(
                "the profile has several programs; choose one with --program",
            ));
        }
    };
    let path = file("plan.json");
    let source = outside::path(&path);
    let text = crate::text_file::read_text(&path, files::Kind::Plan)
        .map_err(|error| Failure::reading(&error, format!("failed to read {source}: {error}")))?;
    let file =
        PlanFile::read(&text).map_err(|error| Failure::usage(format!("{source}: {error}")))?;
    let violated = file.plan.violated.map(|violated| violated.0.name());
    let case = KeptCase {
        path: path_in(
            &folder,
            arguments.name.clone(),
            violated.unwrap_or("plan"),
            &text,
        )?,
        known: arguments
            .known
            .then(|| violated.unwrap_or_default().to_owned()),
    };
    let selection = selection.or_else(|| file.store.is_none().then(|| " --bin COMMAND".to_owned()));
    write(&case, &text, "plans", &selection.unwrap_or_default())
}

/// Keeps a script. A known bug is run, to learn how it fails.
fn keep_script(
    arguments: &Arguments,
    path: &Path,
    library: &SelectedLibrary,
) -> Result<Exit, Failure> {
    let script = read_script(path)?;
    let text = script.to_json();
    let label = || {
        let finding = ScriptRunner::new(library)?.failure(&script)?;
        let passes = || {
            Failure::usage(format!(
                "{} does not fail, so it is no known bug; leave --known out",
                outside::path(path)
            ))
        };
        finding.map(|finding| finding.label()).ok_or_else(passes)
    };
    let case = KeptCase {
        path: path_in(
            &library.scripts_folder(),
            arguments.name.clone(),
            "script",
            &text,
        )?,
        known: arguments.known.then(label).transpose()?,
    };
    write(&case, &text, "scripts", &library.flags)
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
    if name.is_empty() || name.starts_with('.') || name.contains('/') {
        return Err(Failure::usage(
            "--name is a file name, without a slash or a leading dot",
        ));
    }
    Ok(folder.join(format!("{}.json", name.trim_end_matches(".json"))))
}

/// Saves a case, which `replay` runs with these flags like `all` others.
fn write(case: &KeptCase, text: &str, all: &str, selection: &str) -> Result<Exit, Failure> {
    let path = &case.path;
    let target = outside::path(path);
    if path.exists() && !files::holds(path, text.as_bytes()).unwrap_or(false) {
        return Err(Failure::usage(format!(
            "{target} holds another plan; choose another --name"
        )));
    }
    if path.exists() {
        output::tell(
            "warning: this failure was kept before; a newer one is in the folder that its report names",
        );
    }
    case.save(text)
        .map_err(|error| Failure::machine(format!("failed to write {target}: {error}")))?;
    let known = if case.known.is_some() {
        " as a known bug"
    } else {
        ""
    };
    output::print(&format!(
        "kept {target}{known}\nrun all kept {all} with: sibcheck replay{}\n",
        Outside(selection)
    ))?;
    Ok(Exit::Holds)
}
