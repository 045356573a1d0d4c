//! What some planted bugs do in place of the right steps of a store of siblings.

use sibcheck_clocks::{Actor, Causality, DottedVersionVector, VectorClock};

use crate::{
    Sibling, Siblings, Stamp, StoreError,
    versioned::{ClientWrite, advance_entry, join},
};

pub(super) fn keep_the_arrival<V: Clone>(
    present: &Siblings<V, VectorClock>,
    arrived: &Siblings<V, VectorClock>,
) -> Siblings<V, VectorClock> {
    // An arrival that brings nothing new is ignored. Otherwise it replaces what is present, even if
    // concurrent.
    let news = arrived.iter().any(|theirs| {
        present.iter().all(|mine| {
            !matches!(
                theirs.stamp.compare(&mine.stamp),
                Causality::Before | Causality::Equal
            )
        })
    });
    if news {
        arrived.clone()
    } else {
        present.clone()
    }
}

pub(super) fn advance_server_entry<V>(
    write: &ClientWrite<'_>,
    present: &Siblings<V, VectorClock>,
) -> Result<VectorClock, StoreError> {
    let server = Actor::from(write.node.unwrap_or("server"));
    advance_entry(&server, &join(write.parents), present)
}

pub(super) fn advance_first_parent<V>(
    write: &ClientWrite<'_>,
    present: &Siblings<V, VectorClock>,
) -> Result<VectorClock, StoreError> {
    // A client may send the parents' clocks joined.
    let mut covered = present.iter().map(|sibling| &sibling.stamp);
    let first = match write.parents {
        [joined] => covered
            .find(|clock| joined.descends(clock))
            .filter(|first| covered.any(|other| other != *first && joined.descends(other))),
        _ => None,
    };
    let first = first.or(write.parents.first()).cloned().unwrap_or_default();
    advance_entry(&write.actor(), &first, present)
}

pub(super) fn append<V: Clone, S: Stamp>(
    present: &Siblings<V, S>,
    value: V,
    stamp: S,
) -> Siblings<V, S> {
    let mut siblings = present.to_vec();
    siblings.push(Sibling { value, stamp });
    siblings.into()
}

pub(super) fn union<V: Clone, S: Stamp>(
    present: &Siblings<V, S>,
    arrived: &Siblings<V, S>,
) -> Siblings<V, S> {
    let known = |theirs: &Sibling<V, S>| present.iter().any(|mine| mine.stamp == theirs.stamp);
    let news: Vec<_> = arrived.iter().filter(|theirs| !known(theirs)).collect();
    if news.is_empty() {
        return present.clone();
    }
    let mut siblings = present.to_vec();
    siblings.extend(news.into_iter().cloned());
    siblings.into()
}

pub(super) fn one_of_each_value<V: Clone + PartialEq>(
    siblings: &Siblings<V, DottedVersionVector>,
) -> Siblings<V, DottedVersionVector> {
    let mut kept: Vec<Sibling<V, DottedVersionVector>> = Vec::with_capacity(siblings.len());
    for sibling in siblings.iter() {
        // Keep the smaller dot, so that all replicas keep the same one.
        match kept.iter_mut().find(|k| k.value == sibling.value) {
            Some(same) if sibling.stamp.dot() < same.stamp.dot() => *same = sibling.clone(),
            Some(_) => {}
            None => kept.push(sibling.clone()),
        }
    }
    if kept.len() == siblings.len() {
        siblings.clone()
    } else {
        kept.into()
    }
}

/// The siblings that satisfy a condition; the same allocation if all do.
pub(super) fn retain<V: Clone, S: Stamp>(
    siblings: &Siblings<V, S>,
    keeps: impl Fn(&Sibling<V, S>) -> bool,
) -> Siblings<V, S> {
    let kept: Vec<_> = siblings
        .iter()
        .filter(|sibling| keeps(sibling))
        .cloned()
        .collect();
    if kept.len() == siblings.len() {
        siblings.clone()
    } else {
        kept.into()
    }
}
