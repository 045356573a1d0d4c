//! `sibcheck keep`: copies a failing plan into the folder that a bare `sibcheck replay` runs.

use std::path::{Path, PathBuf};

use clap::Args;
use sibcheck_base::{files, random::stable_hash};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_simulator::plans::PlanFile;

use super::{
    Exit, Failure,
    library::{library_flag, replay::read_script, scripts_folder},
    output,
    selection::Selection,
};
use crate::{corpus::SCRIPT_FILE, profile::PLANS_FOLDER, settings::Options};

/// Keep a failure as a regression test for `sibcheck replay`
#[derive(Debug, Args)]
#[command(after_help = "Example: sibcheck keep sibcheck-results/program-seed-7 --name lost-gossip")]
pub(super) struct Arguments {
    /// The folder of a finding, or a plan
    finding: PathBuf,

    /// The name of the test [default: the violated invariant and a hash of the plan]
    #[arg(long)]
    name: Option<String>,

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
    if let Some(adapter) = &arguments.library {
        let text = read_script(&file(SCRIPT_FILE))?.to_json();
        return write(
            arguments.name.clone(),
            "script",
            &text,
            &scripts_folder(adapter),
            &library_flag(adapter),
        );
    } else if read_script(&file(SCRIPT_FILE)).is_ok() {
        return Err(Failure::usage(
            "this finding is about a library; add --library FILE",
        ));
    }
    let (folder, selection) = match &arguments
        .selection
        .programs(&Options::default(), None, &[])?[..]
    {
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
    let what = file
        .plan
        .violated
        .map_or("plan", |violated| violated.0.name());
    let selection = selection.or_else(|| file.store.is_none().then(|| " --bin COMMAND".to_owned()));
    write(
        arguments.name.clone(),
        what,
        &text,
        &folder,
        &selection.unwrap_or_default(),
    )
}

/// Adds a file to a folder, which `replay` runs with these flags. By default it is named after `what` it shows.
fn write(
    name: Option<String>,
    what: &str,
    text: &str,
    folder: &Path,
    selection: &str,
) -> Result<Exit, Failure> {
    let name = name
        .unwrap_or_else(|| format!("{}-{:08x}", what.replace(' ', "-"), stable_hash(text) >> 32));
    if name.is_empty() || name.starts_with('.') || name.contains('/') {
        return Err(Failure::usage(
            "--name is a file name, without a slash or a leading dot",
        ));
    }
    let path = folder.join(format!("{}.json", name.trim_end_matches(".json")));
    let target = outside::path(&path);
    if path.exists() && !files::holds(&path, text.as_bytes()).unwrap_or(false) {
        return Err(Failure::usage(format!(
            "{target} holds another plan; choose another --name"
        )));
    }
    if path.exists() {
        output::tell(
            "warning: this failure was kept before; a newer one is in the folder that its report names",
        );
    }
    files::in_folder(folder, || {
        files::write(&path, |out| out.write_all(text.as_bytes()))
    })
    .map_err(|error| Failure::machine(format!("failed to write {target}: {error}")))?;
    let all = if what == "script" { "scripts" } else { "plans" };
    output::print(&format!(
        "kept {target}\nrun all kept {all} with: sibcheck replay{}\n",
        Outside(selection)
    ))?;
    Ok(Exit::Holds)
}
