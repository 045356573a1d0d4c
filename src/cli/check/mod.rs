//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

pub(super) mod flags;
pub(super) mod help;
pub(super) mod program;
mod repeat;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{CampaignOn, Effort, TimeBudget};
use sibcheck_reports::Report;
use sibcheck_simulator::plans::Shape;
use sibcheck_stores::{Store, StoreName};

use super::{
    Exit, Failure,
    conduct::Conductor,
    library::search::{Mode, search},
    results::{can_save, print_report},
    runs::{self, Budget},
    selection::{flag, no_profile_flag},
    signals::listen,
};
use crate::settings::{Options, Settings, store_bounds};
use flags::Arguments;
use program::check_programs;

/// The number of runs for each store, unless the command line gives one.
const RUNS: u64 = 2_000;

/// The stores that are checked if the command line names none.
const DEFAULT_STORES: [&str; 4] = ["versioned", "dotted", "dynamo", "raft"];

pub(super) fn check(arguments: &Arguments) -> Result<Exit, Failure> {
    if let Some(adapter) = arguments.library.adapter() {
        return search(adapter, Mode::Check, &arguments.budget, &arguments.format);
    }
    let report = match &arguments.programs()?[..] {
        [] => check_stores(&arguments.store, &arguments.options()?, &arguments.budget)?,
        programs => check_programs(programs, &arguments.budget, None)?,
    };
    print_report(&report, &arguments.format, arguments.verbose)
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

fn check_stores(named: &[Store], options: &Options, budget: &Budget) -> Result<Report, Failure> {
    let stores = store_settings(named, options)?;
    runs::check(
        &budget.runs,
        "stores",
        stores.iter().map(|(store, _)| store),
    )?;
    can_save(&budget.results)?;
    let (listening, mut report) = (&listen()?, budget.new_report());
    let (watch, mut all_runs) = (Stopwatch::start(), Vec::new());
    for (position, (store, settings)) in stores.iter().enumerate() {
        let requested = runs::requested(&budget.runs, position).unwrap_or(RUNS);
        let share = runs::share(budget.shard, requested)?;
        let seed = report.seed.wrapping_add(share.start);
        let mut campaign = CampaignOn::new(store, settings.shape.clone(), settings.levels(), seed);
        campaign.rungs[0].planned = share.end - share.start;
        campaign.effort = budget.duration.map_or(Effort::Planned, |duration| {
            let until = watch.next_part(duration.into(), (stores.len() - position) as u64);
            Effort::For(until.saturating_sub(watch.elapsed()))
        });
        let conductor = Conductor {
            name: &store.to_string(),
            budget,
            time: TimeBudget::alone(),
            has_deadline: false,
            listening,
        };
        let mut result = conductor.run(&mut campaign, settings);
        if let Some(why) = result.error {
            return Err(Failure::machine(why));
        }
        all_runs.push(budget.duration.map_or(requested, |_| result.checked.runs));
        result.checked.asked = options.named_faults().to_vec();
        report.checked.push(result.checked);
        // The other stores are reported, too: as not checked.
        report.interrupted = listening.interrupt.signal();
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
    report.command = format!(
        "sibcheck check{selection} --seed {} --runs {}{}{}",
        report.seed,
        runs::flag(all_runs),
        Shape::flags_of_all(&shapes),
        budget.flags(),
    );
    Ok(report)
}
