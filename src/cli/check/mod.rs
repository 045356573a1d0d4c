//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

pub(super) mod flags;
pub(super) mod help;
pub(super) mod program;
mod repeat;
mod schedule;

use sibcheck_campaign::{CampaignOn, Effort, TimeBudget};
use sibcheck_checkers::outside;
use sibcheck_libraries::{Adapter, Search};
use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::Report;
use sibcheck_search::{Job, Mode, StopRule};
use sibcheck_simulator::plans::Shape;
use sibcheck_stores::{Store, StoreName};

use super::{
    Exit, Failure,
    library::target::Scripts,
    output::Progress,
    results::print_report,
    runs,
    selection::{flag, no_profile_flag},
    session::Session,
};
use crate::settings::{Options, Settings, store_bounds};
use flags::Arguments;
use program::check_programs;
use schedule::Rounds;

/// The number of runs for each store, unless the command line gives one.
const RUNS: u64 = 2_000;

/// The stores that are checked if the command line names none.
const DEFAULT_STORES: [&str; 4] = ["versioned", "dotted", "dynamo", "raft"];

pub(super) fn check(arguments: &Arguments) -> Result<Exit, Failure> {
    print_report(&run(arguments, None)?, &arguments.format, arguments.verbose)
}

/// Checks the selected subjects. `logging` is what is printed of the runs of programs.
pub(super) fn run(arguments: &Arguments, logging: Option<Logging>) -> Result<Report, Failure> {
    let library = arguments.library.adapter();
    let programs = if library.is_some() {
        Vec::new()
    } else {
        arguments.programs()?
    };
    let session = &Session::begin(Mode::Check, arguments.subject_flags(), &arguments.budget)?;
    let mut report = Report::default();
    let repeats = match library {
        Some(adapter) => vec![check_library(session, adapter, &mut report)?],
        None if programs.is_empty() => vec![check_stores(
            session,
            &arguments.store,
            &arguments.options()?,
            &mut report,
        )?],
        None => check_programs(session, &programs, logging, &mut report)?,
    };
    Ok(session.complete(report, &repeats))
}

/// Checks a library, and returns the job that repeats it.
fn check_library(
    session: &Session<'_>,
    adapter: Adapter,
    report: &mut Report,
) -> Result<Job, Failure> {
    let budget = session.budget;
    if budget.runs.len() > 1 {
        return Err(Failure::usage(
            "--runs takes one number for a library: that of its scripts",
        ));
    }
    let usual = budget.duration.is_none().then_some(Search::DEFAULT_SCRIPTS);
    let planned = budget.runs.first().copied().or(usual);
    let rule = StopRule {
        duration: budget.duration.map(Into::into),
        ..session.rule.clone()
    };
    let mut progress = Progress::new(
        &outside::path(&adapter.path).to_string(),
        planned.unwrap_or(0),
    );
    let mut engine = Scripts::engine(session, adapter, planned, rule)?;
    let end = engine.run_to_end(|done| progress.tell(done.runs));
    progress.end();
    end?;
    Ok(Scripts::report(&mut engine, report))
}

/// The named stores with their settings, or else those of [`DEFAULT_STORES`] that the options apply to. The fully replicated
/// ones are always checked; the others make other promises, and cannot take every cluster size or fault.
pub(super) fn store_settings(
    named: &[Store],
    options: &Options,
) -> Result<Vec<(Store, Settings)>, Failure> {
    let has_claim = options.claim.is_some() || options.replica_monotonic == Some(true);
    let is_default = |store: &Store| {
        named.is_empty()
            && (StoreName::CORRECT.contains(&store.base())
                || !has_claim && store_bounds(options, *store).is_ok())
    };
    let defaults = DEFAULT_STORES
        .into_iter()
        .flat_map(str::parse)
        .filter(is_default);
    let stores = named.iter().copied().chain(defaults);
    stores
        .map(|store| Ok((store, Settings::of_store(store_bounds(options, store)?))))
        .collect()
}

/// Checks built-in stores, and returns the job that repeats it.
fn check_stores(
    session: &Session<'_>,
    named: &[Store],
    options: &Options,
    report: &mut Report,
) -> Result<Job, Failure> {
    let (budget, stores) = (session.budget, store_settings(named, options)?);
    runs::check(
        &budget.runs,
        "stores",
        stores.iter().map(|(store, _)| store),
    )?;
    let (watch, mut all_runs) = (session.rule.started, Vec::new());
    for (position, (store, settings)) in stores.iter().enumerate() {
        let requested = runs::requested(&budget.runs, position).unwrap_or(RUNS);
        let share = runs::share(budget.shard, requested)?;
        let seed = session.job.seed.wrapping_add(share.start);
        let mut campaign = CampaignOn::new(store, settings.shape.clone(), settings.levels(), seed);
        campaign.rungs[0].planned = share.end - share.start;
        let limit = budget.duration.map(|duration| {
            let until = watch.next_part(duration.into(), (stores.len() - position) as u64);
            until.saturating_sub(watch.elapsed())
        });
        campaign.effort = limit
            .filter(|_| budget.runs.is_empty())
            .map_or(Effort::Planned, Effort::For);
        let time = TimeBudget::alone().with_limit(limit);
        let (mut checked, rounds) =
            Rounds::new(session, campaign, store.to_string(), time).check(settings)?;
        if let Some(why) = rounds.error {
            return Err(Failure::machine(why));
        }
        all_runs.push(budget.duration.map_or(requested, |_| checked.runs));
        checked.asked = options.named_faults().to_vec();
        report.checked.push(checked);
    }
    let selection = if named.is_empty() && stores.len() == DEFAULT_STORES.len() {
        no_profile_flag().to_owned()
    } else {
        stores
            .iter()
            .map(|(store, _)| flag("store", &store.to_string()))
            .collect()
    };
    let shapes: Vec<_> = stores
        .into_iter()
        .map(|(_, settings)| settings.shape)
        .collect();
    Ok(Job {
        subject: selection,
        options: Shape::flags_of_all(&shapes),
        runs: all_runs,
        ..session.job.clone()
    })
}
