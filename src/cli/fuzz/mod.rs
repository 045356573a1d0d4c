//! `sibcheck fuzz`: searches until it is stopped, in every dialect of a program or in built-in stores.

mod corpus;
mod schedule;
mod status;
mod subjects;

use std::{cell::RefCell, path::PathBuf};

use clap::{Args, Command, builder::Resettable};
use sibcheck_reports::Report;
use sibcheck_search::{Job, Mode, Slot, Turns, take_turns};
use sibcheck_stores::Store;

use super::{
    Exit, Failure,
    check::{flags, store_settings},
    kept_plans::KeptPlans,
    library::target::{LibraryRun, ScriptEngine},
    output,
    plans::{self, PlanEngine},
    results::print_report,
    session::Session,
    shard,
};
use schedule::OpenSearch;
use status::Status;

/// Search for rare bugs until stopped, with targeted scenarios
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

    /// Rerun plans that reached rare behaviour with different latencies and client timing. It has not found our
    /// planted bugs sooner, so it is off by default
    #[arg(long, conflicts_with = "no_feedback")]
    mutate: bool,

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
            arg.help("Stop after this many runs of each store or dialect")
        })
        .mut_arg("seed", |arg| {
            arg.help("The seed of the first run; run k has the seed SEED + k [default: random]")
        })
        .mut_arg("no_ladder", |arg| arg.hide(true))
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

/// An engine that takes turns with others.
trait Lane: Turns<Failure> {
    /// Adds its results to a report. Returns the job that repeats its runs, if there is a closer one than the session's.
    fn report(&mut self, report: &mut Report) -> Option<Job>;
}

impl Lane for ScriptEngine<'_> {
    fn report(&mut self, report: &mut Report) -> Option<Job> {
        Some(LibraryRun::report(self, report))
    }
}

impl<'s> Lane for PlanEngine<'s, OpenSearch<'s, Store>> {
    fn report(&mut self, report: &mut Report) -> Option<Job> {
        report
            .checked
            .extend(plans::take_results(self, &mut report.kept));
        None
    }
}

/// Lets the engines take turns that `open` creates for the slots, and returns those that were opened.
fn search<'s>(
    session: &Session<'_>,
    slots: &[Slot],
    open: impl FnMut(usize) -> Result<Box<dyn Lane + 's>, Failure>,
) -> Result<Vec<Box<dyn Lane + 's>>, Failure> {
    let (mut lanes, mut status) = (Vec::new(), Status::new(session.rule.started));
    let end = take_turns(&session.rule, slots, &mut lanes, open, |all| {
        status.update(all);
    });
    let all: Vec<_> = lanes.iter().map(|lane| lane.progress()).collect();
    match end {
        Ok(()) => status.print(&all),
        // A finding outranks the error in the report and in the exit code.
        Err(failure) if all.iter().any(|lane| lane.has_certain_finding) => {
            output::complain(&failure.message);
        }
        Err(failure) => return Err(failure),
    }
    Ok(lanes)
}

pub(super) fn fuzz(arguments: &Arguments) -> Result<Exit, Failure> {
    let (check, budget) = (&arguments.check, &arguments.check.budget);
    if budget.save_first || budget.runs.len() > 1 {
        return Err(Failure::usage(
            "fuzz supports neither --save-first nor a list for --runs; remove it, or use `sibcheck check`",
        ));
    }
    let subjects = check.subjects()?;
    let mut session = Session::begin(Mode::Fuzz, check.subject_flags(), budget)?;
    session.rule.stops_at_first = arguments.first;
    let corpus = arguments
        .corpus
        .clone()
        .unwrap_or_else(|| budget.results.join("corpus"));
    session.job.corpus = (!arguments.no_feedback).then_some(corpus);
    let mut report = Report::default();
    let repeat = if subjects.is_empty() {
        fuzz_stores(&session, arguments, &mut report)?;
        None
    } else {
        subjects::fuzz(&session, &subjects, arguments.mutate, &mut report)?
    };
    let report = session.complete(report, &[repeat.unwrap_or_else(|| session.job.clone())]);
    print_report(&report, &check.format, check.verbose)
}

fn fuzz_stores(
    session: &Session<'_>,
    arguments: &Arguments,
    report: &mut Report,
) -> Result<(), Failure> {
    let options = arguments.check.options()?;
    let (stores, refuted) = (
        store_settings(&arguments.check.store, &options)?,
        RefCell::default(),
    );
    let slots: Vec<_> = (0..stores.len())
        .map(|at| Slot {
            rank: 1,
            is_required: at == 0,
        })
        .collect();
    let lanes = search(session, &slots, |at| {
        let (store, settings) = &stores[at];
        let names = (&*store.to_string(), "");
        let mut schedule = OpenSearch::new(
            session,
            (store, settings),
            session.job.first_seed(),
            names,
            &refuted,
        )?;
        schedule.search.has_feedback = arguments.mutate;
        Ok(Box::new(plans::engine(
            session,
            settings,
            schedule,
            KeptPlans::of_store(session, *store)?,
        )))
    })?;
    for mut lane in lanes {
        lane.report(report);
    }
    for checked in &mut report.checked {
        checked.asked = options.named_faults().to_vec();
    }
    Ok(())
}
