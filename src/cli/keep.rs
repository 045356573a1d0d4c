//! `sibcheck keep`: copies a failing plan into the folder that a bare `sibcheck replay` runs.

use std::path::PathBuf;

use clap::Args;
use sibcheck_base::{files, random::stable_hash};
use sibcheck_checkers::outside::{self, Outside};
use sibcheck_simulator::plans::PlanFile;

use super::{Exit, Failure, output, selection::Selection};
use crate::{profile::PLANS_FOLDER, settings::Options};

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
}

pub(super) fn keep(arguments: &Arguments) -> Result<Exit, Failure> {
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
    let mut path = arguments.finding.clone();
    if path.is_dir() {
        path.push("plan.json");
    }
    let source = outside::path(&path);
    let text = crate::text_file::read_text(&path, files::Kind::Plan)
        .map_err(|error| Failure::reading(&error, format!("failed to read {source}: {error}")))?;
    let file =
        PlanFile::read(&text).map_err(|error| Failure::usage(format!("{source}: {error}")))?;
    let name = arguments.name.clone().unwrap_or_else(|| {
        let what = file
            .plan
            .violated
            .map_or("plan", |violated| violated.0.name());
        format!(
            "{}-{:08x}",
            what.replace(' ', "-"),
            stable_hash(&text) >> 32
        )
    });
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
    files::in_folder(&folder, || {
        files::write(&path, |out| out.write_all(text.as_bytes()))
    })
    .map_err(|error| Failure::machine(format!("failed to write {target}: {error}")))?;
    let selection = selection.or_else(|| file.store.is_none().then(|| " --bin COMMAND".to_owned()));
    output::print(&format!(
        "kept {target}\nrun all kept plans with: sibcheck replay{}\n",
        Outside(selection.unwrap_or_default())
    ))?;
    Ok(Exit::Holds)
}
