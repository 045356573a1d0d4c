//! The wrong steps of planted bugs in the store with dotted version vectors.

use sibcheck_clocks::{Actor, DottedVersionVector, VectorClock};

use super::steps::retain;
use crate::{
    Sibling, StoreError,
    dotted::{DottedSiblings, advance, dot_after},
};

/// The most siblings that a capped key keeps.
const MAX_SIBLINGS: usize = 4;

/// The largest counter. Real stores wrapped at 255, which a run of a hundred operations cannot reach.
const MAX_COUNTER: u64 = 15;

/// Drops all entries of the context but the node's own.
pub(super) fn advance_with_own_entry<V>(
    node: &Actor,
    context: &VectorClock,
    present: &DottedSiblings<V>,
) -> Result<DottedVersionVector, StoreError> {
    let own = VectorClock::new().with_entry(node, context.get(node.as_str()));
    advance(node, &own, present)
}

/// Starts again at 1 after the largest counter.
pub(super) fn advance_and_wrap<V>(
    node: &Actor,
    context: &VectorClock,
    present: &DottedSiblings<V>,
) -> Result<DottedVersionVector, StoreError> {
    match advance(node, context, present)? {
        version if version.dot().counter() > MAX_COUNTER => dot_after(node, &VectorClock::new(), 0),
        version => Ok(version),
    }
}

/// Loses the causal past of the versions that arrive.
pub(super) fn merge_without_pasts<V: Clone>(
    present: &DottedSiblings<V>,
    arrived: &DottedSiblings<V>,
) -> DottedSiblings<V> {
    let bare = arrived.iter().filter_map(|sibling| {
        let stamp =
            DottedVersionVector::new(sibling.stamp.dot().clone(), VectorClock::new()).ok()?;
        Some(Sibling {
            value: sibling.value.clone(),
            stamp,
        })
    });
    present.merge(&bare.collect::<Vec<_>>().into())
}

/// Drops both of two values that have one dot.
pub(super) fn merge_dropping_skewed<V: Clone + PartialEq>(
    present: &DottedSiblings<V>,
    arrived: &DottedSiblings<V>,
) -> DottedSiblings<V> {
    retain(&present.merge(arrived), |kept| {
        let mut all = present.iter().chain(arrived.iter());
        !all.any(|other| other.stamp.dot() == kept.stamp.dot() && other.value != kept.value)
    })
}

/// Adds a version again that is here already.
pub(super) fn merge_with_duplicate<V: Clone>(
    present: &DottedSiblings<V>,
    arrived: &DottedSiblings<V>,
) -> DottedSiblings<V> {
    match (&**present, &**arrived) {
        ([mine], [theirs]) if mine.stamp == theirs.stamp => {
            vec![mine.clone(), theirs.clone()].into()
        }
        _ => present.merge(arrived),
    }
}

/// Lets a write without a context replace all siblings.
pub(super) fn admit_blind_alone<V: Clone>(
    present: &DottedSiblings<V>,
    value: V,
    stamp: DottedVersionVector,
) -> DottedSiblings<V> {
    retain(present, |_| !stamp.past().is_empty()).with(value, stamp)
}

/// Ignores a write whose context misses a stored version.
pub(super) fn admit_unless_stale<V: Clone>(
    present: &DottedSiblings<V>,
    value: V,
    stamp: DottedVersionVector,
) -> DottedSiblings<V> {
    let past = stamp.past();
    if past.is_empty()
        || present
            .iter()
            .all(|sibling| past.contains(sibling.stamp.dot()))
    {
        present.with(value, stamp)
    } else {
        present.clone()
    }
}

/// Keeps the siblings with the largest dots.
pub(super) fn capped<V: Clone>(siblings: DottedSiblings<V>) -> DottedSiblings<V> {
    if siblings.len() <= MAX_SIBLINGS {
        return siblings;
    }
    retain(&siblings, |sibling| {
        let larger = siblings
            .iter()
            .filter(|other| other.stamp.dot() > sibling.stamp.dot());
        larger.count() < MAX_SIBLINGS
    })
}
