//! Shrinks a [backlog](Plan::has_backlog) by its counts.
//!
//! Its *bulk* is the most frequent kind of request: the writes or the reads of one client at one node, where clients that send together count as one. A failure behind a threshold needs
//! enough of them, but hardly any particular one. Each try costs as much as its bulk, so small ones come first.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter::successors,
};

use sibcheck_base::sorting::{Gather as _, Order};

use super::{
    ShrinkHints,
    operations::chunks,
    script::{TimedLine, TimedScript},
};
use crate::{
    plans::{Plan, SCENARIO_PAUSE},
    simulation::Nanos,
};

/// The bulk of the first beginning that is tried.
const SHORTEST_BEGINNING: usize = 150;

/// The most clients that are removed one by one before the bulk is cut.
const MAX_CLIENTS: usize = 4;

/// An edit of a backlog.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum CountEdit {
    /// Remove all requests after so many of the bulk.
    Beginning(usize),
    /// Keep only so many of the bulk.
    Bulk(usize),
    /// Remove the requests of a client that are not of the bulk.
    DropClient(usize),
    /// Remove some of the requests that are not of the bulk.
    DropOthers { from: usize, count: usize },
    /// Remove the faults that begin at this time.
    DropFaults(Nanos),
    /// Remove the pauses between requests.
    Squeeze,
}

/// The most frequent kind of request.
struct Bulk {
    /// For each line of the script, whether it is of that kind.
    has_line: Vec<bool>,
    count: usize,
    is_of_writes: bool,
}

impl Bulk {
    fn of(script: &TimedScript) -> Self {
        let together = script.lines.chunk_by(|one, other| one.at == other.at);
        let sharing = together.filter(|lines| lines.len() > 1).flatten();
        let sharing: BTreeSet<usize> = sharing.map(|line| line.client).gather();
        let kind = |line: &TimedLine| {
            let client = (!sharing.contains(&line.client)).then_some(line.client);
            (client, line.step.node, line.step.act.alone().is_some())
        };
        let mut counts = BTreeMap::new();
        for line in &script.lines {
            *counts.entry(kind(line)).or_default() += 1;
        }
        let (most_frequent, count) = counts
            .into_iter()
            .max_by_key(|(_, count)| *count)
            .unwrap_or_default();
        let (.., is_of_writes) = most_frequent;
        Self {
            has_line: script
                .lines
                .iter()
                .map(|line| kind(line) == most_frequent)
                .collect(),
            count,
            is_of_writes,
        }
    }
}

impl Plan {
    /// The number of requests in the bulk of its backlog, if it has one and they are writes.
    pub fn backlog_writes(&self) -> Option<usize> {
        if !self.has_backlog() {
            return None;
        }
        let bulk = Bulk::of(&TimedScript::new(self, &ShrinkHints::default()));
        bulk.is_of_writes.then_some(bulk.count)
    }
}

/// Beginnings that double in length.
pub(super) fn beginnings(script: &TimedScript) -> Vec<CountEdit> {
    let half = Bulk::of(script).count / 2;
    let lengths = successors(Some(SHORTEST_BEGINNING), |length| Some(2 * length));
    lengths
        .take_while(|length| *length <= half)
        .map(CountEdit::Beginning)
        .collect()
}

/// Removes all requests besides the bulk, or else those of each client.
pub(super) fn without_others(script: &TimedScript) -> Vec<CountEdit> {
    let count = script.lines.len() - Bulk::of(script).count;
    let others = script
        .lines
        .iter()
        .zip(Bulk::of(script).has_line)
        .filter(|(_, is_bulk)| !is_bulk);
    let clients: BTreeSet<_> = others.map(|(line, _)| line.client).gather();
    let each = clients
        .into_iter()
        .take(MAX_CLIENTS)
        .map(CountEdit::DropClient);
    [CountEdit::DropOthers { from: 0, count }]
        .into_iter()
        .chain(each)
        .collect()
}

/// Removes the faults of one step, the last first.
pub(super) fn without_steps_of_faults(script: &TimedScript) -> Vec<CountEdit> {
    let mut times: Vec<_> = script
        .plan
        .faults
        .iter()
        .map(|fault| fault.begin_ns)
        .collect();
    times.order();
    times.dedup();
    times.into_iter().rev().map(CountEdit::DropFaults).collect()
}

/// The tries of a bisection of the bulk above a count that has passed, for as long as they pass too.
pub(super) fn bisection(script: &TimedScript, passed: usize) -> Vec<CountEdit> {
    let failing = Bulk::of(script).count;
    let middle = |low: &usize| Some(low.midpoint(failing)).filter(|middle| middle > low);
    let low = if passed < failing { passed } else { 0 };
    successors(middle(&low), middle)
        .map(CountEdit::Bulk)
        .collect()
}

/// Removes ever smaller stretches of the requests besides the bulk.
pub(super) fn other_cuts(script: &TimedScript) -> Vec<CountEdit> {
    let cuts = chunks(script.lines.len() - Bulk::of(script).count);
    cuts.map(|(from, count)| CountEdit::DropOthers { from, count })
        .collect()
}

impl CountEdit {
    /// The size to which it cuts the bulk, if it does.
    pub(super) const fn count(self) -> Option<usize> {
        match self {
            Self::Beginning(count) | Self::Bulk(count) => Some(count),
            _ => None,
        }
    }

    pub(super) fn apply(self, script: &mut TimedScript) {
        match self {
            Self::Beginning(count) => retain(script, |_, bulk_before, _| bulk_before < count),
            Self::Bulk(count) => retain(script, |other, bulk_before, _| {
                other.is_some() || bulk_before < count
            }),
            Self::DropClient(client) => retain(script, |other, _, _| other != Some(client)),
            Self::DropOthers { from, count } => retain(script, |other, _, others_before| {
                other.is_none() || !(from..from + count).contains(&others_before)
            }),
            Self::DropFaults(time) => script.plan.faults.retain(|fault| fault.begin_ns != time),
            Self::Squeeze => squeeze(script),
        }
    }
}

/// Keeps some requests. `keeps` gets the client of a request that is not of the bulk, and the numbers of earlier requests that
/// are and that are not.
fn retain(script: &mut TimedScript, keeps: impl Fn(Option<usize>, usize, usize) -> bool) {
    let mut bulk = Bulk::of(script).has_line.into_iter();
    let mut bulk_before = 0;
    let mut others_before = 0;
    script.lines.retain(|line| {
        let is_bulk = bulk.next() == Some(true);
        let is_kept = keeps(
            (!is_bulk).then_some(line.client),
            bulk_before,
            others_before,
        );
        bulk_before += usize::from(is_bulk);
        others_before += usize::from(!is_bulk);
        is_kept
    });
}

/// Moves each request right behind the one before it, unless a fault begins or ends between them.
fn squeeze(script: &mut TimedScript) {
    let faults = script.plan.faults.iter();
    let changes: Vec<Nanos> = faults
        .flat_map(|fault| [fault.begin_ns, fault.end_ns])
        .collect();
    // The old and the new time of the request before.
    let mut previous: Option<(Nanos, Nanos)> = None;
    for line in &mut script.lines {
        let old = line.at;
        if let Some((before, moved)) = previous
            && !changes.iter().any(|change| (before..=old).contains(change))
        {
            line.at = moved + old.since(before).min(SCENARIO_PAUSE);
        }
        previous = Some((old, line.at));
    }
}
