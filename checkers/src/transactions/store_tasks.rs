//! Checks the `details` of the tasks of The Store. Every level demands:
//!
//! - **Versions.** Reads of a key with one version number return one value, and a transaction's write has a greater
//!   number than the version that it read.
//! - **Timestamps**, if clients choose them. A read returns the version with the greatest timestamp up to its own, among
//!   those that were acknowledged or read before it began, or a later one up to its own that is being written. This takes
//!   the place of the check for cycles.
//! - **Regions.** The ranges in a list leave no gap, do not overlap, and hold every key. A key is served by a region that
//!   holds it, according to the response itself and to every earlier list: regions are assumed never to grow.

use std::collections::{BTreeMap, BTreeSet};

use sibcheck_base::sorting::Gather as _;

use super::{
    details::{Details, Region},
    finding::Local,
    history::{Effect, TransactionHistory},
    index::{Index, NONE, note},
};
use crate::history::Status;

/// Whether clients chose the timestamps of a history.
pub(super) fn has_timestamps(history: &TransactionHistory) -> bool {
    history
        .tables
        .details
        .values()
        .any(|details| details.timestamp.is_some())
}

/// Whether a client asked for a split, and later lists show that none ever happened.
pub(super) fn has_only_failed_splits(history: &TransactionHistory) -> bool {
    let mut lists = successful(history)
        .filter_map(|(_, details)| Some((details.regions.as_ref()?, details.split.as_ref())));
    let Some((first, Some(key))) = lists.next() else {
        return false;
    };
    let is_inside = first.iter().any(|region| {
        !region.excludes(key) && region.range.as_ref().is_some_and(|(start, _)| start != key)
    });
    let mut later = lists.peekable();
    is_inside && later.peek().is_some() && later.all(|(regions, _)| regions.len() == first.len())
}

/// Records the anomalies of a history's details. O(n log n), and O(keys + regions) for each list of regions.
pub(super) fn check(index: &mut Index<'_>) {
    check_versions(index);
    check_timestamps(index);
    check_regions(index);
}

/// The successful operations that have details.
fn successful(history: &TransactionHistory) -> impl Iterator<Item = (u32, &Details)> {
    let all = history
        .tables
        .details
        .iter()
        .map(|(at, details)| (*at, details));
    all.filter(|(at, _)| history.operations[*at as usize].status == Status::Ok)
}

/// The key of an operation's first micro-operation, and the version that it wrote or read, or [`NONE`].
fn first_step(history: &TransactionHistory, at: u32) -> Option<(u32, u32)> {
    let step = history
        .tables
        .steps(&history.operations[at as usize].action)
        .first()?;
    Some((step.key, version(history, step.effect)))
}

fn version(history: &TransactionHistory, effect: Effect) -> u32 {
    match effect {
        Effect::Write(version) => version,
        Effect::Read { start, end } => history
            .tables
            .observed(start, end)
            .last()
            .copied()
            .unwrap_or(NONE),
    }
}

fn check_versions(index: &mut Index<'_>) {
    let history = index.history;
    // Each read with a number: its place, that number, and the version.
    let mut reads = Vec::new();
    for (at, details) in successful(history) {
        let steps = (0..)
            .zip(
                history
                    .tables
                    .steps(&history.operations[at as usize].action),
            )
            .zip(&details.versions);
        reads.extend(steps.filter_map(|((step, micro), number)| {
            Some((
                (at, step, micro.key),
                (*number)?,
                version(history, micro.effect),
            ))
        }));
    }
    let by_reader: BTreeMap<_, _> = reads
        .iter()
        .map(|&((at, _, key), number, _)| ((at, key), number))
        .gather();
    let mut by_number = BTreeMap::new();
    for &(place @ (at, _, key), number, version) in &reads {
        let (first, first_version) = *by_number.entry((key, number)).or_insert((at, version));
        let writer = if version == NONE {
            NONE
        } else {
            index.origin(version)
        };
        if first_version != version {
            note(&mut index.locals, Local::VersionReused, place, first, NONE);
        } else if writer != at
            && by_reader
                .get(&(writer, key))
                .is_some_and(|before| *before >= number)
        {
            note(
                &mut index.locals,
                Local::VersionRegression,
                place,
                writer,
                NONE,
            );
        }
    }
}

/// The invocations and completions of successful operations with details, in the order of time. `true` is a completion.
fn events(history: &TransactionHistory) -> Vec<(u64, bool, u32)> {
    let times = successful(history).flat_map(|(at, _)| {
        let operation = &history.operations[at as usize];
        [
            (operation.invoked, false, at),
            (operation.completed.unwrap_or(u64::MAX), true, at),
        ]
    });
    let mut events: Vec<_> = times.collect();
    events.sort_unstable();
    events
}

fn check_timestamps(index: &mut Index<'_>) {
    let history = index.history;
    let timestamp = |at: u32| history.tables.details.get(&at)?.timestamp;
    // The versions that are known to exist, by key and timestamp, each with the operation that showed it first.
    let mut known = BTreeMap::new();
    for (_, is_completion, at) in events(history) {
        let (Some(own), Some((key, version))) = (timestamp(at), first_step(history, at)) else {
            continue;
        };
        let writer = if version == NONE {
            NONE
        } else {
            index.origin(version)
        };
        let written = timestamp(writer);
        if is_completion {
            known.extend(
                written
                    .map(|written| ((key, written), (at, version)))
                    .filter(|(place, _)| !known.contains_key(place)),
            );
            continue;
        }
        let operation = &history.operations[at as usize];
        if operation.action.has_writes {
            continue;
        }
        let is_early = || operation.completed < Some(history.operations[writer as usize].invoked);
        let latest = known
            .range((key, 0)..=(key, own))
            .next_back()
            .filter(|((_, latest), _)| Some(*latest) > written);
        if written.is_some_and(|written| written > own || is_early()) {
            note(
                &mut index.locals,
                Local::FutureVersion,
                (at, 0, key),
                writer,
                version,
            );
        } else if let Some((_, &(observed_by, missed))) = latest {
            note(
                &mut index.locals,
                Local::StaleVersion,
                (at, 0, key),
                observed_by,
                missed,
            );
        }
    }
}

fn check_regions(index: &mut Index<'_>) {
    let history = index.history;
    let keys: BTreeSet<&str> = history
        .keys
        .iter()
        .map(crate::history::Name::as_str)
        .gather();
    // By id: the region as the latest list had it, and that list.
    let mut listed: BTreeMap<&str, (&Region, u32)> = BTreeMap::new();
    for (_, is_completion, at) in events(history) {
        let details = &history.tables.details[&at];
        if is_completion && let Some(regions) = &details.regions {
            listed.extend(
                regions
                    .iter()
                    .map(|region| (region.id.as_str(), (region, at))),
            );
            if let Some(kind) = check_cover(regions, &keys) {
                note(&mut index.locals, kind, (at, 0, 0), NONE, NONE);
            }
        }
        if let (Some(region), Some((key, _)), false) =
            (&details.region, first_step(history, at), is_completion)
        {
            let name = history.key_name(key).as_str();
            let mut accounts =
                std::iter::once((region, NONE)).chain(listed.get(region.id.as_str()).copied());
            if let Some((_, list)) = accounts.find(|(region, _)| region.excludes(name)) {
                note(
                    &mut index.locals,
                    Local::WrongRegion,
                    (at, 0, key),
                    list,
                    NONE,
                );
            }
        }
    }
}

/// What is wrong with a list of regions.
fn check_cover(regions: &[Region], keys: &BTreeSet<&str>) -> Option<Local> {
    let mut ranges: Vec<_> = regions
        .iter()
        .filter_map(|region| region.range.as_ref())
        .collect();
    ranges.sort_unstable();
    let between = ranges
        .windows(2)
        .find_map(|pair| match (&pair[0].1, &pair[1].0) {
            (end, start) if end.is_empty() || end > start => Some(Local::RegionOverlap),
            (end, start) => (end < start).then_some(Local::RegionGap),
        });
    let is_held = |key: &&str| regions.iter().any(|region| !region.excludes(key));
    between
        .or((!keys.first().into_iter().chain(keys.last()).all(is_held)).then_some(Local::RegionGap))
}
