//! `check` and `fuzz` of a library.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

use sibcheck_base::{files::IfEmpty, random::mixed, stopwatch::Stopwatch};
use sibcheck_campaign::Shard;
use sibcheck_libraries::{Adapter, Finding, Host, LibraryError, Machine, Search, Statistics};
use sibcheck_reports::{LibraryReport, ReportContent};

use super::{flags, saved::Group, start, to_failure};
use crate::cli::{
    Exit, Failure,
    format::GivenFormat,
    output,
    results::can_save,
    runs::{self, Budget},
    signals::listen,
};

/// In a default check, a slow library gets the scripts that fit in the time, but at least the minimum.
const DEFAULT_TIME: Duration = Duration::from_millis(3_500);
const MIN_SCRIPTS: u64 = 50;

/// The command that searches.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::cli) enum Mode {
    Check,
    Fuzz,
    /// `fuzz --first`.
    FuzzUntilFirst,
}

impl Mode {
    /// A shard's seed, its share of the scripts, and the flag that repeats it if that share does not imply one.
    fn sharding(self, seed: u64, shard: Shard) -> (u64, Shard, String) {
        if self == Self::Check || shard == Shard::WHOLE {
            return (seed, shard, String::new());
        }
        (
            mixed(seed, shard.number().into()),
            Shard::WHOLE,
            shard.flag(),
        )
    }
}

/// Runs scripts within the budget, saves what they find, and prints the report.
pub(in crate::cli) fn search(
    mut adapter: Adapter,
    mode: Mode,
    budget: &Budget,
    format: &GivenFormat,
) -> Result<Exit, Failure> {
    if budget.runs.len() > 1 {
        return Err(Failure::usage(
            "--runs takes one number for a library: that of its scripts",
        ));
    }
    can_save(&budget.results)?;
    let (_results, listening, watch) = (
        IfEmpty::goes(&budget.results),
        listen()?,
        Stopwatch::start(),
    );
    adapter.interrupt = listening.interrupt.clone();
    let mut hosts = start(&adapter)?.into_pool(budget.jobs());
    let given_seed = budget.seed.unwrap_or_else(runs::fresh_seed);
    let (seed, shard, shard_flag) = mode.sharding(given_seed, budget.shard);
    let has_limit = budget.duration.is_some() || !budget.runs.is_empty();
    let is_default = mode == Mode::Check && !has_limit;
    let planned = budget
        .runs
        .first()
        .copied()
        .or(is_default.then_some(Search::DEFAULT_SCRIPTS));
    let mut search = Search::new(
        seed,
        planned.map_or(Ok(0..u64::MAX), |all| runs::share(shard, all))?,
    );
    let is_over = || {
        adapter.interrupt.is_raised()
            || budget
                .duration
                .is_some_and(|limit| watch.elapsed() >= *limit)
    };
    let next_status = AtomicU64::new(5);
    let should_stop = |&Statistics { scripts, .. }: &Statistics| {
        show_status(watch, scripts, &next_status);
        is_over()
            || is_default
                && shard == Shard::WHOLE
                && scripts >= MIN_SCRIPTS
                && watch.elapsed() >= DEFAULT_TIME
    };
    let mut groups: Vec<Group> = Vec::new();
    loop {
        let finding = match search.next_finding(&mut hosts, &should_stop) {
            Ok(Some(found)) => found,
            Ok(None) | Err(LibraryError::Interrupted) => break,
            Err(error) if groups.is_empty() => return Err(to_failure(&adapter, &error)),
            Err(error) => break output::complain(&to_failure(&adapter, &error).message),
        };
        let (host, began): (&mut Host, _) = (&mut hosts[0], Stopwatch::start());
        let is_late = || {
            adapter.interrupt.is_raised()
                || began.elapsed() >= budget.shrink_for.map_or(Finding::SHRINK_TIME, Into::into)
        };
        if let Some(group) = groups.iter_mut().find(|group| group.kind() == finding.kind) {
            let variant = finding.minimized(host, &|| is_late() || is_over());
            if !is_late() && !is_over() {
                group.add_variant(variant.script);
            }
            continue;
        }
        output::tell(&format!(
            "found in script {}: {}; shrinking",
            search.statistics.scripts, finding.kind
        ));
        // Each further hang would cost the whole timeout.
        let is_last = finding.is_hang() || mode != Mode::Fuzz;
        let finding = finding.shrunk(host, &is_late);
        groups.push(Group::save(&budget.results, &adapter, seed, finding, host));
        if is_last {
            break;
        }
    }
    let command = match mode {
        Mode::Check => "check",
        Mode::Fuzz => "fuzz",
        Mode::FuzzUntilFirst => "fuzz --first",
    };
    let scripts = planned
        .filter(|_| shard != Shard::WHOLE)
        .unwrap_or(search.statistics.scripts.max(1));
    let report = LibraryReport {
        adapter: adapter.path.to_string_lossy().into_owned(),
        contract: hosts[0].contract().clone(),
        seed,
        command: format!(
            "sibcheck {command}{} --seed {given_seed} --runs {scripts}{shard_flag}",
            flags(&adapter)
        ),
        shard,
        statistics: search.statistics,
        findings: groups.into_iter().map(Group::finish).collect(),
        // Ctrl-C is the normal end of a search without a limit.
        interrupted: adapter
            .interrupt
            .signal()
            .filter(|_| has_limit || is_default),
    };
    format.print(false, ReportContent::Library(&report))?;
    Ok(report.exit())
}

/// Prints a status line if the second for the next one has come.
fn show_status(watch: Stopwatch, scripts: u64, next_status: &AtomicU64) {
    let seconds = watch.elapsed().as_secs();
    if seconds >= next_status.load(Ordering::Relaxed) {
        next_status.store(seconds + (seconds / 10).clamp(5, 60), Ordering::Relaxed);
        output::tell(&format!(
            "{seconds}s: scripts {scripts} ({}/s)",
            scripts / seconds
        ));
    }
}
