//! The wrong steps of planted bugs in the store with vector clocks.

use sibcheck_clocks::{Actor, VectorClock};

use super::steps::retain;
use crate::{
    Sibling, StoreError,
    versioned::{ClientWrite, Versions, advance, advance_entry, join},
};

/// The entries that a pruned clock keeps.
const MAX_ENTRIES: usize = 3;

/// Ignores the counters of the stored versions.
pub(super) fn advance_from_context<V>(
    write: &ClientWrite<'_>,
    _: &Versions<V>,
) -> Result<VectorClock, StoreError> {
    Ok(join(write.parents).increment(&write.actor())?)
}

/// Maps all clients to two ids.
pub(super) fn advance_shared_id<V>(
    write: &ClientWrite<'_>,
    present: &Versions<V>,
) -> Result<VectorClock, StoreError> {
    let is_even = write
        .client
        .bytes()
        .last()
        .is_some_and(|last| last % 2 == 0);
    let client = if is_even { "even" } else { "odd" };
    advance_entry(
        &ClientWrite { client, ..*write }.actor(),
        &join(write.parents),
        present,
    )
}

/// Keeps the writer's entry and few others.
pub(super) fn advance_and_prune<V>(
    write: &ClientWrite<'_>,
    present: &Versions<V>,
) -> Result<VectorClock, StoreError> {
    let (clock, actor) = (advance(write, present)?, write.actor());
    Ok(pruned(&clock).with_entry(&actor, clock.get(actor.as_str())))
}

fn pruned(clock: &VectorClock) -> VectorClock {
    let entries = clock.entries().iter().take(MAX_ENTRIES).cloned();
    VectorClock::from_entries(entries).unwrap_or_default()
}

/// Drops a version if its pruned clock is dominated.
pub(super) fn merge_pruned<V: Clone>(present: &Versions<V>, arrived: &Versions<V>) -> Versions<V> {
    let merged = present.merge(arrived);
    retain(&merged, |sibling| {
        let own = pruned(&sibling.stamp);
        let mut others = merged.iter().map(|other| pruned(&other.stamp));
        !others.any(|other| other != own && other.descends(&own))
    })
}

/// Counts the arrival of a version as an event of its own.
pub(super) fn merge_and_advance<V: Clone>(
    present: &Versions<V>,
    arrived: &Versions<V>,
) -> Versions<V> {
    if !present.lacks(arrived) {
        return present.clone();
    }
    let replica = Actor::from("replica");
    let mut advanced = arrived.to_vec();
    for Sibling { stamp, .. } in &mut advanced {
        *stamp = stamp.increment(&replica).unwrap_or_default();
    }
    present.merge(&advanced.into())
}

/// Compares only the entries that the new clock has.
pub(super) fn admit_one_sided<V: Clone>(
    present: &Versions<V>,
    value: V,
    stamp: VectorClock,
) -> Versions<V> {
    let is_ahead = |old: &Sibling<V, VectorClock>| {
        stamp
            .iter()
            .any(|(actor, count)| old.stamp.get(actor.as_str()) > count)
    };
    retain(present, is_ahead).with(value, stamp)
}

/// Lets each side drop what the other side's clocks descend from, which includes equal clocks.
pub(super) fn merge_dropping_equal<V: Clone>(
    present: &Versions<V>,
    arrived: &Versions<V>,
) -> Versions<V> {
    if !present.lacks(arrived) {
        return present.clone();
    }
    let has = |side: &Versions<V>, clock: &VectorClock| {
        side.iter().any(|sibling| sibling.stamp == *clock)
    };
    retain(&present.merge(arrived), |sibling| {
        !has(present, &sibling.stamp) || !has(arrived, &sibling.stamp)
    })
}
