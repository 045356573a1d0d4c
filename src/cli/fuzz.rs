//! `sibcheck fuzz`: searches until it is stopped, in every dialect of a program or in built-in stores.

use std::path::PathBuf;

use clap::{Args, Command, builder::Resettable};
use sibcheck_engine::Mode;

use super::{
    Exit, Failure,
    check::{self, flags, print_report},
    command_line::CommandLine,
    shard,
};
use crate::job::Job;

/// Search for rare bugs until stopped, with more kinds of faults
#[derive(Debug, Args)]
#[group(id = "fuzz")]
pub(super) struct Arguments {
    #[command(flatten)]
    pub(super) check: flags::Arguments,

    /// Stop at the first finding. With --for or --runs, the search continues past a conditional finding, which depends on a
    /// promise that you have not declared
    #[arg(long)]
    first: bool,

    /// The plan pool: the folder of plans that reached new behaviour [default: corpus in --results]
    #[arg(long, value_name = "DIR")]
    corpus: Option<PathBuf>,

    /// Neither read nor write the plan pool
    #[arg(long, conflicts_with = "corpus")]
    no_feedback: bool,
}

/// Adapts the options and the help of `check` to `fuzz`.
pub(super) fn adapt(command: Command) -> Command {
    let examples = "\
Example: sibcheck fuzz --bin 'python3 node.py' --nodes 3 --for 10m

Without --faults, --claim or a profile, sibcheck probes the program to choose faults and a claim.";
    command
        .after_help(examples)
        .mut_arg("duration", |arg| {
            arg.help("How long to search [default: until Ctrl-C]")
        })
        .mut_arg("runs", |arg| {
            arg.help(
                "Stop after this many runs of each store or dialect, not counting directed runs",
            )
        })
        .mut_arg("seed", |arg| {
            arg.help("The seed of the first run [default: random]")
        })
        .mut_arg("all-faults-at-once", |arg| arg.hide(true))
        .mut_arg("save_first", |arg| arg.hide(true))
        .mut_arg("shard", |arg| {
            arg.help(format!(
                "Search as shard K of N, as in 2/3. Each shard uses different seeds. {}",
                shard::HELP
            ))
            .help_heading(None)
            .conflicts_with(Resettable::Reset)
        })
}

impl Arguments {
    /// The job that the flags ask for.
    pub(super) fn job(&self) -> Result<Job, Failure> {
        if self.check.budget.save_first || self.check.budget.runs.len() > 1 {
            return Err(Failure::usage(
                "fuzz supports neither --save-first nor a list for --runs; remove it, or use `sibcheck check`",
            ));
        }
        Ok(Job {
            mode: Mode::Fuzz,
            first: self.first,
            corpus: self.corpus.clone(),
            no_feedback: self.no_feedback,
            ..self.check.job()?
        })
    }
}

pub(super) fn fuzz(arguments: &Arguments, line: &CommandLine) -> Result<Exit, Failure> {
    let mut report = check::run(&arguments.check, arguments.job()?, line, None)?;
    print_report(
        &mut report,
        &arguments.check.format,
        arguments.check.verbose,
    )
}
