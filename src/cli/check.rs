//! `sibcheck check`: generates plans, runs them, judges the histories and reports.

use std::fmt::Write;

use sibcheck_base::stopwatch::Stopwatch;
use sibcheck_campaign::{CampaignOn, Effort, TimeBudget, single_level};
use sibcheck_reports::Report;
use sibcheck_simulator::plans::Shape;
use sibcheck_stores::{Store, StoreName};

use super::{
    Exit, Failure,
    check_flags::{Arguments, fresh_seed, jobs, shape_of_store},
    check_program::check_program,
    conduct::conduct,
    results::{can_save, tell},
    runs,
    signals::listen,
};

/// The number of runs for each store, unless the command line gives one.
const RUNS: u64 = 2_000;

/// The stores that are checked if the command line names none.
const DEFAULT_STORES: [&str; 4] = ["versioned", "dotted", "dynamo", "raft"];

pub(super) fn check(arguments: &Arguments) -> Result<Exit, Failure> {
    let Some(command_line) = &arguments.bin else {
        return check_stores(arguments);
    };
    let report = check_program(arguments, command_line, None, &listen()?)?;
    tell(&report, &arguments.format, arguments.verbose)
}

/// The stores of [`DEFAULT_STORES`] that the options apply to. The fully replicated ones are always checked; the others
/// make other promises, and cannot take every cluster size or fault.
fn default_stores(arguments: &Arguments) -> Vec<Store> {
    let has_claim = arguments.claim.is_some() || arguments.replica_monotonic;
    let all = DEFAULT_STORES
        .into_iter()
        .filter_map(|name| name.parse::<Store>().ok());
    all.filter(|store| {
        StoreName::CORRECT.contains(&store.base())
            || !has_claim && shape_of_store(arguments, *store).is_ok()
    })
    .collect()
}

/// The named stores, or else the default ones, and the bounds of the plans for each.
pub(super) fn stores_and_shapes(
    arguments: &Arguments,
) -> Result<(Vec<Store>, Vec<Shape>), Failure> {
    let stores = match arguments.store.as_slice() {
        [] => default_stores(arguments),
        named => named.to_vec(),
    };
    let shapes = stores.iter().map(|&store| shape_of_store(arguments, store));
    let shapes = shapes.collect::<Result<_, _>>()?;
    Ok((stores, shapes))
}

fn check_stores(arguments: &Arguments) -> Result<Exit, Failure> {
    let (stores, shapes) = stores_and_shapes(arguments)?;
    runs::check(&arguments.runs, "stores", &stores)?;
    can_save(&arguments.results)?;
    let seed = arguments.seed.unwrap_or_else(fresh_seed);
    let listening = listen()?;
    let mut named = String::new();
    let is_implied = arguments.store.is_empty() && stores.len() == DEFAULT_STORES.len();
    for store in stores.iter().filter(|_| !is_implied) {
        // Writing to a string cannot fail.
        let _ = write!(named, " --store {store}");
    }
    let flags = Shape::flags_of_all(&shapes);
    let mut report = Report {
        seed,
        command: String::new(),
        threads: jobs(arguments),
        checked: Vec::new(),
        interrupted: None,
        shard: arguments.shard,
    };
    let mut all = Vec::new();
    let watch = Stopwatch::start();
    for (position, (&store, shape)) in stores.iter().zip(shapes).enumerate() {
        let rungs = single_level(shape.faults.clone(), shape.bursts);
        let asked = runs::asked(&arguments.runs, position).unwrap_or(RUNS);
        let share = runs::share(arguments.shard, asked)?;
        let mut campaign = CampaignOn::new(&store, shape, rungs, seed.wrapping_add(share.start));
        campaign.jobs = report.threads;
        campaign.effort = Effort::Planned;
        for rung in &mut campaign.rungs {
            rung.planned = share.end - share.start;
        }
        if let Some(duration) = arguments.duration {
            let left = (stores.len() - position) as u64;
            let until = watch.next_part(duration.into(), left);
            campaign.effort = Effort::For(until.saturating_sub(watch.elapsed()));
        }
        let conducted = conduct(
            &mut campaign,
            (&store.to_string(), TimeBudget::alone()),
            arguments,
            &listening,
        );
        if let Some(why) = conducted.refused {
            return Err(Failure::machine(why));
        }
        let checked = conducted.checked(&campaign, arguments);
        all.push(if arguments.duration.is_some() {
            checked.runs
        } else {
            asked
        });
        report.checked.push(checked);
        // The other stores are reported, too: as not checked.
        report.interrupted = listening.interrupt.signal();
    }
    report.command = format!(
        "sibcheck check{named} --seed {seed} --runs {}{flags}{}{}",
        runs::flag(all),
        arguments.limits(),
        arguments.shard.flag(),
    );
    tell(&report, &arguments.format, arguments.verbose)
}
