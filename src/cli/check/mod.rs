//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

mod dialect;
pub(super) mod figures;
pub(super) mod flags;
pub(super) mod help;
mod program;
mod repeat;
mod schedule;

use std::time::Duration;

use sibcheck_campaign::{CampaignOn, Effort, Shard, TimeBudget};
use sibcheck_checkers::outside;
use sibcheck_libraries::Search;
use sibcheck_programs::program_under_test::Logging;
use sibcheck_reports::{Report, words::count};
use sibcheck_search::{Job, Mode, StopRule};
use sibcheck_simulator::plans::Shape;
use sibcheck_stores::{Store, StoreName};

use super::{
    Exit, Failure, flag,
    kept_plans::KeptPlans,
    library::{SelectedLibrary, target::LibraryRun},
    output, plans,
    progress::{RunCounter, Task},
    results::print_report,
    runs,
    selection::no_profile_flag,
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
    let _task = Task::begin("checking");
    let (subjects, budget) = (arguments.subjects()?, &arguments.budget);
    let seed = budget.seed.or(subjects.seed);
    if seed.is_none() && budget.shard != Shard::WHOLE {
        return Err(Failure::usage(
            "--shard needs --seed, or a seed in the profile, since all shards must use the same seed",
        ));
    }
    let mut session = Session::begin(Mode::Check, arguments.subject_flags(), budget)?;
    session.job.seed = seed.unwrap_or(session.job.seed);
    let (session, mut report, mut repeats) = (&session, Report::default(), Vec::new());
    if subjects.is_empty() {
        repeats.push(check_stores(
            session,
            &arguments.store,
            &arguments.options()?,
            &mut report,
        )?);
    }
    // All subjects share `--for`.
    let time = budget
        .duration
        .map(|time| *time / u32::try_from(subjects.len()).unwrap_or(1).max(1));
    for library in &subjects.libraries {
        repeats.push(check_library(session, library, time, &mut report)?);
    }
    if !subjects.programs.is_empty() {
        match check_programs(session, &subjects, logging, &mut report) {
            Ok(jobs) => repeats.extend(jobs),
            // A finding outranks the error in the report and in the exit code.
            Err(failure) if report.exit() == Exit::Violation => output::complain(&failure.message),
            Err(failure) => return Err(failure),
        }
    }
    // A job that repeats all subjects needs no other beside it.
    if repeats.contains(&session.job) {
        repeats = vec![session.job.clone()];
    }
    Ok(session.complete(report, &repeats))
}

/// Checks a library for at most this time, and returns the job that repeats it.
fn check_library(
    session: &Session<'_>,
    library: &SelectedLibrary,
    time: Option<Duration>,
    report: &mut Report,
) -> Result<Job, Failure> {
    let planned = match session.budget.runs_or(library.runs)[..] {
        [] => time.is_none().then_some(Search::DEFAULT_SCRIPTS),
        [scripts] => Some(scripts),
        _ => {
            return Err(Failure::usage(
                "--runs takes one number for a library; give the number of scripts, as in --runs 2000",
            ));
        }
    };
    let rule = StopRule {
        duration: time,
        ..StopRule::until_finding(session.listening.interrupt.clone())
    };
    let mut engine = LibraryRun::engine(session, library.clone(), planned, rule)?;
    let name = outside::path(&library.adapter.path).to_string();
    let share = planned
        .map(|all| session.job.shard.share(all))
        .map(|share| share.end - share.start);
    let work = share.map_or_else(
        || "scripts until its time is over".to_owned(),
        |scripts| count(scripts, "script"),
    );
    output::tell(&format!("checking {name}: {work}"));
    let (task, mut counter) = (Task::begin(name.clone()), RunCounter::new(name.clone()));
    engine.run_to_end(|done| match share {
        Some(scripts) => counter.update(&task, done.runs, scripts),
        None => task.describe(format!("{name}: {}", count(done.runs, "run"))),
    })?;
    Ok(LibraryRun::report(&mut engine, report))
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
        let rounds = Rounds::new(session, campaign, store.to_string(), time);
        let mut engine = plans::engine(
            session,
            settings,
            rounds,
            KeptPlans::of_store(session, *store)?,
        );
        engine.run_to_end(|_| {})?;
        let mut checked = Rounds::result(&mut engine, &mut report.kept);
        if let Some(why) = engine.target.schedule.error {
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
